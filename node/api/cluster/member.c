/*
 * MemberAdd, MemberRemove, MemberUpdate, MemberPromote: checked here, proposed
 * as one conf change, and checked again when it is applied. Responses list the
 * members after the change.
 */
#include <stdlib.h>

#include "base/address.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/text.h"
#include "internal.h"
#include "net/net.h"
#include "proto/proto.h"

/* Errors with a special meaning for these methods; others are unchanged. */
static int member_api_error(int err)
{
    switch (err) {
    case ERR_NOT_FOUND:
        return API_MEMBER_NOT_FOUND;
    case ERR_EXISTS:
        return API_MEMBER_EXISTS;
    case ERR_REFUSED:
        return API_PEER_URL_EXISTS;
    case ERR_TOO_MANY_LEARNERS:
        return API_TOO_MANY_LEARNERS;
    case ERR_INVALID:
        return API_NOT_A_LEARNER;
    case ERR_AGAIN:
        return API_LEARNER_NOT_READY;
    case ERR_NO_SPACE:
        return API_TOO_MANY_MEMBERS;
    case ERR_UNAVAILABLE:
        return API_UNHEALTHY;
    case ERR_BUSY:
        return API_NOT_ENOUGH_STARTED;
    default:
        return err;
    }
}

static void log_rejected(const struct api *a, const struct member_change *c,
                         int err)
{
    const char *text = c->type == RAFT_CONF_REMOVE_NODE
                           ? "rejecting member remove request; not enough "
                             "healthy members"
                       : c->promote ? "rejecting member promote request; not "
                                      "enough healthy members"
                                    : "rejecting member add request; not "
                                      "enough healthy members";
    log_warn(text, LOG_ID("local-member-id", a->config.member_id),
             LOG_ID("requested-member-id", c->member.id),
             LOG_STR("error", api_status_of(member_api_error(err)).text));
}

int api_check_strict(struct api *a, const struct member_change *c)
{
    if (!a->config.strict_reconfig) {
        return 0;
    }
    int err = member_change_check_strict(
        a->config.members, c, a->config.member_id,
        a->config.callbacks.connected_ms, a->config.callbacks.ctx);
    if (err) {
        log_rejected(a, c, err);
    }
    return err;
}

/* ---- the entry ---- */

/* Standbys are exempt from --max-learners. The entry raises the limit instead
 * of changing the count, so that older versions decide the same. */
static long long member_learners_max(const struct api *a,
                                     const struct member *added)
{
    return added->is_standby || a->config.learners_max > MEMBERS_MAX
               ? MEMBERS_MAX
               : a->config.learners_max +
                     members_count_standbys(a->config.members);
}

void api_propose_change(struct api *a, const struct member_change *change,
                        struct replica_proposal *p)
{
    p->id = a->config.callbacks.next_request_id(a->config.callbacks.ctx);
    p->type = RAFT_ENTRY_CONF_CHANGE;
    struct buf json = BUF_INIT(1 << 20);
    struct member m = change->member;
    m.is_learner = change->type == RAFT_CONF_ADD_LEARNER;
    if (change->promote) {
        buf_printf(&json, "{\"id\":%llu,\"peerURLs\":null,\"isPromote\":true}",
                   (unsigned long long)m.id);
    } else if (m.is_learner) {
        char limit[24];
        snprintf(limit, sizeof limit, "%lld", member_learners_max(a, &m));
        member_change_setting_json(&m, MEMBER_CHANGE_LEARNERS, limit, &json);
    } else if (change->type != RAFT_CONF_REMOVE_NODE) {
        member_to_json(&m, false, &json);
    }
    p->data =
        proto_conf_change(p->id, (int)change->type, m.id, buf_slice(&json));
    buf_release(&json);
    /* A repeated proposal of an update could revert a later one. */
    p->repeats = change->type != RAFT_CONF_UPDATE_NODE;
    replica_propose(a->config.replica, p);
}

/* ---- responses: header = 1, MemberAdd: member = 2, then members ---- */

struct reconfig_call {
    struct api_call base;
    const ProtobufCMessageDescriptor *answer;
    uint64_t member; /* added or promoted */
};

static void api_member_answer_members(const struct reconfig_call *rc)
{
    const struct api_call *c = &rc->base;
    struct api *a = c->api;
    Pb__ResponseHeader header;
    api_header_pb(a, 0, &header);
    Pb__Member **list = api_members(a, grpc_call_arena(c->call));
    size_t count = a->config.members->count;
    if (rc->answer == &pb__member_add_response__descriptor) {
        Pb__MemberAddResponse r = PB__MEMBER_ADD_RESPONSE__INIT;
        r.header = &header;
        r.members = list;
        r.n_members = count;
        for (size_t i = 0; i < count; i++) {
            if (list[i]->id == rc->member) {
                r.member = list[i];
            }
        }
        grpc_reply(c->call, &r.base);
        return;
    }
    /* The other three responses have the same fields. */
    Pb__MemberRemoveResponse r = PB__MEMBER_REMOVE_RESPONSE__INIT;
    r.header = &header;
    r.members = list;
    r.n_members = count;
    grpc_reply(c->call, &r.base);
}

static void change_applied(struct replica_proposal *p, int err)
{
    struct reconfig_call *rc =
        container_of(p, struct reconfig_call, base.proposal);
    struct api_call *c = &rc->base;
    c->waiting = API_IDLE;
    if (err == 0) {
        err = member_api_error(c->out.err);
    } else if (err == ERR_NO_LEADER) {
        err = API_NO_LEADER_DEADLINE;
    }
    if (err) {
        api_fail(c->call, err);
    } else {
        api_member_answer_members(rc);
    }
}

/* When the entry is applied, URLs are compared as text, as in etcd. That finds
 * equal ones even if this member's list is out of date. */
static bool member_respells_url(const struct members *ms,
                                const struct member *m)
{
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *other = &ms->list[i];
        for (uint32_t a = 0; other->id != m->id && a < other->peer_url_count;
             a++) {
            for (uint32_t b = 0; b < m->peer_url_count; b++) {
                if (strcmp(other->peer_urls[a], m->peer_urls[b]) != 0 &&
                    address_url_equal(other->peer_urls[a], m->peer_urls[b])) {
                    return true;
                }
            }
        }
    }
    return false;
}

static void member_begin_change(struct grpc_call *call,
                                const struct member_change *change,
                                const ProtobufCMessageDescriptor *kind)
{
    struct api *a = api_of(call);
    int err = member_respells_url(a->config.members, &change->member)
                  ? ERR_REFUSED
                  : api_check_strict(a, change);
    if (err) {
        api_fail(call, member_api_error(err));
        return;
    }
    struct reconfig_call *rc = api_call_new_sized(call, sizeof *rc);
    struct api_call *c = &rc->base;
    rc->answer = kind;
    rc->member = change->member.id;
    c->proposal.out = &c->out;
    c->proposal.done = change_applied;
    c->waiting = API_PROPOSED;
    api_propose_change(a, change, &c->proposal);
}

/* ---- the RPCs ---- */

/* Validates and sorts the URLs, as struct member has them. */
static bool member_take_urls(struct arena *arena, char **urls, size_t count,
                             struct member *ret)
{
    struct url url;
    if (count == 0 || count > MEMBER_URLS_MAX) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (url_parse(urls[i], &url) != 0) {
            return false;
        }
        /* Without surrounding blanks. */
        urls[i] = arena_strdup(arena, url.text);
    }
    qsort(urls, count, sizeof *urls, text_order);
    ret->peer_urls = urls;
    ret->peer_url_count = (uint32_t)count;
    return true;
}

uint64_t api_new_member_id(const struct member *m)
{
    char now[32];
    snprintf(now, sizeof now, "%lld", (long long)clock_unix_s());
    return member_id_of(m->peer_urls, m->peer_url_count, now);
}

/* False: another member would forget the standby's role, and the call is ended.
 */
static bool member_check_standbys(struct grpc_call *call)
{
    const struct api_callbacks *callbacks = &api_of(call)->config.callbacks;
    struct buf why = BUF_INIT(SIZE_MAX);
    int err = callbacks->check_standbys
                  ? callbacks->check_standbys(callbacks->ctx, &why)
                  : 0;
    if (err) {
        grpc_finish(call, GRPC_FAILED_PRECONDITION, buf_text(&why));
    }
    buf_release(&why);
    return err == 0;
}

void api_member_add(struct grpc_call *call, struct slice message)
{
    Pb__MemberAddRequest *rq =
        grpc_unpack(call, &pb__member_add_request__descriptor, message);
    if (!rq) {
        return;
    }
    bool is_standby = rq->n_peerurls == 0 && rq->n_standbyurls;
    struct member_change c = {.type = rq->islearner || is_standby
                                          ? RAFT_CONF_ADD_LEARNER
                                          : RAFT_CONF_ADD_NODE,
                              .member.is_standby = is_standby};
    if (!member_take_urls(
            grpc_call_arena(call), is_standby ? rq->standbyurls : rq->peerurls,
            is_standby ? rq->n_standbyurls : rq->n_peerurls, &c.member)) {
        api_fail(call, API_BAD_MEMBER_URLS);
        return;
    }
    if (is_standby && !member_check_standbys(call)) {
        return;
    }
    c.member.id = api_new_member_id(&c.member);
    member_begin_change(call, &c, &pb__member_add_response__descriptor);
}

void api_member_remove(struct grpc_call *call, struct slice message)
{
    Pb__MemberRemoveRequest *rq =
        grpc_unpack(call, &pb__member_remove_request__descriptor, message);
    if (rq) {
        struct member_change c = {.type = RAFT_CONF_REMOVE_NODE,
                                  .member = {.id = rq->id}};
        member_begin_change(call, &c, &pb__member_remove_response__descriptor);
    }
}

void api_member_update(struct grpc_call *call, struct slice message)
{
    Pb__MemberUpdateRequest *rq =
        grpc_unpack(call, &pb__member_update_request__descriptor, message);
    if (!rq) {
        return;
    }
    struct member_change c = {.type = RAFT_CONF_UPDATE_NODE,
                              .member = {.id = rq->id}};
    /* An invalid URL in the log would crash members that run etcd. */
    if (!member_take_urls(grpc_call_arena(call), rq->peerurls, rq->n_peerurls,
                          &c.member)) {
        api_fail(call, API_BAD_MEMBER_URLS);
        return;
    }
    member_begin_change(call, &c, &pb__member_update_response__descriptor);
}

/* ---- promotion ---- */

/* Responds once this member has applied the promotion. */
static bool member_poll_promotion(struct waiter *w)
{
    struct reconfig_call *rc = container_of(w, struct reconfig_call, base.wait);
    const struct member *m =
        members_find(rc->base.api->config.members, rc->member);
    if (m && m->is_learner) {
        return false; /* the caller's deadline ends it otherwise */
    }
    api_member_answer_members(rc);
    return true;
}

static void promotion_done(void *ctx, int err)
{
    struct api_call *c = ctx;
    struct grpc_call *call = c->call;
    if (!grpc_call_alive(call)) {
        /* the client has gone */
    } else if (err) {
        api_fail(call,
                 err == ERR_NO_LEADER ? API_TIMEOUT : member_api_error(err));
    } else if (!member_poll_promotion(&c->wait)) {
        api_wait_for(c->api, &c->wait, member_poll_promotion);
    }
    grpc_call_unref(call);
}

/* Result of forwarding the promotion to the leader. */
static void api_member_forwarded(void *ctx, int err)
{
    struct reconfig_call *rc = container_of(ctx, struct reconfig_call, base);
    if (err == ERR_LEADER_CHANGED && grpc_call_alive(rc->base.call)) {
        api_promote(rc->base.api, rc->member, promotion_done, ctx);
    } else {
        promotion_done(ctx, err == ERR_NO_LEADER ? API_NO_LEADER : err);
    }
}

void api_member_promote(struct grpc_call *call, struct slice message)
{
    Pb__MemberPromoteRequest *rq =
        grpc_unpack(call, &pb__member_promote_request__descriptor, message);
    if (!rq) {
        return;
    }
    struct api *a = api_of(call);
    struct reconfig_call *rc = api_call_new_sized(call, sizeof *rc);
    rc->answer = &pb__member_promote_response__descriptor;
    rc->member = rq->id;
    grpc_call_ref(call);
    if (api_is_leader(a)) {
        api_promote(a, rq->id, promotion_done, &rc->base);
    } else {
        struct slice token = api_token(call);
        char *text = arena_printf(grpc_call_arena(call), "%.*s",
                                  (int)token.size, (const char *)token.data);
        a->config.callbacks.forward_promote(a->config.callbacks.ctx, rq->id,
                                            text, api_member_forwarded,
                                            &rc->base);
    }
}
