# Starts etcd and cofre servers for test scripts: without data, on free ports, in a
# temporary folder. They are stopped and their files deleted when the script ends. The
# script sets $top and $BUILD first. $ETCD is the path of etcd, "" if etcd is not
# available; a script that does not need it sets ETCD='' itself.
work=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d)
pids=()
# shellcheck source=tests/lib/children.bash
. "${BASH_SOURCE[0]%/*}/children.bash"

stop_servers() {
    end_children KILL "${pids[@]}"
    pids=()
}
cleanup() {
    stop_servers
    rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 1' INT TERM
# Runs a command and waits for it. The command runs in the background, because bash
# executes traps only after a foreground command has ended.
foreground() {
    "$@" &
    pids+=($!)
    wait $!
}

# shellcheck source=tests/lib/ports.bash
. "${BASH_SOURCE[0]%/*}/ports.bash"

# With tls=1 the servers use TLS for clients and members, with self-signed certificates.
tls=
# The first member also listens for clients on this URL.
second_url=
scheme() {
    echo "http${tls:+s}"
}

answers() { # client port
    curl -skf --max-time 2 "$(scheme)://127.0.0.1:$1/health" | grep -q '"true"'
}

# start KIND BINARY N [FLAG...]: starts a cluster of N members. Sets $urls to their client
# URLs, separated by commas, and $started to their process ids.
start() {
    local kind=$1 binary=$2 n=$3 i deadline initial='' also=$second_url
    local client=() peer=() secure=() threads=()
    [ -z "$tls" ] || secure=(--auto-tls --peer-auto-tls)
    # A single node serves all connections on one thread; members of a cluster have I/O
    # threads.
    [ "$kind" != cofre ] || threads=(--io-threads $((n > 1 ? 2 : 1)))
    urls='' started=()
    rm -rf "${work:?}/$kind"*
    for ((i = 1; i <= n; i++)); do
        client[i]=$(free_port)
        peer[i]=$(free_port)
        initial+=,m$i=$(scheme)://127.0.0.1:${peer[i]}
        urls+=,$(scheme)://127.0.0.1:${client[i]}
    done
    urls=${urls#,}
    for ((i = 1; i <= n; i++)); do
        "$binary" --name "m$i" --data-dir "$work/$kind$n.$i" \
            --listen-client-urls "$(scheme)://127.0.0.1:${client[i]}${also:+,$also}" \
            --advertise-client-urls "$(scheme)://127.0.0.1:${client[i]}" \
            --listen-peer-urls "$(scheme)://127.0.0.1:${peer[i]}" \
            --initial-advertise-peer-urls "$(scheme)://127.0.0.1:${peer[i]}" \
            --initial-cluster "${initial#,}" --initial-cluster-token "test$n" \
            --log-level error --unsafe-no-fsync "${secure[@]}" "${threads[@]}" \
            "${@:4}" \
            >"$work/$kind$n.$i.log" 2>&1 </dev/null &
        pids+=($!)
        started+=($!)
        also=
    done
    deadline=$((SECONDS + 60))
    for ((i = 1; i <= n; i++)); do
        until answers "${client[i]}"; do
            if [ $SECONDS -gt $deadline ]; then
                echo "$kind, member $i does not answer"
                tail -n 20 "$work/$kind$n.$i.log"
                exit 1
            fi
            sleep 0.05
        done
    done
}

# front URL,...: starts a cofre gRPC proxy for each URL and sets $fronts to the URLs of the
# proxies. The proxies advertise no URL, so that member lists show the members, and their
# size limit is so high that the members' own limit applies.
front() {
    local url port ports=() deadline=$((SECONDS + 60))
    fronts=
    for url in ${1//,/ }; do
        port=$(free_port)
        "$BUILD/cofre" grpc-proxy start --listen-addr "127.0.0.1:$port" \
            --endpoints "${url#http://}" --advertise-client-url '' \
            --max-send-bytes 1073741824 >"$work/proxy.$port.log" 2>&1 \
            </dev/null &
        pids+=($!)
        ports+=("$port")
        fronts+=,http://127.0.0.1:$port
    done
    fronts=${fronts#,}
    for port in "${ports[@]}"; do
        until answers "$port"; do
            if [ $SECONDS -gt $deadline ]; then
                echo "a proxy does not answer"
                tail -n 20 "$work/proxy.$port.log"
                exit 1
            fi
            sleep 0.05
        done
    done
}

: "${ETCD=$("$top/tests/lib/peers.sh" etcd)}"
