/* The times of revisions, for reads of the past by URL. */
#include <stdio.h>
#include <time.h>

#include "base/at_parse.h"
#include "base/err.h"
#include "server/internal.h"
#include "times.h"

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
    if (at_s > time(NULL)) {
        return "that time is in the future";
    }
    if (times == NULL) {
        return "this member has no store yet";
    }
    if (times_at(times, at_s, &state) == 0) {
        *ret_revision = state.revision;
        return NULL;
    }
    *ret_revision = 1;
    return times_was_empty(times, at_s) ? NULL
                                        : "this member does not know the "
                                          "changes of that time; rev names "
                                          "a revision";
}

static const char *moments_revision_at(void *node, const char *moment,
                                       int64_t *ret_revision)
{
    static char text[400];
    const char *why;
    struct at at;
    int64_t now_s = time(NULL);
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

const struct gateway_times node_gateway_times = {
    .of_revision = moments_of_revision, .revision_at = moments_revision_at};
