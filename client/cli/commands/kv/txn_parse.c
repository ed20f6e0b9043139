/*
 * The lines of a transaction.
 *   compare:  target("key") op "value"
 *   request:  get|put|del with the flags and words of that command
 */
#include "base/err.h"
#include "base/text.h"
#include "cli/cli.h"

/* Parses a quoted string at *p and advances *p past it. */
static bool take_quoted(struct arena *a, const char **p, struct slice *ret)
{
    const char *start = *p;
    const char *end = start + 1;
    struct buf plain = BUF_INIT(CLI_LINE_SIZE_MAX);
    if (*start != '"') {
        return false;
    }
    for (; *end && *end != '"'; end++) {
        end += *end == '\\' && end[1];
    }
    if (*end == 0 ||
        cli_unquote(slice_of(start, (size_t)(end + 1 - start)), &plain) < 0) {
        buf_release(&plain);
        return false;
    }
    *ret = arena_slice(a, buf_slice(&plain));
    buf_release(&plain);
    *p = end + 1;
    return true;
}

struct comparison {
    char *target;
    struct slice key;
    char *op;
    struct slice value;
    const char *rest; /* the unread part of the line begins here */
};

static const char *txn_parse_malformed(struct arena *a, const char *line,
                                       const struct comparison *c)
{
    struct buf text = BUF_INIT(CLI_LINE_SIZE_MAX);
    buf_printf(&text, "malformed comparison: %s; got %s(", line, c->target);
    text_quote(&text, c->key);
    buf_printf(&text, ") %s ", c->op);
    text_quote(&text, c->value);
    const char *error = arena_strdup(a, buf_text(&text));
    buf_release(&text);
    return error;
}

/* Splits a comparison into target, key, operator and value. Returns NULL, or
 * the error text. */
static const char *txn_parse_cut(struct arena *a, const char *line,
                                 struct comparison *ret)
{
    const char *open = strchr(line, '(');
    if (!open) {
        return arena_printf(a, "malformed comparison: %s", line);
    }
    ret->target = arena_printf(a, "%.*s", (int)(open - line), line);
    ret->op = arena_strdup(a, "");
    const char *p = open + 1 + strspn(open + 1, " \t");
    if (!take_quoted(a, &p, &ret->key) || *p != ')') {
        return txn_parse_malformed(a, line, ret);
    }
    p++;
    if (*p != ' ' && *p != '\t') {
        return txn_parse_malformed(a, line, ret);
    }
    p += strspn(p, " \t");
    size_t size = strcspn(p, " \t");
    ret->op = arena_printf(a, "%.*s", (int)size, p);
    p += size + strspn(p + size, " \t");
    ret->rest = p;
    return take_quoted(a, &ret->rest, &ret->value)
               ? NULL
               : txn_parse_malformed(a, line, ret);
}

bool cli_txn_compare_has_rest(struct arena *a, const char *line)
{
    struct comparison c = {0};
    return txn_parse_cut(a, line, &c) == NULL && *c.rest;
}

static bool read_operator(const char *op, Pb__Compare *ret)
{
    static const struct {
        const char *text;
        Pb__Compare__CompareResult result;
    } all[] = {
        {"=", PB__COMPARE__COMPARE_RESULT__EQUAL},
        {"!=", PB__COMPARE__COMPARE_RESULT__NOT_EQUAL},
        {">", PB__COMPARE__COMPARE_RESULT__GREATER},
        {"<", PB__COMPARE__COMPARE_RESULT__LESS},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (strcmp(op, all[i].text) == 0) {
            ret->result = all[i].result;
            return true;
        }
    }
    return false;
}

static bool read_target(const char *word, Pb__Compare *ret)
{
    static const struct {
        const char *word;
        Pb__Compare__CompareTarget target;
        Pb__Compare__TargetUnionCase which;
    } all[] = {
        {"ver", PB__COMPARE__COMPARE_TARGET__VERSION,
         PB__COMPARE__TARGET_UNION_VERSION},
        {"version", PB__COMPARE__COMPARE_TARGET__VERSION,
         PB__COMPARE__TARGET_UNION_VERSION},
        {"c", PB__COMPARE__COMPARE_TARGET__CREATE,
         PB__COMPARE__TARGET_UNION_CREATE_REVISION},
        {"create", PB__COMPARE__COMPARE_TARGET__CREATE,
         PB__COMPARE__TARGET_UNION_CREATE_REVISION},
        {"m", PB__COMPARE__COMPARE_TARGET__MOD,
         PB__COMPARE__TARGET_UNION_MOD_REVISION},
        {"mod", PB__COMPARE__COMPARE_TARGET__MOD,
         PB__COMPARE__TARGET_UNION_MOD_REVISION},
        {"val", PB__COMPARE__COMPARE_TARGET__VALUE,
         PB__COMPARE__TARGET_UNION_VALUE},
        {"value", PB__COMPARE__COMPARE_TARGET__VALUE,
         PB__COMPARE__TARGET_UNION_VALUE},
        {"lease", PB__COMPARE__COMPARE_TARGET__LEASE,
         PB__COMPARE__TARGET_UNION_LEASE},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (strcmp(word, all[i].word) == 0) {
            ret->target = all[i].target;
            ret->target_union_case = all[i].which;
            return true;
        }
    }
    return false;
}

/*
 * Parses a lease ID, which is hexadecimal as all commands print it. IDs copied
 * from JSON output are decimal: a number that is too large in hexadecimal is
 * parsed as decimal. This also applies when etcdctl is emulated, because
 * etcdctl 3.7.4 panics at every comparison of a lease.
 */
static const char *parse_compared_lease(struct arena *a, const char *text,
                                        int64_t *ret)
{
    const char *error = pflag_parse_number(a, text, 16, true, ret);
    return error ? pflag_parse_number(a, text, 10, true, ret) : NULL;
}

static bool txn_parse_read_value(struct arena *a, struct slice value,
                                 Pb__Compare *ret)
{
    int64_t number = 0;
    if (ret->target_union_case == PB__COMPARE__TARGET_UNION_VALUE) {
        ret->value = proto_binary(value);
        return true;
    }
    char *text =
        arena_printf(a, "%.*s", (int)value.size, (const char *)value.data);
    bool is_lease = ret->target == PB__COMPARE__COMPARE_TARGET__LEASE;
    if (is_lease ? parse_compared_lease(a, text, &number)
                 : pflag_parse_number(a, text, 10, true, &number)) {
        return false;
    }
    ret->version = number; /* all integers of the union share this memory */
    return true;
}

const char *cli_txn_compare(struct arena *a, const char *line, Pb__Compare *ret)
{
    struct comparison c = {0};
    const char *error = txn_parse_cut(a, line, &c);
    if (error) {
        return error;
    }
    pb__compare__init(ret);
    ret->key = proto_binary(c.key);
    if (!read_target(c.target, ret)) {
        return arena_printf(a, "malformed comparison: %s (unknown target %s)",
                            line, c.target);
    }
    if (!txn_parse_read_value(a, c.value, ret)) {
        return arena_printf(
            a, "invalid txn compare request: %s%s", line,
            ret->target == PB__COMPARE__COMPARE_TARGET__LEASE
                ? " (lease IDs are hexadecimal, as printed by `lease list`)"
                : "");
    }
    if (!read_operator(c.op, ret)) {
        return arena_printf(
            a, "invalid txn compare request: %s (unknown operator %s)", line,
            c.op);
    }
    return NULL;
}

/* Prints the usage of a transaction's command after an invalid flag. */
static void txn_parse_print_usage(const char *command)
{
    for (size_t i = 0; cli_root.children[i]; i++) {
        if (strcmp(cli_root.children[i]->name, command) == 0) {
            struct buf out = BUF_INIT(1 << 20);
            cli_help_usage("", cli_root.children[i], &out);
            fprintf(stderr, "%.*s\n", (int)out.size, (char *)out.data);
            buf_release(&out);
        }
    }
}

static void txn_parse_build(struct arena *a, struct pflag_set *f, int argc,
                            char **argv, const char *command,
                            struct cli_txn_op *ret)
{
    pb__request_op__init(&ret->op);
    ret->values_only = false;
    ret->has_extra_words = argc > 2;
    if (*command == 'g') {
        ret->op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_RANGE;
        ret->op.request_range = arena_alloc(a, sizeof *ret->op.request_range);
        if (pflag_given(f, "at") || pflag_given(f, "raw")) {
            cli_exit(CLI_EXIT_BAD_ARGS,
                     "--at and --raw are not supported in a transaction");
        }
        cli_get_request(f, argc, argv, ret->op.request_range);
        ret->values_only = pflag_bool(f, "print-value-only");
    } else if (*command == 'p') {
        ret->op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
        ret->op.request_put = arena_alloc(a, sizeof *ret->op.request_put);
        if (pflag_given(f, "ttl")) {
            cli_exit(CLI_EXIT_BAD_ARGS,
                     "--ttl is not supported in a transaction; use --lease");
        }
        cli_put_request(f, argc, argv, false, ret->op.request_put);
    } else {
        ret->op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        ret->op.request_delete_range =
            arena_alloc(a, sizeof *ret->op.request_delete_range);
        cli_del_request(f, argc, argv, ret->op.request_delete_range);
    }
}

const char *cli_txn_op(struct arena *a, const char *line,
                       struct cli_txn_op *ret)
{
    int argc = 0;
    char **argv = cli_split(a, line, &argc);
    if (argc < 2) {
        return arena_printf(a, "invalid txn compare request: %s", line);
    }
    const char *command = argv[0];
    const struct pflag *table = strcmp(command, "get") == 0   ? cli_get_flags
                                : strcmp(command, "put") == 0 ? cli_put_flags
                                : strcmp(command, "del") == 0 ? cli_del_flags
                                                              : NULL;
    if (!table) {
        return arena_printf(a, "invalid txn request: %s", line);
    }
    /* The requests point into the flags' arena: it lives as long as `a`. */
    struct pflag_set *f = arena_zalloc(a, sizeof *f);
    pflag_init(f);
    pflag_add(f, table);
    argc--;
    if (pflag_parse(f, &argc, argv + 1)) {
        txn_parse_print_usage(command);
        pflag_release(f);
        return arena_printf(a, "invalid txn request: %s", line);
    }
    txn_parse_build(a, f, argc, argv + 1, command, ret);
    ret->flags = f;
    return NULL;
}
