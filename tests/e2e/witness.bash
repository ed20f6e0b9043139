# Functions for clusters with a witness.

# Starts the members and waits until each of them could use the witness.
pair_start() {
    local i
    cluster_start
    for i in $(members); do wait_for 60 has_witness "$i"; done
}

has_witness() { # member
    curl -s "$(node_url "$1")/metrics" | grep -x 'cofre_witness_available 1'
}

health_has() { # TEXT
    has "$(ctl endpoint health --cluster 2>&1)" "$1"
}

writes() { # member key
    ctl_on "$1" put "$2" value --command-timeout=2s
}

waits_for_other() { # member
    grep -q 'this member cannot become the leader.*run cofre-recover on this host' "$DIR/$1.log"
}

other() { # member
    echo $((3 - $1))
}

# Whether both members serve, and each could continue alone.
is_not_using_witness() {
    local said
    said=$(ctl endpoint health --cluster 2>&1) || return 1
    has "$said" "and a witness, 2 healthy: survives the failure of any one"
}

# Prints the ID of the witness in the configuration of member 1; fails if there is none.
current_witness() {
    grep -o 'switched to witness [0-9a-f]*' "$DIR/1.log" | tail -n1 | cut -d' ' -f4 | grep -vx 0
}
