/* Finds the revision at a time from the server's list of times. */
#include "at.h"

#include <inttypes.h>
#include <time.h>

#include "base/clock.h"
#include "base/err.h"

enum {
    CLOSE_S = 2, /* bounds closer than this are printed as one time */
    ANSWER_MS = 1000,
};

/* Takes the times from any endpoint that has them: each member records them for
 * itself, and etcd and older versions of cofre do not. */
static void at_query_others(struct cli *x, struct revision_times *ret)
{
    size_t count;
    char **endpoints = cli_endpoints(x, &count);
    for (size_t i = 0; count > 1 && i < count && ret->times.count == 0; i++) {
        struct revision_times other;
        struct cofre *c = cli_open_one(x, endpoints[i]);
        cofre_set_call_timeout(c, ANSWER_MS);
        cofre_set_failed(c, NULL, NULL);
        if (revision_times_query(c, 0, &other) == COFRE_OK &&
            other.times.count) {
            other.revision =
                other.revision > ret->revision ? other.revision : ret->revision;
            *ret = other; /* ret->times is empty and owns no memory */
        }
        cofre_close(c);
    }
}

void at_query_history(struct cli *x, struct revision_times *ret)
{
    if (revision_times_query(x->client, 0, ret) != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
    at_query_others(x, ret);
}

void at_explain_missing_times(const struct revision_times *h)
{
    if (h->times.count == 0) {
        fprintf(stderr,
                "Timestamps are unavailable because no endpoint has recorded "
                "them. etcd, older versions of cofre and builds without the "
                "\"timeline\" feature do not record timestamps.\n");
    }
}

static void append_time(int64_t at_s, struct buf *out)
{
    char text[64];
    time_t at = at_s;
    struct tm t;
    localtime_r(&at, &t);
    strftime(text, sizeof text, "%F %T %Z", &t);
    buf_append_str(out, text);
}

void at_time_text(const struct revision_times *h, int64_t revision,
                  struct buf *out)
{
    struct times_span s;
    if (times_of(&h->times, revision, &s) != 0) {
        return;
    }
    if (s.from_s == 0) {
        buf_append_str(out, "before ");
    } else if (s.to_s - s.from_s >= CLOSE_S) {
        append_time(s.from_s, out);
        buf_append_str(out, " to ");
    }
    append_time(s.to_s, out);
}

/* "revision 12, 2026-12-24 14:05:30 CET" */
static const char *at_name_of(const struct revision_times *h, int64_t revision)
{
    static char text[160];
    struct buf when = BUF_INIT(128);
    at_time_text(h, revision, &when);
    snprintf(text, sizeof text, "revision %" PRId64 "%s%s", revision,
             when.size ? ", " : "", when.size ? buf_text(&when) : "");
    buf_release(&when);
    return text;
}

_Noreturn void at_refuse_compacted(const struct revision_times *h,
                                   int64_t revision)
{
    if (h->compact_revision == 0) {
        cli_exit(CLI_EXIT_ERROR,
                 "revision %" PRId64
                 " has been compacted; only later revisions, up to %" PRId64
                 ", may still be available",
                 revision, h->revision);
    }
    cli_exit(CLI_EXIT_ERROR,
             "the requested state has been compacted; the oldest available "
             "state is %s",
             at_name_of(h, h->compact_revision));
}

static int64_t at_revision_at(const struct revision_times *h, int64_t at_s)
{
    struct times_state s;
    if (h->times.count == 0) {
        cli_exit(
            CLI_EXIT_ERROR,
            "no endpoint has recorded revision timestamps (etcd, older "
            "versions of cofre and builds without the \"timeline\" feature do "
            "not record them); specify a revision instead of a time");
    }
    if (at_s > h->now_s) {
        struct buf now = BUF_INIT(128);
        append_time(h->now_s, &now);
        cli_exit(CLI_EXIT_ERROR,
                 "the requested time is in the future; the server's time is %s",
                 buf_text(&now));
    }
    bool is_known = times_at(&h->times, at_s, &s) == 0;
    if (!is_known && h->compact_revision <= 1 &&
        times_was_empty(&h->times, at_s)) {
        return 1;
    }
    if (!is_known) {
        struct buf first = BUF_INIT(128);
        int64_t oldest = h->compact_revision ? h->compact_revision : 1;
        if (h->times.spans[0].revision <= h->compact_revision) {
            at_refuse_compacted(h, 0);
        }
        append_time(times_first_s(&h->times), &first);
        cli_exit(CLI_EXIT_ERROR,
                 "this member has revision timestamps only since %s; for an "
                 "earlier state, specify a revision (%" PRId64 " or later)",
                 buf_text(&first), oldest);
    }
    struct times_span later;
    if (s.revision_latest > s.revision &&
        times_of(&h->times, s.revision + 1, &later) == 0 &&
        later.to_s - later.from_s >= CLOSE_S) {
        fprintf(stderr,
                "Revisions %" PRId64 " to %" PRId64
                " may have been written before or after that time; using %s.\n",
                s.revision + 1, s.revision_latest, at_name_of(h, s.revision));
    }
    return s.revision;
}

struct at at_read(const char *text, int64_t now_s)
{
    struct at at;
    const char *reason;
    if (at_parse(text, now_s, &at, &reason) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "\"%s\" %s", text, reason);
    }
    return at;
}

void at_check(const char *text)
{
    if (*text) {
        at_read(text, clock_unix_s());
    }
}

int64_t at_revision(struct cli *x, const struct revision_times *h,
                    const char *text)
{
    struct at at = at_read(text, h->now_s);
    at_resolve_age(&at, h->now_s);
    int64_t revision =
        at.kind == AT_REVISION ? at.number : at_revision_at(h, at.number);
    if (revision > h->revision) {
        cli_exit(CLI_EXIT_ERROR,
                 "revision %" PRId64 " is in the future; the latest is %s",
                 revision, at_name_of(h, h->revision));
    }
    if (revision < h->compact_revision) {
        at_refuse_compacted(h, revision);
    }
    return revision;
}

int64_t at_revision_of_flag(struct cli *x, const char *text)
{
    struct revision_times h;
    if (*text == '\0') {
        return 0;
    }
    at_query_history(x, &h);
    int64_t revision = at_revision(x, &h, text);
    times_release(&h.times);
    return revision;
}
