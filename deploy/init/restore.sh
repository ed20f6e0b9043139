#!/bin/sh
# Restores a backup into a data directory, and starts the node; the node executes this program with
# its own arguments when a new cluster is to begin with a backup. COFRE_RESTORE is a file, or a
# folder or s3://BUCKET/PREFIX with backups. Their last state is used, or, with @TIME at the end,
# the state at that time. COFRE_RESTORE_IDENTITY is the private key of encrypted backups, or a file
# that has it. Without it, the compose secret restore-identity is used.
#
# All nodes need the setting, so that none of them forms an empty cluster. Each node executes this
# program once to learn the state that it can restore, which it gets in COFRE_RESTORE_STATE. The
# node with the newest state executes it again, which restores a cluster of one member, and the
# others join it. A node with data ignores the setting.
#
# With COFRE_RESTORE_ONLY it only fills the data directory, as the job of the chart does.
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
# Under compose it is always mounted; /dev/null stands for no file.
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
        reason="$reason. To use a file of the host, set COFRE_RESTORE_IDENTITY_FILE instead"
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

# Sets COFRE_RESTORE_STATE. While the backups are of several clusters, it waits for the operator.
restore_read_state() {
    # Without a handler, process 1 of a container ignores these signals.
    trap 'exit 0' TERM INT
    until restore_run host restorable; do
        case $? in
        8) # Another host may have backups. If none has, the first one reports it and ends.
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
    # If the log's folder is a mount point, only its contents can be deleted.
    if [ -e "$restoring/data/member" ] && [ ! -e "$member" ]; then
        rm -rf "$wal" 2>/dev/null || true
    fi
    rm -rf "$restoring"
    [ -n "$is_only" ] || exec cofre "$@"
fi
[ -z "$is_only" ] || [ ! -e "$member" ] || exit 0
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
say "restores $COFRE_RESTORE"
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
restored="has restored ${fetched:-revision $revision} of $backup"
say "$restored"
# Helm deletes the job with its log, so start.sh repeats this line in the node's log.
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
