/* The JSON output of cofrectl top; all counts are per second. */
#include "cli/commands/auth/limit.h"
#include "top.h"

static void top_json_put_text(struct buf *out, const char *name,
                              ProtobufCBinaryData b)
{
    buf_printf(out, "\"%s\":", name);
    cli_json_string(out, slice_of(b.data, b.len));
    buf_append_byte(out, ',');
}

static void top_json_put_sums(struct buf *out, const struct top_sums *s)
{
    buf_printf(out,
               "\"requests\":%.3f,\"requests_error\":%.3f,\"events\":%.3f,"
               "\"bytes_in\":%.1f,\"bytes_out\":%.1f,\"work_s\":%.6f}",
               s->requests, s->error, s->events, s->bytes_in, s->bytes_out,
               s->work);
}

static void put_table(struct buf *out, const char *name,
                      const struct top_list *list)
{
    buf_printf(out, ",\"%s\":[", name);
    for (size_t i = 0; i < list->count; i++) {
        const struct top_row *r = &list->rows[i];
        buf_append_str(out, i ? ",{\"name\":" : "{\"name\":");
        cli_json_string(out, r->name);
        buf_printf(out, ",%s", r->is_cut ? "\"is_cut\":true," : "");
        top_json_put_sums(out, &r->sums);
    }
    buf_append_byte(out, ']');
}

static void top_json_put_answer(struct buf *out, const void *item)
{
    const Pbload__Answer *a = item;
    top_json_put_text(out, "client", a->client);
    top_json_put_text(out, "key", a->key);
    top_json_put_text(out, "range_end", a->range_end);
    buf_printf(out,
               "\"kind\":\"%s\",\"bytes\":%llu,\"work_s\":%.6f,\"count\":%llu",
               a->kind, (unsigned long long)a->bytes, (double)a->busy_ns / 1e9,
               (unsigned long long)a->count);
}

static void put_watcher(struct buf *out, const void *item)
{
    const Pbload__Watcher *w = item;
    top_json_put_text(out, "client", w->client);
    buf_printf(out,
               "\"streams\":%llu,\"watches\":%llu,\"behind\":%lld,"
               "\"unread_bytes\":%llu",
               (unsigned long long)w->streams, (unsigned long long)w->watches,
               (long long)w->behind, (unsigned long long)w->unread_bytes);
}

static void put_owner(struct buf *out, const void *item)
{
    const Pbload__Owner *o = item;
    top_json_put_text(out, "client", o->client);
    buf_printf(out, "\"leases\":%llu", (unsigned long long)o->leases);
}

static void put_slow(struct buf *out, const void *item)
{
    const Pbload__Slow *s = item;
    top_json_put_text(out, "client", s->client);
    top_json_put_text(out, "key", s->key);
    buf_printf(
        out,
        "\"kind\":\"%s\",\"ago_ms\":%llu,\"took_ms\":%llu,"
        "\"queue_ms\":%llu,\"log_ms\":%llu,\"majority_ms\":%llu,"
        "\"apply_ms\":%llu,\"store_ms\":%llu,\"client_ms\":%llu",
        s->kind, (unsigned long long)s->ago_ms, (unsigned long long)s->took_ms,
        (unsigned long long)s->queue_ms, (unsigned long long)s->log_ms,
        (unsigned long long)s->majority_ms, (unsigned long long)s->apply_ms,
        (unsigned long long)s->store_ms, (unsigned long long)s->client_ms);
}

static void put_things(struct buf *out, const char *name,
                       const struct top_things *things,
                       void (*put)(struct buf *out, const void *item))
{
    buf_printf(out, ",\"%s\":[", name);
    for (size_t i = 0; i < things->count; i++) {
        buf_append_str(out, i ? ",{" : "{");
        put(out, things->items[i]);
        buf_append_byte(out, '}');
    }
    buf_append_byte(out, ']');
}

static void top_json_put_slow_member(struct buf *out, const void *thing)
{
    const Pbload__SlowMember *m = thing;
    buf_printf(out, "\"member_id\":%llu,\"cause\":", (unsigned long long)m->id);
    cli_json_string(out, slice_str(m->cause));
}

static void top_json_put_quota(struct buf *out, const void *thing)
{
    cli_quota_json(out, thing);
}

static void top_json_put_delayed(struct buf *out, const void *thing)
{
    cli_limit_json(out, thing);
}

static void top_json_put_members(const struct top *t, struct buf *out)
{
    const char *separator = "";
    buf_append_str(out, "\"members\":[");
    for (size_t i = 0; i < t->member_count; i++) {
        const struct top_member *m = &t->members[i];
        if (m->is_repeated) {
            continue;
        }
        buf_printf(out, "%s{\"endpoint\":", separator);
        separator = ",";
        cli_json_string(out, slice_str(m->endpoint));
        if (m->summary) {
            buf_printf(out, ",\"member_id\":%llu}",
                       (unsigned long long)m->summary->header->member_id);
        } else {
            buf_append_str(out, ",\"error\":");
            cli_json_string(out, slice_str(m->error));
            buf_append_byte(out, '}');
        }
    }
    buf_append_byte(out, ']');
}

void top_json(struct top *t, struct buf *out)
{
    buf_append_byte(out, '{');
    top_json_put_members(t, out);
    buf_printf(out, ",\"seconds\":%.3f,\"all\":{", t->seconds);
    top_json_put_sums(out, &t->all);
    put_table(out, "clients", &t->tables[TOP_CLIENTS]);
    put_table(out, "prefixes", &t->tables[TOP_PREFIXES]);
    put_table(out, "kinds", &t->tables[TOP_KINDS]);
    put_table(out, "keys", &t->tables[TOP_KEYS]);
    put_things(out, "answers", &t->answers, top_json_put_answer);
    put_things(out, "watchers", &t->watchers, put_watcher);
    put_things(out, "owners", &t->owners, put_owner);
    put_things(out, "slow", &t->slow, put_slow);
    put_things(out, "slow_members", &t->slow_members, top_json_put_slow_member);
    put_things(out, "quotas", &t->quotas, top_json_put_quota);
    put_things(out, "delayed", &t->delayed, top_json_put_delayed);
    buf_printf(out, ",\"leases\":%llu}\n", (unsigned long long)t->leases);
}
