# Functions for clusters with changing members. $DIR/I.as contains the program of member I;
# without this file it is cofre.

run_member() { # I FLAG...
    local i=$1 program=$COFRE
    [ ! -f "$DIR/$i.as" ] || program=$(<"$DIR/$i.as")
    COFRE=$program node_start "$@"
}

# start_cluster COUNT FLAG...
start_cluster() {
    local i
    cluster_init "$@"
    [ -z "${PROGRAM:-}" ] ||
        for i in $(members); do echo "$PROGRAM" >"$DIR/$i.as"; done
    for i in $(members); do run_member "$i"; done
    for i in $(members); do wait_for 15 node_healthy "$i"; done
    all_connected
}

# Whether a member accepts membership changes. It rejects them until it has been connected to all
# others for five seconds. This invalid change is then rejected for another reason.
allows_changes() { # member
    local said
    said=$(ctl_on "$1" member add again --peer-urls="$(peer_url "$1")" 2>&1) ||
        true
    has "$said" "Peer URLs already exists"
}
all_connected() {
    local i
    [ "$(members | wc -l)" -gt 1 ] || return 0
    for i in $(members); do wait_for 15 allows_changes "$i"; done
}

# member_add I [FLAG...]: adds a member to the cluster and writes the initial cluster that the
# command prints to $DIR/initial, for member_join.
member_add() {
    local i=$1 out
    shift
    free_port >"$DIR/$i.client"
    free_port >"$DIR/$i.peer"
    out=$(ctl member add "m$i" --peer-urls="$(peer_url "$i")" "$@") || return 1
    sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"/\1/p' <<<"$out" >"$DIR/initial"
}

member_join() { # I FLAG...
    local i=$1
    shift
    run_member "$i" --initial-cluster-state existing "$@"
    echo "$i" >>"$DIR/set"
    wait_for 20 node_healthy "$i"
}

member_drop() { # I: removes the member and waits until its process has ended
    local i=$1 id
    id=$(id_of "$i")
    # The request goes to another member, because the removed one may end before it answers.
    ctl_on "$(members | grep -vx "$i" | head -n 1)" member remove "$id"
    sed -i "/^$i\$/d" "$DIR/set"
    wait_for 10 node_dead "$i"
    has "$(cat "$DIR/$i.log")" \
        "the member has been permanently removed from the cluster"
    has "$(cat "$DIR/$i.log")" "data-dir used by this member must be removed"
}

load ../writer

members_agree() {
    local i
    for i in $(members); do
        wait_for 15 same_contents "$i" "$(members | head -n 1)" || return 1
    done
}

# Starts a stopped member with this program.
start_as() { # PROGRAM MEMBER [FLAG...]
    echo "$1" >"$DIR/$2.as"
    run_member "${@:2}"
    wait_for 30 node_healthy "$2"
}

# Starts a member that was added as a learner, and promotes it.
learns_and_votes() { # MEMBER
    run_member "$1" --initial-cluster-state existing
    wait_for 30 ctl member promote "$(id_of "$1")"
    echo "$1" >>"$DIR/set"
    wait_for 30 node_healthy "$1"
}
