/* Collects lines for COLLECT_MS before they are written, and counts dropped
 * lines. */
#include "audit.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "internal.h"

enum {
    COLLECT_MS = 50,
    COLLECT_BYTES = 256 << 10,
    /* In the loop's buffer; the writer has another one. */
    WAITING_BYTES_MAX = 32 << 20,
};

struct audit {
    struct loop *loop;
    struct timer *timer; /* runs while there are lines */
    char *place, *methods, *prefixes;
    size_t line_bytes_max;
    struct buf lines;
    /* Time of `now`, which is formatted once per pass of the loop. */
    uint64_t now_ms;
    char now[AUDIT_TIME_SIZE];
    uint64_t missing; /* lines dropped since the last written one; 0: no gap */
    char missing_since[AUDIT_TIME_SIZE];
    struct audit_stats stats;
    struct audit_writer writer;
};

static void audit_put_gap(struct audit *a)
{
    if (a->missing) {
        buf_printf(&a->lines,
                   "{\"ts\":\"%s\",\"lost\":%llu,\"since\":\"%s\"}\n", a->now,
                   (unsigned long long)a->missing, a->missing_since);
        log_warn("audit log lines were lost", LOG_STR("audit-log", a->place),
                 LOG_UINT("lines", a->missing),
                 LOG_STR("since", a->missing_since));
        a->missing = 0;
    }
}

static void audit_drop(struct audit *a)
{
    a->stats.lost++;
    if (a->missing++ == 0) {
        memcpy(a->missing_since, a->now, sizeof a->now);
        log_warn("the audit log buffer is full; dropping lines until the log "
                 "can be written",
                 LOG_STR("audit-log", a->place));
    }
}

static void audit_give(void *ctx)
{
    struct audit *a = ctx;
    if (audit_writer_give(&a->writer, &a->lines)) {
        audit_time(a->now);
        audit_put_gap(a);
    }
    if (a->lines.size) {
        timer_start(a->timer, COLLECT_MS, 0);
    }
}

void audit_note(struct audit *a, const struct audit_event *event)
{
    if (!audit_is_wanted_event(a->prefixes, event)) {
        return;
    }
    uint64_t now_ms = loop_now_ms(a->loop);
    if (now_ms != a->now_ms) {
        a->now_ms = now_ms;
        audit_time(a->now);
    }
    if (a->lines.size >= WAITING_BYTES_MAX) {
        audit_drop(a);
        return;
    }
    if (a->lines.size == 0) {
        timer_start(a->timer, COLLECT_MS, 0);
    }
    a->stats.lines++;
    audit_put_line(event, a->now, a->line_bytes_max, &a->lines);
    if (a->lines.size >= COLLECT_BYTES && !atomic_load(&a->writer.is_busy)) {
        audit_give(a);
    }
}

bool audit_wants(const struct audit *a, const char *method)
{
    return audit_is_wanted_method(a->methods, method);
}

void audit_get_stats(const struct audit *a, struct audit_stats *ret)
{
    *ret = a->stats;
}

static void audit_release(struct audit *a)
{
    timer_free(a->timer);
    buf_release(&a->lines);
    free(a->place);
    free(a->methods);
    free(a->prefixes);
    free(a);
}

int audit_new(const struct audit_config *config, struct audit **ret)
{
    struct audit *a = mem_zalloc(sizeof *a);
    a->loop = config->loop;
    a->timer = timer_new(config->loop, audit_give, a);
    a->place = mem_strdup(config->place);
    a->methods = mem_strdup(config->methods);
    a->prefixes = mem_strdup(config->prefixes);
    a->line_bytes_max = strcmp(a->place, "syslog") == 0
                            ? AUDIT_SYSLOG_LINE_BYTES
                            : AUDIT_LINE_BYTES;
    buf_init(&a->lines, SIZE_MAX);
    int number = audit_writer_start(&a->writer, a->place, &config->rules);
    if (number) {
        audit_release(a);
        return number;
    }
    *ret = a;
    return 0;
}

void audit_free(struct audit *a)
{
    if (a) {
        audit_put_gap(a);
        if (audit_writer_stop(&a->writer, &a->lines)) {
            audit_release(a);
        }
    }
}
