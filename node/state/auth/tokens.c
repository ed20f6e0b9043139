/*
 * Simple tokens: random letters, and the index of the entry that created them,
 * so that a member that has not applied this entry yet can wait for it. Each
 * member removes tokens that it has not received for the TTL.
 *
 * etcd uses the index before that entry, and older versions of cofre accept
 * only the entry's own. Both forms are valid here.
 */
#include <ctype.h>
#include <stdlib.h>

#include "auth/internal.h"
#include "auth/jwt.h"
#include "base/err.h"
#include "base/mem.h"

enum { INDEX_DIGITS_MAX = 19 };

/* `text` is the token's letters, followed by the user's name. */
struct token {
    struct table_link link;
    struct list order; /* in auth.token_order */
    uint64_t used_ms;
    uint64_t index;
    size_t token_size;
    size_t user_size;
    uint8_t text[];
};

static struct slice token_of(const struct token *t)
{
    return slice_of(t->text, t->token_size);
}

static struct slice auth_tokens_user_of(const struct token *t)
{
    return slice_of(t->text + t->token_size, t->user_size);
}

static void auth_token_free(struct auth *a, struct token *t)
{
    table_remove(&a->tokens, &t->link);
    list_remove(&t->order);
    free(t);
}

static bool is_token_expired(const struct auth *a, const struct token *t,
                             uint64_t now_ms)
{
    return now_ms - t->used_ms > a->scheme.ttl_ms;
}

static void drop_expired_tokens(struct auth *a, uint64_t now_ms)
{
    while (!list_empty(&a->token_order)) {
        struct token *t =
            container_of(a->token_order.next, struct token, order);
        if (!is_token_expired(a, t, now_ms)) {
            break;
        }
        auth_token_free(a, t);
    }
}

void auth_tokens_drop(struct auth *a, struct slice user)
{
    list_each(it, next, &a->token_order)
    {
        struct token *t = container_of(it, struct token, order);
        if (user.data == NULL || slice_eq(auth_tokens_user_of(t), user)) {
            auth_token_free(a, t);
        }
    }
}

void auth_tokens_drop_changed(struct auth *a, const struct auth_table *before)
{
    list_each(it, next, &a->token_order)
    {
        struct token *t = container_of(it, struct token, order);
        struct slice name = auth_tokens_user_of(t);
        const struct auth_user *old =
            auth_user_of(auth_table_find(before, name));
        const struct auth_user *now = auth_user_find(a, name);
        if (!old || !now || !slice_eq(old->hash, now->hash)) {
            auth_token_free(a, t);
        }
    }
}

void auth_token_add(struct auth *a, struct slice user, struct slice prefix,
                    uint64_t index, uint64_t now_ms, struct buf *ret_token)
{
    drop_expired_tokens(a, now_ms);
    buf_printf(ret_token, "%.*s.%llu", (int)prefix.size,
               (const char *)prefix.data,
               (unsigned long long)(index - a->issues_etcd_tokens));
    struct token *t = mem_alloc(sizeof *t + prefix.size + user.size);
    *t = (struct token){.used_ms = now_ms,
                        .index = index,
                        .token_size = prefix.size,
                        .user_size = user.size};
    proto_copy(proto_copy(t->text, prefix), user);
    table_add(&a->tokens, &t->link, table_hash(token_of(t)));
    list_append(&a->token_order, &t->order);
}

void auth_issue_etcd_tokens(struct auth *a, bool is_on)
{
    a->issues_etcd_tokens = is_on;
}

uint64_t auth_token_split(struct slice token, struct slice *ret_letters)
{
    uint64_t index = 0, scale = 1;
    size_t at = token.size;
    for (; at > 0 && token.size - at < INDEX_DIGITS_MAX &&
           isdigit(token.data[at - 1]);
         at--, scale *= 10) {
        index += scale * (uint64_t)(token.data[at - 1] - '0');
    }
    bool is_valid =
        index && at > 0 && token.data[at - 1] == '.' && token.data[at] != '0';
    *ret_letters = slice_of(token.data, is_valid ? at - 1 : 0);
    return is_valid ? index : 0;
}

int auth_check_token(struct auth *a, struct slice token, uint64_t now_ms,
                     uint64_t unix_s, struct auth_caller *ret_who)
{
    if (a->scheme.kind == AUTH_SIGNED) {
        return jwt_check(a->scheme.jwt, token, unix_s, a->revision,
                         &ret_who->user, &ret_who->revision);
    }
    ret_who->revision = a->revision;
    struct slice letters;
    uint64_t index = auth_token_split(token, &letters);
    struct table_link *it =
        index ? table_find(&a->tokens, table_hash(letters)) : NULL;
    for (; it; it = table_next(it)) {
        struct token *t = container_of(it, struct token, link);
        if (!slice_eq(token_of(t), letters) ||
            (index != t->index && index + 1 != t->index)) {
            continue;
        }
        if (is_token_expired(a, t, now_ms)) {
            auth_token_free(a, t);
            break;
        }
        t->used_ms = now_ms;
        list_remove(&t->order);
        list_append(&a->token_order, &t->order);
        ret_who->user = auth_tokens_user_of(t);
        return 0;
    }
    return ERR_BAD_TOKEN;
}

struct jwt *auth_signer(const struct auth *a)
{
    return a->scheme.jwt;
}
