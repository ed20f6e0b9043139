/*
 * Shared declarations of the command line's source files.
 *
 * root.c finds the command in the tree (tree.c), parses its flags (pflag) and
 * runs it. The command checks its arguments and calls cli_begin(), which checks
 * the environment and the output format, so that invalid input is rejected
 * before any request is sent. Then it calls cli_connect(), sends its requests
 * and prints the responses in the chosen format. After a failure cli_exit()
 * exits the process.
 */
#ifndef CLIENT_CLI_CLI_H
#define CLIENT_CLI_CLI_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/arena.h"
#include "base/buf.h"
#include "cofre.h"
#include "net/net.h"
#include "pflag/pflag.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum {
    CLI_EXIT_ERROR = 1,
    CLI_EXIT_BAD_CONNECTION = 2,
    CLI_EXIT_INVALID_INPUT = 3,
    CLI_EXIT_BAD_FEATURE = 4,
    CLI_EXIT_INTERRUPTED = 5,
    CLI_EXIT_IO = 6,
    /* The cluster has responded, and a condition does not hold: a key exists,
     * is missing, or has another value. */
    CLI_EXIT_UNMET = 7,
    /* `lock` has lost the lock while its command ran. Otherwise it exits with
     * the status of that command, which is usually below 120. */
    CLI_EXIT_LOCK_LOST = 120,
    CLI_EXIT_LOCK_HELD =
        121, /* another client holds the lock after --try or --timeout */
    CLI_EXIT_BAD_ARGS = 128,
};

/* Maximum size in bytes of a line of txn or watch input. */
enum { CLI_LINE_SIZE_MAX = 16 << 20 };

/* ---- tree.c ---- */
struct cli;

struct cli_command {
    const char *name;
    const char *arguments; /* "<key> [range_end]", NULL: none */
    const char *summary;   /* one line */
    const char *details;   /* NULL: help prints the summary */
    const char *group;     /* heading in the root's help */
    const struct pflag *flags;
    /* Replaces `flags` under the name cofrectl; NULL: they are the same. */
    const struct pflag *own_flags;
    const struct cli_command *const *children; /* terminated by NULL */
    const struct cli_command *parent;          /* NULL: the root */
    void (*run)(struct cli *x, int argc, char **argv);
    bool allows_empty_switches; /* --flag= means false, and is no error */
};

/* A row of `children`, for a command that needs no other fields. */
#define CLI_COMMAND(parent_, name_, arguments_, summary_, flags_, run_) \
    &(const struct cli_command)                                         \
    {                                                                   \
        .name = name_, .arguments = arguments_, .summary = summary_,    \
        .flags = flags_, .parent = parent_, .run = run_                 \
    }

extern const struct cli_command cli_root;
extern const struct cli_command cli_etcdctl_root; /* under that name */
/* The commands of etcdutl, which need no server. */
extern const struct cli_command cli_utl_root;
extern const struct cli_command cli_utl_defrag, cli_utl_migrate;

/* Finds the command named by the words in argv, and removes these words. Words
 * after the command remain as its arguments. */
const struct cli_command *cli_tree_find(const struct cli_command *root,
                                        const struct pflag *global, int *argc,
                                        char **argv);
/* Calls pflag_word() with the flags of `c` and of all its subcommands. */
int cli_tree_word(const struct cli_command *c, const struct pflag *global,
                  int argc, char **argv);
/* Appends the "Did you mean this?" lines for an unknown word. */
void cli_tree_suggest(const struct cli_command *root, const char *word,
                      struct buf *out);
/* The command, or the flag, that was probably meant by an unknown word; NULL:
 * none is similar. */
const char *cli_tree_similar_command(const struct cli_command *root,
                                     const char *word);
const char *cli_tree_similar_flag(const struct pflag_set *f, const char *word);

/* ---- help.c ---- */
/* "etcdctl member add" */
void cli_help_path(const char *program, const struct cli_command *c,
                   struct buf *out);
void cli_help_usage(const char *program, const struct cli_command *c,
                    struct buf *out);
void cli_help_full(const char *program, const struct cli_command *c,
                   struct buf *out);

/* ---- root.c ---- */
enum cli_format {
    CLI_SIMPLE = 1,
    CLI_FIELDS = 2,
    CLI_JSON = 4,
    CLI_PROTOBUF = 8,
    CLI_TABLE = 16,
};

struct cli {
    const char *program; /* cofrectl, or the name it is called by */
    const struct cli_command *root;
    const struct pflag *global; /* flags that every command takes */
    const struct cli_command *command;
    struct pflag_set flags;
    enum cli_format format;
    bool hex;
    /* Standard output is a terminal, where control characters in keys and
     * values are printed as \xNN. */
    bool is_escaped;
    struct cofre *client; /* NULL until cli_connect() */
};

/* True if the program was started as etcdctl or etcdutl. Its output and exit
 * status must then equal theirs exactly, because scripts depend on them. */
static inline bool cli_emulates_etcd(const struct cli *x)
{
    return strncmp(x->program, "etcd", 4) == 0;
}

/* Prints "Error: text" on standard error and exits the process. */
_Noreturn void cli_exit(int code, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Like cli_exit(), but also prints the command's usage; for invalid arguments.
 */
_Noreturn void cli_refuse_usage(struct cli *x, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Flushes standard output and exits the process. A failed write is reported and
 * changes `code` 0 to CLI_EXIT_IO. */
_Noreturn void cli_quit(int code);
/* Runs the command named by argv, which does not contain the program. */
void cli_root_run(struct cli *x, int argc, char **argv);
void cli_run_help(struct cli *x, int argc, char **argv);
void cli_run_options(struct cli *x, int argc, char **argv);
void cli_run_version(struct cli *x, int argc, char **argv);

/* ---- offline.c ---- */
/* Defragments the directory of --data-dir. */
void cli_defrag_offline(struct cli *x, uint64_t lock_wait_ms);

/* ---- v2.c ---- */
/* What to use for a command or --flag of the v2 API; NULL: it is none. */
const char *cli_v2_hint(struct cli *x, const char *word);

/* ---- flags.c ---- */
enum { CLI_NS_PER_S = 1000000000 };
#define CLI_DURATION_HELP "a duration such as 30 (seconds), 500ms, 1h30m or 2d"
/* The flags that a command has under this name of the program. */
const struct pflag *cli_flags_of(const char *program,
                                 const struct cli_command *c);
/* Whether a flag that etcdctl does not have is given, and not as false. */
bool cli_has_own_flag(struct cli *x, const char *name);
/* Parses the forms of CLI_DURATION_HELP. ERR_INVALID. */
int cli_parse_duration(const char *text, int64_t *ret_ns);
/* Rounds up. */
int64_t cli_whole_seconds(int64_t ns);
/* pflag_set() and pflag_parse() for x->flags, with cli_parse_duration() unless
 * etcd's programs are emulated. */
const char *cli_flag_set(struct cli *x, struct pflag_value *v,
                         const char *text);
const char *cli_flags_parse(struct cli *x, int *argc, char **argv);

/* ---- context.c ---- */
/* Sets the connection flags from --context, which takes precedence over
 * variables, or from the current context, which does not. */
void cli_context_apply(struct cli *x);

/* ---- as_member.c ---- */
void cli_as_member_apply(struct cli *x);

/* ---- env.c ---- */
extern const struct pflag cli_global_flags[];
/* Those of etcdctl: all but the first, --context. */
#define CLI_ETCDCTL_FLAGS (cli_global_flags + 1)
extern const struct pflag cli_utl_flags[]; /* etcdutl's global flags */
/* Sets the global flags from environment variables. Exits the process if a flag
 * is given in both the environment and the command line. */
void cli_env_apply(struct cli *x);
/* Value of COFRECTL_<NAME>, or else of ETCDCTL_<NAME>; NULL: neither is set. */
const char *cli_env_get(const char *name);

/* ---- connect.c ---- */
/* Prepares a command; exits the process if flags or environment are invalid.
 * `formats`: bits of enum cli_format that the command supports; CLI_TEXT_ONLY:
 * it ignores --write-out. */
enum { CLI_TEXT_ONLY = 0 };
void cli_begin(struct cli *x, unsigned formats);
/* Like cli_begin(), for a command that needs no server. */
void cli_begin_local(struct cli *x, unsigned formats);
/* Opens x->client and logs in; exits the process on failure. `timed`: calls
 * time out after --command-timeout. */
struct cofre *cli_connect(struct cli *x, bool timed);
/* Opens another client, which logs in at its first call. NULL: an endpoint is
 * invalid. */
struct cofre *cli_try_open(struct cli *x, const char *endpoints);
/* Like cli_try_open(), but exits the process if the endpoint is invalid. */
struct cofre *cli_open_one(struct cli *x, const char *endpoint);
/* Reads the TLS flags, for connections without the client library. Returns
 * whether to use TLS for endpoints without a scheme. */
bool cli_tls_config(struct cli *x, struct tls_config *ret_config);
/* --endpoints as a list terminated by NULL, in the flags' arena. */
char **cli_endpoints(struct cli *x, size_t *ret_count);
/* Text of the client's last error, formatted by cli_format_error(). Valid until
 * the client's next call or the arena's release. */
const char *cli_error_text(const struct cofre *c, struct arena *a);
/* Formats an error as etcdctl does: texts of a server ("etcdserver: ...") and
 * about connections are unchanged, others get the gRPC code in front. Returns a
 * copy in the arena. */
const char *cli_format_error(int code, const char *text, struct arena *a);
/* Reads a line from the user without echo; in the flags' arena. */
char *cli_read_secret(struct cli *x, const char *prompt);
/* Reads a line of up to CLI_LINE_SIZE_MAX bytes, which the caller frees. NULL:
 * end of file. */
char *cli_read_line(FILE *from);

/* ---- members.c ---- */
/* With --cluster the endpoints of all members, otherwise cli_endpoints(). */
char **cli_chosen_endpoints(struct cli *x, size_t *ret_count);

/* ---- call.c ---- */
/* Makes the call that takes this type of request. Returns a COFRE_* code;
 * `ret_reply` may be NULL. */
int cli_try_call(struct cofre *c, const ProtobufCMessage *request,
                 struct cofre_reply **ret_reply);
/* Like cli_try_call() with x->client, but exits the process on failure with the
 * text "prefix (reason)"; `prefix` may be NULL. */
struct cofre_reply *cli_call(struct cli *x, const ProtobufCMessage *request,
                             const char *prefix);
/* Connects, makes a call, and prints the response in the formats that need no
 * code of the command: JSON, protobuf, and the header for CLI_FIELDS. The
 * caller prints the text for CLI_SIMPLE and the remaining fields. */
struct cofre_reply *cli_call_and_print(struct cli *x,
                                       const ProtobufCMessage *request);
/* Like cli_call_and_print(), for a response without content. `done`: the text
 * for CLI_SIMPLE. */
void cli_change(struct cli *x, const ProtobufCMessage *request,
                const char *done, ...) __attribute__((format(printf, 3, 4)));
/* Exits the process unless `code`, of a call with x->client, is COFRE_OK. */
void cli_check_call(struct cli *x, int code);
/* The response's header, which is the first field; NULL: it has none. */
const Pb__ResponseHeader *cli_header(const ProtobufCMessage *m);

/* metrics.c */
enum { CLI_METRICS_MAX = 8 << 20 };
/* --dial-timeout and --command-timeout together. */
uint64_t cli_metrics_timeout_ms(struct cli *x);
/* Reads a node's /metrics into `answer`, within that time. Returns 0, or an
 * ERR_* for net_err_text(). */
int cli_read_metrics(struct cli *x, const char *endpoint, struct buf *answer);
struct cli_metrics {
    const char *endpoint;
    struct buf *answer;
    int err;
    const char *path; /* another page to read, such as "/version"; NULL: none */
};
/* The same for several nodes in parallel. */
void cli_read_all_metrics(struct cli *x, struct cli_metrics *list, size_t count,
                          uint64_t timeout_ms);
/* Returns the value of a metric without labels; -1: it is missing. */
double cli_metric(const char *text, const char *name);
/* Returns the hexadecimal ID in the first label of a metric; 0: it has none. */
uint64_t cli_metric_id(const char *text, const char *name, const char *label);

/* ---- quote.c ---- */
/* Reverses text_quote() for a whole "..." text. ERR_INVALID. */
int cli_unquote(struct slice quoted, struct buf *out);
/* Returns `s` as text_quote() prints it, in the arena. */
const char *cli_quoted(struct arena *a, struct slice s);
/* Appends a character of UTF-16 as UTF-8, and returns its number of units. 0:
 * `unit` is a surrogate without its partner; a byte that is not UTF-8 is
 * appended. */
size_t cli_append_utf16(struct buf *out, uint32_t unit, uint32_t next);
/* Appends each byte in hexadecimal: \x66\x6f */
void cli_hex(struct buf *out, struct slice s);
/* Appends a JSON string, escaped as by Go's encoding/json. */
void cli_json_string(struct buf *out, struct slice s);
/* Splits a line at white space. "..." is unquoted as in Go; '...' is taken
 * literally. The list is in the arena and terminated by NULL. */
char **cli_split(struct arena *a, const char *line, int *ret_count);
/* False if a word of cli_split() has a quote that is not closed or an invalid
 * escape sequence, and so keeps its quotes, or is cut at a zero byte. */
bool cli_split_is_exact(struct arena *a, const char *line);

/* ---- invocation.c ---- */
/* Appends a word, quoted for a shell if necessary. */
void cli_append_word(struct buf *out, const char *word);
/* Appends the program and those of its flags that select the cluster. Secrets
 * are left out, because the output may be stored. */
void cli_append_invocation(struct cli *x, struct buf *out);

/* ---- json.c ---- */
/* Appends a message as Go's encoding/json prints the generated struct: without
 * zero fields, 64-bit integers as numbers, bytes in base64. `hex_ids`: IDs of
 * clusters and members as hexadecimal strings. */
void cli_json_message(struct buf *out, const ProtobufCMessage *m, bool hex_ids);
/* Like cli_json_message(), without the enclosing braces. */
void cli_json_body(struct buf *out, const ProtobufCMessage *m, bool hex_ids);
#define CLI_MESSAGE(type, reply) \
    ((const type *)(const void *)cofre_reply_message(reply))

/* ---- fields.c ---- */
void cli_fields_header(struct cli *x, const Pb__ResponseHeader *h);
void cli_field_i64(const char *name, int64_t v);
void cli_field_u64(const char *name, uint64_t v);
void cli_field_id(struct cli *x, const char *name, uint64_t id);
void cli_field_bool(const char *name, bool v);
void cli_field_quoted(const char *name, struct slice v);
void cli_field_kv(struct cli *x, const char *prefix, const Pb__KeyValue *kv);

/* ---- print.c ---- */
/* The directory part of a path, in the flags' arena. */
const char *cli_directory_of(struct cli *x, const char *path);
/* Prints a message if the format is JSON or protobuf; otherwise returns false.
 */
bool cli_print_raw(struct cli *x, const ProtobufCMessage *m);
void cli_print_buf(struct buf *b); /* also releases the buffer */
/* Appends text with control characters as \xNN, except line endings and tabs.
 */
void cli_put_escaped(struct buf *out, struct slice text);
void cli_print_simple_kv(struct cli *x, const Pb__KeyValue *kv, bool keys,
                         bool values);
void cli_print_range(struct cli *x, const Pb__RangeResponse *m,
                     bool values_only);
void cli_print_put(struct cli *x, const Pb__PutResponse *m);
void cli_print_delete(struct cli *x, const Pb__DeleteRangeResponse *m);
/* Prints the header alone, encoded as protobuf. */
void cli_print_header_protobuf(const Pb__ResponseHeader *h);
/* Prints the header's fields and the rest as one JSON object, as Go does for
 * embedded structs: {"cluster_id":1,...<rest>} */
void cli_print_flat_json(const Pb__ResponseHeader *h, const char *rest);

/* ---- auth_file.c ---- */
char *cli_random_password(struct arena *a);

/* ---- role.c ---- */
void cli_print_role(const char *name, const Pb__AuthRoleGetResponse *m);
/* Appends a permission's range as etcdctl prints it: "key", "[key, end)". */
void cli_append_range(struct buf *out, ProtobufCBinaryData key,
                      ProtobufCBinaryData end);
extern const struct pflag cli_range_flags[];
/* Reads a permission's range from the arguments <key> [endkey] and
 * cli_range_flags. */
void cli_permission_range(struct cli *x, int argc, char **argv,
                          ProtobufCBinaryData *ret_key,
                          ProtobufCBinaryData *ret_end);

/* ---- table.c ---- */
/* Appends a table. `cells` has `rows` rows of `columns` cells; the first row is
 * the heading. If it is too wide, each row becomes a block of lines. */
void cli_table(struct buf *out, const char *const *cells, size_t columns,
               size_t rows);
/* The maximum width of tables from now on; 0: no limit. */
void cli_table_fit(size_t width);

/* ---- kv_flags.c ---- */
extern const struct pflag cli_get_flags[];
extern const struct pflag cli_put_flags[];
extern const struct pflag cli_del_flags[];
/* With the flags that neither etcdctl nor a transaction has. */
extern const struct pflag cli_get_own_flags[];
extern const struct pflag cli_put_own_flags[];
extern const struct pflag cli_del_own_flags[];

/* ---- kv.c ---- */
/* These build requests from flags and arguments; invalid input exits the
 * process. `with_input`: a missing value is read from standard input. */
void cli_get_request(struct pflag_set *f, int argc, char **argv,
                     Pb__RangeRequest *ret);
void cli_put_request(struct pflag_set *f, int argc, char **argv,
                     bool with_input, Pb__PutRequest *ret);
void cli_del_request(struct pflag_set *f, int argc, char **argv,
                     Pb__DeleteRangeRequest *ret);
/* Sets a request's key and range_end according to --prefix and --from-key, with
 * which an empty key selects all keys. */
void cli_set_range(struct pflag_set *f, const char *key, const char *end,
                   ProtobufCBinaryData *ret_key, ProtobufCBinaryData *ret_end);
void cli_run_get(struct cli *x, int argc, char **argv);
void cli_run_put(struct cli *x, int argc, char **argv);
void cli_run_del(struct cli *x, int argc, char **argv);

/* ---- compaction.c ---- */
extern const struct cli_command cli_compaction;
/* Compacts to the current revision, unless that is done, and returns it. */
int64_t cli_compact_current(struct cli *x, bool is_physical);

/* ---- get_backup.c, get_wait.c ---- */
/* get --from: reads the range from backups. The response is in the flags'
 * arena.
 */
Pb__RangeResponse *cli_get_from_backup(struct cli *x,
                                       const Pb__RangeRequest *request);
/* get --wait: makes the call as soon as it finds a key. */
struct cofre_reply *cli_get_when_present(struct cli *x,
                                         const Pb__RangeRequest *request);

/* ---- txn_parse.c ---- */
/* Parses a comparison of a transaction. Returns NULL, or the error text, in the
 * arena. */
const char *cli_txn_compare(struct arena *a, const char *line,
                            Pb__Compare *ret);
/* True if text follows the value of a valid comparison; etcdctl ignores it. */
bool cli_txn_compare_has_rest(struct arena *a, const char *line);
struct cli_txn_op {
    Pb__RequestOp op;
    bool values_only;        /* get --print-value-only */
    bool has_extra_words;    /* etcdctl ignores the extra words */
    struct pflag_set *flags; /* their arena owns the request's memory */
};
/* Parses a request of a transaction. Returns NULL, or the error text, in the
 * arena. */
const char *cli_txn_op(struct arena *a, const char *line,
                       struct cli_txn_op *ret);

/* ---- watch_parse.c ---- */
struct cli_watch {
    const char *key;
    const char *range_end; /* NULL: none */
    char **command;        /* words after --, terminated by NULL; NULL: none */
    bool prefix;
    bool previous;
    bool progress_notify;
    int64_t revision;
};
extern const struct pflag cli_watch_flags[];
/* Reads a watch from a parsed command line. `env_key` and `env_end`, which may
 * be NULL, are used if the command line has no key. Returns NULL, or the error
 * text. */
const char *cli_watch_parse(struct pflag_set *f, int argc, char **argv,
                            const char *env_key, const char *env_end,
                            struct cli_watch *ret);

/* ---- commands, one file for each group ---- */
void cli_run_txn(struct cli *x, int argc, char **argv);
void cli_run_watch(struct cli *x, int argc, char **argv);
extern const struct cli_command cli_lease;
extern const struct cli_command cli_member;
extern const struct cli_command cli_member_ok_to_stop; /* not in etcdctl */
extern const struct cli_command cli_endpoint;
/* These three are not in etcdctl. */
extern const struct cli_command cli_endpoint_log, cli_endpoint_connections,
    cli_endpoint_log_level;
extern const struct cli_command cli_alarm;
extern const struct cli_command cli_reclaim; /* not in etcdctl */
extern const struct cli_command cli_backup;
extern const struct cli_command cli_store;
extern const struct cli_command cli_snapshot;
extern const struct cli_command cli_snapshot_status;
extern const struct cli_command cli_snapshot_restore;
extern const struct cli_command cli_snapshot_hashkv;
extern const struct cli_command cli_auth;
/* These two are not in etcdctl. */
extern const struct cli_command cli_auth_apply, cli_auth_export;
extern const struct cli_command cli_user;
extern const struct cli_command cli_role;
extern const struct cli_command cli_role_explain; /* not in etcdctl */
extern const struct cli_command cli_downgrade;
extern const struct cli_command cli_lock;
extern const struct cli_command cli_elect;
extern const struct cli_command cli_make_mirror;
extern const struct cli_command cli_check;
extern const struct cli_command cli_cert;
extern const struct cli_command cli_completion;
extern const struct cli_command cli_log;
extern const struct cli_command cli_lookup;
extern const struct cli_command cli_replicas, cli_reconcile;
extern const struct cli_command cli_host;
extern const struct cli_command cli_undo;
extern const struct cli_command cli_edit;
extern const struct cli_command cli_export;
extern const struct cli_command cli_import;
extern const struct cli_command cli_history;
extern const struct cli_command cli_top;
extern const struct cli_command cli_copy;
extern const struct cli_command cli_diff;
extern const struct cli_command cli_du;
extern const struct cli_command cli_hook;
extern const struct cli_command cli_context;
extern const struct cli_command cli_incr;
extern const struct cli_command cli_init;
extern const struct cli_command cli_cluster;
extern const struct cli_command cli_ls;
extern const struct cli_command cli_migrate;
extern const struct cli_command cli_mv;
extern const struct cli_command cli_run;
extern const struct cli_command cli_tree;
extern const struct cli_command cli_ttl;
extern const struct cli_command cli_hook_list;
extern const struct cli_command cli_quota, cli_limit;
void cli_run_completion(struct cli *x, int argc, char **argv);
void cli_run_defrag(struct cli *x, int argc, char **argv);
void cli_run_move_leader(struct cli *x, int argc, char **argv);
extern const struct pflag cli_cluster_flag[];

#endif
