#!/usr/bin/env bats
# A rolling upgrade from the first release to this version, and the way back, under writes. Old
# and new members serve at the same time.
load ../helper
load ../members

RELEASED=077de2f

setup() {
    folder=$("$ROOT/tests/lib/released.sh" "$RELEASED" 3>&-)
    [ -n "$folder" ] || skip "no binaries of $RELEASED"
}

teardown() {
    writer_stop
    show_logs
    cluster_stop
}

# bats test_tags=safety
@test "members are upgraded one after the other under writes" {
    local i
    PROGRAM=$folder/cofre start_cluster 3 --snapshot-count 50
    writer_start
    ctl put first "of the old release"
    for i in $(members); do
        writes_go_on
        node_stop "$i"
        rm "$DIR/$i.as"
        run_member "$i"
        wait_for 20 node_healthy "$i"
        writes_go_on
        # Through old and new members.
        ctl_on "$i" put "by/$i" "$i"
        is "$i" "$(ctl_on $((i % 3 + 1)) get "by/$i" --print-value-only)"
    done
    writer_stop
    nothing_lost
    members_agree
    is "of the old release" "$(ctl get first --print-value-only)"
}

# bats test_tags=safety
@test "members return to the first release one after the other, under writes" {
    local i
    PROGRAM=$folder/cofre start_cluster 3 --snapshot-count 50
    for i in $(members); do
        node_stop "$i"
        rm "$DIR/$i.as"
        run_member "$i"
        wait_for 20 node_healthy "$i"
    done
    writer_start
    for i in $(members); do
        writes_go_on
        node_stop "$i"
        # The old version cannot open the store, and gets one from the others.
        rm "$DIR/$i.data/member/store.mdb"
        echo "$folder/cofre" >"$DIR/$i.as"
        run_member "$i"
        wait_for 20 node_healthy "$i"
        writes_go_on
    done
    writer_stop
    nothing_lost
    members_agree
}

# bats test_tags=access
@test "the first user is refused until the last member can apply it" {
    local i
    PROGRAM=$folder/cofre start_cluster 3
    for i in 1 2; do
        node_stop "$i"
        rm "$DIR/$i.as"
        run_member "$i"
        wait_for 20 node_healthy "$i"
    done
    refuses_users() {
        run ctl_on 1 "$@"
        has "$output" "m3 runs a version of cofre that does not support authentication"
    }
    wait_for 20 refuses_users user add ann:secret
    wait_for 20 refuses_users auth status
    has "$(ctl_on 1 endpoint health --cluster 2>&1)" "m3 has cofre 0.1"
    node_healthy 3
    node_stop 3
    refuses_users role add reader
    rm "$DIR/3.as"
    run_member 3
    wait_for 20 ctl_on 1 user add ann:secret
    wait_for 20 ctl_on 3 user get ann
}
