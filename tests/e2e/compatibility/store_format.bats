#!/usr/bin/env bats
# The compressed store format: when an upgraded member converts to it, the downgrade
# from it, and what the quota counts.
load ../helper
load ../members

teardown() {
    show_logs
    cluster_stop
}

need_release() {
    old=$("$ROOT/tests/lib/released.sh" f7dcb53 3>&-)
    [ -n "$old" ] || skip "no binaries of f7dcb53"
}

metric_of() { # member name
    curl -sf "$(node_url "$1")/metrics" | awk -v name="$2" '$1 == name { printf "%.0f", $2 }'
}

# put_all PREFIX COUNT VALUE: writes COUNT * 100 keys.
put_all() {
    local i
    for i in $(seq "$2"); do
        { echo && seq -f "put $1$i-%g $3" 100 && printf '\n\n'; } | ctl txn >/dev/null
    done
}

text() {
    seq -s, 1000 1400
}

restart_as() { # member PROGRAM
    node_stop "$1"
    echo "$2" >"$DIR/$1.as"
    run_member "$1"
    wait_for 60 node_healthy "$1"
}

# bats test_tags=safety
@test "an upgraded member keeps its format, even when it receives a snapshot" {
    need_release
    PROGRAM=$old/cofre start_cluster 3 --snapshot-count 10 --snapshot-catchup-entries 5
    restart_as 3 "$COFRE"
    has "$(cat "$DIR/3.log")" "the next manual defragmentation"
    node_stop 3
    rm "$DIR/3.data/member/store.mdb"
    put_all a/ 10 "$(text)"
    run_member 3
    wait_for 60 same_contents 3 1
    put_all b/ 10 "$(text)"
    is 0 "$(metric_of 3 cofre_store_compression_enabled)"
    restart_as 3 "$old/cofre"
    members_agree
}

# bats test_tags=safety
@test "a converted cluster is downgraded by replacing one member after the other" {
    local i sum
    need_release
    PROGRAM=$old/cofre start_cluster 3 --initial-cluster-state auto
    put_all a/ 20 "$(text)"
    sum=$(contents 1)
    for i in 1 2 3; do restart_as "$i" "$COFRE"; done
    ctl defrag --cluster --command-timeout 60s
    for i in 1 2 3; do
        has "$(cat "$DIR/$i.log")" "earlier versions of cofre cannot open"
        is 1 "$(metric_of "$i" cofre_store_compression_enabled)"
        (($(metric_of "$i" cofre_store_file_bytes) * 4 < $(metric_of "$i" etcd_mvcc_db_total_size_in_bytes)))
    done
    node_stop 1
    echo "$old/cofre" >"$DIR/1.as"
    run_member 1
    wait_for 30 node_dead 1
    has "$(cat "$DIR/1.log")" "written by a newer version"
    for i in 1 2 3; do
        ! node_alive "$i" || node_stop "$i"
        mv "$DIR/$i.data" "$DIR/$i.new-format"
        echo "$old/cofre" >"$DIR/$i.as"
        run_member "$i"
        wait_for 90 eval 'ctl endpoint health --cluster 2>&1 | grep "survives the failure of any one"'
        wait_for 30 is_in_phase "$i" normal
    done
    for i in 1 2 3; do is "$sum" "$(contents "$i")"; done
}

restore_with() { # COFRECTL
    node_stop 1
    rm -r "$DIR/1.data"
    "$1" snapshot restore "$DIR/saved.db" --data-dir "$DIR/1.data" --name m1 \
        --initial-cluster "$(<"$DIR/initial")" --initial-advertise-peer-urls "$(peer_url 1)"
}

# bats test_tags=safety
@test "a single node is downgraded by a snapshot" {
    local sum
    need_release
    start_cluster 1
    put_all a/ 10 "$(text)"
    sum=$(contents 1)
    ctl snapshot save "$DIR/saved.db"
    restore_with "$old/cofrectl"
    COFRE=$old/cofre node_start 1
    wait_for 30 node_healthy 1
    is "$sum" "$(contents 1)"
}

@test "the quota counts compressed values at their plain size" {
    start_cluster 1 --quota-backend-bytes 4000000
    put_all a/ 15 "$(text)"
    ctl endpoint hashkv
    (($(metric_of 1 cofre_store_file_bytes) < 1000000))
    (($(ctl endpoint status -w json | jq '.[0].Status.dbSize') > 3000000))
    run put_all b/ 10 "$(text)"
    has "$output" "database space exceeded"
}

# The index has each long key twice more.
@test "a restored store that is larger than its snapshot fits the snapshot's quota" {
    local size
    start_cluster 1
    put_all "$(printf '%0600d' 7)" 30 v
    ctl snapshot save "$DIR/saved.db"
    size=$(stat -c %s "$DIR/saved.db")
    # Like the file of an etcd member, which grows in large steps.
    truncate -s -32 "$DIR/saved.db"
    truncate -s +16M "$DIR/saved.db"
    openssl dgst -sha256 -binary "$DIR/saved.db" >"$DIR/sum"
    cat "$DIR/sum" >>"$DIR/saved.db"
    restore_with "$COFRECTL"
    node_start 1 --quota-backend-bytes $((size + 100000))
    wait_for 30 node_healthy 1
    (($(metric_of 1 cofre_store_file_bytes) > 2 * size))
    ctl put after restore
    ctl defrag
    ctl put after defragmentation
    is "" "$(ctl alarm list)"
}
