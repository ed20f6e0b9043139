/*
 * Names and passwords of Authorization: Basic become tokens, which are kept for
 * later requests: verifying a password takes a member a tenth of a second. A
 * token that the server no longer accepts, after a change of the password for
 * example, is replaced. Simultaneous requests with one password take turns, so
 * that all but the first find its token.
 */
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "key.h"
#include "proto/proto.h"

enum {
    LOGINS_MAX = 16384, /* beyond it the least recently used token is dropped */
    DIGEST_SIZE = 32,
};

struct key_login {
    struct table_link link;
    struct list use;
    uint8_t digest[DIGEST_SIZE]; /* hash of `secret`, name and password */
    char token[];
};

struct key_logins {
    uint8_t secret[DIGEST_SIZE];
    bool has_secret;
    struct table table;
    struct list by_use; /* the least recently used one is first */
};

/* The digest stands for the password, which is not kept in memory. */
static void key_login_digest(struct key_logins *all, const char *basic,
                             uint8_t ret[DIGEST_SIZE])
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    if (!all->has_secret && RAND_bytes(all->secret, DIGEST_SIZE) != 1) {
        log_fatal("OpenSSL cannot generate random numbers");
    }
    all->has_secret = true;
    if (md == NULL || !EVP_DigestInit_ex(md, EVP_sha256(), NULL) ||
        !EVP_DigestUpdate(md, all->secret, DIGEST_SIZE) ||
        !EVP_DigestUpdate(md, basic, strlen(basic)) ||
        !EVP_DigestFinal_ex(md, ret, NULL)) {
        log_fatal("OpenSSL does not provide SHA-256");
    }
    EVP_MD_CTX_free(md);
}

static struct key_login *key_login_find(struct gateway_call *c)
{
    struct key_logins *all = c->gateway->logins;
    uint8_t digest[DIGEST_SIZE];
    key_login_digest(all, c->key->request.basic, digest);
    uint64_t hash = table_hash(slice_of(digest, sizeof digest));
    for (struct table_link *it = table_find(&all->table, hash); it;
         it = table_next(it)) {
        struct key_login *l = container_of(it, struct key_login, link);
        if (CRYPTO_memcmp(l->digest, digest, sizeof digest) == 0) {
            list_remove(&l->use);
            list_append(&all->by_use, &l->use);
            return l;
        }
    }
    return NULL;
}

static void key_login_drop(struct key_logins *all, struct key_login *l)
{
    table_remove(&all->table, &l->link);
    list_remove(&l->use);
    free(l);
}

static void key_login_drop_oldest(struct key_logins *all)
{
    key_login_drop(all, container_of(all->by_use.next, struct key_login, use));
}

static void key_login_take_token(struct gateway_call *c, struct slice message)
{
    struct key_logins *all = c->gateway->logins;
    struct slice token = slice_str("");
    struct proto_field f;
    while (proto_next(&message, &f) == 1) {
        token = f.number == AUTHENTICATE_RESPONSE_TOKEN ? f.bytes : token;
    }
    if (all->table.count == LOGINS_MAX) {
        key_login_drop_oldest(all);
    }
    struct key_login *l = mem_zalloc(sizeof *l + token.size + 1);
    memcpy(l->token, token.data, token.size);
    key_login_digest(all, c->key->request.basic, l->digest);
    table_add(&all->table, &l->link,
              table_hash(slice_of(l->digest, DIGEST_SIZE)));
    list_append(&all->by_use, &l->use);
    c->key->token = arena_strdup(&c->metadata.arena, l->token);
}

static void key_logged_in(struct gateway_call *c)
{
    key_queue_leave(c->key);
    if (c->key->token) {
        gateway_metadata_set(&c->metadata, "token", c->key->token);
        c->client = 0; /* The request now has a user. */
        gateway_keep_body(c);
    }
    key_act(c);
}

static void key_login_failed(struct gateway_call *c, enum grpc_code code,
                             const char *text)
{
    if (code == GRPC_FAILED_PRECONDITION) {
        c->key->token = NULL; /* The cluster has no users. */
        key_logged_in(c);
    } else if (code == GRPC_INVALID_ARGUMENT) {
        key_refuse(c, 401, text);
    } else {
        key_fail(c, code, text);
    }
}

/* False: there is no token for the password of the request. */
static bool key_login_reuse(struct gateway_call *c)
{
    const struct key_login *known = key_login_find(c);
    if (known) {
        c->key->token = arena_strdup(&c->metadata.arena, known->token);
        key_logged_in(c);
    }
    return known != NULL;
}

static void key_login_on_first(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(Auth, Authenticate),
                                         key_login_take_token, key_logged_in,
                                         key_login_failed};
    if (key_login_reuse(c)) {
        return;
    }
    struct buf plain = BUF_INIT(SIZE_MAX);
    int err = text_parse_base64(slice_str(c->key->request.basic), &plain);
    struct slice all = buf_slice(&plain);
    const uint8_t *colon = all.size ? memchr(all.data, ':', all.size) : NULL;
    if (err || colon == NULL) {
        key_refuse(
            c, 400,
            "Authorization: Basic requires NAME:PASSWORD encoded in base64");
    } else {
        size_t name = (size_t)(colon - all.data);
        struct buf *m = key_message(c);
        proto_add_bytes(m, AUTHENTICATE_REQUEST_NAME, slice_of(all.data, name));
        proto_add_bytes(m, AUTHENTICATE_REQUEST_PASSWORD,
                        slice_from(all, name + 1));
        key_call(c, &step);
    }
    OPENSSL_cleanse(plain.data, plain.size);
    buf_release(&plain);
}

void key_login(struct gateway_call *c)
{
    uint8_t digest[DIGEST_SIZE];
    if (!key_login_reuse(c)) {
        key_login_digest(c->gateway->logins, c->key->request.basic, digest);
        key_queue_enter(c, KEY_QUEUE_LOGIN, slice_of(digest, sizeof digest),
                        key_login_on_first);
    }
}

bool key_may_login_again(const struct gateway_key *k)
{
    return k->request.basic && k->stale_tokens + 1 < KEY_LOGINS_MAX;
}

/* A JSON Web Token is outdated by each change of users and roles. A request has
 * no token if it began before authentication was enabled. Only the error's
 * text identifies these two cases. */
bool key_needs_login(const struct gateway_key *k, enum grpc_code code,
                     const char *text)
{
    return key_may_login_again(k) &&
           (code == GRPC_UNAUTHENTICATED ||
            strcmp(text, PROTO_OLD_RIGHTS_TEXT) == 0 ||
            strcmp(text, PROTO_USER_EMPTY_TEXT) == 0);
}

void key_login_again(struct gateway_call *c)
{
    struct key_login *l = key_login_find(c);
    /* Another request may have replaced the token already. */
    if (l && c->key->token && strcmp(l->token, c->key->token) == 0) {
        key_login_drop(c->gateway->logins, l);
    }
    c->key->stale_tokens++;
    key_login(c);
}

struct key_logins *gateway_logins_new(void)
{
    struct key_logins *all = mem_zalloc(sizeof *all);
    list_init(&all->by_use);
    return all;
}

void gateway_logins_free(struct key_logins *all)
{
    while (!list_empty(&all->by_use)) {
        key_login_drop_oldest(all);
    }
    table_release(&all->table);
    free(all);
}
