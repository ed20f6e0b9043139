/* The part of `migrate check` for the etcd members on this host. The node
 * itself judges their settings and data, and its log becomes the report. */
#include <jansson.h>
#include <stdlib.h>

#include "datadir/datadir.h"
#include "migrate.h"

enum { OUTPUT_BYTES_MAX = 1 << 20 };

struct host_search {
    uint64_t cluster_id;
    const struct cli_member *members, *found;
    size_t count;
    struct migrate_report *report;
    struct buf checked;
};

/* Turns a line of the node's log into "message (key: value; ...)". */
static void host_describe_line(json_t *line, struct buf *out)
{
    const char *key, *separator = " (";
    json_t *value;
    buf_append_str(out, json_string_value(json_object_get(line, "msg")));
    json_object_foreach(line, key, value)
    {
        if (json_is_string(value) && json_string_length(value) &&
            strcmp(key, "level") != 0 && strcmp(key, "ts") != 0 &&
            strcmp(key, "caller") != 0 && strcmp(key, "msg") != 0) {
            buf_printf(out, "%s%s: %s", separator, key,
                       json_string_value(value));
            separator = "; ";
        }
    }
    buf_append_str(out, separator[0] == ';' ? ")" : "");
}

/* Errors in flags are logged as warnings, as in etcd, or as plain text that the
 * usage follows. */
static void host_add_output(const char *name, int status, char *output,
                            struct migrate_report *report)
{
    size_t before = report->problems.size;
    for (char *text; (text = strsep(&output, "\n")) && text[0];) {
        json_t *line = json_loads(text, 0, NULL);
        const char *level = json_string_value(json_object_get(line, "level"));
        const char *message = json_string_value(json_object_get(line, "msg"));
        struct buf described = BUF_INIT(OUTPUT_BYTES_MAX);
        if (level == NULL || message == NULL) {
            migrate_add(&report->problems, "%s: %s", name, text);
            output = NULL;
        } else if (strcmp(level, "info") != 0) {
            bool is_warning = strcmp(level, "warn") == 0 &&
                              !(status && json_object_get(line, "error")) &&
                              !strstr(message, "has expired");
            host_describe_line(line, &described);
            migrate_add(is_warning ? &report->warnings : &report->problems,
                        "%s: %s", name, buf_text(&described));
        }
        buf_release(&described);
        json_decref(line);
    }
    if (status && report->problems.size == before) {
        migrate_add(&report->problems,
                    "%s: cofre check-takeover failed with status %d", name,
                    status);
    }
}

static void host_on_process(void *ctx, int pid, const char *log_dir)
{
    struct host_search *s = ctx;
    uint64_t cluster_id, member_id;
    if (log_dir == NULL) {
        migrate_add(&s->report->warnings,
                    "etcd process %d was not checked, because it belongs to "
                    "another user; run this command with sudo",
                    pid);
        return;
    }
    if (restore_read_etcd_ids(log_dir, &cluster_id, &member_id) != 0) {
        migrate_add(&s->report->warnings, "etcd process %d was not checked: %s",
                    pid, restore_error_text());
        return;
    }
    for (size_t i = 0; i < s->count && cluster_id == s->cluster_id; i++) {
        if (s->members[i].id == member_id) {
            struct buf output = BUF_INIT(OUTPUT_BYTES_MAX);
            int status = etcd_process_check(pid, &output);
            char *text = buf_detach_text(&output);
            s->found = &s->members[i];
            host_add_output(s->found->name, status, text, s->report);
            migrate_add(&s->checked, "%s (process %d)", s->found->name, pid);
            free(text);
        }
    }
}

const struct cli_member *migrate_check_host(uint64_t cluster_id,
                                            const struct cli_member *members,
                                            size_t count,
                                            struct migrate_report *report)
{
    struct host_search s = {.cluster_id = cluster_id,
                            .members = members,
                            .count = count,
                            .report = report,
                            .checked = BUF_INIT(SIZE_MAX)};
    etcd_process_each(host_on_process, &s);
    if (s.found) {
        printf("Settings, certificates and data checked on this host:\n%s",
               buf_text(&s.checked));
    }
    buf_release(&s.checked);
    return s.found;
}
