#!/bin/sh
# Founds the trial ledger of compose.yaml in the current folder, with the commands that three operators would type.
# Each step is skipped once it is done, so the script resumes after an interruption, and changes nothing afterwards.
set -eu
export PLEDGER_ROOT_PASSPHRASE_FILE="$PWD/root.passphrase"
node_pid=

stop_node() {
    [ -n "$node_pid" ] || return 0
    kill "$node_pid"
    wait "$node_pid"
    node_pid=
}
trap stop_node EXIT
trap 'exit 130' INT TERM

invitation() { pledger invite --dir district 2>/dev/null; }

is_founded() { [ -f "$1/node.toml" ] && [ ! -f "$1/unfinished.json" ]; }

# make_agency NAME COMMAND...: runs `init` or `join`. The containers are in one of Docker's private networks.
make_agency() {
    name=$1
    shift
    pledger --json "$@" --agency "$name" --agency-title "$name" --url "http://$name:8700" --listen 0.0.0.0:8700 \
        --dir "$name" --network 10.0.0.0/8 --network 172.16.0.0/12 --network 192.168.0.0/16
}

# The applicants leave their requests at the district's node. Its own container starts only after this script.
start_node() {
    pledger node run --dir district >/tmp/node.log 2>&1 &
    node_pid=$!
    until pledger node doctor --status --dir district >/dev/null 2>&1; do
        kill -0 "$node_pid" 2>/dev/null || { node_pid=; cat /tmp/node.log >&2; exit 1; }
        sleep 0.5
    done
}

if [ ! -f root.passphrase ]; then
    (umask 077 && python -c 'import secrets; print(secrets.token_hex(16))' >root.passphrase.new)
    sync root.passphrase.new
    mv root.passphrase.new root.passphrase
fi
if ! is_founded district; then
    echo "district founds the ledger"
    make_agency district init --ledger-name trial --record-schema england --no-school >/dev/null
fi
if ! is_founded sport || ! is_founded centre; then
    start_node
    codes=
    for agency in sport centre; do
        is_founded $agency && continue
        echo "$agency asks to join"
        answer=$(make_agency $agency join "$(invitation)" --no-wait --yes)
        # No code is printed if an interrupted run has admitted the agency already.
        codes="$codes$(echo "$answer" | sed -n 's/.*"check_code": "\([^"]*\)".*/ \1/p')"
    done
    [ -z "$codes" ] || pledger admit $codes --yes --dir district
    for agency in sport centre; do
        is_founded $agency && continue
        echo "$agency accepts the roster"
        pledger join --wait --yes --dir $agency >/dev/null
    done
    stop_node
fi
for agency in district sport centre; do  # for `--profile watch`; the port is not published
    ! grep -q '^metrics = ""' $agency/node.toml || sed -i 's/^metrics = ""/metrics = "0.0.0.0:9700"/' $agency/node.toml
done

cat <<TEXT

The ledger of three agencies is founded, and their nodes start now. Status pages:
    district  http://127.0.0.1:$DISTRICT_PORT/
    sport     http://127.0.0.1:$SPORT_PORT/
    centre    http://127.0.0.1:$CENTRE_PORT/

In another terminal, in the folder docker: become a clerk, enrol a pupil, and verify. The first command prints the CODE.
    docker compose exec district pledger join '$(invitation)' --school school-1
    docker compose exec district pledger admit CODE --role clerk --until $(date -u -d '+1 year' +%F) --title 'School 1' --yes
    docker compose exec district pledger enrol p1 'Nadia Fernleigh' --class 10A --since $(date -u +%F) --how new --notice model --shown-on $(date -u +%F) --backup-folder /var/lib/pledger/
    docker compose exec district pledger verify
    docker compose exec district pledger status

This is a trial: record no real pupil. All keys and passphrases are in one volume, which each container can read.
The root keys are in $PWD/*/keys, and their passphrase is in $PLEDGER_ROOT_PASSPHRASE_FILE.
To delete everything: docker compose down --volumes
TEXT
