#!/bin/sh
# Restores a backup into a data directory and starts the node. The node runs this script with its
# own arguments to bootstrap a new cluster from a backup. COFRE_RESTORE is a file, or a directory or
# s3://BUCKET/PREFIX that contains backups. The latest state is restored, unless the value ends in
# @TIME to select a point in time. COFRE_RESTORE_IDENTITY is the private key for encrypted backups,
# or a file that contains it. If it is not set, the Compose secret restore-identity is used.
#
# All nodes need the setting, so that none of them bootstraps an empty cluster. Each node runs this
# script once to find out which state it can restore, and receives the result in
# COFRE_RESTORE_STATE. The node with the newest state runs it again to restore a single-member
# cluster, which the others then join. A node that already has data ignores the setting.
#
# With COFRE_RESTORE_ONLY, which the chart's Job sets, it only populates the data directory.
set -eu
library=${COFRE_LIBRARY:-/usr/local/lib/cofre}
# shellcheck source=deploy/init/log.sh
. "$library/log.sh"

data=${1#--data-dir=}
url=$ETCD_INITIAL_ADVERTISE_PEER_URLS
member=$data/member
wal=${ETCD_WAL_DIR:-$member/wal}
restoring=$data/restoring
is_only=${COFRE_RESTORE_ONLY:-}
# Compose always mounts this secret; /dev/null means that no file is configured.
secret=/run/secrets/restore-identity

# Runs cofrectl on the backups, and sets $output. Its temporary files are next to the data, because
# containers and the systemd service cannot write to /tmp.
restore_run() { # WORD...
    identity=${COFRE_RESTORE_IDENTITY:-}
    [ -n "$identity" ] || [ ! -f "$secret" ] || identity=$secret
    case $identity in *AGE-SECRET-KEY-*) identity=- ;; esac
    output=$(printf '%s\n' "${COFRE_RESTORE_IDENTITY:-}" |
        TMPDIR=$restoring cofrectl "$@" --at="$at" --identity="$identity" -- "$backup" 2>&1)
}

restore_error() {
    setting=COFRE_RESTORE_IDENTITY
    reason=$(echo "$output" | sed 's/^Error: //' | tail -n 1)
    [ ! -e "$secret" ] || case $reason in
    "--identity $secret: Permission denied")
        reason="user $(id -u) cannot read COFRE_RESTORE_IDENTITY_FILE. Move the file into a"
        reason="$reason directory with mode 700, and give the file mode 644"
        ;;
    "--identity "*": No such file or directory")
        reason="$reason. To use a file on the host, set COFRE_RESTORE_IDENTITY_FILE instead"
        ;;
    *) [ -n "${COFRE_RESTORE_IDENTITY:-}" ] || setting=COFRE_RESTORE_IDENTITY_FILE ;;
    esac
    echo "COFRE_RESTORE=$COFRE_RESTORE: $reason" | sed "s/--identity/$setting/"
}

restore_warn() {
    warnings=$(echo "$output" | sed -n 's/^Warning: //p')
    [ -z "$warnings" ] || warn "$warnings"
}

restore_fail() {
    rm -rf "$restoring"
    refuse "$(restore_error)"
}

# Sets COFRE_RESTORE_STATE. Waits for the operator if the backups come from several clusters.
restore_read_state() {
    # Without a handler, process 1 of a container ignores these signals.
    trap 'exit 0' TERM INT
    until restore_run host restorable; do
        case $? in
        8) # Another host may have backups. If none does, the first host reports this and exits.
            warn "$(restore_error)"
            output='0 0'
            break
            ;;
        7) # A job fails, so that Helm reports it.
            [ -z "$is_only" ] || restore_fail
            warn "$(restore_error)"
            ;;
        *) restore_fail ;;
        esac
        sleep 5 &
        wait "$!"
    done
    trap - TERM INT
    COFRE_RESTORE_STATE=$(echo "$output" | tail -n 1)
}

own_entries() {
    for one in $(echo "$url" | tr ',' ' '); do
        printf '%s=%s\n' "$ETCD_NAME" "$one"
    done | paste -sd , -
}

if [ -e "$restoring" ]; then
    # An interrupted restore may have moved its log, but $member appears only in its last step.
    # If the WAL directory is a mount point, only its contents can be deleted.
    if [ -e "$restoring/data/member" ] && [ ! -e "$member" ]; then
        rm -rf "$wal" 2>/dev/null || true
    fi
    rm -rf "$restoring"
    [ -n "$is_only" ] || exec cofre "$@"
fi
[ -z "$is_only" ] || [ ! -e "$member" ] || exit 0
if [ -n "${COFRE_RESTORE_PENDING:-}" ]; then
    warn "no host has data, but the cluster has existed; bring back its data, or run: cofrectl cluster restore"
    trap 'exit 0' TERM INT
    sleep 5 &
    wait "$!"
    exec cofre "$@"
fi
mkdir -p "$restoring"
backup=$COFRE_RESTORE
at=
case $backup in
*@[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]*)
    at=${backup##*@}
    backup=${backup%@*}
    ;;
esac
if [ -z "${COFRE_RESTORE_STATE:-}" ]; then
    restore_read_state
    if [ -z "$is_only" ]; then
        rm -rf "$restoring"
        export COFRE_RESTORE_STATE
        exec cofre "$@"
    fi
fi
revision=${COFRE_RESTORE_STATE%% *}
unset COFRE_RESTORE_STATE
say "restoring $COFRE_RESTORE"
restore_run host restorable --bump || restore_fail
restore_warn
bump=$(echo "$output" | tail -n 1)
restore_run snapshot restore --data-dir="$restoring/data" \
    --name="$ETCD_NAME" --initial-cluster="$(own_entries)" \
    --initial-advertise-peer-urls="$url" \
    --initial-cluster-token="${ETCD_INITIAL_CLUSTER_TOKEN:-etcd-cluster}" \
    --bump-revision="$bump" --mark-compacted || restore_fail
restore_warn
fetched=$(echo "$output" | sed -n 's/^State: //p')
restored="restored ${fetched:-revision $revision} from $backup"
say "$restored"
# Helm deletes the Job and its log, so start.sh repeats this line in the node's log.
[ -z "$is_only" ] || echo "$restored" >"$data/restored"
if [ -n "${ETCD_WAL_DIR:-}" ]; then
    mkdir -p "$wal"
    mv "$restoring"/data/member/wal/* "$wal/"
    rmdir "$restoring/data/member/wal"
    sync
fi
mv "$restoring/data/member" "$member"
sync
rm -rf "$restoring"
[ -n "$is_only" ] || exec cofre "$@"
