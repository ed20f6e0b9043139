/*
 * Downgrade: ENABLE is rejected for every version, because no older cofre
 * supports an older storage format, so the job could never finish. VALIDATE,
 * which predicts the result of ENABLE, is therefore rejected as well. CANCEL
 * ends a job that an etcd member has started.
 */
#include <ctype.h>
#include <stdlib.h>

#include "internal.h"
#include "proto/proto.h"

enum { VERSION_TEXT_MAX = 64 };
enum { VALIDATE, ENABLE, CANCEL };

struct downgrade_call {
    struct api_call base;
    unsigned long major, minor;
};

/* Parses X.Y or X.Y.Z, with an optional suffix after Z. */
static bool api_downgrade_parse(struct slice text, struct downgrade_call *d)
{
    char copy[VERSION_TEXT_MAX];
    if (text.size == 0 || text.size >= sizeof copy) {
        return false;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    unsigned long numbers[3] = {0};
    char *at = copy;
    int n = 0;
    while (n < 3 && isdigit((unsigned char)*at)) {
        numbers[n++] = strtoul(at, &at, 10);
        if (*at != '.' || n == 3) {
            break;
        }
        at++;
    }
    d->major = numbers[0];
    d->minor = numbers[1];
    bool ended = *at == '\0' || (n == 3 && (*at == '-' || *at == '+'));
    return n >= 2 && ended && at > copy && at[-1] != '.';
}

static bool in_progress(const struct api *a)
{
    const char *target;
    return a->config.callbacks.downgrade(a->config.callbacks.ctx, &target);
}

static void api_downgrade_answer(struct api_call *c)
{
    struct api *a = c->api;
    const char *version =
        a->config.callbacks.cluster_version(a->config.callbacks.ctx);
    unsigned major = 0, minor = 0;
    if (version) {
        sscanf(version, "%u.%u", &major, &minor);
    }
    Pb__ResponseHeader header;
    api_header_pb(a, mvcc_revision(*a->mvcc), &header);
    Pb__DowngradeResponse r = PB__DOWNGRADE_RESPONSE__INIT;
    r.header = &header;
    r.version = arena_printf(grpc_call_arena(c->call), "%u.%u", major, minor);
    grpc_reply(c->call, &r.base);
}

static void api_downgrade_judge(struct api_call *c)
{
    const struct downgrade_call *d =
        container_of(c, struct downgrade_call, base);
    const struct api_callbacks *callbacks = &c->api->config.callbacks;
    unsigned major = 0, minor = 0;
    sscanf(callbacks->cluster_version(callbacks->ctx), "%u.%u", &major, &minor);
    bool is_previous = d->major == major && d->minor + 1 == minor;
    api_fail(c->call, is_previous && in_progress(c->api)
                          ? API_DOWNGRADE_RUNS
                          : API_DOWNGRADE_TARGET);
}

void api_downgrade(struct grpc_call *call, struct slice message)
{
    struct api *a = api_of(call);
    const Pb__DowngradeRequest *r =
        grpc_unpack(call, &pb__downgrade_request__descriptor, message);
    if (!r) {
        return;
    }
    struct slice version = slice_str(r->version);
    struct downgrade_call *d = api_call_new_sized(call, sizeof *d);
    uint64_t action = (uint64_t)(int64_t)r->action;
    if (action == CANCEL && in_progress(d->base.api)) {
        /* DowngradeInfoSetRequest{enabled: false} */
        api_propose(&d->base, ENTRY_DOWNGRADE_INFO_SET, (struct slice){NULL, 0},
                    api_downgrade_answer);
    } else if (action == CANCEL) {
        api_downgrade_answer(&d->base);
    } else if (action > CANCEL) {
        api_fail(call, API_UNKNOWN_METHOD);
    } else if (!api_downgrade_parse(version, d)) {
        api_fail(call, API_DOWNGRADE_FORMAT);
    } else if (!a->config.callbacks.cluster_version(a->config.callbacks.ctx)) {
        api_fail(call, API_NO_CLUSTER_VERSION);
    } else {
        api_read(&d->base, api_downgrade_judge);
    }
}
