# The usual deployment: three members with TLS for clients and peers, under the steady
# writes of a Kubernetes cluster (client/kubernetes.go). Servers and load share all cores.
# OTHERS="NAME=BINARY..." adds servers to the comparison, such as an earlier release.
# shellcheck shell=bash disable=SC2154 # set by those who source it
ROUNDS=${ROUNDS:-5} DURATION=${DURATION:-2}

# Appends a line to $work/production.
production_measure() { # LABEL "PORT..." RATE [FLAG...]
    local result urls
    # shellcheck disable=SC2086 # a word for each port
    urls=$(printf ",${scheme:-http}://127.0.0.1:%s" $2)
    result=$("$BUILD/bench/client" -rate "$3" -seconds "$DURATION" "${@:4}" \
        -pid "$(IFS=, && echo "${pids_of[*]}")" "${urls#,}" kubernetes)
    echo "$1: $result" >>"$work/production"
}

# Stops after the first rate at which an event is older than a second.
production_rates() { # NAME [FLAG...]
    local rate
    for rate in $rates; do
        production_measure "$1 ${place:-}at $rate/s" "${ports[*]}" "$rate" "${@:2}"
        [[ ! $(tail -n 1 "$work/production") =~ oldest=[0-9]{4} ]] || break
    done
}

production_paths() { # NAME
    local lead role
    until_leader
    for role in "leader:${ports[lead]}" "follower:${ports[(lead + 1) % 3]}"; do
        production_measure "$1 write, ${role%:*}" "${role#*:}" 100
        production_measure "$1 read, ${role%:*}" "${role#*:}" 100 -reads
    done
}

production_baseline() { # MEASUREMENT
    local i peer
    ports=() pids_of=() peer=$(free_port)
    for i in 0 1 2; do
        ports+=("$(free_port)")
        (cd "$work" && exec "$BUILD/bench/floor" "${ports[i]}" write "$i" "$peer") &
        pids_of+=($!) pids+=($!)
        sleep 0.3
    done
    "$1" baseline -baseline
    members_end
}

production_server() { # MEASUREMENT NAME BINARY
    local scheme=https
    members "$2" "$3" --peer-auto-tls --cert-file "$work/server.pem" --key-file "$work/server.key"
    "$BUILD/bench/objects" "https://127.0.0.1:${ports[0]}" "${pids_of[0]}" fill 5000
    pid=${pids_of[0]} settle
    "$1" "$2"
    members_end
    rm -rf "${work:?}/$2-$$-"*
}

production_median() { # LABEL FIGURE
    sed -nE "s|^$1:.* $2=([0-9.]+).*|\\1|p" "$work/production" | sort -n | sed -n "$(((ROUNDS + 1) / 2))p"
}

# Prints the median of each figure in $work/production.
production_table() { # HEADING
    local label figure count
    printf '\n%-34s' "$1"
    printf ' %9s' 'per s' cores 'p50 ms' 'p99 ms' 'oldest ms' MiB 'late ms'
    awk -F: '!seen[$1]++ {print $1}' "$work/production" | while read -r label; do
        count=$(grep -c "^$label:" "$work/production")
        # A run that has not reached this rate counts as the worst.
        ((2 * count > ROUNDS)) || continue
        printf '\n%-34s' "$label:"
        for figure in rate cores p50 p99 oldest mib late; do
            printf ' %9s' "$(production_median "$label" $figure)"
        done
    done
    echo
}

# The servers take turns, so that each gets some of the machine's slow minutes.
production_compare() { # MEASUREMENT [ETCD]
    local round server
    : >"$work/production"
    tls_certificates
    unpack_objects
    for ((round = 0; round < ROUNDS; round++)); do
        for server in "cofre=${COFRE:-$BUILD/cofre}" ${OTHERS:-} ${2:+"etcd=$2"}; do
            production_server "$1" "${server%%=*}" "${server#*=}"
        done
        [[ -z $2 || -z ${baseline_rates:-} ]] || rates=$baseline_rates production_baseline "$1"
    done
    production_table 'three members with TLS'
}

production() { # [ETCD]
    local rates=${RATES:-0 100 300 600 1000 2000 3000 4000 12000 14000 16000}
    baseline_rates=${RATES:-100 300 600 1000} production_compare production_rates "$1"
}

# One request at a time, through the leader and through a follower.
paths() { production_compare production_paths "$1"; }

# The members are 1 ms of round trip apart, and each sync takes another 2 ms.
cloud() { # [ETCD]
    # shellcheck disable=SC2034 # members() reads the last three
    local rates=${RATES:-100 1000} place='in a cloud ' peer_host=127.0.0.2 link_us=500 sync_ms=2
    production_compare production_rates "$1"
}

# Transfers of at most 8 bytes only wake another thread.
production_trace() { # NAME write|read [FLAG...]
    local lead=0 role at only='(comm ~ "cofre*" || comm == "floor" || comm == "client")'
    [[ $1 == baseline ]] || until_leader
    for role in "leader:$lead" "follower:$(((lead + 1) % 3))"; do
        at=${role#*:}
        perf record -q -a -o "$work/trace" \
            -e syscalls:sys_enter_write --filter 'count > 8 && comm == "client"' \
            -e syscalls:sys_exit_read --filter "ret > 8 && $only" \
            -e syscalls:sys_exit_recvfrom -e 'syscalls:sys_enter_send*' \
            -e 'syscalls:sys_enter_pwrite*' -e syscalls:sys_exit_fdatasync \
            "$BUILD/bench/client" -rate 100 -seconds "$DURATION" "${@:3}" -pid "${pids_of[0]}" \
            "${scheme:-http}://127.0.0.1:${ports[at]}" kubernetes >"$work/traced"
        echo -n "$1 $2 steps, ${role%:*}: "
        perf script -i "$work/trace" -F pid,time,event |
            "$here/timeline.py" "$2" "${pids_of[at]}" "${pids_of[lead]}" "${pids_of[@]}"
        echo "$1 $2 traced, ${role%:*}: $(sed -E 's/.*p50=([0-9.]+).*late=/\1 /' "$work/traced")"
    done
}

production_traces() { # NAME [FLAG...]
    production_trace "$1" write "${@:2}"
    [[ $1 == baseline ]] || production_trace "$1" read -reads
}

# Where the time of a request goes. It needs perf, and root.
timeline() {
    tls_certificates
    unpack_objects
    production_server production_traces cofre "$BUILD/cofre"
    production_baseline production_traces
}
