/* The findings about space, history, backups, certificates and settings. */
#include <inttypes.h>

#include "base/text.h"
#include "internal.h"

enum {
    /* A store is reported from the first share of its quota on, and from the
     * second one on if it reaches the quota within a day. */
    QUOTA_PERCENT = 80,
    QUOTA_GROWING_PERCENT = 50,
    /* A disk that will be full within a day is reported from this share on. */
    DISK_GROWING_PERCENT = 80,
    DISK_RESERVE_BYTES = 128 << 20, /* two segments of the log */
    CERTIFICATE_DAYS = 30,
    HISTORY_REVISIONS = 100000,
    /* With fewer than three backups their interval is not known. */
    BACKUP_SINGLE_DAYS = 7,
};

static char *findings_bytes(struct findings *f, uint64_t bytes)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    text_bytes(&text, bytes);
    char *kept = arena_strdup(f->arena, buf_text(&text));
    buf_release(&text);
    return kept;
}

/* ---- space ---- */

static double findings_percent(const Pbf__Space *s)
{
    return s && s->limit_bytes
               ? 100 * (double)s->used_bytes / (double)s->limit_bytes
               : 0;
}

static uint64_t findings_free_bytes(const Pbf__Space *s)
{
    return s->limit_bytes > s->used_bytes ? s->limit_bytes - s->used_bytes : 0;
}

/* Until the limit is reached; UINT64_MAX: not within a year. */
static uint64_t findings_full_in_s(const Pbf__Space *s)
{
    if (s->growth_bytes_per_hour <= 0) {
        return UINT64_MAX;
    }
    double hours =
        (double)findings_free_bytes(s) / (double)s->growth_bytes_per_hour;
    return hours < 365 * 24 ? (uint64_t)(hours * HOUR_S) : UINT64_MAX;
}

static const char *findings_forecast(struct findings *f, const Pbf__Space *s)
{
    uint64_t full_s = findings_full_in_s(s);
    return full_s == UINT64_MAX
               ? ""
               : arena_printf(
                     f->arena, "; at %s per hour, it will be full in %s",
                     findings_bytes(f, (uint64_t)s->growth_bytes_per_hour),
                     findings_span(f, full_s));
}

/* The stores are nearly equal, so only the fullest one is listed. */
static void findings_check_quota(struct findings *f)
{
    const struct survey_member *fullest = NULL;
    double percent = 0;
    EACH_MEMBER(m, f->view) {
        if (m->report && findings_percent(m->report->store) > percent) {
            fullest = m;
            percent = findings_percent(m->report->store);
        }
    }
    if (percent < QUOTA_GROWING_PERCENT) {
        return;
    }
    const Pbf__Space *s = fullest->report->store;
    if (percent >= QUOTA_PERCENT || findings_full_in_s(s) < DAY_S) {
        Pbf__Finding *it = findings_add(
            f, FINDING_QUOTA, fullest,
            arena_printf(f->arena, "%.0f%% of its %s quota%s", percent,
                         findings_bytes(f, s->limit_bytes),
                         findings_forecast(f, s)),
            arena_printf(f->arena, "%" PRId64, fullest->report->revision));
        it->store = arena_alloc(f->arena, sizeof *it->store);
        pbf__space__init(it->store);
        it->store->used_bytes = s->used_bytes;
        it->store->limit_bytes = s->limit_bytes;
        it->store->growth_bytes_per_hour = s->growth_bytes_per_hour;
    }
}

static void findings_check_disk(struct findings *f,
                                const struct survey_member *m)
{
    const Pbf__Space *disk = m->report->disk, *store = m->report->store;
    if (disk == NULL || disk->limit_bytes == 0) {
        return;
    }
    uint64_t free_bytes = findings_free_bytes(disk);
    uint64_t copy_bytes = m->report->store_copy_bytes
                              ? m->report->store_copy_bytes
                          : store ? store->used_bytes
                                  : 0;
    if (free_bytes < DISK_RESERVE_BYTES + copy_bytes ||
        (findings_percent(disk) >= DISK_GROWING_PERCENT &&
         findings_full_in_s(disk) < DAY_S)) {
        findings_add(f, FINDING_DISK, m,
                     arena_printf(f->arena, "%s of %s free%s",
                                  findings_bytes(f, free_bytes),
                                  findings_bytes(f, disk->limit_bytes),
                                  findings_forecast(f, disk)),
                     NULL);
    }
}

/* Every user may read the findings, so they name no tenant. */
static void findings_check_tenants(struct findings *f)
{
    uint32_t count = f->view->own->nearly_full_prefixes;
    if (count) {
        findings_add(f, FINDING_PREFIX_QUOTA, NULL,
                     arena_printf(f->arena, "%" PRIu32 " %s", count,
                                  count == 1 ? "prefix uses" : "prefixes use"),
                     NULL);
    }
    EACH_MEMBER(m, f->view) {
        count = m->report ? m->report->delayed_clients : 0;
        if (count) {
            findings_add(f, FINDING_CLIENT_DELAYED, m,
                         arena_printf(f->arena, "%" PRIu32 " %s", count,
                                      count == 1 ? "client" : "clients"),
                         NULL);
        }
    }
}

static void findings_check_refusals(struct findings *f,
                                    const struct survey_member *m)
{
    enum { REPEATED = 3 };
    if (m->report->recent_refusals >= REPEATED) {
        findings_add(
            f, FINDING_REQUESTS_REJECTED, m,
            arena_printf(f->arena, "%" PRIu64, m->report->recent_refusals),
            NULL);
    }
}

/* ---- history and backups ---- */

/* A client may compact instead of the members, as Kubernetes does. */
static void findings_check_history(struct findings *f)
{
    const Pbf__Report *own = f->view->own;
    if (own->compacts || own->key_count < 0 ||
        (own->compact_revision && own->uncompacted_s < HOUR_S)) {
        return;
    }
    int64_t revisions = own->revision - own->compact_revision;
    /* Large values fill the store with few revisions. */
    if (revisions >= own->key_count + HISTORY_REVISIONS ||
        (findings_percent(own->store) >= 25 &&
         revisions > 2 * own->key_count)) {
        findings_add(f, FINDING_NOT_COMPACTED, NULL,
                     arena_printf(f->arena, "%" PRId64, revisions),
                     arena_printf(f->arena, "%" PRId64, own->revision));
    }
}

static void findings_check_backup_jobs(struct findings *f)
{
    const Pbf__Report *own = f->view->own;
    Pbf__ListResponse *r = f->result;
    const char *last = "no backup is known";
    if (own->n_backups) {
        int64_t age_s = f->view->now_s - own->backups[0]->time_s;
        r->last_backup = own->backups[0];
        r->last_backup_age_s = age_s > 0 ? (uint64_t)age_s : 0;
        last = arena_printf(f->arena, "the last full backup was taken %s ago",
                            findings_span(f, r->last_backup_age_s));
    }
    const Pbf__BackupJobs *jobs = own->backup_jobs;
    if (jobs) {
        r->backup_jobs = arena_alloc(f->arena, sizeof *r->backup_jobs);
        pbf__backup_jobs__init(r->backup_jobs);
        r->backup_jobs->worked_ms = jobs->worked_ms;
        r->backup_jobs->failed_ms = jobs->failed_ms;
    }
    if (jobs && jobs->error[0]) {
        findings_add(f, FINDING_BACKUP_FAILED, NULL, jobs->error, last);
    }
}

/* A backup is old when two more were due, by the longest recorded interval. */
static void findings_check_backups(struct findings *f)
{
    const Pbf__Report *own = f->view->own;
    if (own->n_backups == 0 || own->revision <= own->backups[0]->revision) {
        return;
    }
    int64_t limit_s = own->n_backups < 3 ? BACKUP_SINGLE_DAYS * DAY_S : HOUR_S;
    for (size_t i = 1; i < own->n_backups; i++) {
        int64_t gap_s = own->backups[i - 1]->time_s - own->backups[i]->time_s;
        limit_s = 5 * gap_s / 2 > limit_s ? 5 * gap_s / 2 : limit_s;
    }
    int64_t age_s = f->view->now_s - own->backups[0]->time_s;
    if (age_s > limit_s) {
        findings_add(f, FINDING_BACKUP_OLD, NULL,
                     findings_span(f, (uint64_t)age_s), NULL);
    }
}

/* ---- certificates, settings and versions ---- */

static void findings_check_certificate(struct findings *f,
                                       const struct survey_member *m)
{
    int64_t expiry_s = m->report->certificate_expiry_s, now_s = f->view->now_s;
    if (expiry_s <= 0 || expiry_s >= now_s + CERTIFICATE_DAYS * DAY_S) {
        return;
    }
    const char *when =
        expiry_s > now_s
            ? arena_printf(f->arena, "expires in %s",
                           findings_span(f, (uint64_t)(expiry_s - now_s)))
            : arena_printf(f->arena, "expired %s ago",
                           findings_span(f, (uint64_t)(now_s - expiry_s)));
    findings_add(f, FINDING_CERTIFICATE, m, when, m->report->certificate_flag);
}

/* `values` has one text for each member; NULL: it is not known. Returns each
 * known one with its member; NULL: they are equal. */
static const char *findings_differences(struct findings *f,
                                        const char *const *values)
{
    const char *list = "", *first = NULL;
    bool differs = false;
    for (uint32_t i = 0; i < f->view->member_count; i++) {
        if (values[i]) {
            list = arena_printf(f->arena, "%s%s%.64s has %.64s", list,
                                first ? ", " : "", f->view->members[i].name,
                                values[i]);
            first = first ? first : values[i];
            differs |= strcmp(first, values[i]) != 0;
        }
    }
    return differs ? list : NULL;
}

static const char *findings_setting(const Pbf__Report *r, const char *flag)
{
    for (size_t i = 0; r && i < r->n_settings; i++) {
        if (strcmp(r->settings[i]->flag, flag) == 0) {
            return r->settings[i]->value;
        }
    }
    return NULL;
}

static void findings_compare_members(struct findings *f)
{
    const struct survey_view *v = f->view;
    const char *values[MEMBERS_MAX], *differences;
    for (size_t k = 0; k < v->own->n_settings; k++) {
        const char *flag = v->own->settings[k]->flag;
        for (uint32_t i = 0; i < v->member_count; i++) {
            values[i] = findings_setting(v->members[i].report, flag);
        }
        if ((differences = findings_differences(f, values))) {
            findings_add(f, FINDING_SETTINGS_DIFFER, NULL, flag, differences);
        }
    }
    for (uint32_t i = 0; i < v->member_count; i++) {
        const char *version = f->result->members[i]->version;
        values[i] = version[0] ? version : NULL;
    }
    if ((differences = findings_differences(f, values))) {
        findings_add(f, FINDING_VERSIONS_DIFFER, NULL, differences, NULL);
    }
}

void findings_check_resources(struct findings *f)
{
    const Pbf__Report *own = f->view->own;
    bool is_open = false, is_open_to_peers = false;
    if (own->has_corrupt_alarm) {
        findings_add(f, FINDING_CORRUPT, NULL, NULL, NULL);
    }
    if (own->has_no_space_alarm) {
        findings_add(f, FINDING_NO_SPACE, NULL, NULL, NULL);
    }
    findings_check_quota(f);
    findings_check_tenants(f);
    findings_check_history(f);
    findings_check_backup_jobs(f);
    findings_check_backups(f);
    findings_compare_members(f);
    EACH_MEMBER(m, f->view) {
        if (m->report == NULL) {
            continue;
        }
        findings_check_disk(f, m);
        findings_check_certificate(f, m);
        findings_check_refusals(f, m);
        /* One command closes all members. */
        if (m->report->open_url[0] && !is_open) {
            findings_add(f, FINDING_OPEN_ACCESS, m, m->report->open_url, NULL);
            is_open = true;
        }
        if (m->report->open_peer_url[0] && !is_open_to_peers) {
            findings_add(f, FINDING_OPEN_PEER_PORT, m, m->report->open_peer_url,
                         NULL);
            is_open_to_peers = true;
        }
    }
}
