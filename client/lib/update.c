/* Read-modify-write of one key: reads it, and puts the new value in a
 * transaction that fails if the key has changed in the meantime; then it starts
 * again. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "recipes.h"

struct update {
    struct cofre *client;
    struct cofre_task *whole; /* the composite task that the caller has */
    struct cofre_task *part;  /* its pending call; NULL: none */
    struct cofre_bytes key;
    cofre_change *change;
    void *change_ctx;
    int64_t summand; /* for cofre_add_async() */
    char sum[24];
};

static void update_free(void *ctx)
{
    struct update *u = ctx;
    cofre_cancel(u->part);
    client_bytes_free(u->key);
    free(u);
}

static void update_end(struct update *u, int code, const char *text,
                       struct cofre_reply *reply)
{
    struct cofre_task *whole = u->whole;
    u->part = NULL;
    update_free(u);
    client_end(whole, code, text, reply);
}

static void update_read_old(struct update *u);

static void update_on_put(void *ctx, const struct cofre_result *r)
{
    struct update *u = ctx;
    if (r->code == COFRE_OK && !cofre_reply_succeeded(r->reply)) {
        update_read_old(u);
    } else {
        update_end(u, r->code, r->text, r->reply);
    }
}

static void update_on_old_value(void *ctx, const struct cofre_result *r)
{
    struct update *u = ctx;
    if (r->code != COFRE_OK) {
        update_end(u, r->code, r->text, NULL);
        return;
    }
    bool is_there = cofre_reply_kv_count(r->reply) > 0;
    struct cofre_kv old = {0};
    struct cofre_bytes value = {0};
    if (is_there) {
        old = cofre_reply_kv(r->reply, 0);
    }
    int code = u->change(u->change_ctx, is_there ? &old : NULL, &value);
    if (code != COFRE_OK) {
        update_end(u, code, "the old value does not allow the change", NULL);
        return;
    }
    struct cofre_txn *t = cofre_txn_new();
    cofre_txn_if_number(t, u->key, COFRE_TARGET_MOD_REVISION, COFRE_EQUAL,
                        old.mod_revision);
    cofre_txn_put(t, true, u->key, value, old.lease);
    cofre_txn_get(t, true, u->key, (struct cofre_bytes){0});
    u->part = cofre_txn_commit_async(u->client, t, update_on_put, u);
    cofre_txn_free(t);
}

static void update_read_old(struct update *u)
{
    u->part = cofre_get_async(u->client, u->key, NULL, update_on_old_value, u);
}

static struct update *update_begin(struct cofre *c, struct cofre_bytes key,
                                   cofre_on_done *on_done, void *ctx)
{
    struct update *u = mem_zalloc(sizeof *u);
    const struct client_method method = {
        .on_done = on_done,
        .ctx = ctx,
        .on_cancel = update_free,
        .part = u,
    };
    u->client = c;
    u->key = client_bytes_dup(key);
    u->whole = client_start(c, &method, NULL);
    if (!u->whole) {
        update_free(u);
        return NULL;
    }
    return u;
}

struct cofre_task *cofre_update_async(struct cofre *c, struct cofre_bytes key,
                                      cofre_change *change, void *change_ctx,
                                      cofre_on_done *on_done, void *ctx)
{
    struct update *u = update_begin(c, key, on_done, ctx);
    if (!u) {
        return NULL;
    }
    u->change = change;
    u->change_ctx = change_ctx;
    update_read_old(u);
    return u->whole;
}

int cofre_update(struct cofre *c, struct cofre_bytes key, cofre_change *change,
                 void *change_ctx, struct cofre_reply **ret_reply)
{
    struct client_wait w = {.client = c};
    return client_wait(
        &w,
        cofre_update_async(c, key, change, change_ctx, client_on_waited, &w),
        ret_reply);
}

/* ---- numbers ---- */

static int update_read_number(struct cofre_bytes text, int64_t *ret_number)
{
    char digits[24];
    char *end_of_number;
    if (text.size == 0 || text.size >= sizeof digits) {
        return COFRE_FAILED_PRECONDITION;
    }
    memcpy(digits, text.data, text.size);
    digits[text.size] = 0;
    errno = 0;
    long long number = strtoll(digits, &end_of_number, 10);
    bool begins_well =
        digits[0] == '-' || (digits[0] >= '0' && digits[0] <= '9');
    if (!begins_well || end_of_number != digits + text.size) {
        return COFRE_FAILED_PRECONDITION;
    }
    if (errno != 0) {
        return COFRE_OUT_OF_RANGE;
    }
    *ret_number = number;
    return COFRE_OK;
}

static int update_add(void *ctx, const struct cofre_kv *old,
                      struct cofre_bytes *ret_value)
{
    struct update *u = ctx;
    int64_t sum = 0;
    int code = old ? update_read_number(old->value, &sum) : COFRE_OK;
    if (code != COFRE_OK) {
        return code;
    }
    if (__builtin_add_overflow(sum, u->summand, &sum)) {
        return COFRE_OUT_OF_RANGE;
    }
    snprintf(u->sum, sizeof u->sum, "%" PRId64, sum);
    *ret_value = COFRE_STR(u->sum);
    return COFRE_OK;
}

struct cofre_task *cofre_add_async(struct cofre *c, struct cofre_bytes key,
                                   int64_t summand, cofre_on_done *on_done,
                                   void *ctx)
{
    struct update *u = update_begin(c, key, on_done, ctx);
    if (!u) {
        return NULL;
    }
    u->change = update_add;
    u->change_ctx = u;
    u->summand = summand;
    update_read_old(u);
    return u->whole;
}

int64_t cofre_reply_number(const struct cofre_reply *r)
{
    int64_t number = 0;
    if (cofre_reply_kv_count(r) > 0) {
        update_read_number(cofre_reply_kv(r, 0).value, &number);
    }
    return number;
}

int cofre_add(struct cofre *c, struct cofre_bytes key, int64_t summand,
              int64_t *ret_sum)
{
    struct client_wait w = {.client = c};
    struct cofre_reply *reply = NULL;
    int code = client_wait(
        &w, cofre_add_async(c, key, summand, client_on_waited, &w), &reply);
    if (code == COFRE_OK && ret_sum) {
        *ret_sum = cofre_reply_number(reply);
    }
    cofre_reply_free(reply);
    return code;
}
