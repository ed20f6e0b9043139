#!/bin/sh
# The preStop hook for StatefulSet pods. Installed in the image as cofre-stop:
#   cofre-stop STATEFULSET SECONDS
# After a scale-down, the pods with the highest ordinals leave the cluster within SECONDS, highest
# first. Any other pod remains a member, because Kubernetes is only restarting or rescheduling it,
# or is stopping all pods (0 replicas). Before a restart, it waits for up to SECONDS until the
# cluster can serve without it.
set -eu
set_name=$1 patience_s=$2 ends_s=$(($(date +%s) + $2))
pod=${POD_NAME:-$(hostname)}
number=${pod##*-}

# Prints a message and writes it to the node's log, because Kubernetes discards the output of
# this script. Writing can fail: without a security context the log may belong to root.
say() {
    line=$(cofrectl log info "cofre-stop: $pod: $*" 2>&1)
    echo "$line"
    { echo "$line" >/proc/1/fd/2; } 2>/dev/null || true
}

stay() {
    say "not leaving the cluster: $*"
    exit 0
}

# Two thirds of the time are for this request; the rest is reserved for leaving the cluster.
wanted=$(cofrectl replicas "$set_name" --within $((patience_s * 2 / 3)) 2>&1) ||
    stay "cannot get the replica count from the API server: $wanted"
# Two nodes never tolerate a failure, and a node that does not serve is not needed.
while [ "$wanted" -ge 3 ] && [ "$number" -lt "$wanted" ] && cofrectl endpoint health >/dev/null 2>&1; do
    status=0
    answer=$(cofrectl member ok-to-stop 2>&1) || status=$?
    [ "$status" != 0 ] || break
    if [ "$status" != 7 ] || [ "$(date +%s)" -ge "$ends_s" ]; then
        say "stopping although the check failed: $answer"
        break
    fi
    [ -n "${is_waiting:-}" ] || say "waiting until the cluster can serve without this node"
    is_waiting=1
    sleep 1
done
[ "$wanted" -gt 0 ] && [ "$number" -ge "$wanted" ] || exit 0

say "leaving the cluster, which is scaling down to $wanted nodes"
# The command fails until it is this pod's turn.
until answer=$(cofrectl host leave --statefulset "$set_name" --replicas "$wanted" 2>&1); do
    [ "$(date +%s)" -lt "$ends_s" ] || stay "$answer. To remove the member manually, run: cofrectl member remove ID"
    sleep 1
done
say "left the cluster"
