#!/usr/bin/env bats
# Standbys as members: joining, repairs, and moves between the sites. `make life` tries the same
# with random faults.
# bats file_tags=safety
load ../helper
load ../branches
load ../standby

teardown() {
    show_logs
    cluster_stop
}

@test "several standbys join, and the voters are repaired while all of them are down" {
    local i
    sites_init 3 3
    sites_start
    ctl_on 1 put a 1
    wait_for 30 reports 1 '3 voters, 3 healthy: survives the failure of any one'
    for i in 4 5 6; do node_kill "$i"; done
    node_kill 3
    rm -r "$DIR/3.data"
    site_start 3
    wait_for 60 is_voter 3
    has_value 3 a 1
    wait_for 30 reports 1 '3 voters, 3 healthy: survives the failure of any one'
    ctl_on 1 member ok-to-stop --wait 1m
    # The standbys leave room for one ordinary learner, as --max-learners says.
    wait_for 30 ctl_on 1 member add one --learner --peer-urls "http://127.0.0.1:$(free_port)"
    run ! ctl_on 1 member add two --learner --peer-urls "http://127.0.0.1:$(free_port)"
    has "$output" 'too many learner members'
}

@test "a standby stays one after it has lost its disk or its setting" {
    local id
    sites_init 1 1
    sites_start
    ctl_on 1 put a 1
    id=$(member_id 2)
    node_kill 2
    rm -r "$DIR/2.data"
    standby_start 2
    wait_for 60 has_value 2 a 1
    [ "$id" != "$(member_id 2)" ]
    wait_for 60 is_in_phase 2 normal
    is_standby 2
    node_stop 2
    site_start 2
    wait_for 60 is_standby 2
}

@test "a host without the setting does not become a voter at the second site" {
    sites_init 1 2
    main_start
    standby_start 2
    wait_for 60 is_standby 2
    site_start 3
    wait_for 30 grep -q "the cluster's voters are at another site" "$DIR/3.log"
    has_lines 2 . ctl_on 1 member list
}

@test "standbys wait for the main site, and never bootstrap a cluster" {
    sites_init 1 1
    standby_start 2
    wait_for 30 grep -q "waiting for the main site at $(peer_url 1)" "$DIR/2.log"
    main_start
    wait_for 60 is_standby 2
    run ! "$COFRE" --data-dir "$DIR/unused" --standby-of "$(peer_url 1)"
    has "$output" 'requires --initial-cluster-state=auto'
}

@test "a planned move loses no write, resumes watches, and makes the old site the standby" {
    local i count=0
    sites_init 3 3
    sites_start
    background watch "$COFRECTL" --endpoints "$(endpoints)" watch n --rev 1
    write() {
        count=$((count + 1))
        wait_for 30 ctl put n "value$count"
    }
    for i in 1 2 3; do
        node_stop "$i"
        standby_start "$i"
        wait_for 30 node_healthy "$i"
        write
    done
    for i in 4 5 6; do
        wait_for 30 eval "ctl_on 1 member promote $(member_id "$i"); is_voter $i"
        write
    done
    for i in 1 2 3; do
        wait_for 60 eval "ctl_on 4 member remove $(member_id "$i"); node_dead $i"
        standby_start "$i"
        write
    done
    for i in 1 2 3; do wait_for 60 is_standby "$i"; done
    wait_for 30 reports 4 '3 voters, 3 healthy'
    wait_for 30 grep -q value9 "$DIR/watch.log"
    is "$(printf 'value%s\n' {1..9})" "$(grep value "$DIR/watch.log" | uniq)"
    same_contents 1 4
}

# The main site writes `late`, which no standby receives, and fails.
lose_main_site() {
    local i
    ctl_on 1 put early 1
    for i in $(second_site); do wait_for 30 has_value "$i" early 1; done
    for i in $(second_site); do node_stop "$i"; done
    wait_for 30 ctl_on 1 put late 1
    for i in $(main_site); do wait_for 30 has_value "$i" late 1; done
    LAST=$(revision_on 1) TERM_SEEN=$(ctl_on 1 get x -w json | jq .header.raft_term)
    for i in $(main_site); do node_kill "$i"; done
    for i in $(second_site); do standby_start "$i"; done
    for i in $(second_site); do wait_for 30 ctl_on "$i" get early --consistency s; done
}

# As a service manager does.
restart_when_removed() { # START-FUNCTION MEMBER...
    local i
    for i in "${@:2}"; do
        wait_for 60 node_dead "$i"
        "$1" "$i"
    done
}

@test "the standbys take over, and the old site is fenced and becomes their standby" {
    local i best='' asks=()
    sites_init 3 3
    sites_start
    run ! env ETCD_DATA_DIR="$DIR/4.data" "$COFRECTL" --endpoints "$(node_url 4)" host recover --yes
    has "$output" 'the cluster has a leader'
    lose_main_site
    for i in 4 5 6; do
        ETCD_DATA_DIR="$DIR/$i.data" ctl_on "$i" host recover >"$DIR/$i.answer" 2>&1 &
        asks+=($!)
    done
    for i in 4 5 6; do
        if wait "${asks[i - 4]}"; then best+=$i; else grep 'run this command on that node' "$DIR/$i.answer"; fi
    done
    [[ $best == [456] ]]
    output=$(<"$DIR/$best.answer")
    [[ $output =~ "copy is "[0-9]+" s old" ]]
    has "$output" 'a lock can have a holder at each'
    has "$output" 'Nothing has been changed'
    take_over_on "$best"
    wait_for 30 ctl_on "$best" put after 1
    (($(revision_on "$best") > LAST))
    (($(ctl_on "$best" get x -w json | jq .header.raft_term) > TERM_SEEN + 1000))
    for i in 4 5 6; do wait_for 90 is_voter "$i"; done

    for i in 1 2 3; do site_start "$i"; done
    restart_when_removed site_start 1 2 3
    for i in 1 2 3; do
        wait_for 30 grep -q 'the cluster has continued on other hosts' "$DIR/$i.log"
    done
    is late "$(keys_set_aside 1)"
    for i in 1 2 3; do
        node_kill "$i"
        standby_start "$i"
    done
    for i in 1 2 3; do wait_for 60 is_standby "$i"; done
    has_value 1 after 1
    has_value 1 late ''
    wait_for 60 reports 4 'writes_set_aside: the previous data of m1 contains'
    wait_for 30 reports 4 '3 voters, 3 healthy'
}

@test "a second command cannot begin another takeover while the first standby restarts" {
    local first=2 second=3
    sites_init 1 2
    sites_start
    lose_main_site
    if ! take_over_on 2; then first=3 second=2 && take_over_on 3; fi
    node_kill "$first"
    run ! take_over_on "$second"
    # The second standby may already have seen the new history.
    [[ $output == *"cofre-recover --yes --lost m$first"* || $output == *"cluster's data"* ]] ||
        grep -q 'continues in the new history' "$DIR/$second.log"
    standby_start "$first"
    wait_for 90 is_voter "$second"
    wait_for 30 ctl_on "$first" put after 1
    has_value "$second" after 1
}

@test "a standby with newer data is recovered instead of a voter" {
    sites_init 3 1
    sites_start
    node_stop 3
    wait_for 30 ctl_on 1 put paid 1
    wait_for 30 has_value 4 paid 1
    node_kill 1
    node_kill 2
    site_start 3
    is_referred() { has "$(take_over_on 3 2>&1)" 'm4 has more recent data'; }
    wait_for 60 is_referred
    wait_for 60 take_over_on 4
    wait_for 30 has_value 4 paid 1
}

@test "a standby stays a member through a recovery, and keeps its copy" {
    local id
    sites_init 3 1
    sites_start
    ctl_on 1 put a 1
    wait_for 30 has_value 4 a 1
    id=$(member_id 4)
    node_kill 2
    node_kill 3
    wait_for 60 take_over_on 1
    wait_for 30 ctl_on 1 put after 1
    wait_for 60 has_value 4 after 1
    is "$id" "$(member_id 4)"
    is_standby 4
    run ! compgen -G "$DIR/4.data/member.removed-*"
}

@test "a standby keeps its files after --force-new-cluster, which may use salvaged data" {
    sites_init 1 1
    sites_start
    ctl_on 1 put a 1
    wait_for 30 has_value 2 a 1
    node_stop 1
    site_start 1 --force-new-cluster
    restart_when_removed standby_start 2
    wait_for 30 compgen -G "$DIR/2.data/member.removed-*/store.mdb"
}

@test "an old site with one empty disk starts no empty cluster" {
    local i
    sites_init 3 1
    sites_start
    lose_main_site
    take_over_on 4
    wait_for 30 ctl_on 4 put after 1
    rm -r "$DIR/1.data"
    for i in 1 2 3; do site_start "$i"; done
    restart_when_removed site_start 2 3
    wait_for 30 grep -q 'its cluster has continued on other hosts' "$DIR/1.log"
}

@test "a standby does not take an empty cluster at the main site for its own" {
    sites_init 1 1
    sites_start
    ctl_on 1 put a 1
    is 1 "$(value_on 2 a)"
    node_stop 2
    node_kill 1
    rm -r "$DIR/1.data"
    main_start
    standby_start 2
    wait_for 30 curl -sf "$(node_url 2)/metrics"
    ETCD_DATA_DIR=$DIR/2.data run ! ctl_on 2 host recover
    has "$output" 'this standby is not following it'
    node_stop 1
    take_over_on 2
    wait_for 30 ctl_on 2 put b 2
    is 1 "$(value_on 2 a)"
}

@test "a removed host can bootstrap another cluster with new hosts" {
    local i
    sites_init 3 2
    main_start
    wait_for 30 ctl_on 1 member remove "$(member_id 3)"
    wait_for 30 node_dead 3
    node_kill 1
    node_kill 2
    for i in 3 4 5; do
        site_start "$i" --initial-cluster "m3=$(peer_url 3),m4=$(peer_url 4),m5=$(peer_url 5)"
    done
    wait_for 60 ctl_on 3 put a 1
}

@test "a single host of the old site does not rejoin as a voter" {
    sites_init 1 1
    sites_start
    lose_main_site
    take_over_on 2
    wait_for 30 ctl_on 2 put after 1
    site_start 1
    restart_when_removed site_start 1
    wait_for 30 grep -q "the cluster's voters are at another site" "$DIR/1.log"
    has_lines 1 . ctl_on 2 member list
}

@test "a drill on a copy of a stopped standby does not disturb the main site" {
    local url ids
    sites_init 3 1
    sites_start
    ctl_on 1 put a 1
    wait_for 30 has_value 4 a 1
    ids=$(ctl_on 1 member list)
    node_stop 4
    cp -a "$DIR/4.data" "$DIR/drill.data"
    url=http://127.0.0.1:$(free_port)
    # The drill has all the standby's settings, except for its ports.
    background drill "$COFRE" --name m4 --data-dir "$DIR/drill.data" --force-new-cluster \
        --initial-cluster-state auto --standby-of "$(peer_url 1),$(peer_url 2),$(peer_url 3)" \
        --listen-client-urls "$url" --advertise-client-urls "$url" \
        --listen-peer-urls "http://127.0.0.1:$(free_port)" --initial-advertise-peer-urls "$(peer_url 4)"
    wait_for 30 "$COFRECTL" --endpoints "$url" put a drill
    wait_for 30 grep -q 'belongs to a separate cluster' "$DIR/drill.log"
    standby_start 4
    ctl_on 1 put a 2
    wait_for 30 has_value 4 a 2
    is "$ids" "$(ctl_on 1 member list)"
    wait_for 30 reports 1 '3 voters, 3 healthy'
    run ! reports 1 separate_cluster
}
