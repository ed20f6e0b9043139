/* backup list and remove, and the table of the backup commands. */
#include "backup.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdlib.h>

#include "backup/retention.h"

/* ---- list ---- */

enum { COLUMNS = 6 };

/* Fills the cells of one backup. `until` is the end of its recovery window; 0:
 * it has none. */
static void fill_row(struct arena *a, const struct repository_backup *b,
                     time_t until, const char **row)
{
    struct buf size = BUF_INIT(64);
    text_bytes(&size, b->size);
    row[0] = b->name;
    row[1] = arena_strdup(a, backup_time_text(b->time).text);
    row[2] = arena_printf(a, "%" PRId64, b->revision);
    row[3] = arena_printf(a, "%.*s", (int)size.size, (char *)size.data);
    row[4] = until ? arena_strdup(a, backup_time_text(until).text) : "";
    row[5] = arena_printf(a, RECOVERY_HISTORY_PREFIX "%s",
                          label_history_text(b->label.history).text);
    buf_release(&size);
}

static void print_list(struct cli *x, const struct repository_list *list)
{
    struct arena *a = &x->flags.arena;
    size_t count;
    struct recovery_window *all = recovery_windows(list, &count);
    const char **cells =
        arena_alloc(a, (list->count + 1) * COLUMNS * sizeof *cells);
    static const char *const heading[] = {
        "NAME", "TIME", "REVISION", "SIZE", "EACH SECOND UNTIL", "HISTORY"};
    memcpy(cells, heading, sizeof heading);
    for (size_t i = 0; i < list->count; i++) {
        const char **row = &cells[COLUMNS * (i + 1)];
        const struct repository_backup *b = &list->all[i];
        fill_row(a, b, recovery_until(all, count, b), row);
        if (x->format == CLI_SIMPLE) {
            printf("%s, %s, %s, %s%s%s, %s\n", row[0], row[1], row[2], row[3],
                   *row[4] ? ", each second until " : "", row[4], row[5]);
        }
    }
    if (x->format == CLI_TABLE) {
        struct buf out = BUF_INIT(SIZE_MAX);
        cli_table(&out, cells, COLUMNS, list->count + 1);
        cli_print_buf(&out);
    }
    free(all);
}

static void backup_print_json(const struct repository_list *list)
{
    size_t count;
    struct recovery_window *all = recovery_windows(list, &count);
    putchar('[');
    for (size_t i = 0; i < list->count; i++) {
        const struct repository_backup *b = &list->all[i];
        time_t until = recovery_until(all, count, b);
        printf("%s{\"name\":\"%s\",\"time\":%lld,\"revision\":%" PRId64
               ",\"size\":%" PRIu64,
               i ? "," : "", b->name, (long long)b->time, b->revision, b->size);
        if (until) {
            printf(",\"each_second_until\":%lld", (long long)until);
        }
        printf(",\"history\":\"" RECOVERY_HISTORY_PREFIX "%s\"}",
               label_history_text(b->label.history).text);
    }
    puts("]");
    free(all);
}

static void backup_run_list(struct cli *x, int argc, char **argv)
{
    struct repository_list list;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    if (argc != 1) {
        cli_refuse_usage(x, "backup list requires one argument: a directory or "
                            "s3://bucket/prefix");
    }
    cli_begin_local(x, CLI_SIMPLE | CLI_TABLE | CLI_JSON);
    struct backup_place place;
    backup_place_open(x, argv[0], &place);
    struct repository *d = place.repository;
    if (repository_list(d, &list, &why) != 0) {
        backup_refuse(&why);
    }
    if (x->format == CLI_JSON) {
        backup_print_json(&list);
    } else {
        print_list(x, &list);
    }
    repository_list_release(&list);
    repository_close(d);
}

/* ---- remove ---- */

static void backup_run_remove(struct cli *x, int argc, char **argv)
{
    struct backup_place place;
    struct repository_list list;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    if (argc != 1 || !strstr(argv[0], "/" RECOVERY_HISTORY_PREFIX)) {
        cli_refuse_usage(x, "backup remove requires one argument: a directory "
                            "or s3://bucket/prefix, followed by a slash and a "
                            "history shown by \"backup list\"");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    backup_place_open(x, argv[0], &place);
    if (repository_list(place.repository, &list, &why) != 0) {
        backup_refuse(&why);
    }
    if (!place.repository->has_selection ||
        list.count + list.change_count == 0) {
        cli_exit(CLI_EXIT_ERROR, "%s: no such history", argv[0]);
    }
    for (size_t i = 0; i < list.count; i++) {
        list.all[i].is_expired = true;
    }
    for (size_t i = 0; i < list.change_count; i++) {
        list.changes[i].is_expired = true;
    }
    if (retention_remove(place.repository, &list, &(struct retention_rule){0},
                         &why) != 0) {
        backup_refuse(&why);
    }
    printf("Removed %s: %zu backups, %zu files of changes\n", argv[0],
           list.count, list.change_count);
    repository_list_release(&list);
    repository_close(place.repository);
}

/* ---- the commands ---- */

const struct cli_command cli_backup = {
    .name = "backup",
    .summary = "Saves and verifies backups in a directory or an S3 bucket",
    .group = "Cluster maintenance commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        &cli_backup_save,
        CLI_COMMAND(&cli_backup, "list", "<directory | s3://bucket/prefix>",
                    "Lists backups, oldest first", NULL, backup_run_list),
        &cli_backup_fetch, &cli_backup_prove,
        CLI_COMMAND(&cli_backup, "remove",
                    "<directory | s3://bucket/prefix>/<history>",
                    "Deletes all backups and changes of one history", NULL,
                    backup_run_remove),
        &cli_backup_keygen, NULL}};
