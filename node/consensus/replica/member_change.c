/*
 * Checks and applies a membership change. Pure, so that every member gets the
 * same result.
 */
#include <jansson.h>
#include <stdio.h>

#include "base/err.h"
#include "base/text.h"
#include "proto/proto.h"
#include "proto/raft.pb-c.h"
#include "replica.h"

/* Reads the context of a removal, which only --force-new-cluster writes. */
static int64_t member_change_read_raise(struct slice json)
{
    json_t *root = json_loadb((const char *)json.data, json.size, 0, NULL);
    int64_t by = json_integer_value(json_object_get(root, MEMBER_CHANGE_RAISE));
    json_decref(root);
    return by > 0 ? by : 0;
}

/* 0: the key is missing or malformed. */
static int64_t member_change_read_number(const json_t *root, const char *key)
{
    const char *text = json_string_value(json_object_get(root, key));
    uint64_t number;
    return text && text_parse_u64(text, 10, &number) == 0 && number <= INT64_MAX
               ? (int64_t)number
               : 0;
}

static void member_change_read_settings(struct slice json,
                                        struct member_change *c)
{
    /* The member's id may exceed jansson's integers. */
    json_t *root = json_loadb((const char *)json.data, json.size,
                              JSON_DECODE_INT_AS_REAL, NULL);
    const char *id =
        json_string_value(json_object_get(root, MEMBER_CHANGE_WITNESS));
    const char *history =
        json_string_value(json_object_get(root, MEMBER_CHANGE_HISTORY));
    c->raise_revision = member_change_read_number(root, MEMBER_CHANGE_RAISE);
    c->names_limit = json_object_get(root, MEMBER_CHANGE_LEARNERS) != NULL;
    c->learners_max = member_change_read_number(root, MEMBER_CHANGE_LEARNERS);
    snprintf(c->history, sizeof c->history, "%s", history ? history : "");
    c->sets_witness = id && text_parse_u64(id, 16, &c->witness) == 0;
    json_decref(root);
}

int member_change_decode(struct slice data, struct member_change *ret_change)
{
    Pbr__ConfChange *cc = pbr__conf_change__unpack(NULL, data.size, data.data);
    if (cc == NULL) {
        return ERR_CORRUPT;
    }
    struct member_change c = {.type = (enum raft_conf_change_type)cc->type};
    int err = 0;
    if (c.type != RAFT_CONF_REMOVE_NODE) {
        bool promote = false;
        err = member_from_json(proto_slice(cc->context), &c.member, &promote);
        c.promote = promote && c.type == RAFT_CONF_ADD_NODE;
        if (c.type != RAFT_CONF_ADD_NODE) {
            member_change_read_settings(proto_slice(cc->context), &c);
        }
        err = err || c.member.id != cc->node_id ? ERR_CORRUPT : 0;
    } else if (cc->has_context) {
        c.raise_revision = member_change_read_raise(proto_slice(cc->context));
    }
    c.member.id = cc->node_id;
    pbr__conf_change__free_unpacked(cc, NULL);
    if (err) {
        member_release(&c.member);
        return err;
    }
    *ret_change = c;
    return 0;
}

static bool url_in_use(const struct members *ms, const struct member *m)
{
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *o = &ms->list[i];
        for (uint32_t a = 0; o->id != m->id && a < o->peer_url_count; a++) {
            for (uint32_t b = 0; b < m->peer_url_count; b++) {
                if (strcmp(o->peer_urls[a], m->peer_urls[b]) == 0) {
                    return true;
                }
            }
        }
    }
    return false;
}

/* Number of members by kind. */
struct member_counts {
    uint32_t voters;
    uint32_t started; /* voters that have published their name */
    uint32_t learners;
};

/* Counts all members but the one with the id `without`; 0: all members. */
static struct member_counts member_count_by_kind(const struct members *ms,
                                                 uint64_t without)
{
    struct member_counts c = {0};
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        if (m->id == without) {
            continue;
        }
        c.learners += m->is_learner;
        c.voters += !m->is_learner;
        c.started += !m->is_learner && m->name && m->name[0];
    }
    return c;
}

static int check_add(const struct members *ms, const struct member_change *c,
                     int64_t learners_max)
{
    if (members_find(ms, c->member.id)) {
        return ERR_EXISTS;
    }
    if (url_in_use(ms, &c->member)) {
        return ERR_REFUSED;
    }
    if (ms->count >= MEMBERS_MAX) {
        return ERR_NO_SPACE;
    }
    bool learns = c->type == RAFT_CONF_ADD_LEARNER;
    return learns && member_count_by_kind(ms, 0).learners >= learners_max
               ? ERR_TOO_MANY_LEARNERS
               : 0;
}

int member_change_check(const struct members *ms, const struct member_change *c,
                        int64_t learners_max)
{
    const struct member *known = members_find(ms, c->member.id);
    if (members_is_removed(ms, c->member.id)) {
        return ERR_NOT_FOUND;
    }
    if (!c->promote &&
        (c->type == RAFT_CONF_ADD_NODE || c->type == RAFT_CONF_ADD_LEARNER)) {
        return check_add(ms, c,
                         c->names_limit ? c->learners_max : learners_max);
    }
    if (known == NULL) {
        return ERR_NOT_FOUND;
    }
    switch (c->type) {
    case RAFT_CONF_ADD_NODE:
        return known->is_learner ? 0 : ERR_INVALID;
    case RAFT_CONF_UPDATE_NODE:
        return url_in_use(ms, &c->member) ? ERR_REFUSED : 0;
    case RAFT_CONF_REMOVE_NODE:
        /* Without a voter, no entry could ever be committed again. */
        return !known->is_learner &&
                       member_count_by_kind(ms, known->id).voters == 0
                   ? ERR_BUSY
                   : 0;
    case RAFT_CONF_ADD_LEARNER:
        break;
    }
    return ERR_UNSUPPORTED;
}

/* ---- strict rules ---- */

static uint32_t healthy(const struct members *ms, uint64_t self,
                        uint64_t (*connected_ms)(void *ctx, uint64_t id),
                        void *ctx)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        n += !m->is_learner &&
             (m->id == self || connected_ms(ctx, m->id) >= MEMBER_HEALTHY_MS);
    }
    return n;
}

int member_change_check_strict(const struct members *ms,
                               const struct member_change *c, uint64_t self,
                               uint64_t (*connected_ms)(void *ctx, uint64_t id),
                               void *ctx)
{
    struct member_counts all = member_count_by_kind(ms, 0);
    uint32_t quorum_after_add = (all.voters + 1) / 2 + 1;
    if (c->type == RAFT_CONF_ADD_NODE && c->promote) {
        return all.started + 1 < quorum_after_add ? ERR_BUSY : 0;
    }
    if (c->type == RAFT_CONF_ADD_NODE || c->type == RAFT_CONF_ADD_LEARNER) {
        /* A second member may always be added to a cluster of one. */
        bool is_single = all.voters == 1 && all.started == 1;
        if (c->type == RAFT_CONF_ADD_NODE && !is_single &&
            all.started < quorum_after_add) {
            return ERR_BUSY;
        }
        return all.voters > 1 &&
                       healthy(ms, self, connected_ms, ctx) < quorum_after_add
                   ? ERR_UNAVAILABLE
                   : 0;
    }
    const struct member *known = members_find(ms, c->member.id);
    if (c->type != RAFT_CONF_REMOVE_NODE || (known && known->is_learner)) {
        return 0;
    }
    struct member_counts rest = member_count_by_kind(ms, c->member.id);
    if (rest.started < rest.voters / 2 + 1) {
        return ERR_BUSY;
    }
    /* Removing a disconnected member does not reduce the number of healthy
     * members. */
    if (c->member.id != self && connected_ms(ctx, c->member.id) == 0) {
        return 0;
    }
    return healthy(ms, self, connected_ms, ctx) - 1 < 1 + (all.voters - 1) / 2
               ? ERR_UNAVAILABLE
               : 0;
}

/* ---- effect ---- */

void member_change_apply(struct members *ms, const struct member_change *c)
{
    struct member *known = members_find(ms, c->member.id);
    struct member next = c->member;
    if (c->sets_witness) {
        ms->witness = c->witness;
    }
    if (c->type == RAFT_CONF_REMOVE_NODE) {
        members_remove(ms, c->member.id);
        if (c->raise_revision) {
            ms->witness =
                0; /* it may know of entries that are permanently lost */
        }
        return;
    }
    if (c->promote) {
        known->is_learner = known->is_standby = false;
        return;
    }
    if (known) { /* new peer URLs; its published attributes stay */
        next.name = known->name;
        next.client_urls = known->client_urls;
        next.client_url_count = known->client_url_count;
        next.is_learner = known->is_learner;
        next.is_standby = known->is_standby;
    } else {
        next.is_learner = c->type == RAFT_CONF_ADD_LEARNER;
    }
    members_put(ms, &next);
}
