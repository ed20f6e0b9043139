# Two sites as local processes: the members from 1 to $MAIN, and the standbys after them.

sites_init() { # MAIN STANDBYS [FLAG...]
    MAIN=$1
    cluster_init $(($1 + $2)) --initial-cluster-state auto "${@:3}"
    mkdir "$DIR/bin" && ln -s "$COFRE" "$DIR/bin/cofre"
}

main_site() { seq "$MAIN"; }
second_site() { sed "1,${MAIN}d" "$DIR/set"; }

site_of() { # MEMBER
    if (($1 <= MAIN)); then main_site; else second_site; fi
}

site_endpoints() { # MEMBER...
    local i
    for i; do node_url "$i"; done | paste -sd,
}

# Starts the member with the host list of its own site, and with the command line by which
# cofre-recover finds it.
site_start() { # MEMBER [FLAG...]
    local i
    PATH=$DIR/bin:$PATH COFRE=cofre node_start "$1" --data-dir="$DIR/$1.data" --initial-cluster "$(
        for i in $(site_of "$1"); do echo "m$i=$(peer_url "$i")"; done | paste -sd,
    )" "${@:2}"
}

# Starts the member as a standby of the other site.
standby_start() { # MEMBER [FLAG...]
    local i
    site_start "$1" --standby-of "$(for i in $(members | grep -vxF "$(site_of "$1")"); do
        peer_url "$i"
    done | paste -sd,)" "${@:2}"
}

main_start() { # [FLAG...]
    local i
    for i in $(main_site); do site_start "$i" "$@"; done
    for i in $(main_site); do wait_for 30 node_healthy "$i"; done
}

sites_start() { # [FLAG...]
    local i
    main_start "$@"
    for i in $(second_site); do standby_start "$i" "$@"; done
    for i in $(second_site); do wait_for 60 is_standby "$i"; done
}

# Prints "standby", or whether it is a learner, from the member's own list.
role_of() { # MEMBER
    ctl_on "$1" member list | awk -F', ' -v name="m$1" '$3 == name { print $2 == "standby" ? $2 : $6 }'
}

is_standby() { # MEMBER
    is standby "$(role_of "$1")"
}

is_voter() { # MEMBER
    is false "$(role_of "$1")"
}

member_id() { # MEMBER
    curl -s -m 5 "$(node_url "$1")/metrics" | sed -n 's/^etcd_server_id{server_id="\(.*\)"}.*/\1/p'
}

lag_on() { # MEMBER seconds|revisions STANDBY-ID
    curl -s -m 5 "$(node_url "$1")/metrics" | sed -n "s/^cofre_standby_lag_$2{member_id=\"$3\"} //p"
}

take_over_on() { # MEMBER
    ETCD_DATA_DIR=$DIR/$1.data ctl_on "$1" host recover --yes
}
