#!/usr/bin/env bash
# Builds the image, and runs one agency with one volume. Then lets `docker compose up` found three agencies, interrupts that
# once, types the commands that it prints, kills one container and cuts another off the network, and verifies the dossier
# without any network. Exits with status 0 only if all checks pass, and leaves nothing behind but base images (KEEP=1 leaves
# it running). Before the three agencies start, it also runs docker/readers, and adds and kills readers.
#   docker/smoke.sh            needs root, as files are given to the container's user, and an engine or Debian's docker.io
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d /tmp/pledger-smoke.XXXXXX)
engine_pid=
export PLEDGER_IMAGE=pledger-smoke COMPOSE_PROJECT_NAME=pledger-smoke
export DISTRICT_PORT=${DISTRICT_PORT:-18701} SPORT_PORT=${SPORT_PORT:-18702} CENTRE_PORT=${CENTRE_PORT:-18703}
agencies=(district sport centre)
declare -A port=([district]=$DISTRICT_PORT [sport]=$SPORT_PORT [centre]=$CENTRE_PORT)

say() { printf '[%3d s] %s\n' "$SECONDS" "$*"; }
fail() { say "FAILED: $*" >&2; exit 1; }

compose() (
    cd "${project:-docker}"
    if docker compose version >/dev/null 2>&1; then docker compose "$@"; else docker-compose "$@"; fi
)

with_readers() { project=docker/readers COMPOSE_PROJECT_NAME=readers-smoke PROXY_PORT=$DISTRICT_PORT compose "$@"; }

clean_up() {
    status=$?
    trap '' INT TERM
    [ "$status" = 0 ] || compose logs --tail 20 2>/dev/null || true
    [ "$status" = 0 ] || with_readers logs --tail 20 2>/dev/null || true
    if [ -z "${KEEP:-}" ]; then
        with_readers down --volumes --timeout 5 >/dev/null 2>&1 || true
        compose down --volumes --timeout 5 >/dev/null 2>&1 || true
        docker rm --force pledger-smoke-single >/dev/null 2>&1 || true
        docker volume rm --force pledger-smoke-single >/dev/null 2>&1 || true
        docker image rm --force $PLEDGER_IMAGE >/dev/null 2>&1 || true
        docker image prune --force --filter label=pledger.stage=build >/dev/null 2>&1 || true
        [ -z "$engine_pid" ] || { kill "$engine_pid" && wait "$engine_pid" 2>/dev/null; } || true
        rm -rf "$work" build/wheels build/nacl-fast.min.js
    fi
    exit "$status"
}
trap clean_up EXIT
exec 3>&2  # Ctrl-C may come inside a command whose own output is thrown away
trap 'say "stopped: cleaning up" >&3; exit 130' INT TERM

start_engine() {
    docker info >/dev/null 2>&1 && return
    [ "$(id -u)" = 0 ] && command -v dockerd >/dev/null || fail "no engine runs; as root, with docker.io installed, it is started here"
    setsid dockerd >"$work/dockerd.log" 2>&1 3>&- &  # out of reach of Ctrl-C: cleaning up needs it
    engine_pid=$!
    until_true 30 "the engine (see $work/dockerd.log)" docker info
    say "started an engine"
}

# until_true SECONDS WHAT COMMAND...: fails the test unless the command succeeds within that time
until_true() {
    local end=$((SECONDS + $1)) what=$2
    shift 2
    until "$@" >"$work/last" 2>&1; do
        [ "$SECONDS" -lt "$end" ] || { cat "$work/last" >&2; fail "$what"; }
        sleep 0.5
    done
}

has_image() { docker image inspect "$1" >/dev/null 2>&1 || timeout 60 docker pull -q "$1" >/dev/null 2>&1; }

find_base() {
    export PLEDGER_BASE=python:3.15-slim
    if has_image $PLEDGER_BASE; then return; fi
    PLEDGER_BASE=pledger-base
    docker image inspect $PLEDGER_BASE >/dev/null 2>&1 && return
    hash mmdebstrap micromamba || fail "no image of Python is reachable, and making one needs mmdebstrap and micromamba"
    say "no image of Python is reachable: making one from the packages of Debian and conda-forge"
    mmdebstrap --quiet --variant=minbase --include=ca-certificates bookworm "$work/base"
    micromamba create --quiet --yes --always-copy --prefix "$work/base/opt/python" --relocate-prefix /opt/python \
        --override-channels --channel conda-forge python=3.15
    ln --symbolic /opt/python/bin/python3 "$work/base/usr/local/bin/"
    tar --create --directory "$work/base" . | docker import - $PLEDGER_BASE >/dev/null
}

# Without a registry, one image with Debian's PostgreSQL and nginx stands for both official images.
find_servers() {
    if [ "$PLEDGER_BASE" != pledger-base ] && has_image postgres:16 && has_image nginx:1.28; then return; fi
    export POSTGRES_IMAGE=pledger-servers NGINX_IMAGE=pledger-servers
    docker image inspect pledger-servers >/dev/null 2>&1 && return
    say "no images of PostgreSQL and nginx are reachable: making one from Debian's packages"
    cat >"$work/database.sh" <<'SCRIPT'
set -e
export PATH="$(echo /usr/lib/postgresql/*/bin):$PATH" PGDATA=/tmp/data
initdb --username "$POSTGRES_USER" --auth trust --encoding UTF8
echo 'host all all all trust' >>$PGDATA/pg_hba.conf
{ echo "CREATE DATABASE $POSTGRES_DB;"; cat /docker-entrypoint-initdb.d/*.sql; } | postgres --single postgres
exec postgres -h 0.0.0.0 -k /tmp
SCRIPT
    mmdebstrap --quiet --variant=minbase --include=postgresql,nginx-light \
        --customize-hook="install --mode 644 $work/database.sh \"\$1\"/database.sh" bookworm \
        | docker import --change 'CMD ["/sbin/runuser", "-u", "postgres", "sh", "/database.sh"]' - pledger-servers >/dev/null
}

# pledger ARGUMENTS...: the command of the image, as a user of this machine would type it
pledger() {
    docker run --rm --network "${network:-host}" --user 10001 --env HOME="$work" --volume "$work:$work" --workdir "$work" $PLEDGER_IMAGE "$@"
}

# field NAME: a string from the JSON that a command has printed
field() { grep -o "\"$1\": \"[^\"]*\"" | head -1 | cut -d'"' -f4; }

up() { compose up --detach >"$work/up.log" 2>&1 || { tail -20 "$work/up.log" >&2; fail "docker compose up"; }; }
founder() { docker ps --all --quiet --filter label=com.docker.compose.project=$COMPOSE_PROJECT_NAME --filter label=com.docker.compose.service=found; }
has_said() { docker logs "$(founder)" 2>&1 | grep "$1"; }

# The first `up` builds the image. The founding is killed when all agencies are admitted, and one has yet to accept.
interrupt_founding() {
    compose up --detach >"$work/up.log" 2>&1 &
    local up_pid=$!
    until has_said "centre accepts the roster" >/dev/null; do
        kill -0 $up_pid 2>/dev/null || { tail -20 "$work/up.log" >&2; fail "docker compose up has ended too early"; }
        sleep 0.2
    done
    docker kill --signal KILL "$(founder)" >/dev/null
    ! wait $up_pid || fail "the nodes were started without a founded ledger"
}

is_healthy() { [ "$(docker inspect --format '{{.State.Health.Status}}' "$1")" = healthy ]; }

# One agency as docs/index.md describes it. The second container has nothing but the first one's volume.
run_single_agency() {
    local name=pledger-smoke-single id
    local image=(--hostname agency --volume "$name:/var/lib/pledger" "$PLEDGER_IMAGE")
    local node=(docker run --detach --name "$name" --health-interval 1s --publish "127.0.0.1:$DISTRICT_PORT:8700" "${image[@]}")
    local clerk=(docker run --rm --network host --env "PLEDGER_PASSPHRASE=the clerk of the smoke test" "${image[@]}")
    id=$("${clerk[@]}" --json init --ledger-name trial --agency single --school school-1 --school-title "School 1" \
        --url "$(url district)" --listen 0.0.0.0:8700 | field ledger_id)
    "${node[@]}" >/dev/null
    until_true 60 "the single node is not healthy" is_healthy $name
    python3 -c 'import sys, urllib.request as web; web.urlopen(sys.argv[1])' "$(url district)/tweetnacl.js" \
        || fail "the node does not serve TweetNaCl"
    "${clerk[@]}" enrol p1 "Nadia Fernleigh" --class 10A --since "$(date -u +%F)" --how new --notice model --shown-on "$(date -u +%F)" \
        --backup-folder /var/lib/pledger >/dev/null
    docker rm "$(docker stop $name)" >/dev/null
    "${node[@]}" >/dev/null
    until_true 60 "the single node is not healthy in a new container" is_healthy $name
    "${clerk[@]}" verify >"$work/last" && "${clerk[@]}" portfolio p1 >/dev/null || { cat "$work/last" >&2; fail "the ledger is not the same"; }
    docker rm --force $name >/dev/null
}

# reaches_node COUNT: so many junk requests to the proxy are all refused by the node itself
reaches_node() {
    python3 -c '
import http.client, sys
for _ in range(int(sys.argv[2])):
    proxy = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=30)
    proxy.request("POST", "/v1/requests", bytes(200))
    answer = proxy.getresponse()
    assert answer.status in (400, 422) and answer.headers["Pledger-Agency"], answer.status
' "$DISTRICT_PORT" "$1"
}

# is_in_use CONTAINER: the reader is ready, and the proxy asks it
is_in_use() {
    reaches_node 64 || return
    docker exec "$1" python -c "import urllib.request as web; print(web.urlopen('http://127.0.0.1:8700/metrics').read().decode())" >"$work/metrics"
    grep '^pledger_reader_ready 1' "$work/metrics" && grep 'outcome="passed_on"} [1-9]' "$work/metrics"
}

names_a_reader() { { with_readers exec -T node pledger --json node doctor || true; } | grep '"state": "reader"'; }

run_readers() {
    local count reader readers
    find_servers
    for count in 1 3; do
        with_readers up --detach --scale reader=$count >"$work/up.log" 2>&1 || { tail -20 "$work/up.log" >&2; fail "up with $count readers"; }
        mapfile -t readers < <(with_readers ps -q reader)
        [ ${#readers[@]} = $count ] || fail "${#readers[@]} readers run instead of $count"
        for reader in "${readers[@]}"; do until_true 60 "one of $count readers is not in use" is_in_use "$reader"; done
    done
    ! names_a_reader || fail "the doctor complains about a healthy reader"
    docker kill --signal KILL "${readers[@]}" >/dev/null
    until_true 60 "the proxy does not fall back to the node" reaches_node 1
    until_true 60 "the doctor does not miss the readers" names_a_reader
    with_readers down --volumes --timeout 5 >/dev/null 2>&1
}

url() { echo "http://127.0.0.1:${port[$1]}"; }
sequences() { pledger --json node doctor --status --url "$(url "$1")" | grep -q '"is_sequencing": true'; }

# clerk ARGUMENTS...: a command in the district's container
clerk() { compose exec -T -e "PLEDGER_PASSPHRASE=the clerk of the smoke test" district pledger "$@"; }

# Types the commands that the founding has printed. The others need a moment to certify.
follow_printed_steps() {
    local steps step code=
    mapfile -t steps < <(has_said '^ *docker compose exec district pledger ' | sed 's/.* district pledger //')
    [ ${#steps[@]} = 5 ] || fail "the founding has printed ${#steps[@]} commands"
    for step in "${steps[@]}"; do
        until_true 30 "pledger $step" eval "clerk ${step/ CODE / $code }"
        code=${code:-$(grep -oE '([0-9A-Z]{4}-){4}[0-9A-Z]{4}' "$work/last")}
    done
}

append() {
    clerk append contest_award "title=$1" level=school result=Gold "date=$(date -u +%F)" --pupil p1 >/dev/null
}

# size_at AGENCY: how many entries of the district's log that node has published
size_at() {
    pledger --json node doctor --status --url "$(url "$1")" |
        python3 -c 'import json, sys; print(*(log["size"] for log in json.load(sys.stdin)["logs"] if log["origin"] == "trial/district/1"))'
}

# holds AGENCY SIZE
holds() { [ "$(size_at "$1")" -ge "$2" ]; }

verified() { pledger verify "$(url "$1")" --ledger "$ledger" --level "$level"; }

[ "$(id -u)" = 0 ] || fail "run it as root (sudo make docker-smoke): it gives files to the container's user"
[ "$(python3 -c 'import sys; print(*sys.version_info[:2])')" = "3 15" ] \
    || fail "the wheels are fetched here for the image's Python: put Python 3.15 first in PATH"
for name in "${agencies[@]}"; do
    ! (exec 4<>"/dev/tcp/127.0.0.1/${port[$name]}") 2>/dev/null || fail "port ${port[$name]} is taken: set ${name^^}_PORT to another"
done
start_engine
find_base
rm -rf build/wheels  # leftovers of an older version would be packed too
python3 -m pip download --quiet --dest build/wheels \
    --require-hashes --only-binary :all: --requirement docker/requirements.txt >"$work/wheels.log" 2>&1 \
    || { tail -20 "$work/wheels.log" >&2; fail "the pinned wheels cannot be fetched"; }
# Like the wheels, TweetNaCl is fetched here, because a container may reach no registry.
tweetnacl=$(npm pack --silent --ignore-scripts --pack-destination "$work" "$(field package <node/pages/tweetnacl.json)") \
    || fail "TweetNaCl cannot be fetched (on Debian: apt install npm)"
tar --extract --file "$work/$tweetnacl" --directory build --strip-components 1 package/nacl-fast.min.js
chown 10001 "$work"
interrupt_founding
say "built the image: $(docker image inspect $PLEDGER_IMAGE --format '{{.Size}}' | awk '{printf "%d MB", $1/1e6}')"
[ "$(docker run --rm --entrypoint id $PLEDGER_IMAGE -u)" = 10001 ] || fail "the image runs as root"
run_single_agency
say "init and a node share one volume, and the ledger outlives its container"
run_readers
say "--scale adds readers, and the node answers without them"
up
for name in "${agencies[@]}"; do until_true 60 "$name does not sequence" sequences "$name"; done
ledger=$(pledger --json node doctor --status --url "$(url district)" | field ledger_id)
say "the interrupted founding went on: ledger $ledger"
follow_printed_steps
compose down >/dev/null 2>&1
up
for name in "${agencies[@]}"; do until_true 60 "$name does not sequence in a new container" sequences "$name"; done
! has_said 'founds\|asks to join' || fail "a second up has founded something anew"
append first
size=$(size_at district)
say "the printed commands work, and a second up keeps the ledger"

docker kill --signal KILL "$(compose ps -q centre)" >/dev/null
append while-centre-is-down
until_true 30 "sport did not copy while centre was down" holds sport "$((size))"
up
until_true 60 "centre did not catch up after kill -9" holds centre "$((size + 1))"
say "centre was killed, came back, and caught up"

network_name=$(docker network ls --format '{{.Name}}' | grep '^pledger-smoke')
docker network disconnect "$network_name" "$(compose ps -q sport)"
append while-sport-is-cut-off
until_true 30 "centre did not copy while sport was cut off" holds centre "$((size + 2))"
docker network connect --alias sport "$network_name" "$(compose ps -q sport)"
until_true 60 "sport did not catch up after the partition" holds sport "$((size + 2))"
say "sport was cut off, came back, and caught up"

until_true 60 "the container of district is not healthy" is_healthy "$(compose ps -q district)"
docker exec "$(compose ps -q district)" python -c \
    "import urllib.request as web; exit(b'pledger_log_entries' not in web.urlopen('http://sport:9700/metrics').read())" \
    || fail "sport does not answer Prometheus"
level=${LEVEL:-certified}
until_true 60 "sport's tree does not verify at level $level" verified sport
pledger export --from "$(url district)" --from "$(url sport)" --from "$(url centre)" --ledger "$ledger" -o dossier.zip >/dev/null
network=none pledger verify dossier.zip --ledger "$ledger" --level "$level"
say "the dossier verifies without a network, at level $level: all holds"
