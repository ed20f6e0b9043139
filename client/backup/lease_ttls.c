#include "lease_ttls.h"

#include "base/err.h"

enum { CALLS_MAX = 64 }; /* concurrent requests */

struct lease_ttls_call {
    struct lease_ttls_calls *all;
    struct restore_lease *lease;
};

struct lease_ttls_calls {
    struct cofre *c;
    size_t pending;
    int err;
    struct buf *why;
};

static void lease_ttls_on_done(void *ctx, const struct cofre_result *r)
{
    const struct lease_ttls_call *call = ctx;
    struct lease_ttls_calls *all = call->all;
    if (r->code == COFRE_OK) {
        call->lease->ttl_s = cofre_reply_lease(r->reply).granted_ttl_s;
    } else if (!all->err) {
        all->err = ERR_UNAVAILABLE;
        buf_append_str(all->why, r->text);
    }
    if (--all->pending == 0) {
        cofre_stop(all->c);
    }
}

int lease_ttls_query(struct cofre *c, struct restore_lease *leases,
                     size_t count, struct buf *why)
{
    struct lease_ttls_calls all = {.c = c, .why = why};
    struct lease_ttls_call calls[CALLS_MAX];
    for (size_t i = 0; i < count && !all.err;) {
        for (; i < count && all.pending < CALLS_MAX; i++) {
            if (leases[i].ttl_s == 0) {
                struct lease_ttls_call *call = &calls[all.pending++];
                *call = (struct lease_ttls_call){&all, &leases[i]};
                cofre_lease_time_to_live_async(c, leases[i].id,
                                               lease_ttls_on_done, call);
            }
        }
        while (all.pending) {
            cofre_run(c);
        }
    }
    return all.err;
}
