/*
 * cofrectl undo: restores the keys of a range to a past revision. Without --yes
 * it only prints the changes, and the command that would write them.
 */
#include "undo.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/text.h"
#include "cli/commands/backup/backup.h"

enum {
    LISTED_MAX = 20, /* printed keys of each kind; JSON output has all */
    JSON_PIECE_BYTES = 1 << 20,
};

static const struct pflag undo_flags[] = {
    {"at", PFLAG_STRING, "", "the state to restore: " AT_HELP},
    {"force", PFLAG_LIST, "",
     "keys to restore even if other clients have modified them since the "
     "preview"},
    {"from", PFLAG_STRING, "",
     "read the state from backups: a file, or a directory or "
     "s3://bucket/prefix written by \"backup save --follow\""},
    {"from-key", PFLAG_BOOL, "false", "restore the key and all keys after it"},
    BACKUP_IDENTITY_FLAG,
    {"prefix", PFLAG_BOOL, "false", "restore all keys with this prefix"},
    {"seen", PFLAG_INT, "0",
     "revision of an earlier preview; keys that other clients have modified "
     "since then are skipped"},
    {"yes", PFLAG_BOOL, "false",
     "apply the changes instead of previewing them"},
    {NULL}};

/* ---- commands printed for the user ---- */

/* Returns an undo command for the same range with another revision; the caller
 * frees it. */
static char *undo_make_command(const struct undo *u, int64_t revision,
                               int64_t seen, bool is_written)
{
    struct pflag_set *f = &u->x->flags;
    struct buf out = BUF_INIT(1 << 20);
    cli_append_invocation(u->x, &out);
    buf_append_str(&out, " undo");
    buf_printf(&out, " --at %" PRId64, revision);
    if (seen) {
        buf_printf(&out, " --seen %" PRId64, seen);
    }
    if (seen && u->repository) {
        buf_append_str(&out, " --from ");
        cli_append_word(&out, u->repository);
        char *list =
            arena_strdup(&u->x->flags.arena, pflag_text(f, "identity"));
        for (char *path; (path = strsep(&list, "\n")) != NULL && *path;) {
            buf_append_str(&out, " --identity ");
            cli_append_word(&out, path);
        }
    }
    buf_append_str(&out, is_written ? " --yes" : "");
    buf_append_str(&out, pflag_bool(f, "prefix") ? " --prefix" : "");
    buf_append_str(&out, pflag_bool(f, "from-key") ? " --from-key" : "");
    buf_append_str(&out, *u->words[0] == '-' ? " --" : "");
    for (int i = 0; i < u->word_count; i++) {
        buf_append_byte(&out, ' ');
        cli_append_word(&out, u->words[i]);
    }
    return buf_detach_text(&out);
}

/* ---- output ---- */

struct tally {
    uint64_t kinds[UNDO_KINDS]; /* written changes, or planned ones */
    uint64_t states[UNDO_STATES];
    uint64_t lost_leases;
};

static struct tally undo_count(const struct undo *u, bool is_written)
{
    struct tally t = {0};
    for (size_t i = 0; i < u->count; i++) {
        const struct undo_key *k = &u->keys[i];
        bool counts = !is_written || k->state == UNDO_WRITTEN;
        t.states[k->state]++;
        t.kinds[k->kind] += counts;
        t.lost_leases += counts && k->has_lost_lease;
    }
    return t;
}

static void print_key(const struct undo *u, const struct undo_key *k,
                      const char *what)
{
    struct buf out = BUF_INIT(16 << 20);
    buf_append_str(&out, what);
    if (u->x->hex) {
        cli_hex(&out, k->key);
    } else {
        buf_append_slice(&out, k->key);
    }
    buf_append_byte(&out, '\n');
    cli_print_buf(&out);
}

static void undo_print_kind(const struct undo *u, enum undo_kind kind,
                            const char *what)
{
    uint64_t seen = 0;
    for (size_t i = 0; i < u->count; i++) {
        if (u->keys[i].kind == kind && seen++ < LISTED_MAX) {
            print_key(u, &u->keys[i], what);
        }
    }
    if (seen > LISTED_MAX) {
        printf("%sand %" PRIu64 " more\n", what, seen - LISTED_MAX);
    }
}

static void undo_print_skipped(const struct undo *u, uint64_t left)
{
    if (left == 0) {
        return;
    }
    printf("%" PRIu64 " skipped because other clients have modified %s since; "
           "use --force KEY to restore a key anyway:\n",
           left, left == 1 ? "it" : "them");
    uint64_t listed = 0;
    for (size_t i = 0; i < u->count && listed < LISTED_MAX; i++) {
        if (u->keys[i].state == UNDO_SKIPPED) {
            print_key(u, &u->keys[i], "  ");
            listed++;
        }
    }
    if (left > listed) {
        printf("  and %" PRIu64 " more\n", left - listed);
    }
}

static const char *keys_word(uint64_t n)
{
    return n == 1 ? "key" : "keys";
}

static void print_preview(const struct undo *u, const struct revision_times *h)
{
    struct tally t = undo_count(u, false);
    struct buf when = BUF_INIT(128);
    if (!u->repository) {
        at_time_text(h, u->revision, &when);
    }
    undo_print_kind(u, UNDO_CREATE, "comes back  ");
    undo_print_kind(u, UNDO_UPDATE, "changes     ");
    undo_print_kind(u, UNDO_DELETE, "goes        ");
    printf("%" PRIu64 " %s back, %" PRIu64 " %s, %" PRIu64
           " %s: the state of revision %" PRId64 "%s%s.\n",
           t.kinds[UNDO_CREATE],
           t.kinds[UNDO_CREATE] == 1 ? "key comes" : "keys come",
           t.kinds[UNDO_UPDATE],
           t.kinds[UNDO_UPDATE] == 1 ? "changes" : "change",
           t.kinds[UNDO_DELETE], t.kinds[UNDO_DELETE] == 1 ? "goes" : "go",
           u->revision, when.size ? ", whose last change came " : "",
           buf_text(&when));
    if (t.lost_leases) {
        printf("%" PRIu64 " %s had a lease that no longer exists, and will be "
               "restored without one.\n",
               t.lost_leases, keys_word(t.lost_leases));
    }
    char *next = undo_make_command(u, u->revision, u->seen, true);
    printf("Nothing has been written yet. To apply these changes, run:\n%s\n",
           next);
    free(next);
    buf_release(&when);
}

/* Returns the command that reverts this one. If other clients have written
 * between its transactions, the command lacks --yes and only prints the
 * changes. */
static char *undo_revert_command(const struct undo *u)
{
    bool is_alone = u->txn_count == u->revision_last - u->revision_first + 1;
    return u->txn_count
               ? undo_make_command(u, u->revision_first - 1, 0, is_alone)
               : NULL;
}

static void print_written(const struct undo *u)
{
    struct tally t = undo_count(u, true);
    printf("%" PRIu64 " %s back, %" PRIu64 " changed, %" PRIu64 " gone",
           t.kinds[UNDO_CREATE],
           t.kinds[UNDO_CREATE] == 1 ? "key is" : "keys are",
           t.kinds[UNDO_UPDATE], t.kinds[UNDO_DELETE]);
    if (t.states[UNDO_SKIPPED] == 0) {
        printf(": the state of revision %" PRId64, u->revision);
    }
    puts(".");
    if (t.lost_leases) {
        printf("%" PRIu64
               " %s had a lease that no longer exists, and now %s no lease.\n",
               t.lost_leases, keys_word(t.lost_leases),
               t.lost_leases == 1 ? "has" : "have");
    }
    undo_print_skipped(u, t.states[UNDO_SKIPPED]);
    char *back = undo_revert_command(u);
    if (back) {
        printf("To revert this, run:\n%s\n", back);
    }
    free(back);
}

static bool undo_has_skipped(const struct undo *u)
{
    return undo_count(u, true).states[UNDO_SKIPPED] > 0;
}

static void undo_print_json(const struct undo *u, bool is_written)
{
    static const char *const kinds[] = {"back", "changes", "goes"};
    static const char *const states[] = {"open", "written", "left", "unknown"};
    struct buf out = BUF_INIT(INT32_MAX);
    buf_printf(&out, "{\"revision\":%" PRId64 ",\"seen\":%" PRId64, u->revision,
               u->seen);
    if (u->txn_count) {
        buf_printf(&out, ",\"before\":%" PRId64, u->revision_first - 1);
    }
    buf_printf(&out, ",\"written\":%s,\"keys\":[",
               is_written && !u->error && !undo_has_skipped(u) ? "true"
                                                               : "false");
    for (size_t i = 0; i < u->count; i++) {
        const struct undo_key *k = &u->keys[i];
        buf_append_str(&out, i ? ",{\"key\":\"" : "{\"key\":\"");
        text_base64(&out, k->key);
        buf_printf(&out, "\",\"change\":\"%s\",\"state\":\"%s\"%s}",
                   kinds[k->kind], states[k->state],
                   k->has_lost_lease ? ",\"lost_lease\":true" : "");
        if (out.size > JSON_PIECE_BYTES) {
            cli_print_buf(&out);
        }
    }
    buf_append_str(&out, "]}\n");
    cli_print_buf(&out);
}

/* Exits the process after a partial write, with the number of written keys and
 * the command that continues. */
_Noreturn static void undo_fail(const struct undo *u)
{
    struct tally t = undo_count(u, true);
    char *rest = undo_make_command(u, u->revision, u->seen, true);
    struct buf unknown = BUF_INIT(128);
    if (t.states[UNDO_UNKNOWN]) {
        buf_printf(&unknown, ", the outcome is unknown for %" PRIu64,
                   t.states[UNDO_UNKNOWN]);
    }
    fflush(stdout);
    cli_exit(CLI_EXIT_ERROR,
             "%s; %" PRIu64 " of %zu keys were written%s, and the rest are "
             "unchanged. To continue, run:\n%s",
             u->error, t.states[UNDO_WRITTEN], u->count, buf_text(&unknown),
             rest);
}

/* ---- the command ---- */

static void mark_forced(struct undo *u)
{
    const char *list = pflag_text(&u->x->flags, "force");
    while (*list) {
        struct slice one = slice_of(list, strcspn(list, ","));
        for (size_t i = 0; i < u->count; i++) {
            u->keys[i].is_forced |= slice_eq(u->keys[i].key, one);
        }
        list += one.size + (list[one.size] == ',');
    }
}

static void undo_set_range(struct undo *u, int argc, char **argv)
{
    ProtobufCBinaryData first, end = {0};
    cli_set_range(&u->x->flags, argv[0], argc > 1 ? argv[1] : NULL, &first,
                  &end);
    u->first = (struct cofre_bytes){first.data, first.len};
    u->end = (struct cofre_bytes){end.data, end.len};
}

static void check_words(struct cli *x, int argc)
{
    struct pflag_set *f = &x->flags;
    bool is_open = pflag_bool(f, "prefix") || pflag_bool(f, "from-key");
    at_check(pflag_text(f, "at"));
    if (argc < 1 || argc > (is_open ? 1 : 2)) {
        cli_refuse_usage(x, "undo requires a key, a key and a range end, or a "
                            "prefix with --prefix");
    }
    if (pflag_bool(f, "prefix") && pflag_bool(f, "from-key")) {
        cli_refuse_usage(x, "--prefix and --from-key are mutually exclusive");
    }
    if (*pflag_text(f, "at") == 0 && !backup_is_file(pflag_text(f, "from"))) {
        cli_refuse_usage(x, "--at is required: " AT_HELP);
    }
}

/* True if the server has compacted the state that `text`, the value of --at,
 * names. */
static bool undo_is_compacted(const struct revision_times *h, const char *text)
{
    struct at at = at_read(text, h->now_s);
    struct times_state s = {.revision = at.number};
    at_resolve_age(&at, h->now_s);
    if (at.kind == AT_TIME && times_at(&h->times, at.number, &s) != 0) {
        /* the first known time is that of the oldest revision */
        return h->compact_revision > 1 && h->times.count &&
               h->times.spans[0].revision <= h->compact_revision;
    }
    return s.revision < h->compact_revision;
}

static void run_undo(struct cli *x, int argc, char **argv)
{
    struct undo u = {.x = x,
                     .words = argv,
                     .word_count = argc,
                     .seen = pflag_int(&x->flags, "seen")};
    struct revision_times h;
    bool is_written = pflag_bool(&x->flags, "yes");
    check_words(x, argc);
    cli_begin(x, CLI_SIMPLE | CLI_JSON);
    arena_init(&u.arena);
    undo_set_range(&u, argc, argv);
    cli_connect(x, true);
    at_query_history(x, &h);
    if (*pflag_text(&x->flags, "from")) {
        u.repository = pflag_text(&x->flags, "from");
        undo_read_past(&u);
    } else if (undo_is_compacted(&h, pflag_text(&x->flags, "at"))) {
        undo_refuse_compacted(&u, &h, h.compact_revision);
    } else {
        u.revision = at_revision(x, &h, pflag_text(&x->flags, "at"));
        at_explain_missing_times(&h);
    }
    undo_find_differences(&u, &h);
    if (u.total == 0) {
        cli_exit(
            CLI_EXIT_ERROR,
            "the key does not exist now and did not exist at revision %" PRId64
            "%s",
            u.revision, undo_describe_deleted(&u, &h));
    }
    mark_forced(&u);
    if (is_written && u.count) {
        u.frees_first = true;
        undo_write(&u);
    }
    if (x->format == CLI_JSON) {
        undo_print_json(&u, is_written);
    } else if (u.count == 0) {
        printf("Nothing to do: the keys already match revision %" PRId64 ".\n",
               u.revision);
    } else if (!is_written) {
        print_preview(&u, &h);
    } else if (!u.error) {
        print_written(&u);
    }
    if (u.error) {
        undo_fail(&u);
    }
    if (is_written && undo_has_skipped(&u)) {
        fflush(stdout);
        cli_exit(CLI_EXIT_ERROR, "some keys were not restored because other "
                                 "clients have modified them");
    }
    spool_release(&u.key_list);
    spool_release(&u.past_list);
    spool_release(&u.bytes);
    arena_release(&u.arena);
    times_release(&h.times);
}

const struct cli_command cli_undo = {
    .name = "undo",
    .arguments = "[options] --at <time or revision> <key> [range_end]",
    .summary = "Restores keys to an earlier state",
    .details =
        "Restores keys to the values they had at an earlier time or revision, "
        "and deletes keys\nthat did not exist then. Without --yes, it only "
        "shows what would change.\n\n  undo --prefix app/ --at 10m\n  undo "
        "--prefix app/ --at 10m --yes\n  undo --prefix app/ --at 2d --from "
        "s3://bucket/cofre --yes\n  undo --prefix /team-a/ --from team-a.db "
        "--yes\n\nKeys that other clients modify in the meantime are skipped. "
        "The history goes back to\nthe last compaction. etcd does not record "
        "times, so with etcd use a revision.",
    .group = "Key-value commands",
    .flags = undo_flags,
    .parent = &cli_root,
    .run = run_undo,
};
