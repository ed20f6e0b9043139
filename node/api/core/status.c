/* Turns the error codes of status.h into gRPC codes and texts. */
#include "api/status.h"
#include "base/text.h"
#include <inttypes.h>

#include "internal.h"

enum {
    QUOTED_BYTES_MAX = 100,
    /* With its gRPC code, the text must fit into a cancel_reason. */
    WATCH_NAME_BYTES_MAX = 16,
};

const char *const api_limit_names[API_LIMIT_KINDS] = {
    [API_LIMIT_BYTES] = "bytes",
    [API_LIMIT_KEYS] = "keys",
    [API_LIMIT_HISTORY] = "history",
    [API_LIMIT_WATCHES] = "watches",
    [API_LIMIT_CONNECTIONS] = "connections",
    [API_LIMIT_LEASES] = "leases",
    [API_LIMIT_WORK] = "work",
    [API_LIMIT_MEMORY] = "memory",
};

static const struct api_status table[API_ERROR_COUNT] = {
#define API_ERROR_ROW(name, code, text) [API_##name] = {GRPC_##code, text},
    API_ERROR_LIST(API_ERROR_ROW)
#undef API_ERROR_ROW
};

/* Default meaning of each ERR_*. Where a method gives one another meaning, it
 * has translated it to an API_* before. */
static const struct {
    int err;
    enum api_error api;
} api_errors[] = {
    {ERR_COMPACTED, API_COMPACTED},
    {ERR_FUTURE, API_FUTURE},
    {ERR_KEY_NOT_FOUND, API_KEY_NOT_FOUND},
    {ERR_LEASE_NOT_FOUND, API_LEASE_NOT_FOUND},
    {ERR_EXISTS, API_LEASE_EXISTS},
    {ERR_NO_SPACE, API_NO_SPACE},
    {ERR_TOO_LARGE, API_RESPONSE_TOO_LARGE},
    {ERR_CORRUPT, API_CORRUPT},
    {ERR_TIMEOUT, API_TIMEOUT},
    {ERR_NO_LEADER, API_NO_LEADER},
    {ERR_LEADER_CHANGED, API_LEADER_CHANGED},
    {ERR_NOT_LEADER, API_NOT_LEADER},
    {ERR_DROPPED, API_DROPPED},
    {ERR_CLOSED, API_STOPPED},
    {ERR_UNSUPPORTED, API_UNSUPPORTED},
    {ERR_AUTH_OFF, API_AUTH_OFF},
    {ERR_USER_EMPTY, API_USER_EMPTY},
    {ERR_USER_EXISTS, API_USER_EXISTS},
    {ERR_USER_NOT_FOUND, API_USER_NOT_FOUND},
    {ERR_ROLE_EMPTY, API_ROLE_EMPTY},
    {ERR_ROLE_EXISTS, API_ROLE_EXISTS},
    {ERR_ROLE_NOT_FOUND, API_ROLE_NOT_FOUND},
    {ERR_ROLE_NOT_GRANTED, API_ROLE_NOT_GRANTED},
    {ERR_RIGHT_MISSING, API_RIGHT_MISSING},
    {ERR_RIGHT_NOT_GRANTED, API_RIGHT_NOT_GRANTED},
    {ERR_BAD_LOGIN, API_BAD_LOGIN},
    {ERR_NO_PASSWORD, API_NO_PASSWORD},
    {ERR_BAD_TOKEN, API_BAD_TOKEN},
    {ERR_OLD_RIGHTS, API_OLD_RIGHTS},
    {ERR_DENIED, API_DENIED},
    {ERR_BAD_AUTH_CHANGE, API_BAD_AUTH_CHANGE},
    {ERR_NO_ROOT_USER, API_NO_ROOT_USER},
    {ERR_NO_ROOT_ROLE, API_NO_ROOT_ROLE},
};

struct api_status api_status_of(int err)
{
    if (err > 0 && err < API_ERROR_COUNT) {
        return table[err];
    }
    for (size_t i = 0; i < sizeof api_errors / sizeof *api_errors; i++) {
        if (api_errors[i].err == err) {
            return table[api_errors[i].api];
        }
    }
    return (struct api_status){GRPC_UNKNOWN, err_text(err)};
}

enum grpc_code api_code_of_text(const char *text)
{
    for (int err = API_OK + 1; err < API_ERROR_COUNT; err++) {
        if (strcmp(table[err].text, text) == 0) {
            return table[err].code;
        }
    }
    return GRPC_UNKNOWN;
}

/* REFUSAL_REASONS: the error is not a refusal. */
static enum refusal_reason api_status_reason(int err)
{
    switch (err) {
    case ERR_TOO_LARGE:
    case API_RESPONSE_TOO_LARGE:
    case API_NO_MEMORY:
    case API_WRITE_TOO_LARGE:
    case API_LEASES_TOO_LARGE:
        return REFUSAL_MEMORY;
    case API_OVER_LIMIT:
    case API_HTTP_RESPONSE_TOO_LARGE:
    case API_SORT_TOO_SLOW:
    case API_WATCH_KEYS_TOO_LARGE:
        return REFUSAL_LIMIT;
    case API_TOO_MANY_REQUESTS:
        return REFUSAL_OVERLOAD;
    default:
        return REFUSAL_REASONS;
    }
}

struct api_status api_status_now(const struct grpc_call *call, int err)
{
    struct api *a = api_of(call);
    struct api_status s = api_status_of(err);
    enum refusal_reason reason = api_status_reason(err);
    if (err == API_OVER_LIMIT) {
        s.text = buf_text(&a->refusal);
        reason =
            a->last_refusal_kind == API_LIMIT_MEMORY ? REFUSAL_MEMORY : reason;
    }
    if (reason != REFUSAL_REASONS) {
        memory_refuse(a->config.budget, reason, grpc_call_address(call),
                      s.text);
    }
    return s;
}

void api_fail(struct grpc_call *call, int err)
{
    struct api *a = api_of(call);
    struct api_status s = api_status_now(call, err);
    a->failure = err; /* for api_ended() */
    a->refused_count += err == API_TOO_MANY_REQUESTS;
    grpc_finish(call, s.code, s.text);
    a->failure = 0;
}

void api_fail_unmarshal(struct grpc_call *call)
{
    bool unary = grpc_call_method(call)->kind == GRPC_UNARY;
    const char *text =
        unary ? "grpc: error unmarshalling request: proto:\xc2\xa0"
                "cannot parse invalid wire-format data"
              : "grpc: failed to unmarshal the received message: proto:"
                "\xc2\xa0"
                "cannot parse invalid wire-format data";
    grpc_finish(call, GRPC_INTERNAL, text);
}

uint64_t api_refused_count(const struct api *a)
{
    return a->refused_count;
}

struct buf *api_tenant_refusal(struct api *a, enum api_limit_kind kind)
{
    a->refused_counts[kind]++;
    a->last_refusal_kind = kind;
    buf_reset(&a->refusal, SIZE_MAX);
    buf_append_str(&a->refusal, "cofre: ");
    return &a->refusal;
}

static void api_tenant_quote_part(struct buf *out, struct slice name,
                                  size_t most)
{
    text_quote(out, slice_of(name.data, name.size < most ? name.size : most));
    buf_append_str(out, name.size > most ? "..." : "");
}

void api_tenant_quote(struct buf *out, struct slice name)
{
    api_tenant_quote_part(out, name, QUOTED_BYTES_MAX);
}

int api_tenant_refuse(struct api *a, enum api_limit_kind kind,
                      struct slice name, int64_t limit)
{
    struct buf *text = api_tenant_refusal(a, kind);
    api_tenant_quote_part(text, name,
                          kind == API_LIMIT_WATCHES ? WATCH_NAME_BYTES_MAX
                                                    : QUOTED_BYTES_MAX);
    buf_printf(text, " has reached its limit of %" PRId64 " %s", limit,
               api_limit_names[kind]);
    return API_OVER_LIMIT;
}
