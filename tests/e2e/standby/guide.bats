#!/usr/bin/env bats
# Runs the commands of docs/guides/standby.md with cofre-start. Hosts 1 to 3 are one site, and 4 to 6
# the other. A function stands in for systemctl.
load ../helper
load ../hosts
load ../kit

NET=192.0.2
GUIDE=$ROOT/docs/guides/standby.md
export WAIT_PAUSE_S=0.5

setup_file() {
    local name
    kit_begin 6
    supervise
    for name in leave recover; do
        printf '#!/bin/sh\nexec busybox sh "%s" "$@"\n' "$ROOT/deploy/init/$name.sh" >"$DIR/bin/cofre-$name"
        chmod +x "$DIR/bin/cofre-$name"
    done
}

teardown_file() {
    # The copy shares a host, which must be empty when its own node has stopped.
    [ ! -e "$DIR/drill.pid" ] || { node_signal drill KILL || true; }
    rm -f "$DIR/drill.pid"
    kit_end
}

# ---- the commands of an operator on host $HOST

on_host() { # WORD...
    in_ns "$HOST" env PATH="$DIR/bin:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" \
        COFRE_DEFAULTS="$DIR/$HOST.env" "$@"
}

cofrectl() { on_host cofrectl "$@"; }
cofre-recover() { on_host cofre-recover "$@"; }

systemctl() { # VERB ...
    case $1 in stop | restart) host_end "$HOST" ;; esac
    [ "$1" = stop ] || start "$HOST" COFRE_DEFAULTS="$DIR/$HOST.env"
}

# Prints a block of commands for a host. The page's second site is the hosts in $SECOND.
block() { # HOST HEADING NUMBER
    sed -n "/^## $2/,/^## /p" "$GUIDE" | sed 's/^    //; t; s/.*//' | awk -v RS= "NR == $3" |
        sed "s/=198\.51\.100\..* >>/=$SECOND >>/; s/--wait 10m/--wait 2m/; s/ ID\$/ ${ID:-}/
            s,/etc/default/cofre,$DIR/$1.env,; s,/var/lib/cofre,$DIR/$1,; s/ *#.*//" | grep .
}

follow() { # HOST HEADING NUMBER
    local HOST=$1 commands
    commands=$(block "$@") || return
    eval "${commands//$'\n'/ || return$'\n'}"
}

# ---- checks

id_of_host() { # NUMBER
    on "$1" member list | awk -F ', ' -v name="$NET.$1" '$3 == name { print $1 }' | grep .
}

# Whether a host reports these roles for the hosts 1 to 6: v for a voter, and s for a standby.
has_roles() { # NUMBER PATTERN
    # shellcheck disable=SC2053 # a pattern
    [[ $(on "$1" member list | sort -t, -k3 | awk -F ', ' '
        { printf "%s", $2 == "standby" ? "s" : $6 == "false" ? "v" : "-" }' | tee /dev/stderr) == $2 ]]
}

check_sites() { # VOTER ROLES VALUE
    local i
    wait_for 90 has_roles "$1" "$2"
    wait_for 30 on "$1" put step "$3"
    for i in 1 2 3 4 5 6; do wait_for 30 value "$i" step "$3"; done
}

# ---- the sections

add_standbys() {
    local i
    for i in 1 2 3 4 5 6; do
        printf '%s\n' ETCD_DATA_DIR="$DIR/$i/data" ETCD_ELECTION_TIMEOUT=1000 >"$DIR/$i.env"
    done
    for i in 1 2 3; do
        echo "COFRE_HOSTS=$(all 3)" >>"$DIR/$i.env"
        HOST=$i systemctl start
    done
    for i in 4 5 6; do follow "$i" "Add standbys" 1; done
    check_sites 1 vvvsss added
    shows_lag() { follow 1 "Add standbys" 2 2>&1; }
    wait_for 30 has_lines 3 '^standby .* behind$' shows_lag
    wait_for 30 on 4 backup save "$DIR/backups"
}

rehearse() {
    local before
    before=$(on 1 member list)
    cd "$DIR" || return
    HOST=4
    eval "$(block 4 Rehearse 1 | head -n 1)"
    # Without the final &, the process ID of the copy is known.
    background drill ip netns exec "$TAG-4" env PATH="$DIR/bin:$PATH" \
        bash -c "exec $(block 4 Rehearse 1 | sed '1d; s/ &$//')"
    wait_for 30 on 4 --endpoints 127.0.0.1:3379 put drill 1
    is added "$(on 4 --endpoints 127.0.0.1:3379 get step --print-value-only)"
    check_sites 1 vvvsss rehearsed
    value 4 drill ''
    is "$before" "$(on 1 member list)"
    node_kill drill
    rm drill.pid
}

# A membership change is rejected for a few seconds after a restart, and can succeed after a timeout.
promote() { # NUMBER
    ID=$(id_of_host "$1") follow 1 Move 2
    on 1 member list | grep ", $NET.$1, .*false"
}

remove() { # ID
    local all
    ID=$1 follow 4 Move 3
    all=$(on 4 member list) && ! grep "^$1," <<<"$all"
}

move() {
    local i id
    for i in 1 2 3; do
        follow "$i" Move 1
        wait_for 30 on "$i" endpoint health
    done
    for i in 4 5 6; do wait_for 30 promote "$i"; done
    for i in 1 2 3; do
        id=$(id_of_host "$i")
        wait_for 60 remove "$id"
    done
    sed -i /^COFRE_STANDBY_OF/d "$DIR"/[456].env
    check_sites 4 sssvvv moved
}

# Only a standby with the most recent data is accepted.
recover_somewhere() {
    local i
    for i in 1 2 3; do
        ! follow "$i" "Take over" 1 >"$DIR/recover.log" 2>&1 || return 0
    done
    return 1
}

take_over() {
    local i
    for i in 4 5 6; do HOST=$i systemctl stop; done
    wait_for 30 recover_somewhere
    grep -E 'copy is [0-9]+ s old' "$DIR/recover.log"
    wait_for 90 has_roles 1 vvv
    sed -i /^COFRE_STANDBY_OF/d "$DIR"/[123].env
    wait_for 30 value 1 step moved
    wait_for 30 on 1 put step taken
}

bring_back() {
    local i
    for i in 4 5 6; do HOST=$i systemctl start; done
    for i in 4 5 6; do wait_for 60 grep -q 'continued on other hosts' "$DIR/$i.log"; done
    for i in 4 5 6; do follow "$i" "Bring back" 1; done
    check_sites 1 vvvsss returned
}

@test "mistakes in COFRE_STANDBY_OF are rejected" {
    rejects() { # MESSAGE SETTING...
        HOST=4 run -1 on_host ETCD_DATA_DIR="$DIR/unused" COFRE_HOSTS="$NET.4" "${@:2}" \
            timeout 120 busybox sh "$ROOT/deploy/init/start.sh"
        has "$output" "$1"
    }
    rejects "$NET.4 is in both COFRE_HOSTS and COFRE_STANDBY_OF" COFRE_STANDBY_OF="$NET.1;$NET.4"
    rejects "a is in both" COFRE_STANDBY_OF="a=$NET.1" COFRE_HOSTS="a=$NET.4"
    rejects "without a scheme" COFRE_STANDBY_OF="http://$NET.1"
    rejects "more than once" COFRE_STANDBY_OF="$NET.1 $NET.1"
    rejects "contains no hosts" COFRE_STANDBY_OF=,
    rejects "loopback" COFRE_STANDBY_OF=localhost
    rejects "list this site's hosts in COFRE_HOSTS" COFRE_STANDBY_OF="$NET.1" COFRE_HOSTS=localhost
    rejects "not both" COFRE_STANDBY_OF="$NET.1" ETCD_STANDBY_OF="http://$NET.1:2380"
    rejects "set standby-of in that file" COFRE_STANDBY_OF="$NET.1" ETCD_CONFIG_FILE=etcd.yaml
}

# bats test_tags=safety
@test "add standbys, rehearse, move, take over, bring back the old site, and leave" {
    SECOND=$NET.4,$NET.5,$NET.6
    add_standbys
    rehearse
    move
    # The sites have swapped roles.
    SECOND=$NET.1,$NET.2,$NET.3
    take_over
    bring_back
    HOST=6 on_host cofre-leave
    wait_for 30 has_roles 1 vvvss
}
