#!/bin/bash
# Checks which clients each TLS listener accepts. Each line of `rows` is tested with cofre, including
# its log messages, and with etcd.
#   tests/tls/matrix.sh [TEXT]         (only the rows with this text; without it, also chains.sh)
# BUILD contains cofre and tls/probe. ETCD may name an etcd ("": run without etcd); else it is found or
# built. A row counts once for each listener.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
: "${ETCD=$("$here/../lib/peers.sh" etcd)}"
COFRE=$BUILD/cofre PROBE=$BUILD/tls/probe
[ -n "$ETCD" ] || echo "left out: the comparison with etcd, which is not available"
work=$(mktemp -d)
# shellcheck source=tests/lib/ports.bash
. "$here/../lib/ports.bash"
# shellcheck source=tests/lib/children.bash
. "$here/../lib/children.bash"
# shellcheck source=tests/tls/servers.bash
. "$here/servers.bash"

trap 'servers_stop; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
cd "$work"
"$here/certificates.sh"

passed=0 failed=0
fail() { # TEXT...
    failed=$((failed + 1))
    printf 'not ok: %s\n' "$*"
}

# Rows without blanks around their columns, so that nothing has to trim them.
sed -E '/^(#|$)/d; s/ *\| */|/g' "$here/rows" |
    { grep -F -- "${1:-}" || true; } >rows

# Each server is started once, all at the same time.
start_servers() {
    local product setup
    for setup in $(cut -d'|' -f1 rows | sort -u); do
        for product in cofre ${ETCD:+etcd}; do
            server_start "$product" "$setup"
            echo "$product $setup" >>started
        done
    done
    while read -r product setup; do
        server_wait "$product" "$setup"
    done <started
}

declare -A PATHS=([http]=/health [metrics]=/health [members]=/version)

# ask PRODUCT SETUP CERTIFICATE OPTION...: $answers gets a line for each
# listener, and $signs their first characters; "none": the server has ended.
ask() {
    local certificate=$3 listener sign at words=("${@:4}")
    [ "$certificate" = - ] ||
        words+=("cert=$certificate.pem" "key=$certificate.key")
    for listener in "${LISTENERS[@]}"; do
        at=${AT[$1.$2.$listener]:-}
        [ -z "$at" ] || words+=("$at${PATHS[$listener]:-}")
    done
    signs='' answers="none $(cat "$1.$2".*log | tail -n1)"
    [ -z "${AT[$1.$2.grpc]:-}" ] || answers=$("$PROBE" "${words[@]}")
    while read -r sign _; do signs+=$sign; done <<<"$answers"
}

# Records the expected log message of each rejected connection. The log is checked after all requests,
# because a message may be written shortly after the client is disconnected.
expect_in_log() { # SETUP TEXT, answers on stdin
    local sign port why
    while read -r sign port why; do
        [ "$sign" != - ] || [ "$2" = "*" ] ||
            echo "$port|$2|$1|$row: the client: $why"
    done >>expected
}

# Prints the rejected connections without the expected log message.
missing() {
    awk -F'|' '
        FILENAME != "expected" {
            if (!/rejected/ || !match($0, /remote-addr":"[^"]*"/)) next
            address = substr($0, RSTART, RLENGTH - 1)
            sub(/.*:/, "", address)
            split(FILENAME, name, ".")
            said[name[2], address] = said[name[2], address] $0
            next
        }
        !index(said[$3, $1], $2) { print $4 "|" $5 "; the log: " said[$3, $1] }
    ' cofre.*.log expected
}

check() { # SETUP WORDS ANSWERS ETCD'S LOG
    # shellcheck disable=SC2086 # words
    ask cofre "$1" $2
    if [ "$signs" = none ] && [[ $answers != *"$5"* ]]; then
        fail "$row: cofre does not start, but says: $answers"
    elif [ "$signs" = "${3%.}" ]; then
        passed=$((passed + ${#signs}))
        expect_in_log "$1" "$5" <<<"$answers"
    else
        fail "$row: cofre: $signs: $answers"
    fi
    [ -n "$ETCD" ] || return 0
    # shellcheck disable=SC2086 # words
    ask etcd "$1" $2
    [ "$signs" = "${4%.}" ] || fail "$row: etcd: $signs: $answers"
}

start_servers
: >expected
while IFS='|' read -r setup words answers theirs log; do
    row="$setup | $words"
    check "$setup" "$words" "$answers" "${theirs:-$answers}" "$log"
done <rows
for ((i = 0; i < 50; i++)); do
    missing >silent
    [ -s silent ] || break
    sleep 0.1
done
while read -r line; do fail "$line"; done <silent
if [ -z "${1:-}" ]; then
    ETCD=$ETCD "$here/chains.sh" >chains.out || fail "the generated chains"
    cat chains.out
    count=$(sed -n 's/^chains: \([0-9]*\) passed.*/\1/p' chains.out)
    passed=$((passed + ${count:-0}))
fi
echo "tls: $passed passed, $failed failed"
[ "$failed" = 0 ] && [ "$passed" -gt 0 ]
