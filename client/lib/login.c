/*
 * Logs in, and again when a server rejects the token. A token becomes invalid
 * when it expires, when its server restarts, or, if it is a signed one (JWT),
 * when users or roles change.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "client.h"
#include "proto/proto.h"

/* Status messages with which a server rejects a token. */
static const char *const token_texts[] = {
    PROTO_BAD_TOKEN_TEXT,
    PROTO_USER_EMPTY_TEXT,
    PROTO_OLD_RIGHTS_TEXT,
};

/* Compares the end of the text, because the cancel reason of a watch begins
 * with the gRPC code. */
bool client_is_auth_outdated(const struct cofre *c, const char *text)
{
    if (!c->user) {
        /* The user comes from the TLS certificate, and the server looks up its
         * permissions for each call: the call only needs to be repeated. */
        return !c->token && text_ends_with(text, PROTO_OLD_RIGHTS_TEXT);
    }
    for (size_t i = 0; i < sizeof token_texts / sizeof *token_texts; i++) {
        if (text_ends_with(text, token_texts[i])) {
            return true;
        }
    }
    return false;
}

void client_drop_token(struct cofre *c)
{
    if (c->user) {
        client_free_secret(c->token);
        c->token = NULL;
    }
}

/* A configured user is ignored if the cluster has no authentication. */
static bool is_auth_disabled(int code, const char *text)
{
    return code == COFRE_FAILED_PRECONDITION &&
           strcmp(text, PROTO_AUTH_OFF_TEXT) == 0;
}

static void login_on_done(void *ctx, const struct cofre_result *r)
{
    struct cofre *c = ctx;
    c->login = NULL;
    int code = r->code;
    const char *text = r->text;
    if (code == COFRE_OK) {
        const Pb__AuthenticateResponse *answer =
            (const Pb__AuthenticateResponse *)(const void *)r->reply->message;
        client_free_secret(c->token);
        c->token = mem_strdup(answer->token);
        c->token_serial++;
    } else if (is_auth_disabled(code, text)) {
        code = COFRE_OK;
        text = "";
    }
    client_login_ended(c, code, text);
}

bool client_login_begin(struct cofre *c)
{
    if (!c->user || c->token) {
        return false;
    }
    if (!c->login) {
        Pb__AuthenticateRequest request;
        const struct client_method method = {
            .path = CLIENT_AUTHENTICATE,
            .answer = &pb__authenticate_response__descriptor,
            .timeout_ms = c->call_timeout_ms,
            .is_login = true,
            .on_done = login_on_done,
            .ctx = c,
        };
        pb__authenticate_request__init(&request);
        request.name = c->user;
        if (c->password) {
            request.password = c->password;
        }
        c->login = client_start(c, &method, &request.base);
    }
    return true;
}

struct cofre_task *cofre_login_async(struct cofre *c, cofre_on_done *on_done,
                                     void *ctx)
{
    const struct client_method method = {.on_done = on_done, .ctx = ctx};
    return client_start(c, &method, NULL);
}

int cofre_login(struct cofre *c)
{
    struct client_wait w = {.client = c};
    if (!c->user || c->token) {
        return COFRE_OK;
    }
    return client_wait(&w, cofre_login_async(c, client_on_waited, &w), NULL);
}

/* ---- for streams ---- */

enum { STREAM_LOGINS_MAX = 5 };

/* Servers report some of these with the code Unknown. */
static bool login_may_succeed_later(const struct cofre_result *r)
{
    return r->code == COFRE_UNAVAILABLE || r->code == COFRE_DEADLINE_EXCEEDED ||
           strcmp(r->text, PROTO_TOO_MANY_REQUESTS_TEXT) == 0 ||
           strcmp(r->text, "context deadline exceeded") == 0 ||
           strcmp(r->text, "raft proposal dropped") == 0;
}

/* A login has a deadline, but its stream must outlast an outage. */
static void login_on_stream_done(void *ctx, const struct cofre_result *r)
{
    struct client_login *l = ctx;
    l->task = NULL;
    bool is_transient = login_may_succeed_later(r);
    l->login_count += !is_transient;
    l->on_done(l->ctx, is_transient ? COFRE_UNAVAILABLE : r->code, r->text);
}

void client_login_start(struct client_login *l)
{
    l->task = cofre_login_async(l->client, login_on_stream_done, l);
}

bool client_login_renew(struct client_login *l, const char *text)
{
    struct cofre *c = l->client;
    if (!c->user || !client_is_auth_outdated(c, text) ||
        l->login_count == STREAM_LOGINS_MAX) {
        return false;
    }
    /* If the serials differ, another call has already replaced the token. */
    if (l->token_serial == c->token_serial) {
        client_drop_token(c);
    }
    client_login_start(l);
    return true;
}

void client_login_cancel(struct client_login *l)
{
    cofre_cancel(l->task);
    l->task = NULL;
}
