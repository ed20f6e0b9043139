/*
 * A member that starts without data gets the member list from the others. If it
 * is on that list with client URLs, it has run before and has lost its disk. It
 * must not start as a new member, since its votes and acknowledgements are
 * lost.
 */
#include "base/err.h"
#include "base/log.h"
#include "boot.h"
#include "server/peers/fetch.h"

enum { ASK_TIMEOUT_MS = 1500 };

struct lost_check {
    struct loop *loop;
    uint64_t self;
    uint32_t requests_left;
    bool has_run;
};

bool boot_lists_client_urls(struct slice json, uint64_t id)
{
    struct members ms;
    if (members_from_json(json, &ms) != 0) {
        return false;
    }
    const struct member *m = members_find(&ms, id);
    bool found = m && m->client_url_count > 0;
    members_release(&ms);
    return found;
}

static void boot_lost_answered(void *ctx, int err, int status,
                               const char *cluster_id, struct slice body)
{
    struct lost_check *a = ctx;
    if (err == 0 && status == 200 && boot_lists_client_urls(body, a->self)) {
        a->has_run = true;
    }
    if (--a->requests_left == 0) {
        loop_stop(a->loop);
    }
}

int boot_check_lost(struct node *n, const struct members *ms)
{
    struct lost_check a = {.loop = n->loop, .self = n->id};
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        for (uint32_t k = 0; m->id != n->id && k < m->peer_url_count; k++) {
            a.requests_left += node_get(n, m->peer_urls[k], "/members",
                                        ASK_TIMEOUT_MS, boot_lost_answered, &a);
        }
    }
    if (a.requests_left) {
        boot_run_loop(n);
    }
    if (a.has_run) {
        log_error(
            "bootstrap failed",
            LOG_STR("error", "this member has already been bootstrapped, but "
                             "its data is missing"),
            LOG_ID("member-id", n->id), LOG_STR("path", n->paths.wal),
            LOG_STR(
                "what-to-do",
                "restore the data directory, or start with "
                "--initial-cluster-state auto to have the member replaced"));
        return ERR_EXISTS;
    }
    return 0;
}
