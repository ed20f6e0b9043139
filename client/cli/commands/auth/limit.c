/* cofrectl quota set, quota remove, limit set and limit remove. */
#include "limit.h"

#include <arpa/inet.h>

#include "base/amount.h"
#include "base/err.h"

#define GROUP "Cluster maintenance commands"

/* `quota remove` has the last one only. */
static const struct pflag quota_flags[] = {
    {"bytes", PFLAG_STRING, "",
     "maximum total size of keys and values, such as 400MB or 2GiB, or none"},
    {"keys", PFLAG_STRING, "",
     "maximum number of keys, such as 100000, or none"},
    {"each-role", PFLAG_BOOL, "false",
     "apply to each prefix that a role can write to, including roles created "
     "later"},
    {NULL}};
/* `limit remove` has the last one only. */
static const struct pflag limit_flags[] = {
    {"share", PFLAG_STRING, "",
     "share of an overloaded member: a cap such as 10%, a weight such as 2x, "
     "or none"},
    {"watches", PFLAG_STRING, "",
     "maximum number of watches on each member, or none"},
    {"connections", PFLAG_STRING, "",
     "maximum number of connections to each member, or none"},
    {"leases", PFLAG_STRING, "",
     "maximum number of leases in the cluster, or none"},
    {"user", PFLAG_LINES, "",
     "the user to limit; to log in, add a second --user NAME:PASSWORD"},
    {NULL}};

struct cofre_reply *cli_limits_call(struct cli *x,
                                    const ProtobufCMessage *request)
{
    struct cofre_reply *reply = NULL;
    cofre_set_failed(cli_connect(x, true), NULL, NULL);
    int code = cli_try_call(x->client, request, &reply);
    if (code == COFRE_UNIMPLEMENTED) {
        cli_exit(CLI_EXIT_ERROR,
                 "the endpoint does not support tenant limits: it is etcd, an "
                 "older version of cofre, or a proxy");
    }
    if (code != COFRE_OK) {
        cli_exit(code == COFRE_NOT_FOUND ? CLI_EXIT_UNMET : CLI_EXIT_ERROR,
                 "%s", cofre_error_text(x->client));
    }
    return reply;
}

/* 0: the flag is not given. */
static int64_t limit_read_amount(struct cli *x, const char *flag)
{
    const char *text = pflag_text(&x->flags, flag);
    bool is_size = strcmp(flag, "bytes") == 0;
    int64_t amount = 0;
    if (!pflag_given(&x->flags, flag)) {
        return 0;
    }
    int err = is_size ? amount_parse_size(text, &amount)
                      : amount_parse_count(text, &amount);
    if (err) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--%s %s is %s; expected %s, or none", flag,
                 cli_quoted(&x->flags.arena, slice_str(text)),
                 err == ERR_TOO_LARGE ? "too large" : "not valid",
                 is_size ? "a size greater than 0, such as 400MB or 1.5GiB"
                         : "a number greater than 0, such as 5000 or 100k");
    }
    return amount;
}

static void limit_send(struct cli *x, const Pblim__SetRequest *r,
                       const char *kind)
{
    cli_begin(x, CLI_SIMPLE | CLI_JSON);
    struct cofre_reply *reply = cli_limits_call(x, &r->base);
    struct slice name = proto_slice(r->user.len ? r->user : r->prefix);
    if (!cli_print_raw(x, cofre_reply_message(reply))) {
        printf("%s of %s %s\n", kind,
               r->each_role ? "each role" : cli_quoted(&x->flags.arena, name),
               r->remove ? "removed" : "set");
    }
    cofre_reply_free(reply);
}

/* ---- quota ---- */

static Pblim__SetRequest quota_read_subject(struct cli *x, int argc,
                                            char **argv)
{
    Pblim__SetRequest r = PBLIM__SET_REQUEST__INIT;
    r.each_role = pflag_bool(&x->flags, "each-role");
    if (argc != !r.each_role) {
        cli_refuse_usage(x, "quota %s requires one prefix, or --each-role",
                         x->command->name);
    }
    if (argc && !*argv[0]) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "the prefix must not be empty; to limit the entire store, use "
                 "--quota-backend-bytes");
    }
    r.prefix = proto_binary(slice_str(argc ? argv[0] : ""));
    return r;
}

static void run_quota_set(struct cli *x, int argc, char **argv)
{
    Pblim__SetRequest r = quota_read_subject(x, argc, argv);
    r.max_bytes = limit_read_amount(x, "bytes");
    r.max_keys = limit_read_amount(x, "keys");
    if (!r.max_bytes && !r.max_keys) {
        cli_refuse_usage(x, "quota set requires --bytes or --keys");
    }
    limit_send(x, &r, "Quota");
}

static void run_quota_remove(struct cli *x, int argc, char **argv)
{
    Pblim__SetRequest r = quota_read_subject(x, argc, argv);
    r.remove = true;
    limit_send(x, &r, "Quota");
}

/* ---- limit ---- */

static bool limit_has_password(const char *value)
{
    struct in6_addr address;
    return strchr(value, ':') && inet_pton(AF_INET6, value, &address) != 1;
}

/* The command's --user hides the global one. Of its values, the login is the
 * one with a password, or else the first of two; it is passed on to the global
 * flag. The limited user may also be the argument. */
static Pblim__SetRequest limit_read_subject(struct cli *x, int argc,
                                            char **argv)
{
    static const struct pflag hidden = {"", PFLAG_STRING, "", ""};
    struct pflag_value *own = pflag_find(&x->flags, "user");
    char *rest = own->given ? own->text : NULL;
    const char *values[3] = {NULL};
    int count = 0;
    while (rest && count < 3) {
        values[count++] = strsep(&rest, "\n");
    }
    if (argc && count < 3) {
        values[count++] = argv[0];
    }
    int subject = count == 2 && !limit_has_password(values[1]);
    if (argc > 1 || count < 1 || count > 2 || !*values[subject] ||
        limit_has_password(values[subject])) {
        cli_refuse_usage(
            x, "limit %s requires one user name, for example --user team-a",
            x->command->name);
    }
    own->flag = &hidden;
    if (count == 2) {
        struct pflag_value *login = pflag_find(&x->flags, "user");
        pflag_set(&x->flags, login, values[!subject]);
        login->given = true;
    }
    Pblim__SetRequest r = PBLIM__SET_REQUEST__INIT;
    r.user = proto_binary(slice_str(values[subject]));
    return r;
}

static void run_limit_set(struct cli *x, int argc, char **argv)
{
    Pblim__SetRequest r = limit_read_subject(x, argc, argv);
    const char *share = pflag_text(&x->flags, "share");
    bool has_share = pflag_given(&x->flags, "share");
    if (has_share &&
        amount_parse_share(share, &r.share_percent, &r.share_weight) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--share %s is not valid; expected a cap from 1%% to 100%%, a "
                 "weight from 1x to 1000x, or none",
                 cli_quoted(&x->flags.arena, slice_str(share)));
    }
    r.max_watches = limit_read_amount(x, "watches");
    r.max_connections = limit_read_amount(x, "connections");
    r.max_leases = limit_read_amount(x, "leases");
    if (!has_share && !r.max_watches && !r.max_connections && !r.max_leases) {
        cli_refuse_usage(
            x,
            "limit set requires --share, --watches, --connections or --leases");
    }
    limit_send(x, &r, "Limits");
}

static void run_limit_remove(struct cli *x, int argc, char **argv)
{
    Pblim__SetRequest r = limit_read_subject(x, argc, argv);
    r.remove = true;
    limit_send(x, &r, "Limits");
}

/* ---- the commands ---- */

static const struct cli_command *const quota_commands[] = {
    &(const struct cli_command){
        .name = "set",
        .arguments = "[options] <prefix>",
        .summary = "Limits the size and number of keys under a prefix",
        .details =
            "Limits the size and number of keys under a prefix. Writes that "
            "would exceed the\nquota are rejected; reads, deletes and writes "
            "that do not increase usage still\nsucceed. Limits that you do not "
            "specify are left unchanged.\n\n  quota set /team-a/ --bytes 400MB "
            "--keys 100000\n  quota set --each-role --bytes 400MB",
        .flags = quota_flags,
        .parent = &cli_quota,
        .run = run_quota_set},
    CLI_COMMAND(&cli_quota, "remove", "[options] <prefix>",
                "Removes the quota from a prefix, keeping its keys",
                quota_flags + 2, run_quota_remove),
    CLI_COMMAND(&cli_quota, "list", "[prefix]",
                "Shows each prefix's usage, limits and growth in the last hour",
                NULL, cli_run_quota_list),
    NULL};

const struct cli_command cli_quota = {
    .name = "quota",
    .arguments = "<subcommand>",
    .summary = "Manages storage quotas for prefixes",
    .group = GROUP,
    .children = quota_commands,
    .parent = &cli_root,
};

static const struct cli_command *const limit_commands[] = {
    &(const struct cli_command){
        .name = "set",
        .arguments = "[options] --user <name>",
        .summary =
            "Limits a user's server share, watches, connections and leases",
        .details =
            "Limits a user's share of the server, watches, connections and "
            "leases. In a cluster\nwithout users, limits apply to an IP "
            "address. Limits that you do not specify are\nleft unchanged.\n\n  "
            "limit set --user team-a --share 10% --watches 5000 --connections "
            "500\n  --user root:PASSWORD limit set --user team-a --share 2x",
        .flags = limit_flags,
        .parent = &cli_limit,
        .run = run_limit_set},
    CLI_COMMAND(&cli_limit, "remove", "[options] --user <name>",
                "Resets a user's limits to the defaults", limit_flags + 4,
                run_limit_remove),
    CLI_COMMAND(&cli_limit, "list", NULL,
                "Shows each user's limits and usage on one member", NULL,
                cli_run_limit_list),
    NULL};

const struct cli_command cli_limit = {
    .name = "limit",
    .arguments = "<subcommand>",
    .summary = "Manages per-user resource limits",
    .group = GROUP,
    .children = limit_commands,
    .parent = &cli_root,
};
