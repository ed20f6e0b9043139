/* Requests the replacement of this member at a start that finds the log damaged
 * or lost; see repair/replace.h. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "internal.h"
#include "server/aside/aside.h"
#include "server/member/state.h"
#include "server/repair/replace.h"
#include "server/store/store.h"

enum {
    ROUND_PAUSE_MS = 1000,
    LOG_INTERVAL_MS = 30000,
    /* After this time, a request without a response has no effect any more. It
       is longer than the timeout of a proposal. */
    SETTLED_MS = 15000,
    REASON_BYTES = 256,
};

struct replace_attempt {
    struct node *node;
    struct members all;  /* the members that get the requests */
    const char *waiting; /* log message while no request has succeeded */
    enum lifecycle_phase before; /* entered again after a rejection */
    bool is_uncertain;     /* a request without a response may have succeeded */
    uint64_t uncertain_ms; /* time of the last such request */
    struct member self;    /* the member to be replaced; borrows from `all` */
    char *json;            /* request body that describes `self` */
    struct members now;    /* REPLACED: the list with the new member */
    char reason[REASON_BYTES]; /* reason in the last log message */
    uint64_t next_log_ms;
    uint32_t round_count; /* each round tries the next URL of a member */
};

int replacement_write_members(const struct node *n, const struct members *ms)
{
    struct buf json = BUF_INIT(1 << 20);
    members_to_json(ms, &json);
    int number = file_put(n->paths.member_list, buf_slice(&json));
    buf_release(&json);
    return number ? boot_refuse("cannot write the member list",
                                n->paths.member_list, strerror(number))
                  : 0;
}

int replacement_note_added(struct node *n, const struct members *ms,
                           uint64_t id)
{
    int err = replacement_write_members(n, ms);
    n->state.member_id = id;
    n->state.superseded_term = id == n->id ? n->state.superseded_term : 0;
    n->state.cluster_id = id == n->id ? n->cluster_id : ms->cluster_id;
    return err ? err : node_state_enter(n, LIFECYCLE_ADDED);
}

static const struct member *replacement_find_new(const struct members *ms,
                                                 const struct member *old)
{
    const struct member *m =
        members_find_urls(ms, old->peer_urls, old->peer_url_count);
    return m && m->id != old->id ? m : NULL;
}

/* Logs why this start waits: a new reason immediately, else every
 * LOG_INTERVAL_MS. */
static void replacement_log_reason(struct replace_attempt *a,
                                   const struct member *whom,
                                   struct slice reason)
{
    char text[REASON_BYTES];
    uint64_t now = loop_clock_ms(a->node->loop);
    size_t size = reason.size;
    while (size && reason.data[size - 1] == '\n') {
        size--;
    }
    snprintf(text, sizeof text, "%.*s", (int)size, (const char *)reason.data);
    if (strcmp(text, a->reason) != 0 || now >= a->next_log_ms) {
        a->next_log_ms = now + LOG_INTERVAL_MS;
        memcpy(a->reason, text, sizeof text);
        log_warn(a->waiting, LOG_STR("path", a->node->paths.wal),
                 LOG_ID("remote-peer-id", whom->id), LOG_STR("reason", text));
    }
}

static enum replace_result replacement_read_answer(struct replace_attempt *a,
                                                   const struct member *whom,
                                                   int err,
                                                   struct boot_response *r)
{
    if (err == 0 && members_from_json(buf_slice(&r->body), &a->now) == 0) {
        if (replacement_find_new(&a->now, &a->self)) {
            a->now.cluster_id = r->cluster_id;
            return REPLACED;
        }
        members_release(&a->now);
    }
    if (r->status == 404 || r->status == 410) {
        return r->status == 404 ? NOT_SUPPORTED : REMOVED;
    }
    replacement_log_reason(
        a, whom, r->status ? buf_slice(&r->body) : slice_str(err_text(err)));
    return RETRY;
}

static void replacement_note_status(struct replace_attempt *a, int err,
                                    int status)
{
    uint64_t now = loop_clock_ms(a->node->loop);
    if ((status == 0 && err != ERR_REFUSED) || status == REPLACE_UNCERTAIN) {
        a->is_uncertain = true;
        a->uncertain_ms = now;
    } else if (status == REPLACE_REJECTED &&
               now >= a->uncertain_ms + SETTLED_MS) {
        a->is_uncertain = false;
    }
}

/* A retry adds the member even if the cluster has removed it. So it is sent
 * only when a response was lost, perhaps by an earlier start, since then that
 * request may have removed the member. Otherwise an operator has removed it. */
static enum replace_result replacement_request(struct replace_attempt *a,
                                               const struct member *whom)
{
    struct boot_response r;
    if (!a->is_uncertain &&
        node_state_enter(a->node, LIFECYCLE_REQUESTED) != 0) {
        return RETRY;
    }
    const char *url = whom->peer_urls[a->round_count % whom->peer_url_count];
    int err = boot_fetch(a->node, url, "POST",
                         a->is_uncertain ? NODE_REPLACE_PATH "/again"
                                         : NODE_REPLACE_PATH,
                         a->json, &r);
    enum replace_result answer = replacement_read_answer(a, whom, err, &r);
    replacement_note_status(a, err, r.status);
    if (!a->is_uncertain && answer != REPLACED) {
        node_state_enter(a->node, a->before);
    }
    buf_release(&r.body);
    return answer;
}

struct replace_attempt *replacement_begin(struct node *n, const char *waiting)
{
    struct lifecycle *s = &n->state;
    struct members all;
    struct buf json = BUF_INIT(1 << 20);
    node_copies_read_members(n, &all);
    /* A crash in replacement_note_added() can leave a list that has only this
     * member's successor. That one has never run, and is replaced in turn. */
    if (all.count == 0 && s->phase == LIFECYCLE_REQUESTED) {
        n->id = 0;
        node_copies_read_members(n, &all);
    }
    const struct member *self = members_find(&all, n->id);
    if (self == NULL || all.count == 1) {
        members_release(&all);
        return NULL;
    }
    member_to_json(self, false, &json);
    struct replace_attempt *a = mem_alloc(sizeof *a);
    *a = (struct replace_attempt){
        .node = n,
        .all = all,
        .waiting = waiting,
        .self = *self,
        .json = buf_detach_text(&json),
    };
    a->before = s->phase;
    if (s->phase == LIFECYCLE_REQUESTED) {
        a->is_uncertain = true;
        a->uncertain_ms = loop_clock_ms(n->loop);
        /* The phase before the request is not recorded; in this one the log is
         * not used either. */
        a->before = LIFECYCLE_OUTDATED;
    }
    s->member_id = n->id;
    s->cluster_id = n->cluster_id;
    /* A learner may be a voter that was replaced and is not promoted yet. With
     * --initial-cluster-state=auto, every member except a standby becomes a
     * voter. */
    s->is_promoted |= !self->is_learner || boot_is_automatic(n);
    return a;
}

void replacement_end(struct replace_attempt *a)
{
    if (a) {
        free(a->json);
        members_release(&a->all);
        free(a);
    }
}

enum replace_result replacement_round(struct replace_attempt *a)
{
    uint32_t not_supported = 0, count = 0;
    for (uint32_t i = 0; i < a->all.count; i++) {
        const struct member *m = &a->all.list[i];
        if (m->id == a->self.id || m->is_standby || m->peer_url_count == 0) {
            continue;
        }
        enum replace_result answer = replacement_request(a, m);
        if (answer == REPLACED) {
            int err = replacement_note_added(
                a->node, &a->now, replacement_find_new(&a->now, &a->self)->id);
            members_release(&a->now);
            return err ? NOT_STORED : REPLACED;
        }
        if (answer == REMOVED) {
            return REMOVED;
        }
        count++;
        not_supported += answer == NOT_SUPPORTED;
    }
    a->round_count++;
    return not_supported == count ? NOT_SUPPORTED : RETRY;
}

int execute_replace(struct node *n, const char *damage)
{
    struct replace_attempt *a =
        replacement_begin(n, "the write-ahead log is damaged; this member is "
                             "waiting to be replaced");
    if (a == NULL) {
        return ERR_NOT_FOUND;
    }
    log_error(
        "the write-ahead log is damaged, so this member's votes and "
        "acknowledgments are lost; asking the cluster to replace this member",
        LOG_STR("path", n->paths.wal), LOG_ID("local-member-id", n->id),
        LOG_STR("damage", damage));
    enum replace_result answer;
    while ((answer = replacement_round(a)) == RETRY) {
        boot_pause(n, ROUND_PAUSE_MS);
    }
    replacement_end(a);
    if (answer == REMOVED) {
        node_state_enter(n, LIFECYCLE_REMOVED);
        return boot_refuse(
            "this member has been removed from the cluster",
            n->config->data_dir,
            "start with --initial-cluster-state=auto to rejoin, or move the "
            "data elsewhere and add the member again; keep the data, which may "
            "contain writes that the cluster does not have");
    }
    return answer == REPLACED        ? 0
           : answer == NOT_SUPPORTED ? ERR_NOT_FOUND
                                     : ERR_INVALID;
}

int execute_begin_log(struct node *n)
{
    const struct wal_config config = boot_wal_config(n);
    const struct wal_identity who = {n->state.member_id, n->state.cluster_id};
    wal_close(n->wal);
    n->wal = NULL;
    n->id = who.member_id;
    n->cluster_id = who.cluster_id;
    int err = node_aside_record_store(n);
    err = err ? err : node_aside_move(n, n->state.superseded_term != 0);
    if (err) {
        return err;
    }
    err = wal_create(&config, &who, &n->wal);
    if (err) {
        return boot_refuse("cannot create the write-ahead log", n->paths.wal,
                           wal_error_text());
    }
    n->state.store_differs = false;
    n->state.restored_revision = 0;
    err = node_state_enter(n, LIFECYCLE_LEARNER);
    if (err || n->state.superseded_term) {
        return err;
    }
    log_info("this member has a new ID and is a learner until it has caught "
             "up; its previous files, if any, were moved aside",
             LOG_STR("path", n->paths.wal), LOG_ID("local-member-id", n->id));
    return 0;
}
