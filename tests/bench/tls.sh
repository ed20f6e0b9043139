# The cost of TLS: the same requests to the plain and to the TLS port of one
# server, and new connections.
# shellcheck shell=bash disable=SC2154 # set by those who source it
# shellcheck source=tests/lib/certificates.bash
. "$top/tests/lib/certificates.bash"

# Writes server.pem and server.key to $work.
tls_certificates() (
    cd "$work" || exit
    [ ! -f server.pem ] || exit 0
    new_ca ca
    new_cert server ca serverAuth IP:127.0.0.1
)

# tls_requests LABEL URL: the basic rows at this port.
tls_requests() {
    local url=$2
    load_program calls put $((N * 2)) "$1 put" 16 32
    load_program calls get $((N * 2)) "$1 get" 16 32
    load_program fanout 1000 $((N / 200)) 1 "$1 watch event, 1000 watchers"
}

# One put at a time on 16 connections, with and without new connections
# meanwhile. Both are measured in turn, because other programs affect such short
# latencies.
tls_arrivals() { # LABEL URL
    local url=$2 arrivals
    for _ in 1 2 3; do
        load_program calls put $((N / 5)) "$1 put, 16 at a time" 16 1
        # Low priority: the clients' own handshakes must not delay the puts.
        taskset -c 1 nice -n 19 "$BUILD/bench/connections" "$url" "$pid" full \
            1000000 '' 200 >"$work/arrivals" 2>&1 &
        arrivals=$!
        pids+=("$arrivals")
        load_program calls put $((N / 5)) "$1 the same, 200 new a second" 16 1
        kill -0 "$arrivals" || cat "$work/arrivals" >&2
        end "$arrivals"
    done
}

tls() { # name binary
    local port peer plain secure url
    port=$(free_port) peer=$(free_port)
    plain=http://127.0.0.1:$port secure=https://127.0.0.1:$(free_port)
    tls_certificates
    start "$1" "$2" "$work/$1-tls" "$port" "$peer" "$1=http://127.0.0.1:$peer" \
        --listen-client-urls "$plain,$secure" --cert-file "$work/server.pem" \
        --key-file "$work/server.key"
    wait_healthy "127.0.0.1:$port"
    taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" 100000 256 0 256 ordered
    settle
    tls_requests "$1 plain" "$plain"
    tls_requests "$1 TLS" "$secure"
    tls_arrivals "$1 TLS" "$secure"
    url=$secure
    load_program connections full $((N / 20)) "$1 new connection"
    load_program connections resumed $((N / 20)) "$1 the same, resumed"
    api_end "$1" tls
}
