/*
 * Behaves like etcd's Go client: the members take turns, a rejected token is
 * replaced, reads are repeated after Unavailable, and writes only if they were
 * certainly not executed.
 */
#include <stdio.h>

#include "apps.h"

enum { RETRY_MS = 25, RECONNECT_MS = SECOND };

static const char token_errors[] =
    PROTO_BAD_TOKEN_TEXT "|" PROTO_OLD_RIGHTS_TEXT "|" PROTO_USER_EMPTY_TEXT;
/* Lock and Election calls have these texts with the code Unknown. */
static const char outage_errors[] =
    "no response|canceled|timed out|deadline exceeded|proposal "
    "dropped|" PROTO_NO_LEADER_TEXT "|" PROTO_LEADER_CHANGED_TEXT
    "|" PROTO_STOPPED_TEXT "|" PROTO_LEARNER_TEXT
    "|" PROTO_TOO_MANY_REQUESTS_TEXT;

static bool client_matches(const char *text, const char *parts)
{
    while (parts && *parts) {
        size_t size = strcspn(parts, "|");
        if (memmem(text, strlen(text), parts, size)) {
            return true;
        }
        parts += size + (parts[size] == '|');
    }
    return false;
}

void client_judge(const struct stream *s, uint64_t sent_ms, const char *text,
                  const char *errors)
{
    uint64_t serving_ms = liveness_serving_ms(s->process);
    bool is_allowed = client_matches(text, errors);
    snprintf(app->error, sizeof app->error, "%s", text);
    life_trace("%s: %s on %s: %s", app->name, s->path, s->process->host->name,
               text);
    if (client_matches(text, token_errors)) {
        /* A member forgets tokens in a restart, and a snapshot has none. */
        is_allowed = app->login_ms < serving_ms ||
                     app->login_ms <= s->process->installed_ms ||
                     strstr(text, PROTO_OLD_RIGHTS_TEXT);
        app->token = NULL;
    } else if (s->code == GRPC_UNAVAILABLE ||
               s->code == GRPC_RESOURCE_EXHAUSTED ||
               client_matches(text, outage_errors)) {
        is_allowed |= sent_ms < serving_ms || app->is_heavy;
    }
    if (!is_allowed) {
        life_fail("%s: %s on %s fails after %" PRIu64 " ms: %s", app->name,
                  s->path, s->process->host->name, world.now_ms - sent_ms,
                  text);
    }
}

void client_give_up(struct stream *s, uint64_t sent_ms, const char *errors)
{
    client_judge(s, sent_ms, s->has_ended ? s->text : "no response", errors);
    stream_close(s);
}

static struct host *client_pick_host(struct host *wanted)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h =
            wanted ? wanted : &world.hosts[app->next_host++ % world.host_count];
        if (stream_can_connect(h)) {
            return h;
        }
    }
    app_sleep(life_pick(RECONNECT_MS));
    return NULL;
}

static bool client_log_in(void)
{
    static char password[] = "secret";
    if (!workload.has_users || app->token) {
        return true;
    }
    app->login_ms = world.now_ms;
    app->next.is_read = true;
    const Pb__AuthenticateResponse *r = CALL(
        Auth, Authenticate, pb__authenticate,
        .name = arena_strdup(&app->arena, app->user), .password = password);
    app->token = r ? mem_strdup(r->token) : NULL;
    return r;
}

struct stream *client_open(const char *path)
{
    struct host *h = client_log_in() ? client_pick_host(NULL) : NULL;
    return h ? stream_open(h, path) : NULL;
}

void *client_call(const char *path, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *type)
{
    const struct call_options o = app->next;
    bool is_login = type == &pb__authenticate_response__descriptor;
    uint64_t until_ms = world.now_ms + CALL_MS, pause_ms = RETRY_MS;
    app->next = (struct call_options){0};
    app->error[0] = '\0';
    while (world.now_ms < until_ms && (is_login || client_log_in())) {
        struct host *h = client_pick_host(o.host);
        if (h == NULL) {
            return NULL;
        }
        struct stream *s = stream_open(h, path);
        stream_send(s, request, true);
        void *response = stream_receive(
            s, type, world.now_ms + (o.cancel_ms ? o.cancel_ms : CALL_MS));
        if (response && !o.cancel_ms) {
            liveness_check_deadline(s, s->opened_ms);
        }
        if (response || (o.cancel_ms && !s->has_ended)) {
            life_trace("%s: %s on %s: %s", app->name, path, h->name,
                       response ? "OK" : "canceled");
            stream_close(s);
            return response;
        }
        bool repeats = o.is_read && s->code == GRPC_UNAVAILABLE;
        client_give_up(s, s->opened_ms, o.errors);
        if (!repeats && !client_matches(app->error, token_errors) &&
            !strstr(app->error, PROTO_LEARNER_TEXT)) {
            break;
        }
        /* The Go client's pause does not grow; this saves simulated calls. */
        app_sleep(pause_ms);
        pause_ms *= 2;
    }
    return NULL;
}
