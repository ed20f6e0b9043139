/* snapshot status, hashkv and restore, which read a snapshot's file without a
 * server; and the commands of etcdutl. */
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup.h"
#include "backup/scratch.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "net/net.h"

enum { LOCAL_FORMATS = CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_TABLE };

static const struct pflag restore_flags[] = {
    {"at", PFLAG_STRING, "",
     "restore to this point (requires backups made with --follow): " AT_HELP},
    {"bump-revision", PFLAG_INT, "0",
     "increase the revision by this amount, so that it exceeds any revision "
     "that clients of the old cluster have seen (requires --mark-compacted)"},
    {"data-dir", PFLAG_STRING, "",
     "data directory to create (default: <name>.etcd)"},
    BACKUP_IDENTITY_FLAG,
    {"initial-advertise-peer-urls", PFLAG_STRING, "http://localhost:2380",
     "this member's peer URLs"},
    {"initial-cluster", PFLAG_STRING, "default=http://localhost:2380",
     "members of the new cluster, as a comma-separated list of name=url"},
    {"initial-cluster-token", PFLAG_STRING, "etcd-cluster",
     "token that distinguishes this cluster from others"},
    {"initial-memory-map-size", PFLAG_INT, "0", "has no effect"},
    {"mark-compacted", PFLAG_BOOL, "false",
     "with --bump-revision: mark the entire history as compacted"},
    {"name", PFLAG_STRING, "default", "this member's name"},
    {"skip-hash-check", PFLAG_BOOL, "false",
     "accept a file without a checksum, such as one copied from a data "
     "directory"},
    {"wal-dir", PFLAG_STRING, "",
     "directory for the write-ahead log (default: inside the data directory)"},
    {NULL}};

static const struct pflag hashkv_flags[] = {
    BACKUP_IDENTITY_FLAG,
    {"rev", PFLAG_INT, "0", "highest revision to hash (0: the latest)"},
    {NULL}};

static const struct pflag status_flags[] = {BACKUP_IDENTITY_FLAG, {NULL}};

/* The directory for the temporary store that is made to read the file. */
static const char *scratch_directory(struct cli *x, const char *file)
{
    const char *temporary = getenv("TMPDIR");
    return temporary && *temporary ? temporary : cli_directory_of(x, file);
}

static void print_table(const char *const *cells, size_t columns)
{
    struct buf out = BUF_INIT(1 << 20);
    cli_table(&out, cells, columns, 2);
    cli_print_buf(&out);
}

/* ---- status ---- */

static void print_status(struct cli *x, const struct restore_status *st)
{
    if (x->format == CLI_JSON) {
        printf("{\"hash\":%" PRIu32 ",\"revision\":%" PRId64
               ",\"totalKey\":%" PRId64 ",\"totalSize\":%" PRIu64
               ",\"version\":\"%s\"}\n",
               st->hash, st->revision, st->key_count, st->bytes, st->version);
        return;
    }
    if (x->format == CLI_FIELDS) {
        cli_field_u64("Hash", st->hash);
        cli_field_i64("Revision", st->revision);
        cli_field_i64("Keys", st->key_count);
        cli_field_u64("Size", st->bytes);
        printf("\"Version\" : %s\n", st->version);
        return;
    }
    struct arena *a = &x->flags.arena;
    struct buf size = BUF_INIT(64);
    text_bytes(&size, st->bytes);
    const char *cells[] = {
        "HASH",
        "REVISION",
        "TOTAL KEYS",
        "TOTAL SIZE",
        "VERSION",
        arena_printf(a, "%" PRIx32, st->hash),
        arena_printf(a, "%" PRId64, st->revision),
        arena_printf(a, "%" PRId64, st->key_count),
        arena_printf(a, "%.*s", (int)size.size, (char *)size.data),
        st->version,
    };
    buf_release(&size);
    if (x->format == CLI_TABLE) {
        print_table(cells, 5);
    } else {
        printf("%s, %s, %s, %s, %s\n", cells[5], cells[6], cells[7], cells[8],
               cells[9]);
    }
}

static void snapshot_file_run_status(struct cli *x, int argc, char **argv)
{
    struct restore_status st;
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "snapshot status requires exactly one argument");
    }
    cli_begin_local(x, LOCAL_FORMATS);
    if (restore_status_read(backup_decode(x, argv[0], scratch_place()),
                            scratch_directory(x, argv[0]), &st) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    print_status(x, &st);
}

/* ---- hashkv ---- */

static void snapshot_file_run_hashkv(struct cli *x, int argc, char **argv)
{
    struct restore_hash h;
    if (argc != 1) {
        cli_refuse_usage(x, "accepts 1 arg(s), received %d", argc);
    }
    cli_begin_local(x, LOCAL_FORMATS);
    int64_t revision = pflag_int(&x->flags, "rev");
    if (restore_hash_kv(backup_decode(x, argv[0], scratch_place()),
                        scratch_directory(x, argv[0]), revision, &h) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    if (x->format == CLI_JSON) {
        printf("{\"hash\":%" PRIu32 ",\"hashRevision\":%" PRId64
               ",\"compactRevision\":%" PRId64 "}\n",
               h.hash, h.revision, h.compact_revision);
    } else if (x->format == CLI_FIELDS) {
        cli_field_u64("Hash", h.hash);
        cli_field_i64("Hash revision", h.revision);
        cli_field_i64("Compact revision", h.compact_revision);
    } else if (x->format == CLI_TABLE) {
        struct arena *a = &x->flags.arena;
        const char *cells[] = {
            "HASH",
            "HASH REVISION",
            "COMPACT REVISION",
            arena_printf(a, "%" PRIu32, h.hash),
            arena_printf(a, "%" PRId64, h.revision),
            arena_printf(a, "%" PRId64, h.compact_revision),
        };
        print_table(cells, 3);
    } else {
        printf("%" PRIu32 ", %" PRId64 ", %" PRId64 "\n", h.hash, h.revision,
               h.compact_revision);
    }
}

/* ---- restore ---- */

static void added_member(void *ctx, uint64_t cluster_id, uint64_t id,
                         const char *peer_urls)
{
    struct buf json = BUF_INIT(1 << 20);
    buf_append_byte(&json, '[');
    for (const char *p = peer_urls; *p;) {
        size_t size = strcspn(p, ",");
        if (json.size > 1) {
            buf_append_byte(&json, ',');
        }
        cli_json_string(&json, slice_of(p, size));
        p += size + (p[size] == ',');
    }
    buf_append_str(&json, "]");
    log_info("added member", LOG_ID("cluster-id", cluster_id),
             LOG_ID("local-member-id", 0), LOG_ID("added-peer-id", id),
             LOG_RAW("added-peer-peer-urls", buf_text(&json)));
    buf_release(&json);
}

static void check_urls(struct cli *x, const char *list)
{
    char *text = arena_strdup(&x->flags.arena, list), *rest = NULL;
    struct url url;
    for (char *u = strtok_r(text, ",", &rest); u;
         u = strtok_r(NULL, ",", &rest)) {
        if (url_parse(u, &url) != 0) {
            cli_exit(CLI_EXIT_ERROR,
                     "--initial-advertise-peer-urls: \"%s\" is "
                     "not a URL with scheme, host and port",
                     u);
        }
    }
}

static void read_options(struct cli *x, const char *file,
                         struct restore_options *o)
{
    struct pflag_set *f = &x->flags;
    int64_t bump = pflag_int(f, "bump-revision");
    if (bump < 0) {
        cli_exit(CLI_EXIT_ERROR, "--bump-revision must not be negative");
    }
    if ((bump > 0) != pflag_bool(f, "mark-compacted")) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--mark-compacted required if --revision-bump > 0");
    }
    *o = (struct restore_options){
        .snapshot = file,
        .data_dir = pflag_text(f, "data-dir"),
        .wal_dir = pflag_text(f, "wal-dir"),
        .name = pflag_text(f, "name"),
        .initial_cluster = pflag_text(f, "initial-cluster"),
        .token = pflag_text(f, "initial-cluster-token"),
        .advertise_peer_urls = pflag_text(f, "initial-advertise-peer-urls"),
        .skip_hash_check = pflag_bool(f, "skip-hash-check"),
        .bump_revision = bump,
        .on_member = added_member,
    };
    if (*o->data_dir == 0) {
        o->data_dir = arena_printf(&f->arena, "%s.etcd", o->name);
    }
    check_urls(x, o->advertise_peer_urls);
}

/* Returns the path of the plain snapshot, which may be a temporary file. */
static const char *find_snapshot(struct cli *x, const char *where)
{
    struct stat st;
    struct backup_state state;
    struct scratch_unnamed copy;
    const char *at = pflag_text(&x->flags, "at");
    bool is_repository =
        strncasecmp(where, "s3:", 3) == 0 ||
        (stat(where, &st) == 0
             ? S_ISDIR(st.st_mode)
             : strstr(where, "/" RECOVERY_HISTORY_PREFIX) != NULL);
    if (!is_repository && !*at) {
        return backup_decode(x, where, scratch_place());
    }
    scratch_guard(false);
    backup_open_unnamed(&copy, scratch_place());
    const struct recovery_options options = {
        .compacts_all = pflag_bool(&x->flags, "mark-compacted")};
    backup_copy(x, where, at, options, copy.file, &state);
    fprintf(stderr, "Fetched %s\nState: %s\n", state.text, state.when);
    return arena_strdup(&x->flags.arena, copy.path);
}

static void run_restore(struct cli *x, int argc, char **argv)
{
    struct restore_options o;

    at_check(pflag_text(&x->flags, "at"));
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "snapshot restore requires exactly one argument");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    read_options(x, find_snapshot(x, argv[0]), &o);
    const char *wal_dir =
        *o.wal_dir ? o.wal_dir
                   : arena_printf(&x->flags.arena, "%s/member/wal", o.data_dir);
    log_info("restoring snapshot", LOG_STR("path", argv[0]),
             LOG_STR("wal-dir", wal_dir), LOG_STR("data-dir", o.data_dir));
    if (o.bump_revision > 0) {
        log_info("bumping latest revision",
                 LOG_INT("bump-amount", o.bump_revision));
    }
    if (restore_run(&o) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    log_info("restored snapshot", LOG_STR("path", argv[0]),
             LOG_STR("wal-dir", wal_dir), LOG_STR("data-dir", o.data_dir));
}

#define STATUS_COMMAND(above)                                 \
    {                                                         \
        .name = "status", .arguments = "<filename>",          \
        .summary = "Shows information about a snapshot file", \
        .parent = (above), .flags = status_flags,             \
        .run = snapshot_file_run_status,                      \
    }
#define RESTORE_COMMAND(above)                                                \
    {                                                                         \
        .name = "restore",                                                    \
        .arguments = "<filename | directory | s3://bucket/prefix> [options]", \
        .summary = "Restores a member of a new cluster from a snapshot "      \
                   "file",                                                    \
        .flags = restore_flags, .parent = (above), .run = run_restore,        \
    }
#define HASHKV_COMMAND(above)                                            \
    {                                                                    \
        .name = "hashkv", .arguments = "<filename>",                     \
        .summary = "Prints the hash of the key-value history in a file", \
        .group = "Cluster maintenance commands", .flags = hashkv_flags,  \
        .parent = (above), .run = snapshot_file_run_hashkv,              \
    }

const struct cli_command cli_snapshot_status = STATUS_COMMAND(&cli_snapshot);
const struct cli_command cli_snapshot_restore = RESTORE_COMMAND(&cli_snapshot);
const struct cli_command cli_snapshot_hashkv = HASHKV_COMMAND(&cli_snapshot);

/* ---- called as etcdutl ---- */

const struct pflag cli_utl_flags[] = {
    {"timeout", PFLAG_DURATION, "10s", "how long to wait for a file lock"},
    {"write-out", PFLAG_STRING, "simple",
     "output format (fields, json, simple, table)", 'w'},
    {NULL}};

static const struct cli_command utl_snapshot;
static const struct cli_command utl_status = STATUS_COMMAND(&utl_snapshot);
static const struct cli_command utl_restore = RESTORE_COMMAND(&utl_snapshot);
static const struct cli_command utl_snapshot = {
    .name = "snapshot",
    .summary = "Commands for snapshot files",
    .group = "Cluster maintenance commands",
    .parent = &cli_utl_root,
    .children =
        (const struct cli_command *const[]){&utl_status, &utl_restore, NULL},
};
static const struct cli_command utl_hashkv = HASHKV_COMMAND(&cli_utl_root);
static const struct cli_command utl_version = {
    .name = "version",
    .summary = "Prints the version",
    .group = "Utility commands",
    .parent = &cli_utl_root,
    .run = cli_run_version,
};
static const struct cli_command utl_completion = {
    .name = "completion",
    .arguments = "[bash|zsh|fish]",
    .summary = "Prints a shell completion script",
    .group = "Utility commands",
    .parent = &cli_utl_root,
    .run = cli_run_completion,
};
static const struct cli_command utl_options = {
    .name = "options",
    .summary = "Shows the global flags",
    .group = "Utility commands",
    .parent = &cli_utl_root,
    .run = cli_run_options,
};
static const struct cli_command utl_help = {
    .name = "help",
    .arguments = "[command]",
    .summary = "Shows help for a command",
    .group = "Utility commands",
    .parent = &cli_utl_root,
    .run = cli_run_help,
};
const struct cli_command cli_utl_root = {
    .name = "",
    .summary =
        "Operates directly on etcd or cofre data files, without a server.",
    .children =
        (const struct cli_command *const[]){
            &utl_snapshot, &utl_hashkv, &cli_utl_defrag, &cli_utl_migrate,
            &utl_version, &utl_completion, &utl_options, &utl_help, NULL},
};
