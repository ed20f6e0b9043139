#!/bin/sh
# Restores a backup into a data directory, and starts the node; the node executes this program with
# its own arguments when a new cluster is to begin with a backup. COFRE_RESTORE is a file, or a
# folder or s3://BUCKET/PREFIX with backups. Of several backups the newest is used, or, with @TIME
# at the end, the state at that time.
#
# All nodes need the setting, so that none of them forms an empty cluster. Each node executes this
# program once to learn the state that it can restore, which it gets in COFRE_RESTORE_STATE. The
# node with the newest state executes it again, which restores a cluster of one member, and the
# others join it. A node with data ignores the setting.
set -eu
library=${COFRE_LIBRARY:-/usr/local/lib/cofre}
# shellcheck source=deploy/init/log.sh
. "$library/log.sh"

# Added to the backup's revision, so that the revisions of the new cluster are higher than all
# revisions that clients of the old cluster have seen.
restore_bump=1000000000
data=${1#--data-dir=}
url=$ETCD_INITIAL_ADVERTISE_PEER_URLS
member=$data/member
wal=${ETCD_WAL_DIR:-$member/wal}
restoring=$data/restoring

# Runs cofrectl with temporary files next to the data, because containers and the systemd
# service cannot write to /tmp. If it fails, ends the script with the last line of its output.
restore_try() { # WORD...
    why=$(TMPDIR=$restoring cofrectl "$@" 2>&1) || {
        rm -rf "$restoring"
        refuse "COFRE_RESTORE=$COFRE_RESTORE:" \
            "$(echo "$why" | sed 's/^Error: //' | tail -n 1)"
    }
}

own_entries() {
    for one in $(echo "$url" | tr ',' ' '); do
        printf '%s=%s\n' "$ETCD_NAME" "$one"
    done | paste -sd , -
}

if [ -e "$restoring" ]; then
    # Deletes the files of an interrupted restoration. If the log's folder is a mount point, only
    # its contents can be deleted.
    rm -rf "$member" "$wal" 2>/dev/null || true
    rm -rf "$restoring"
    exec cofre "$@"
fi
mkdir "$restoring"
backup=$COFRE_RESTORE
at=
case $backup in
*@[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]*)
    at=${backup##*@}
    backup=${backup%@*}
    ;;
esac
if [ -z "${COFRE_RESTORE_STATE:-}" ]; then
    COFRE_RESTORE_STATE='0 0'
    if [ -f "$backup" ]; then
        restore_try snapshot status "$backup" -w json
        COFRE_RESTORE_STATE="$(echo "$why" | sed 's/.*"revision":\([0-9]*\).*/\1/') 0"
    elif why=$(cofrectl backup list "$backup" -w json 2>&1) && [ "$why" != '[]' ]; then
        COFRE_RESTORE_STATE=$(echo "$why" |
            sed 's/.*"time":\([0-9]*\),"revision":\([0-9]*\).*/\2 \1/')
    fi
    rm -rf "$restoring"
    export COFRE_RESTORE_STATE
    exec cofre "$@"
fi
unset COFRE_RESTORE_STATE
say "restores $COFRE_RESTORE"
if [ ! -f "$backup" ]; then
    restore_try backup fetch "$backup" "$restoring/backup.db" --at="$at"
    backup=$restoring/backup.db
fi
restore_try snapshot restore "$backup" --data-dir="$restoring/data" \
    --name="$ETCD_NAME" --initial-cluster="$(own_entries)" \
    --initial-advertise-peer-urls="$url" \
    --initial-cluster-token="${ETCD_INITIAL_CLUSTER_TOKEN:-etcd-cluster}" \
    --bump-revision="$restore_bump" --mark-compacted
if [ -n "${ETCD_WAL_DIR:-}" ]; then
    mkdir -p "$wal"
    mv "$restoring"/data/member/wal/* "$wal/"
    rmdir "$restoring/data/member/wal"
fi
mv "$restoring/data/member" "$member"
sync
rm -rf "$restoring"
exec cofre "$@"
