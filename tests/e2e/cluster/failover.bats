#!/usr/bin/env bats
# Failures of members during writes: acknowledged writes are kept, and writes resume.
load ../helper
export ADAPTIVE=1

setup() {
    cluster_init 3
    cluster_start
}

teardown() {
    writers_stop
    show_logs
    cluster_stop
}

# Starts four writers, each of which records its acknowledged writes in a file.
writers_start() {
    local w
    for w in 1 2 3 4; do
        "$ROOT/tests/e2e/writer.sh" "$COFRECTL" "$(endpoints)" "/w$w/" \
            "$DIR/acked.$w" >/dev/null 2>&1 3>&- &
        WRITERS+=("$!")
    done
    wait_for 10 acked_beyond 40
}

writers_stop() {
    end_children TERM "${WRITERS[@]}"
    WRITERS=()
}

acked() {
    cat "$DIR"/acked.* 2>/dev/null | wc -l
}

acked_beyond() {
    [ "$(acked)" -gt "$1" ]
}

# Whether a write that began after this time was acknowledged.
acked_since() { # ms
    cat "$DIR"/acked.* | awk -v t="$1" '$1 > t { n++ } END { exit n < 8 }'
}

# Checks that each member has every acknowledged write.
verify_acked() {
    local i
    cat "$DIR"/acked.* | awk '{ print $2, $3 }' | LC_ALL=C sort >"$DIR/want"
    [ -s "$DIR/want" ]
    for i in $(members); do
        ctl_on "$i" get /w --prefix | paste -d' ' - - | LC_ALL=C sort \
            >"$DIR/have"
        LC_ALL=C comm -23 "$DIR/want" "$DIR/have" >"$DIR/lost"
        is "" "$(head "$DIR/lost")"
    done
}

# bats test_tags=first,safety
@test "the leader is killed under writes: resumed within 3 s, nothing lost" {
    local lead t
    writers_start
    lead=$(leader)
    t=$(now_ms)
    node_kill "$lead"
    # The limit includes a write that began before the failure and times out after a
    # second.
    within 3 acked_since "$((t + 50))"
    wait_for 10 acked_beyond $(($(acked) + 40))
    node_start "$lead"
    wait_for 15 node_healthy "$lead"
    writers_stop
    verify_acked
    for i in $(members); do wait_for 10 same_contents 1 "$i"; done
}

# bats test_tags=first,safety
@test "all members are killed under writes and come back by themselves" {
    local i
    writers_start
    for i in $(members); do node_signal "$i" KILL; done
    for i in $(members); do wait_for 5 node_dead "$i"; done
    writers_stop
    # The member gets no flags but its data directory, which has the member list.
    for i in $(members); do node_start "$i"; done
    for i in $(members); do wait_for 15 node_healthy "$i"; done
    verify_acked
    is OK "$(ctl put /after all)"
}

@test "a leader transfers its leadership before it stops" {
    local lead t status=0 pid
    writers_start
    lead=$(leader)
    pid=$(<"$DIR/$lead.pid")
    t=$(now_ms)
    node_signal "$lead" TERM
    within 2 acked_since "$((t + 50))"
    wait "$pid" || status=$?
    # The process ends by the signal's default action: 128 + 15.
    is 143 "$status"
    wait_for 5 acked_since "$(now_ms)"
    has "$(cat "$DIR/$lead.log")" "leadership transfer finished"
    node_start "$lead"
    wait_for 15 node_healthy "$lead"
    writers_stop
    verify_acked
}

# Raft still considers this member active, and its log is as long as the others'.
@test "a leader does not hand over to a member that has just ended" {
    local lead id other
    cluster_stop
    cluster_init 5
    cluster_start
    lead=$(leader)
    # Of members with equal logs, the one with the highest id is the successor.
    read -r id other < <(ctl member list | sort -r |
        awk -F', ' -v lead="m$lead" '$3 != lead { print $1, substr($3, 2); exit }')
    node_kill "$other"
    node_signal "$lead" TERM
    wait_for 5 node_dead "$lead"
    has "$(cat "$DIR/$lead.log")" "leadership transfer finished"
    is "" "$(grep "transferee-member-id\":\"$id" "$DIR/$lead.log" || true)"
    ctl put /after handover
}

# bats test_tags=safety
@test "two of three members down: serializable reads work, writes fail" {
    ctl put /kept yes
    node_stop 2
    node_stop 3
    is yes "$(ctl_on 1 get /kept --consistency=s --print-value-only)"
    run ctl_on 1 --command-timeout=1s put /kept no
    is 1 "$status"
    run ctl_on 1 --command-timeout=1s get /kept
    is 1 "$status"
    node_start 2
    wait_for 15 node_healthy 2
    wait_for 15 node_healthy 1
    is OK "$(ctl_on 1 put /kept again)"
}

@test "a suspended member continues after SIGCONT" {
    local lead
    lead=$(leader)
    # The client tries the suspended member first, which accepts the connection and
    # never answers.
    node_signal "$lead" STOP
    wait_for 10 "$COFRECTL" --endpoints="127.0.0.1:$(<"$DIR/$lead.client"),$(endpoints)" \
        --command-timeout=3s put /while stopped
    node_signal "$lead" CONT
    wait_for 10 node_healthy "$lead"
    is stopped "$(ctl_on "$lead" get /while --print-value-only)"
    for i in $(members); do wait_for 10 same_contents 1 "$i"; done
}

@test "the log names the members to start while a majority is missing" {
    node_kill 2
    node_kill 3
    wait_for 20 grep -q '"finding":"no_majority".*"start m[23], m[23],' "$DIR/1.log"
    # Raft repeats its election every second. The log has the first two at most, and one at the
    # start of the cluster.
    sleep 6
    [ "$(grep -c "is starting a new election at term" "$DIR/1.log")" -le 3 ]
    node_start 2
    wait_for 15 node_healthy 1
}

# One of the two followers becomes the leader, and the other has to ask it.
@test "lease requests that were forwarded to a frozen leader go to its successor" {
    local lead id i path
    lead=$(leader)
    id=$((16#$(ctl lease grant 600 | cut -d' ' -f2)))
    node_signal "$lead" STOP
    for i in $((lead % 3 + 1)) $(((lead + 1) % 3 + 1)); do
        for path in keepalive timetolive; do
            background "$path$i" curl -s -w '\nended\n' -d "{\"ID\":\"$id\"}" \
                "$(node_url "$i")/v3/lease/$path"
        done
    done
    for i in $((lead % 3 + 1)) $(((lead + 1) % 3 + 1)); do
        for path in keepalive timetolive; do
            wait_for 60 grep -q '^ended' "$DIR/$path$i.log"
            has "$(<"$DIR/$path$i.log")" '"TTL":"'
        done
    done
    node_signal "$lead" CONT
}
