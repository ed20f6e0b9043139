/* cofre --inherit: a new replica of a Compose service continues with the data
 * of one whose container is gone. */
#include <unistd.h>

#include "base/container.h"
#include "base/err.h"
#include "internal.h"
#include "server/aside/aside.h"
#include "server/member/state.h"

int node_inherit(char *data_dir, char *orphan_dir, bool is_dry_run)
{
    static char no_wal_dir[] = "";
    static struct config own_config = {.wal_dir = no_wal_dir},
                         orphan_config = {.wal_dir = no_wal_dir};
    static struct node own = {.config = &own_config},
                       orphan = {.config = &orphan_config};
    own_config.data_dir = data_dir;
    orphan_config.data_dir = orphan_dir;
    boot_name_paths(&own);
    boot_name_paths(&orphan);
    if (node_state_read(&own) != 0 || node_state_read(&orphan) != 0) {
        return ERR_IO;
    }
    node_markers_read(&own);
    node_markers_read(&orphan);
    const struct member_start facts = {
        .has_store_file = access(own.paths.store, F_OK) == 0,
        .log =
            wal_exists(own.paths.wal) ? MEMBER_LOG_UNREAD : MEMBER_LOG_ABSENT,
        .has_left = container_has_any_left(data_dir),
        .orphan =
            &(struct member_directory){
                .phase = orphan.state.phase,
                .has_store_file = access(orphan.paths.store, F_OK) == 0,
                .has_left = container_has_any_left(orphan_dir),
                .is_locked = wal_is_locked(orphan.paths.wal)},
    };
    struct member_decision d;
    member_decide(&(struct member_view){.state = &own.state, .start = &facts},
                  &d);
    if (d.action != MEMBER_INHERIT || is_dry_run) {
        return d.action == MEMBER_INHERIT ? 0 : ERR_NOT_FOUND;
    }
    int err = access(own.paths.member, F_OK) != 0
                  ? 0
                  : node_aside_directory(
                        &own, "the previous node with this name is no longer a "
                              "member; its data has been moved aside");
    return err ? err : node_aside_take(&own, orphan_dir);
}
