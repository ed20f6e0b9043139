# shellcheck shell=sh disable=SC2154 # start.sh sets what is not set here
# Supports nodes that are replicas of one Compose service, whose name is in COFRE_SERVICE;
# sourced by start.sh. The replicas share one volume with these files:
#
#   founder          name and URL of the node that bootstraps the cluster, which is the first
#                    node to create this file
#   SERVICE-N/url    name and URL of node SERVICE-N at its last start
#   SERVICE-N/       data directory of node SERVICE-N; its `container` file names the
#                    container that ran it last
#
# These files let each node find the others, however many there are, and prevent a second cluster
# from being bootstrapped as long as any node has data.

replica_begin() {
    volume=${ETCD_DATA_DIR:-$PWD}
    until replica=$(replica_host) && [ -n "$replica" ]; do
        warn "waiting for DNS to return the name of this container ($COFRE_SERVICE-N)"
        sleep 0.5
    done
    number=${replica##*[-_]}
    # discover.sh derives the URLs from HostIP and ETCD_NAME.
    export HostIP="$replica" ETCD_NAME="$COFRE_SERVICE-$number"
    ETCD_DATA_DIR=$volume/$ETCD_NAME
    mkdir -p "$ETCD_DATA_DIR"
}

# Prints the name of this container, by a reverse lookup of its address in Docker's DNS.
replica_host() {
    for address in $(own_addresses | grep -vE '^(127\.|::1$|fe80:)'); do
        look_up "$address" | sed -n \
            "s/^\(.*[-_]${COFRE_SERVICE}[-_][0-9][0-9]*\)\..*/\1/p"
    done | head -n 1
}

# Sets ETCD_INITIAL_CLUSTER to this replica, the bootstrap node, and all replicas that have data.
replica_look() {
    # Only a new container takes over another node's data. When a removed node restarts, the other
    # node may just be stopped temporarily.
    if [ "$(cat "$data/container" 2>/dev/null)" != "$(hostname)" ]; then
        replica_inherit
        hostname >"$data/container"
    fi
    echo "$ETCD_NAME=${ETCD_INITIAL_ADVERTISE_PEER_URLS%%,*}" >"$data/url.new"
    mv "$data/url.new" "$data/url"
    # ln fails if another replica has already created the file.
    ln "$data/url" "$volume/founder" 2>/dev/null || true
    founder=$(cat "$volume/founder")
    replica_await_cluster
    ETCD_INITIAL_CLUSTER=$(cat "$data/url")
    for sibling in "$volume/$COFRE_SERVICE"-*; do
        if [ "$sibling" != "$data" ] && [ -e "$sibling/member" ]; then
            ETCD_INITIAL_CLUSTER=$ETCD_INITIAL_CLUSTER,$(cat "$sibling/url")
        fi
    done
    # The loop finds only replicas with data. The bootstrap node may have lost its data, so it is
    # added here.
    case ",$ETCD_INITIAL_CLUSTER," in
    *",${founder%%=*}="*) ;;
    *) ETCD_INITIAL_CLUSTER=$ETCD_INITIAL_CLUSTER,$founder ;;
    esac
    export ETCD_INITIAL_CLUSTER
}

# Waits until some replica has data. The bootstrap node does not wait: it creates the cluster alone,
# and the others then join a running cluster. Otherwise, nodes without data would compare their node
# lists, which differ.
replica_await_cluster() {
    [ "${founder%%=*}" != "$ETCD_NAME" ] || return 0
    # Without a handler, process 1 of a container ignores these signals.
    trap 'exit 0' TERM INT
    until ls -d "$volume/$COFRE_SERVICE"-*/member >/dev/null 2>&1; do
        say "waiting for ${founder%%=*} to bootstrap the cluster"
        sleep 0.5
    done
    trap - TERM INT
}

# Offers the node the data of each replica whose container has been removed, because Compose gives
# the replacement a new number.
replica_inherit() {
    for sibling in "$volume/$COFRE_SERVICE"-*; do
        # The lookup can take seconds.
        cofre --inherit "$data" "$sibling" --dry-run || continue
        if container_is_gone "$(sed 's,.*://,,; s,:.*,,' "$sibling/url")" &&
            cofre --inherit "$data" "$sibling"; then
            say "taking over the data of ${sibling##*/}, whose container no longer exists"
            return
        fi
    done
}
