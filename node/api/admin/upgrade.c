/*
 * Hands a connection over after a 101 response. libmicrohttpd keeps its socket
 * until MHD_UPGRADE_ACTION_CLOSE, so the new owner gets a duplicate.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "port.h"

struct admin_upgrade {
    struct admin *admin;
    struct admin_daemon *daemon;
    struct admin_upgrade **owner;             /* see admin_exchange_upgrade() */
    struct MHD_UpgradeResponseHandle *handle; /* NULL: not upgraded yet */
    void (*begin)(void *ctx, struct conn *c, struct slice early);
    void *ctx;
    int64_t long_head_bytes; /* the new owner keeps copies of the head */
};

void admin_upgrade_end(struct admin_upgrade *u)
{
    if (u->handle) {
        MHD_upgrade_action(u->handle, MHD_UPGRADE_ACTION_CLOSE);
        admin_daemon_wake(u->daemon);
    }
    admin_count_long_head(u->admin, -u->long_head_bytes);
    free(u);
}

void admin_upgrade_fail(struct admin_upgrade *u)
{
    if (u) {
        u->begin(u->ctx, NULL, slice_of(NULL, 0));
        admin_upgrade_end(u);
    }
}

static void admin_upgrade_begin(void *cls, struct MHD_Connection *conn,
                                void *state, const char *early,
                                size_t early_size, MHD_socket fd,
                                struct MHD_UpgradeResponseHandle *handle)
{
    struct admin_upgrade *u = cls;
    int copy = u->admin->is_stopping ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
    struct conn *c = copy < 0 ? NULL : conn_adopt(u->admin->config.loop, copy);
    *u->owner = NULL;
    u->handle = handle;
    if (c) {
        u->begin(u->ctx, c, slice_of(early, early_size));
        return;
    }
    if (copy >= 0) {
        close(copy);
    }
    admin_upgrade_fail(u);
}

struct admin_upgrade *
admin_upgrade(struct admin_request *rq, const char *const *headers,
              void (*begin)(void *ctx, struct conn *c, struct slice early),
              void *ctx)
{
    struct admin_upgrade *u = mem_alloc(sizeof *u);
    *u = (struct admin_upgrade){.admin = rq->admin,
                                .begin = begin,
                                .ctx = ctx,
                                .long_head_bytes = rq->long_head_bytes};
    admin_count_long_head(u->admin, u->long_head_bytes);
    struct MHD_Response *r =
        MHD_create_response_for_upgrade(admin_upgrade_begin, u);
    for (; r && *headers; headers += 2) {
        MHD_add_response_header(r, headers[0], headers[1]);
    }
    u->owner = admin_exchange_upgrade(rq, r, u, &u->daemon);
    return u;
}
