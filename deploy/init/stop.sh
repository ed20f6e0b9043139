#!/bin/sh
# The preStop hook for StatefulSet pods. Installed in the image as cofre-stop:
#   cofre-stop STATEFULSET SECONDS [EXTRA-SECONDS]
# After a scale-down, the pods with the highest ordinals leave the cluster within SECONDS, highest
# first. Any other pod remains a member, because Kubernetes is only restarting or rescheduling it,
# or is stopping all pods (0 replicas). Before a restart, it waits for up to SECONDS until the
# cluster can serve without it. A voter that cannot leave keeps its node running for up to
# EXTRA-SECONDS more.
set -eu
set_name=$1 patience_s=$2 extra_s=${3:-0} ends_s=$(($(date +%s) + $2))
limit_s=$((ends_s + extra_s))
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

# Fails on a standby or another learner. The release's values cannot decide this, because a
# standby that has been promoted still has them.
is_voter() {
    ! cofrectl endpoint status -w json 2>/dev/null | grep -q '"isLearner":true'
}

# Succeeds while this node is a surplus voter, or one that the quorum needs. Fails once the release
# has been uninstalled or scaled to 0, but not if the API server is down.
must_serve() {
    replicas=$(cofrectl replicas "$set_name" 2>&1)
    case $replicas in
    0 | *"HTTP status 40"[134]*) return 1 ;;
    "" | *[!0-9]*) replicas=$wanted ;;
    esac
    is_voter || return 1
    verdict=$(cofrectl member ok-to-stop 2>&1)
    case $? in
    7) return 0 ;;
    # The cluster can spare this voter, but other surplus ones may leave or stop with it.
    0) [ "$number" -lt "$replicas" ] || return 0 ;;
    esac
    # The password may have changed since the pod's start.
    echo "$verdict" | grep -qE 'authentication failed|user name is empty|permission denied'
}

# Kubernetes sends SIGTERM once, which the start scripts ignore as process 1. Its SIGKILL would
# follow only after EXTRA-SECONDS.
repeat_sigterm() {
    while sleep "$patience_s"; do kill 1; done </dev/null >/dev/null 2>&1 &
}
[ "$extra_s" = 0 ] || trap repeat_sigterm EXIT

# Two thirds of the time are for this request; the rest is reserved for leaving the cluster.
wanted=$(cofrectl replicas "$set_name" --within $((patience_s * 2 / 3)) 2>&1) ||
    stay "cannot get the replica count from the API server: $wanted"
# Two nodes never tolerate a failure, and a node that does not serve or vote is not needed.
while [ "$wanted" -ge 3 ] && [ "$number" -lt "$wanted" ] && is_voter && cofrectl endpoint health >/dev/null 2>&1; do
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
    if [ "$extra_s" != 0 ] && must_serve; then
        [ -n "${is_waiting:-}" ] || say "serving until this node can leave the cluster: $answer"
        # Each attempt on the leader tries to transfer leadership, which delays writes. After the
        # first SECONDS, attempts are therefore rare until the missing node is back.
        [ "$(date +%s)" -lt $((limit_s - extra_s)) ] || cofrectl member ok-to-stop --wait 30 >/dev/null 2>&1 || true
        is_waiting=1 ends_s=$(($(date +%s) + patience_s))
        [ "$ends_s" -le "$limit_s" ] || ends_s=$limit_s
    fi
    [ "$(date +%s)" -lt "$ends_s" ] || stay "$answer. To remove the member manually, run: cofrectl member remove ID"
    sleep 1
done
say "left the cluster"
