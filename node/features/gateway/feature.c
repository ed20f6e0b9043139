/* Runs the gateway in a member, which also knows users, and the lineage and the
 * times of revisions. */
#include <stdio.h>

#include "base/at_parse.h"
#include "base/clock.h"
#include "gateway.h"

struct gateway_state {
    struct node *node;
    struct gateway *gateway; /* NULL: it is off */
};

static int64_t moments_of_revision(void *node, int64_t revision)
{
    const struct times *times = node_times(node);
    struct times_span span;
    return times && times_of(times, revision, &span) == 0 ? span.to_s : 0;
}

static const char *moments_find(const struct times *times, int64_t at_s,
                                int64_t *ret_revision)
{
    struct times_state state;
    if (at_s > clock_unix_s()) {
        return "the requested time is in the future";
    }
    if (times == NULL) {
        return "this build of cofre does not record the times of changes";
    }
    if (times_at(times, at_s, &state) == 0) {
        *ret_revision = state.revision;
        return NULL;
    }
    *ret_revision = 1;
    return times_was_empty(times, at_s)
               ? NULL
               : "this member has no record of the changes at that time; use "
                 "rev to specify a revision";
}

static const char *moments_revision_at(void *node, const char *moment,
                                       int64_t *ret_revision)
{
    static char text[400];
    const char *why;
    struct at at;
    int64_t now_s = clock_unix_s();
    if (at_parse(moment, now_s, &at, &why) != 0) {
        snprintf(text, sizeof text, "\"%.80s\" %s", moment, why);
        return text;
    }
    at_resolve_age(&at, now_s);
    if (at.kind == AT_REVISION) {
        *ret_revision = at.number;
        return NULL;
    }
    return moments_find(node_times(node), at.number, ret_revision);
}

static uint32_t gateway_mark(void *node, int64_t revision)
{
    return lineage_mark(node_lineage(node), revision);
}

/* Versions before 0.4 have written the whole id of the history as the mark. */
static bool gateway_has_revision(void *node, uint64_t mark, int64_t revision)
{
    const struct lineage *l = node_lineage(node);
    return l->history.id == 0 || mark == l->history.id ||
           lineage_locate(l, revision, history_mark(mark)) == LINEAGE_ANCESTOR;
}

static struct slice gateway_user_of(void *node, const char *token)
{
    return api_user_of_token(node_api(node), token);
}

static int gateway_feature_start(void *state)
{
    static const struct gateway_times times = {
        .of_revision = moments_of_revision, .revision_at = moments_revision_at};
    struct gateway_state *s = state;
    struct node *n = s->node;
    const struct gateway_config config = {
        .loop = node_loop(n),
        .server = node_grpc(n),
        .api = node_api(n),
        .budget = node_memory_budget(n),
        .message_bytes_max = (uint32_t)config_message_bytes_max(node_config(n)),
        .times = &times,
        .mark = gateway_mark,
        .has_revision = gateway_has_revision,
        .user_of = gateway_user_of,
        .ctx = n,
    };
    if (config_is_on(node_config(n), "enable-grpc-gateway") &&
        node_has_store(n)) {
        s->gateway = gateway_new(&config);
    }
    return 0;
}

static const struct admin_api *gateway_feature_api(void *state)
{
    const struct gateway_state *s = state;
    return s->gateway ? gateway_api(s->gateway) : NULL;
}

static void gateway_feature_close(void *state)
{
    const struct gateway_state *s = state;
    gateway_free(s->gateway);
}

const struct feature gateway_feature = {
    .state_bytes = sizeof(struct gateway_state),
    .start = gateway_feature_start,
    .close = gateway_feature_close,
    .http_api = gateway_feature_api,
};
