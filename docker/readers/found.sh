#!/bin/sh
# Founds the trial agency of compose.yaml on PostgreSQL. Each step is skipped once it is done.
set -eu
settings=$PLEDGER_DIR/node.toml

if [ ! -f "$settings" ] || [ -f "$PLEDGER_DIR/unfinished.json" ]; then
    pledger --json init --agency district --ledger-name trial --record-schema england --no-school \
        --url "http://127.0.0.1:$PROXY_PORT" --listen 0.0.0.0:8700 >/dev/null
fi
# The containers are in one of Docker's private networks, and the name "reader" has the addresses of all readers.
sed -i '/^proxies = \[\]/c\
proxies = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"]\
readers = ["reader:8700"]\
log_store = "postgresql://pledger@database/log"\
key_store = "postgresql://pledger@database/keys"' "$settings"

cat <<TEXT

The agency is founded. Its status page: http://127.0.0.1:$PROXY_PORT/
This is a trial: record no real pupil. To delete everything: docker compose down --volumes
TEXT
