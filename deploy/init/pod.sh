#!/bin/sh
# Starts the node in a StatefulSet pod. Installed in the image as cofre-pod:
#   cofre-pod STATEFULSET [FLAG...]             flags as for cofre-start
#   cofre-pod --replicas STATEFULSET SECONDS    prints the desired number of pods
# The number of pods is requested from the Kubernetes API, because the chart's
# ETCD_INITIAL_CLUSTER dates from the last helm upgrade. After a "kubectl scale" to more pods
# it is incomplete, and a pod that has lost its volume could form a second cluster. After one to
# fewer pods, the list must still have those that have not left: COFRE_POSSIBLE_MEMBERS.
set -eu
# The timeout for this request on a node without data. A node with data does not need the list.
patience_s=60

# Prints the entry of pod NUMBER, derived from the first entry of ETCD_INITIAL_CLUSTER.
entry() { # NUMBER
    echo "${ETCD_INITIAL_CLUSTER%%,*}" |
        sed "s,^$set_name-0=,$set_name-$1=,; s,//$set_name-0\.,//$set_name-$1.,"
}

[ "$1" != --replicas ] || exec cofrectl replicas "$2" --within "$3"
set_name=$1 speaker=cofre-pod
shift
library=${COFRE_LIBRARY:-/usr/local/lib/cofre}
# shellcheck source=deploy/init/log.sh
. "$library/log.sh"
# shellcheck source=deploy/init/flags.sh
. "$library/flags.sh"
data=${ETCD_DATA_DIR:-/var/lib/cofre/data}
[ ! -e "$data/member" ] || patience_s=0
if ! wanted=$(cofrectl replicas "$set_name" --within "$patience_s" 2>&1); then
    warn "cannot get the replica count from the API server;" \
        "using the node list from the last helm upgrade: $wanted"
    wanted=0
fi
[ "$wanted" -ge "${COFRE_POSSIBLE_MEMBERS:-0}" ] || wanted=$COFRE_POSSIBLE_MEMBERS
if [ "$wanted" -gt 0 ]; then
    all=$(entry 0) number=1
    while [ "$number" -lt "$wanted" ]; do
        all=$all,$(entry "$number")
        number=$((number + 1))
    done
    export ETCD_INITIAL_CLUSTER="$all"
fi
# Older versions have created users-on, after which an operator may have disabled authentication.
[ -e "$data/member" ] || rm -f "$data/users-on"
if [ "${COFRE_USERS:-}" = on ] && [ ! -e "$data/users-on" ]; then
    export ETCD_AUTH_FILE="${ETCD_AUTH_FILE:-$library/root.yaml}"
fi
exec cofre-start "$@"
