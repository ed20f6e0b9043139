# The usual deployment: three members with TLS for clients and peers, under the steady
# writes of a Kubernetes cluster (client/kubernetes.go). Servers and load share all cores.
# shellcheck shell=bash disable=SC2154 # set by those who source it
RATES=${RATES:-0 100 1000 10000 12000} ROUNDS=${ROUNDS:-3} DURATION=${DURATION:-6}

# Appends a line for each rate to $work/production.
production_rates() { # NAME [FLAG...]
    local rate result urls
    urls=$(printf ",${scheme:-http}://127.0.0.1:%s" "${ports[@]}")
    for rate in $RATES; do
        result=$("$BUILD/bench/client" -rate "$rate" -seconds "$DURATION" "${@:2}" \
            -pid "$(IFS=, && echo "${pids_of[*]}")" "${urls#,}" kubernetes)
        echo "$1 $rate $result" >>"$work/production"
    done
}

production_baseline() {
    local i peer
    ports=() pids_of=() peer=$(free_port)
    for i in 0 1 2; do
        ports+=("$(free_port)")
        (cd "$work" && exec "$BUILD/bench/floor" "${ports[i]}" write "$i" "$peer") &
        pids_of+=($!) pids+=($!)
        sleep 0.3
    done
    production_rates baseline -baseline
    members_end
}

production_server() { # NAME BINARY
    local scheme=https
    members "$1" "$2" --peer-auto-tls --cert-file "$work/server.pem" --key-file "$work/server.key"
    "$BUILD/bench/objects" "https://127.0.0.1:${ports[0]}" "${pids_of[0]}" fill 5000
    pid=${pids_of[0]} settle
    production_rates "$1"
    members_end
    rm -rf "${work:?}/$1-$$-"*
}

# Prints the median of each figure. The servers take turns, so that each gets some of the
# machine's slow minutes.
production() { # [ETCD]
    local round name rate figure
    tls_certificates
    unpack_objects
    for ((round = 0; round < ROUNDS; round++)); do
        production_server cofre "${COFRE:-$BUILD/cofre}"
        [[ -z $1 ]] || production_server etcd "$1"
        [[ -z $1 ]] || production_baseline
    done
    printf '\n%-26s' 'three members with TLS'
    printf ' %10s' 'writes/s' cores 'p50 ms' 'p99 ms' 'oldest ms' MiB
    for rate in $RATES; do
        for name in cofre ${1:+etcd baseline}; do
            printf '\n%-26s' "$name at $rate/s:"
            for figure in rate cores p50 p99 oldest mib; do
                printf ' %10s' "$(sed -nE "s/^$name $rate (.* )?$figure=([0-9.]+).*/\\2/p" "$work/production" |
                    sort -n | sed -n "$(((ROUNDS + 1) / 2))p")"
            done
        done
    done
    echo
}
