#include "state.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "node.h"

enum { STATE_BYTES_MAX = 64 << 10 };

int node_state_save(const struct node *n)
{
    bool has_directory = access(n->paths.member, F_OK) == 0;
    const char *path = has_directory ? n->paths.state : n->paths.early_state;
    struct buf json = BUF_INIT(STATE_BYTES_MAX);
    lifecycle_encode(&n->state, &json);
    int number = file_put(path, buf_slice(&json));
    buf_release(&json);
    if (number) {
        log_error("cannot write to the data directory", LOG_STR("path", path),
                  LOG_STR("error", strerror(number)));
        return ERR_IO;
    }
    if (has_directory) {
        unlink(n->paths.early_state);
    }
    return 0;
}

int node_state_enter(struct node *n, enum lifecycle_phase phase)
{
    enum lifecycle_phase before = n->state.phase;
    lifecycle_enter(&n->state, phase);
    int err = node_state_save(n);
    if (err) {
        n->state.phase = before;
    } else if (phase != before) {
        log_debug("data directory phase changed",
                  LOG_STR("from", lifecycle_phase_name(before)),
                  LOG_STR("to", lifecycle_phase_name(phase)));
    }
    return err;
}

int node_state_load(struct node *n)
{
    struct buf json = BUF_INIT(STATE_BYTES_MAX);
    const char *path = n->paths.state;
    int number = file_read(path, &json);
    if (number == ENOENT) {
        path = n->paths.early_state;
        number = file_read(path, &json);
    }
    int err = number ? 0 : lifecycle_decode(buf_slice(&json), &n->state);
    buf_release(&json);
    if (number && number != ENOENT && number != ENOTDIR) {
        /* The error from creating the directories names a missing permission.
         */
        err = boot_make_directories(n);
        return err ? err
                   : boot_refuse(
                         "cannot read the state file of the data directory",
                         path, strerror(number));
    }
    if (err == ERR_UNSUPPORTED) {
        return boot_refuse("this file was written by a newer version of cofre",
                           path, "run that version instead");
    }
    if (err) {
        return boot_refuse(
            "the state file of the data directory is damaged", path,
            "if other members have the data, move the directory that contains "
            "this file elsewhere; otherwise, delete the file");
    }
    if (node_markers_read(n) && (err = node_state_save(n)) == 0) {
        node_markers_delete(n);
    }
    return err;
}
