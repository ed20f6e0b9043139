/* /debug/requests: the unary calls in progress, the slowest calls of the last
 * minutes, and what each of them has waited for. */
#include "base/text.h"
#include "state.h"

enum { CALLS_LISTED_MAX = 1000 };

struct requests_page {
    const struct load_state *state;
    struct buf out;
    uint32_t count; /* calls in the present list */
    uint32_t stream_counts[API_RPCS_MAX];
};

static bool requests_append_call(void *ctx, const struct api_slow *s)
{
    struct requests_page *page = ctx;
    struct buf *out = &page->out;
    const struct {
        const char *name;
        uint64_t ms;
    } stages[] = {
        {"queue", s->queue_ms},     {"log", s->log_ms},
        {"quorum", s->majority_ms}, {"apply", s->apply_ms},
        {"store", s->store_ms},     {"send", s->client_ms},
    };
    buf_printf(out, "%s\n    {\"method\": \"%s\", \"ms\": %llu",
               page->count++ ? "," : "", load_kind_name(page->state, s->kind),
               (unsigned long long)s->took_ms);
    for (size_t i = 0; i < sizeof stages / sizeof *stages; i++) {
        if (stages[i].ms) {
            buf_printf(out, ", \"%s_ms\": %llu", stages[i].name,
                       (unsigned long long)stages[i].ms);
        }
    }
    buf_append_str(out, ", \"client\": ");
    text_json_string(out, s->client);
    buf_append_str(out, ", \"key\": ");
    text_json_string(out, s->key);
    buf_append_byte(out, '}');
    return page->count < CALLS_LISTED_MAX;
}

static void requests_count_stream(void *ctx, const struct grpc_call *call,
                                  struct watch_stream *watches)
{
    struct requests_page *page = ctx;
    page->stream_counts[api_rpc_index(call)]++;
}

static void requests_write(struct requests_page *page)
{
    const struct load_state *s = page->state;
    struct buf *out = &page->out;
    buf_append_str(out, "{\n  \"in_progress\": [");
    api_each_call(node_api(s->node), requests_append_call, page);

    buf_append_str(out, "],\n  \"streams\": {");
    api_each_stream(node_api(s->node), requests_count_stream, page);
    const char *comma = "";
    for (uint32_t i = 0; i < API_RPCS_MAX; i++) {
        if (page->stream_counts[i]) {
            buf_printf(out, "%s\"%s\": %u", comma, load_kind_name(s, i),
                       page->stream_counts[i]);
            comma = ", ";
        }
    }

    buf_append_str(out, "},\n  \"slowest\": [");
    struct api_slow slow[LOAD_SLOW];
    uint64_t now_ms = loop_clock_ms(node_loop(s->node));
    uint32_t count = s->load ? load_slow_ones(s->load, now_ms, slow) : 0;
    page->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        requests_append_call(page, &slow[i]);
    }
    buf_append_str(out, "]\n}\n");
}

static bool requests_is_allowed(struct node *n, const struct admin_request *rq)
{
    const char *token = admin_header(rq, "Authorization");
    const struct auth_caller who = {
        .user = api_user_of_token(node_api(n), token ? token : "")};
    return !auth_is_on(node_auth(n)) ||
           (who.user.size && auth_check_admin(node_auth(n), &who) == 0);
}

bool load_serve_requests(void *state, struct admin_request *rq,
                         const char *method, const char *path)
{
    if (strcmp(path, "/debug/requests") != 0) {
        return false;
    }
    if (!admin_require_get(rq)) {
        return true;
    }
    struct requests_page page = {state, BUF_INIT(ADMIN_BODY_MAX)};
    bool is_allowed = requests_is_allowed(page.state->node, rq);
    const char *const headers[] = {
        "Content-Type",
        is_allowed ? "application/json; charset=utf-8" : ADMIN_TEXT,
        "X-Content-Type-Options", "nosniff", NULL};
    if (is_allowed) {
        requests_write(&page);
    } else {
        buf_append_str(&page.out,
                       "only root can view requests; send the token from "
                       "/v3/auth/authenticate in the Authorization header\n");
    }
    admin_reply(rq, is_allowed ? 200 : 403, headers, buf_slice(&page.out));
    buf_release(&page.out);
    return true;
}
