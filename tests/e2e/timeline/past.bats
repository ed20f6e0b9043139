#!/usr/bin/env bats
# Random past states are compared with a model of the store (past.py). They are read from the
# store's history, and from backups after a compaction. The follower, the leader and the S3 store
# fail during the test.
#   PAST_S=300 PAST_SEED=7 PAST_DRAWS=1000 tests/e2e.sh tests/e2e/timeline/past.bats
# bats file_tags=safety
load ../helper
load ../users
load ../s3

teardown() {
    [ -z "${DIR:-}" ] || touch "$DIR/stop"
    E2E_LOG_LINES=50 show_logs
    [ -n "${BATS_TEST_COMPLETED:-}" ] || ls "$DIR/objects/bucket/cofre"
    cluster_stop
}

past() { # COMMAND [ARG...]
    local command=$1
    shift
    ENDPOINTS=$(endpoints) /usr/bin/python3 "$ROOT/tests/e2e/past.py" "$command" \
        "$DIR" "$SEED" "$TO" "$@"
}

write_past() {
    ENDPOINTS=$(endpoints) background model /usr/bin/python3 \
        "$ROOT/tests/e2e/past.py" write "$DIR" "$SEED" "$TO"
}

follow() {
    background service "$COFRECTL" --endpoints="$(endpoints)" --user root:r00t-canary \
        --command-timeout=2s backup save "$TO" --every 10s --follow --keep-for 1d
}

longer_than() { # LINES
    [ "$(wc -l <"$DIR/model")" -gt "$1" ]
}

model_goes_on() {
    wait_for 30 longer_than "$(($(wc -l <"$DIR/model") + 200))"
}

# Whether the newest message of the service says that changes are saved.
follows() {
    grep "backup is interrupted\|backup has resumed\|Backing up changes after" "$DIR/service.log" |
        tail -n 1 | grep -v "backup is interrupted"
}

is_stuck() {
    ! follows
}

# Causes one failure and repairs it.
fail_once() { # WHICH
    local member
    echo "$SECONDS s: $1"
    case $1 in
    follower)
        kill -KILL "$(<"$DIR/service.pid")"
        wait "$(<"$DIR/service.pid")" || true
        model_goes_on
        follow
        ;;
    leader)
        member=$(ETCDCTL_USER=root:r00t-canary leader)
        node_kill "$member"
        model_goes_on
        node_start "$member"
        wait_for 30 node_healthy "$member"
        ;;
    store)
        touch "$DIR/away"
        wait_for 60 is_stuck
        rm "$DIR/away"
        ;;
    esac
    model_goes_on
}

newest_changes_are_there() {
    ctl backup fetch "$TO" "$DIR/last.db" --at \
        "$(tail -n 1 "$DIR/model" | jq '.[0]')"
}

@test "random past states, with failures of follower, leader and S3 store" {
    SEED=${PAST_SEED:-$RANDOM}
    RANDOM=$SEED
    echo "PAST_SEED=$SEED"
    cluster_init 3 --bcrypt-cost 4
    cluster_start
    add_people
    echo ben-canary | as_root user add ben --interactive=false
    as_root user grant-role ben app
    local end
    S3_SEED=$SEED mock_start busy=0.1 faulty=0.1
    TO=s3://bucket/cofre
    follow
    wait_for 30 grep "Backing up changes after revision" "$DIR/service.log"
    is 1 "$(grep -c ^Saved "$DIR/service.log")"
    write_past
    wait_for 10 test -e "$DIR/model"
    model_goes_on
    end=$((SECONDS + ${PAST_S:-20}))
    fail_once follower
    fail_once leader
    fail_once store
    while [ "$SECONDS" -lt "$end" ]; do
        case $((RANDOM % 3)) in
        0) fail_once follower ;;
        1) fail_once leader ;;
        2) fail_once store ;;
        esac
    done
    touch "$DIR/stop"
    wait "$(<"$DIR/model.pid")"
    wait_for 60 newest_changes_are_there
    wait_for 20 follows
    # A tenth of the states is read while the store is busy, because each read then takes long.
    local draws=${PAST_DRAWS:-200}
    past check $((draws / 10))
    touch "$DIR/calm"
    past check $((draws - draws / 10))
    past damage "$DIR/objects/bucket/cofre"
    run -0 ctl backup prove "$TO"
    is 2 "$(grep -c ^Proved <<<"$output")"
}
