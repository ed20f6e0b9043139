/*
 * Queries the configured endpoints first, and then the members that are not
 * among them, whose advertised URLs may be unreachable from here. Each has its
 * own client and thread, so that unreachable members delay the result by
 * ANSWER_MS at most.
 */
#include "who.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/mem.h"
#include "proto/features/rpcs.h"
#include "proto/times.pb-c.h"

enum {
    ANSWER_MS = 1000,
    /* Total size of the keys in one request, below the servers' limit. */
    KEYS_SIZE_MAX = 1 << 20,
};

struct peer {
    struct cofre *client;
    uint64_t id;     /* ID of the member that responded; 0: none */
    bool has_failed; /* a call failed: do not query it again */
    bool is_started; /* its thread was started */
    const Pbt__CallersRequest *request;
    struct cofre_reply *reply;
    pthread_t thread;
};

struct who {
    struct cli *x;
    struct cofre_reply *members; /* MemberList response; NULL: it failed */
    struct peer *peers;
    size_t count, given; /* the first `given` peers are the endpoints */
    bool has_members;    /* the other members were added to `peers` */
};

static void who_add_peer(struct who *w, const char *endpoints)
{
    struct cofre *c = cli_try_open(w->x, endpoints);
    if (c) {
        cofre_set_call_timeout(c, ANSWER_MS);
        cofre_set_failed(c, NULL, NULL);
        w->peers[w->count++] = (struct peer){.client = c};
    }
}

struct who *who_new(struct cli *x)
{
    struct who *w = mem_zalloc(sizeof *w);
    size_t count, members = 0;
    char **endpoints = cli_endpoints(x, &count);
    w->x = x;
    if (cofre_member_list(x->client, &w->members) == COFRE_OK) {
        members = cofre_reply_member_count(w->members);
    }
    w->peers = mem_zalloc((count + members + 1) * sizeof *w->peers);
    for (size_t i = 0; i < count; i++) {
        who_add_peer(w, endpoints[i]);
    }
    w->given = w->count;
    return w;
}

void who_free(struct who *w)
{
    for (size_t i = 0; i < w->count; i++) {
        cofre_close(w->peers[i].client);
    }
    cofre_reply_free(w->members);
    free(w->peers);
    free(w);
}

static bool who_has_member(const struct who *w, uint64_t id)
{
    for (size_t i = 0; i < w->given; i++) {
        if (w->peers[i].id == id) {
            return true;
        }
    }
    return false;
}

/* Adds the members that no configured endpoint belongs to. */
static void who_add_members(struct who *w)
{
    for (size_t i = 0; w->members && i < cofre_reply_member_count(w->members);
         i++) {
        struct cofre_member m = cofre_reply_member(w->members, i);
        struct buf urls = BUF_INIT(SIZE_MAX);
        for (size_t k = 0; k < m.client_url_count; k++) {
            buf_append_str(&urls, k ? "," : "");
            buf_append_str(&urls, m.client_urls[k]);
        }
        if (urls.size && !who_has_member(w, m.id)) {
            who_add_peer(w, buf_text(&urls));
        }
        buf_release(&urls);
    }
}

/* ---- queries ---- */

static void *who_call_peer(void *ctx)
{
    struct peer *p = ctx;
    p->has_failed =
        cofre_call(p->client, RPC_PATH(Times, Callers), &p->request->base,
                   &pbt__callers_response__descriptor, &p->reply) != COFRE_OK;
    return NULL;
}

static struct slice who_keep(struct arena *a, const void *data, size_t size)
{
    return arena_slice(a, slice_of(data, size));
}

/* Copies the callers to the changes. Both lists are sorted by revision. */
static void who_take_answer(const Pbt__CallersResponse *m,
                            struct who_change *changes, size_t count,
                            struct arena *arena)
{
    size_t at = 0;
    for (size_t i = 0; i < m->n_callers; i++) {
        const Pbt__Caller *caller = m->callers[i];
        while (at < count && changes[at].revision < caller->revision) {
            at++;
        }
        struct slice user =
            who_keep(arena, caller->user.data, caller->user.len);
        struct slice address =
            who_keep(arena, caller->address, strlen(caller->address));
        for (; at < count && changes[at].revision == caller->revision; at++) {
            changes[at].user = user;
            changes[at].address = address;
        }
    }
}

static void who_query_peers(struct who *w, size_t from, size_t to,
                            const Pbt__CallersRequest *request,
                            struct who_change *changes, size_t count,
                            struct arena *arena)
{
    for (size_t i = from; i < to; i++) {
        struct peer *p = &w->peers[i];
        p->request = request;
        p->is_started = !p->has_failed &&
                        pthread_create(&p->thread, NULL, who_call_peer, p) == 0;
    }
    for (size_t i = from; i < to; i++) {
        struct peer *p = &w->peers[i];
        if (p->is_started) {
            pthread_join(p->thread, NULL);
        }
        if (p->reply) {
            p->id = cli_header(cofre_reply_message(p->reply))->member_id;
            who_take_answer(CLI_MESSAGE(Pbt__CallersResponse, p->reply),
                            changes, count, arena);
            cofre_reply_free(p->reply);
            p->reply = NULL;
        }
    }
}

static bool who_has_unknown(const struct who_change *changes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (changes[i].user.size == 0 && changes[i].address.size == 0) {
            return true;
        }
    }
    return false;
}

static void who_make_request(const struct who_change *changes, size_t count,
                             struct arena *arena, Pbt__CallersRequest *ret)
{
    Pbt__Change *list = arena_alloc(arena, count * sizeof *list);
    pbt__callers_request__init(ret);
    ret->changes = arena_alloc(arena, count * sizeof *ret->changes);
    ret->n_changes = count;
    for (size_t i = 0; i < count; i++) {
        pbt__change__init(&list[i]);
        list[i].key = proto_binary(changes[i].key);
        list[i].revision = changes[i].revision;
        ret->changes[i] = &list[i];
    }
}

/* Number of changes that fit into one request. */
static size_t who_request_size(const struct who_change *changes, size_t count)
{
    size_t n = 0, size = 0;
    while (n < count && n < WHO_CHANGES_MAX &&
           (n == 0 || size + changes[n].key.size <= KEYS_SIZE_MAX)) {
        size += changes[n++].key.size;
    }
    return n;
}

void who_query(struct who *w, struct who_change *changes, size_t count,
               struct arena *arena)
{
    Pbt__CallersRequest request;
    while (count) {
        size_t n = who_request_size(changes, count);
        who_make_request(changes, n, arena, &request);
        who_query_peers(w, 0, w->given, &request, changes, n, arena);
        if (who_has_unknown(changes, n)) {
            if (!w->has_members) {
                w->has_members = true;
                who_add_members(w);
            }
            who_query_peers(w, w->given, w->count, &request, changes, n, arena);
        }
        changes += n;
        count -= n;
    }
}
