/*
 * Membership changes without a client: a promotion, since only the leader knows
 * whether the learner is in sync; other URLs of this member; and the
 * replacement of a member whose log is damaged. They continue after the request
 * that started them has ended.
 */
#include <stdlib.h>

#include "internal.h"

enum {
    IN_SYNC_PERCENT = 90, /* share of the leader's log that a learner needs */
};

struct change {
    struct api *api;
    struct member_change change;
    struct member learner; /* replacement: the learner to add */
    struct replica_read read;
    struct replica_promotion promotion;
    struct replica_proposal proposal;
    struct apply_out out;
    void (*done)(void *ctx, int err);
    void (*replaced)(void *ctx, int err, uint64_t id);
    void *ctx;
};

static void change_end(struct change *c, int err)
{
    if (c->replaced) {
        c->replaced(c->ctx, err, c->learner.id);
    } else {
        c->done(c->ctx, err);
    }
    apply_out_release(&c->out);
    member_release(&c->learner);
    free(c);
}

static void api_reconfig_applied(struct replica_proposal *proposal, int err)
{
    struct change *c = container_of(proposal, struct change, proposal);
    change_end(c, err ? err : c->out.err);
}

static struct change *change_new(struct api *a, void *ctx)
{
    struct change *c = mem_zalloc(sizeof *c);
    c->api = a;
    c->ctx = ctx;
    apply_out_init(&c->out);
    c->proposal.out = &c->out;
    c->proposal.done = api_reconfig_applied;
    return c;
}

/* ---- a promotion ---- */

static int check_in_sync(struct api *a, uint64_t id)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = replica_progress(a->config.replica, all, MEMBERS_MAX);
    uint64_t lead = 0, match = 0;
    bool found = false;
    for (uint32_t i = 0; i < count && i < MEMBERS_MAX; i++) {
        if (all[i].id == a->config.member_id) {
            lead = all[i].match;
        }
        if (all[i].id == id) {
            found = true;
            match = all[i].match;
        }
    }
    if (!found) {
        return ERR_NOT_FOUND;
    }
    return match * 100 < lead * IN_SYNC_PERCENT ? ERR_AGAIN : 0;
}

static int check_promotion(struct api *a, const struct member_change *c)
{
    if (!api_is_leader(a)) {
        return ERR_NOT_LEADER;
    }
    int err = check_in_sync(a, c->member.id);
    return err ? err : api_check_strict(a, c);
}

static void api_reconfig_confirmed(struct replica_promotion *p, int err)
{
    struct change *c = container_of(p, struct change, promotion);
    if (err) {
        change_end(c, err);
    } else {
        api_propose_change(c->api, &c->change, &c->proposal);
    }
}

static void api_reconfig_promote(struct change *c, int err)
{
    if (err) {
        change_end(c, err);
    } else {
        c->promotion.learner = c->change.member.id;
        c->promotion.done = api_reconfig_confirmed;
        replica_confirm_promotion(c->api->config.replica, &c->promotion);
    }
}

static void api_reconfig_look_again(struct replica_read *read, int err)
{
    struct change *c = container_of(read, struct change, read);
    api_reconfig_promote(c, err ? err : check_promotion(c->api, &c->change));
}

void api_promote(struct api *a, uint64_t member,
                 void (*done)(void *done_ctx, int err), void *done_ctx)
{
    struct change *c = change_new(a, done_ctx);
    c->done = done;
    c->change = (struct member_change){
        .type = RAFT_CONF_ADD_NODE, .promote = true, .member = {.id = member}};
    int err = check_promotion(a, &c->change);
    if (err == ERR_NOT_FOUND) {
        /* A follower may apply the entry that adds the member, and respond to
         * a client, before this leader applies it. */
        c->read.done = api_reconfig_look_again;
        replica_read(a->config.replica, &c->read);
    } else {
        api_reconfig_promote(c, err);
    }
}

/* ---- other URLs ---- */

void api_set_urls(struct api *a, uint64_t member, char *const *urls,
                  uint32_t count, void (*done)(void *done_ctx, int err),
                  void *done_ctx)
{
    struct change *c = change_new(a, done_ctx);
    c->done = done;
    c->change =
        (struct member_change){.type = RAFT_CONF_UPDATE_NODE,
                               .member = {.id = member,
                                          .peer_urls = (char **)(uintptr_t)urls,
                                          .peer_url_count = count}};
    api_propose_change(a, &c->change, &c->proposal);
}

/* ---- a removal, and a replacement ---- */

void api_remove(struct api *a, uint64_t member,
                void (*done)(void *done_ctx, int err), void *done_ctx)
{
    struct change *c = change_new(a, done_ctx);
    c->done = done;
    c->change = (struct member_change){.type = RAFT_CONF_REMOVE_NODE,
                                       .member = {.id = member}};
    int err = api_check_strict(a, &c->change);
    if (err) {
        change_end(c, err);
    } else {
        api_propose_change(a, &c->change, &c->proposal);
    }
}

static void add_learner(struct change *c)
{
    c->learner.id = api_new_member_id(&c->learner);
    c->change = (struct member_change){.type = RAFT_CONF_ADD_LEARNER,
                                       .member = c->learner};
    c->proposal.done = api_reconfig_applied;
    apply_out_release(&c->out);
    apply_out_init(&c->out);
    api_propose_change(c->api, &c->change, &c->proposal);
}

static void removed(struct replica_proposal *proposal, int err)
{
    struct change *c = container_of(proposal, struct change, proposal);
    err = err ? err : c->out.err;
    if (err && err != ERR_NOT_FOUND) {
        change_end(c, err);
    } else {
        add_learner(c);
    }
}

void api_replace(struct api *a, uint64_t member, const struct member *learner,
                 void (*done)(void *done_ctx, int err, uint64_t id),
                 void *done_ctx)
{
    struct change *c = change_new(a, done_ctx);
    c->learner = member_copy(learner);
    c->replaced = done;
    c->change = (struct member_change){.type = RAFT_CONF_REMOVE_NODE,
                                       .member = {.id = member}};
    if (members_find(a->config.members, member) == NULL) {
        add_learner(c);
        return;
    }
    int err = api_check_strict(a, &c->change);
    if (err) {
        change_end(c, err);
        return;
    }
    c->proposal.done = removed;
    api_propose_change(a, &c->change, &c->proposal);
}
