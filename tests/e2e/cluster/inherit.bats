#!/usr/bin/env bats
# cofre --inherit, with which a new replica of a Compose service takes the data of another one.
load ../helper
load ../branches

teardown() {
    show_logs
    cluster_stop
}

# bats test_tags=safety
@test "the data of a node is taken only after it has stopped, and replaces no member" {
    cluster_init 1
    cluster_start
    ctl put a 1
    mkdir "$DIR/new"
    # A container that is disconnected from its network has no name either.
    run ! "$COFRE" --inherit "$DIR/new" "$DIR/1.data"
    node_stop 1
    "$COFRE" --inherit "$DIR/new" "$DIR/1.data" --dry-run
    [ ! -e "$DIR/new/member" ]

    cp -a "$DIR/1.data/member" "$DIR/new"
    run ! "$COFRE" --inherit "$DIR/new" "$DIR/1.data"
    touch "$DIR/new/left"
    "$COFRE" --inherit "$DIR/new" "$DIR/1.data"
    [ ! -e "$DIR/1.data/member" ]
    ls "$DIR"/new/member.removed-*/store.mdb

    mv "$DIR/new/member" "$DIR/1.data"
    cluster_start
    is 1 "$(value_on 1 a)"
}
