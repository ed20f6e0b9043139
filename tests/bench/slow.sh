# Three members with a slow disk, on a distant and lossy network, and with a
# leader that freezes. The long rows last SPAN seconds (60).
# shellcheck shell=bash disable=SC2154 # set by those who source it

# Each member's disk has the delay in the file $work/delay.NUMBER.
slow_members() { # name binary
    rm -rf "$work"/delay.* "$work/$1-$$"-*
    wrapper() { exec "$BUILD/faults/slow_disk" "$work/delay.$1" "${@:2}"; }
    members "$1" "$2" --auto-compaction-retention 5m
    until_leader
}

term() {
    ctl "127.0.0.1:${ports[0]}" endpoint status -w json |
        sed 's/.*"raftTerm":\([0-9]*\).*/\1/'
}

# Prints the latencies of puts to all members, and the terms that began meanwhile.
steady_row() { # LABEL RATE SECONDS
    local before result
    before=$(term)
    result=$("$BUILD/bench/steady" "$(all_ports)" "$2" "$3")
    printf '%-44s %s; %d new terms\n' "$1" "$result" $(($(term) - before))
}

slow_disk() { # name binary
    local lead old began load span=${SPAN:-60} rate=${RATE:-1000}
    slow_members "$1" "$2"
    steady_row "$1: no slow disk" "$rate" 30
    echo 500 >"$work/delay.$(((lead + 1) % 3))"
    steady_row "$1: a follower syncs in 500 ms" "$rate" "$span"
    members_end

    slow_members "$1" "$2"
    steady_row "$1: the leader's disk becomes slow" "$rate" 15 &
    load=$!
    sleep 5
    old=$lead began=${EPOCHREALTIME/./}
    echo 500 >"$work/delay.$lead"
    while [ "$lead" = "$old" ] && kill -0 "$load" 2>/dev/null; do
        sleep 0.1
        until_leader
    done
    began=$(((${EPOCHREALTIME/./} - began) / 1000))
    wait "$load"
    [ "$lead" != "$old" ] || began=never
    printf '%-44s %s\n' "$1: leadership moved after, ms" "$began"
    members_end
}

# Appends to $work/gaps how long no write succeeds after the leader gets the signal.
gap_after() { # SIGNAL MILLISECONDS
    local prober
    until_leader
    "$BUILD/bench/gap" "$(all_ports)" "$2" "${GAP_RETRY_MS:-100}" >"$work/gap" &
    prober=$!
    sleep 1
    kill "-$1" "${pids_of[lead]}"
    wait "$prober"
    cat "$work/gap" >>"$work/gaps"
}

election_timeout() {
    curl -s "http://127.0.0.1:${ports[0]}/metrics" |
        awk '$1 == "cofre_election_timeout_seconds" { s = $2 } END { print s ? s : 1 }'
}

# A frozen leader closes no connection, like a host without power. Each trial
# has a new cluster, which runs for 45 s first, so that its timeouts have adapted.
frozen_leader() { # name binary
    local i lead timeouts=''
    : >"$work/gaps"
    for ((i = 0; i < ${TRIALS:-5}; i++)); do
        slow_members "$1" "$2"
        sleep 45
        timeouts+=" $(election_timeout)"
        gap_after STOP 7000
        members_end
    done
    percentiles "$1: no write, leader frozen" "$work/gaps"
    echo "$1: election timeouts, s:$timeouts"
}

# Runs in a network namespace of its own, where far_link is the only link.
far_network() { # name binary ROUND_TRIP_MS LOSS_PERCENT
    # shellcheck disable=SC2034 # members() reads peer_host
    local lead link peer_host=10.97.47.2 peer_listen=10.97.47.1 GAP_RETRY_MS=$((4 * $3))
    ip link set lo up
    ip tuntap add far mode tun
    ip address add "$peer_listen/24" dev far
    ip link set far up
    "$BUILD/faults/far_link" far $(($3 / 2)) "$4" &
    link=$!
    pids+=("$link")
    slow_members "$1" "$2"
    steady_row "$1: $3 ms round trips, $4 % loss" 20 "${SPAN:-60}"
    members_end
    frozen_leader "$1" "$2"
    end "$link"
    ip link delete far
}
