/*
 * The allowed differences between a cofre behind its gRPC proxy and a member,
 * each with its reason. They apply to etcd's gRPC proxy as well.
 */
#include "diff.h"

static bool is_there, are_many;

void proxy_begin(int count)
{
    is_there = true;
    are_many = count > 1;
}

/* ---- missing RPCs, and cached reads ---- */

/* A serializable range may be answered from the cache, with the header of the
 * cached response. */
static bool is_serializable(const struct step *step)
{
    const void *p = step ? step->request : NULL;
    return p && message_is(p, "RangeRequest") &&
           ((const Pb__RangeRequest *)p)->serializable;
}

static const struct {
    const char *prefix, *reason;
} paths[] = {
    {"/grpc.health.v1.Health/", "a proxy has no health service"},
    {"/cofre.Times/", "a proxy has no times of revisions"},
    {"/cofre.Keys/", "a proxy has no store to search"},
    {"/cofre.Load/", "a proxy is no member that could be loaded"},
    {"/cofre.Findings/", "a proxy gets no reports of the members"},
    {"/cofre.Migration/", "each member lists the calls that it has served"},
    {"/cofre.Limits/", "limits are set and counted on the members"},
    {"/cofre.Users/", "`auth apply` must stay with the member that responds"},
    {"/cofre.Backups/", "a member recognizes a job by its own connection"},
    {"/cofre.Node/", "a proxy would hide which member answers"},
};

const char *proxy_exempt_path(const char *path)
{
    for (size_t i = 0; is_there && i < sizeof paths / sizeof *paths; i++) {
        if (strncmp(path, paths[i].prefix, strlen(paths[i].prefix)) == 0) {
            return paths[i].reason;
        }
    }
    return NULL;
}

const char *proxy_exempt_step(const struct step *step)
{
    if (are_many && is_serializable(step)) {
        return "what a proxy keeps does not know of writes past it";
    }
    return step->path ? proxy_exempt_path(step->path) : NULL;
}

/* ---- rows of the table, by the beginning of their rule ---- */

static const struct {
    const char *rule, *reason;
} rows[] = {
    {"grpc.md 1.0: health", "a proxy has no health service"},
    {"semantics-kv.md 3: names are searched", "a proxy has no store to search"},
    {"grpc.md 1.1: a message that says it is longer than the limit",
     "a proxy takes 4 MiB"},
    {"grpc.md 1.1: one byte over the limit", "a proxy takes 4 MiB"},
    {"grpc.md 1.1: compressed, and larger than the limit",
     "a proxy takes 4 MiB"},
    {"semantics-watch-lease.md 2: keep-alives are answered one by one",
     "keep-alives of a lease that wait share an answer"},
    {"semantics-watch-lease.md 1 Cancel: once",
     "a cancel is answered by the proxy: the revision is the last it saw"},
};

const char *proxy_exempt_row(const char *rule)
{
    for (size_t i = 0; is_there && i < sizeof rows / sizeof *rows; i++) {
        if (strncmp(rule, rows[i].rule, strlen(rows[i].rule)) == 0) {
            return rows[i].reason;
        }
    }
    return NULL;
}

/* ---- revisions in headers of responses that the proxy creates or caches ----
 */

void proxy_apply(const struct step *step, ProtobufCMessage *m)
{
    const void *p = m;
    Pb__ResponseHeader *h = NULL;
    if (is_there && message_is(m, "RangeResponse") && is_serializable(step)) {
        h = ((const Pb__RangeResponse *)p)->header;
    } else if (is_there && message_is(m, "WatchResponse")) {
        /* The proxy itself creates the response to a watcher that joins an
         * existing watch, to a cancellation, and to a watch id that is in use.
         */
        h = ((const Pb__WatchResponse *)p)->header;
    }
    if (h && h->revision) {
        h->revision = 1;
    }
}
