# Shared by .ci/run and .ci/full. They need root on Debian, or the programs that they name.
# A missing program is an error: CI must not skip tests silently.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export CI=true
# Debian's own Python is the one that the operator's manual and the containers use.
export PYTHON=${PYTHON:-/usr/bin/python3}

step() { printf '\n== %s (after %d s)\n' "$1" "$SECONDS"; }

packages=()

# For each PROGRAM:PACKAGE, adds the package to the list if the program is missing.
need() {
    for pair in "$@"; do
        command -v "${pair%:*}" >/dev/null || packages+=("${pair#*:}")
    done
}

install_packages() {
    if [ "${#packages[@]}" != 0 ]; then
        apt-get update -q
        DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "${packages[@]}"
    fi
}

# Takes PACKAGE PROGRAM...: if the first program is missing, copies the programs out of the package.
unpack() {
    if ! command -v "$2" >/dev/null; then
        (cd "$(mktemp -d)" && apt-get update -q && apt-get download -q "$1" && dpkg-deb -x "$1"_*.deb . &&
            cd usr/bin && install "${@:2}" /usr/local/bin/)
    fi
}
