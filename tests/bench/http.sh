# Reads over HTTP/1.1 with keep-alive: a JSON range, and for cofre a key as a URL.
# shellcheck shell=bash disable=SC2154 # set by those who source it

http_row() { # LABEL CONNECTIONS H2LOAD-ARG...
    local n=$((N / ($2 == 1 ? 5 : 1))) before bytes
    before=$(cpu_ticks "$pid")
    taskset -c 1 h2load --h1 -c "$2" -n "$n" "${@:3}" >"$work/h2load"
    bytes=$(sed -n 's/.*(\([0-9]*\)) data$/\1/p' "$work/h2load")
    if ! grep -q "^status codes: $n 2xx" "$work/h2load" || ((bytes < n * 256)); then
        echo "bench: $1: not every response had the value" >&2
        exit 1
    fi
    awk -v label="$1" -v connections="$2" -v n="$n" -v hz="$(getconf CLK_TCK)" \
        -v ticks=$(($(cpu_ticks "$pid") - before)) \
        'BEGIN { printf "%-26s %11d %9.1f\n", label, connections, ticks * 1e6 / hz / n }'
}

http() { # name binary
    local port peer url connections
    port=$(free_port) peer=$(free_port) url=http://127.0.0.1:$port
    start "$1" "$2" "$work/$1-http" "$port" "$peer" "$1=http://127.0.0.1:$peer"
    wait_healthy "127.0.0.1:$port"
    curl -sf "$url/v3/kv/put" -o /dev/null \
        -d "{\"key\":\"aw==\",\"value\":\"$(head -c 256 /dev/zero | base64 -w0)\"}"
    echo '{"key":"aw=="}' >"$work/range.json"
    for connections in 16 1; do
        http_row "$1 JSON range" "$connections" -d "$work/range.json" "$url/v3/kv/range"
        [ "$1" = etcd ] || http_row "$1 GET /kv/" "$connections" "$url/kv/k"
    done
    end "$pid"
}
