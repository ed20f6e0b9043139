/*
 * The witness as a key in another cofre or etcd, through the JSON form of its
 * API. A transaction replaces the value if its revision is still the one that
 * was read. With USER:PASSWORD in the URL the storage logs in first.
 */
#include <jansson.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/text.h"
#include "httpclient/httpclient.h"
#include "internal.h"

enum {
    KEY_REQUEST_BYTES_MAX = 64 << 10,
    KEY_RESPONSE_BYTES_MAX = 64 << 10,
};

struct witness_key {
    struct witness_storage base;
    struct witness_storage_done done;
    struct httpclient *client;
    char *server; /* URL without user and path */
    char *key;    /* in base64 */
    char *login;  /* the request to log in; NULL: there are no users */
    char *token;  /* NULL: not logged in */
    /* The operation under way: its path and its request. */
    bool replaces;
    const char *path;
    struct buf body;
};

static void witness_key_finish(struct witness_key *k, int err,
                               struct slice value,
                               const struct witness_version *version,
                               const char *why)
{
    if (k->replaces) {
        k->done.replaced(k->done.ctx, err, why);
    } else {
        k->done.read(k->done.ctx, err, value, version, why);
    }
}

static void witness_key_fail(struct witness_key *k,
                             const struct httpclient_response *r)
{
    const struct witness_version none = {""};
    /* {"error":"..","message":"..","code":N} */
    json_t *root = r->body.size ? json_loadb((const char *)r->body.data,
                                             r->body.size, 0, NULL)
                                : NULL;
    const char *text = json_string_value(json_object_get(root, "message"));
    char *why = r->cause[0] ? mem_strdup(r->cause)
                            : mem_printf("%s: %d %s", k->server, r->status,
                                         text ? text : "unexpected response");
    witness_key_finish(k, ERR_IO, slice_of(NULL, 0), &none, why);
    json_decref(root);
    free(why);
}

static void witness_key_on_read(struct witness_key *k, const json_t *root)
{
    struct witness_version version = {""};
    struct buf value = BUF_INIT(WITNESS_STATE_BYTES_MAX);
    const json_t *kv = json_array_get(json_object_get(root, "kvs"), 0);
    const char *revision =
        json_string_value(json_object_get(kv, "mod_revision"));
    const char *text = json_string_value(json_object_get(kv, "value"));
    if (revision && text && text_parse_base64(slice_str(text), &value) == 0) {
        snprintf(version.text, sizeof version.text, "%s", revision);
    }
    witness_key_finish(k, 0, buf_slice(&value), &version, NULL);
    buf_release(&value);
}

static void witness_key_on_response(void *ctx,
                                    const struct httpclient_response *r)
{
    struct witness_key *k = ctx;
    const struct witness_version none = {""};
    json_t *root =
        r->err == 0 && r->status == 200
            ? json_loadb((const char *)r->body.data, r->body.size, 0, NULL)
            : NULL;
    if (root == NULL) {
        /* The token may have expired, so the next attempt logs in again. */
        free(k->token);
        k->token = NULL;
        witness_key_fail(k, r);
    } else if (k->replaces) {
        bool has_replaced = json_is_true(json_object_get(root, "succeeded"));
        witness_key_finish(k, has_replaced ? 0 : ERR_EXISTS, slice_of(NULL, 0),
                           &none, NULL);
    } else {
        witness_key_on_read(k, root);
    }
    json_decref(root);
}

static void
witness_key_post(struct witness_key *k, const char *path, struct slice body,
                 void (*done)(void *ctx, const struct httpclient_response *r))
{
    char *url = mem_printf("%s%s", k->server, path);
    char *token = k->token ? mem_printf("Authorization: %s", k->token) : NULL;
    const char *const headers[] = {"Content-Type: application/json", token,
                                   NULL};
    const struct httpclient_request request = {
        .method = "POST",
        .url = url,
        .headers = headers,
        .body = body,
        .timeout_ms = WITNESS_TIMEOUT_MS,
        .response_bytes_max = KEY_RESPONSE_BYTES_MAX,
        .done = done,
        .ctx = k,
    };
    httpclient_send(k->client, &request);
    free(url);
    free(token);
}

static void witness_key_send(struct witness_key *k)
{
    witness_key_post(k, k->path, buf_slice(&k->body), witness_key_on_response);
}

static void witness_key_on_login(void *ctx, const struct httpclient_response *r)
{
    struct witness_key *k = ctx;
    json_t *root =
        r->err == 0 && r->status == 200
            ? json_loadb((const char *)r->body.data, r->body.size, 0, NULL)
            : NULL;
    const char *token = json_string_value(json_object_get(root, "token"));
    if (token) {
        k->token = mem_strdup(token);
        witness_key_send(k);
    } else {
        witness_key_fail(k, r);
    }
    json_decref(root);
}

static void witness_key_begin(struct witness_key *k)
{
    if (k->login == NULL || k->token) {
        witness_key_send(k);
    } else {
        witness_key_post(k, "/v3/auth/authenticate", slice_str(k->login),
                         witness_key_on_login);
    }
}

static void witness_key_read(struct witness_storage *base)
{
    struct witness_key *k = container_of(base, struct witness_key, base);
    k->replaces = false;
    k->path = "/v3/kv/range";
    buf_reset(&k->body, KEY_REQUEST_BYTES_MAX);
    buf_printf(&k->body, "{\"key\":\"%s\"}", k->key);
    witness_key_begin(k);
}

/* The comparison with revision 0 succeeds if the key does not exist. Both etcd
 * and cofre always compare, so there is nothing to verify. */
static void witness_key_replace(struct witness_storage *base,
                                const struct witness_version *seen,
                                struct slice bytes, bool verifies)
{
    struct witness_key *k = container_of(base, struct witness_key, base);
    k->replaces = true;
    k->path = "/v3/kv/txn";
    buf_reset(&k->body, KEY_REQUEST_BYTES_MAX);
    buf_printf(&k->body,
               "{\"compare\":[{\"key\":\"%s\",\"target\":\"MOD\","
               "\"result\":\"EQUAL\",\"mod_revision\":\"%s\"}],"
               "\"success\":[{\"request_put\":{\"key\":\"%s\",\"value\":\"",
               k->key, seen->text[0] ? seen->text : "0", k->key);
    text_base64(&k->body, bytes);
    buf_append_str(&k->body, "\"}}]}");
    witness_key_begin(k);
}

static void witness_key_close(struct witness_storage *base)
{
    struct witness_key *k = container_of(base, struct witness_key, base);
    httpclient_free(k->client);
    buf_release(&k->body);
    free(k->server);
    free(k->key);
    free(base->key_name);
    free(k->login);
    free(k->token);
    free(k);
}

/* The JSON of a login with "USER:PASSWORD", in which bytes may be
 * percent-encoded. */
static char *witness_key_login(struct slice user)
{
    struct buf plain = BUF_INIT(1024);
    text_percent_decode(&plain, user);
    char *name = buf_detach_text(&plain);
    char *password = strchr(name, ':');
    if (password) {
        *password++ = '\0';
    }
    json_t *login = json_pack("{s:s,s:s}", "name", name, "password",
                              password ? password : "");
    char *text = json_dumps(login, JSON_COMPACT);
    json_decref(login);
    free(name);
    return text;
}

int witness_key_open(struct loop *loop, const char *url,
                     const struct witness_storage_done *done,
                     struct witness_storage **ret_storage, char **ret_why)
{
    const char *host = strstr(url, "://") + 3;
    const char *path = host + strcspn(host, "/");
    const char *at = memrchr(host, '@', (size_t)(path - host));
    struct buf name = BUF_INIT(HTTPCLIENT_URL_BYTES_MAX);
    struct buf key = BUF_INIT(HTTPCLIENT_URL_BYTES_MAX * 2);
    if (path[0] == '\0' || path[1] == '\0') {
        *ret_why = mem_strdup(
            "the URL does not include a key; add one, such as /cofre/witness");
        return ERR_INVALID;
    }
    const char *server = at ? at + 1 : host;
    struct witness_key *k = mem_zalloc(sizeof *k);
    *k = (struct witness_key){
        .base = {witness_key_read, witness_key_replace, witness_key_close},
        .done = *done,
        .server = mem_printf("%.*s%.*s", (int)(host - url), url,
                             (int)(path - server), server),
        .body = BUF_INIT(KEY_REQUEST_BYTES_MAX),
        .login =
            at ? witness_key_login(slice_of(host, (size_t)(at - host))) : NULL,
    };
    text_percent_decode(&name, slice_str(path + 1));
    text_base64(&key, buf_slice(&name));
    k->base.key_name = buf_detach_text(&name);
    k->key = buf_detach_text(&key);
    k->client = httpclient_new(loop);
    const char *why = httpclient_check_url(k->server);
    if (why) {
        *ret_why = mem_strdup(why);
        witness_key_close(&k->base);
        return ERR_INVALID;
    }
    *ret_storage = &k->base;
    return 0;
}
