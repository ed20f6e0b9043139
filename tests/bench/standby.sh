# What a standby costs the voters, and how far it falls behind: the cluster of production.sh under
# 1,000 writes/s for SPAN (10) seconds, with and without one standby behind a round trip of
# ROUND_TRIP_MS (150). It needs root, because each site has its own network namespace.
#
# A real standby has its own machine. Here its data is on tmpfs, so that it does not use the
# voters' disk. It runs at the lowest priority (SCHED_IDLE), as do the programs that delay its
# packets and sample its metrics, so that they get almost only the CPU time that the voters and
# the load leave. They still share caches with them, and waiting for a core adds to the lag.
# On a busy machine they would starve; POLICY=other gives them the normal priority.
# shellcheck shell=bash disable=SC2154 # set by those who source it
MAIN_HOST=10.97.47.1 STANDBY_HOST=10.97.47.2

# Runs a program in the background, at the lowest priority. `end $!` stops it.
standby_spawn() { # PID-IN-THE-NAMESPACE COMMAND...
    nsenter -t "$1" -n chrt "--${POLICY:-idle}" 0 "${@:2}" &
    pids+=($!)
}

# Passes the packets that a site sends to the other one through far_link.
standby_link() { # PID-IN-THE-NAMESPACE DEVICE OWN-ADDRESS OTHER-ADDRESS
    nsenter -t "$1" -n sh -ec "
        ip link set lo up
        ip address add $3/24 dev $2
        ip link set $2 up
        ip tuntap add far mode tun
        ip link set far txqueuelen 16384 up
        ip route add default dev far src $3 table 1
        ip rule add iif lo to $4 table 1
        cd /proc/sys/net/ipv4
        echo 1 | tee ip_forward conf/far/accept_local >/dev/null
        echo 0 | tee conf/*/rp_filter >/dev/null"
    standby_spawn "$1" "$BUILD/faults/far_link" far $((${ROUND_TRIP_MS:-150} / 2)) 0 forward
}

# Sets $second_site to a process in the standby's namespace.
standby_network() {
    unshare --net tail --pid $$ -f /dev/null &
    second_site=$! pids+=($!)
    while [[ /proc/$second_site/ns/net -ef /proc/$$/ns/net ]]; do sleep 0.05; done
    ip link add main type veth peer name second netns "$second_site"
    standby_link $$ main $MAIN_HOST $STANDBY_HOST
    standby_link "$second_site" second $STANDBY_HOST $MAIN_HOST
}

standby_is_current() {
    nsenter -t "$second_site" -n curl -s -m 5 http://127.0.0.1:2379/metrics |
        grep '^cofre_standby_lag_seconds.* 0\(\.[0-9]*\)\?$' >/dev/null
}

# Sets $standby_pid, and waits until the standby has caught up.
standby_join() {
    local voters deadline=$((SECONDS + 120))
    voters=$(printf ",https://$MAIN_HOST:%s" "${peers[@]}")
    standby_spawn "$second_site" "$BUILD/cofre" --name standby --data-dir "$work/memory/data" \
        --log-level error --peer-auto-tls --trusted-ca-file "$work/ca.pem" --standby-of "${voters#,}" \
        --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
        --listen-peer-urls https://$STANDBY_HOST:2380 \
        --initial-advertise-peer-urls https://$STANDBY_HOST:2380 \
        --initial-cluster standby=https://$STANDBY_HOST:2380 --initial-cluster-state auto \
        >>"$work/standby.log" 2>&1
    standby_pid=$!
    until standby_is_current; do
        if ((SECONDS > deadline)); then
            echo "bench: the standby has not caught up" >&2
            tail -n 5 "$work"/*.log >&2
            exit 1
        fi
        sleep 0.2
    done
}

standby_run() { # with|without
    local sampler
    members cofre "$BUILD/cofre" --peer-auto-tls --cert-file "$work/server.pem" --key-file "$work/server.key"
    "$BUILD/bench/objects" "https://127.0.0.1:${ports[0]}" "${pids_of[0]}" fill 5000
    [[ $1 == without ]] || standby_join
    pid=${pids_of[0]} settle
    if [[ $1 == with ]]; then
        # The standby responds from its own state, without a request to the voters.
        standby_spawn "$second_site" curl -sN --rate 20/s 'http://127.0.0.1:2379/metrics?[1-1000000]' \
            >"$work/memory/metrics.$round"
        sampler=$!
    fi
    DURATION=${SPAN:-10} production_measure "cofre $1 a standby" "${ports[*]}" 1000
    if [[ $1 == with ]]; then
        # A standby that has failed would cost the voters nothing.
        standby_is_current || echo "bench: the standby is not up to date after the load" >&2
        end "$sampler" "$standby_pid"
    fi
    members_end
    rm -rf "${work:?}/cofre-$$-"* "$work/memory/data"
}

# Latencies are medians of the runs. The lag is the largest of all runs.
standby() {
    # shellcheck disable=SC2034 # members() reads them
    local round label scheme=https peer_host=$MAIN_HOST peer_listen=$MAIN_HOST \
        client_host=$MAIN_HOST client_listen=0.0.0.0
    : >"$work/production"
    (cd "$work" && new_ca ca && new_cert server ca serverAuth "IP:127.0.0.1,IP:$MAIN_HOST")
    unpack_objects
    mkdir "$work/memory"
    mount -t tmpfs standby "$work/memory"
    mounts+=("$work/memory")
    standby_network
    for ((round = 0; round < ROUNDS; round++)); do
        standby_run without
        standby_run with
    done
    production_table "three voters with TLS"
    for label in p50 p99; do
        awk -v label="cofre $label with a standby:" -v with="$(production_median 'cofre with a standby' $label)" \
            -v without="$(production_median 'cofre without a standby' $label)" \
            'BEGIN {printf "%-34s %+9.1f %%\n", label, 100 * (with / without - 1)}'
    done
    # The first three seconds of samples cover the step from no load, when TCP's window is still small.
    awk '/^cofre_standby_lag_/ {
            is_seconds = $1 ~ /seconds/
            phase = (samples[FILENAME] += is_seconds) <= 60 ? "starting" : "steady"
            if ($2 > most[phase, is_seconds]) most[phase, is_seconds] = $2
            seen[phase]
        }
        END {
            for (phase in seen)
                printf "%-34s %9.3f s, %d revisions\n", "cofre standby, " phase " lag:", most[phase, 1], most[phase, 0]
            exit !("steady" in seen)
        }' "$work"/memory/metrics.*
}
