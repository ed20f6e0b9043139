/* get, put, del. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/core/at.h"
#include "cli/core/names.h"
#include "grpc/grpc.h"

static ProtobufCBinaryData kv_binary(const void *data, size_t size)
{
    return proto_binary(slice_of(data, size));
}

void cli_set_range(struct pflag_set *f, const char *key, const char *end,
                   ProtobufCBinaryData *ret_key, ProtobufCBinaryData *ret_end)
{
    bool prefix = pflag_bool(f, "prefix");
    size_t size = strlen(key);
    *ret_key = kv_binary(key, size);
    if (end) {
        *ret_end = kv_binary(end, strlen(end));
    }
    if (!prefix && !pflag_bool(f, "from-key")) {
        return;
    }
    *ret_end = kv_binary(arena_zalloc(&f->arena, 1), 1);
    if (size == 0) {
        *ret_key = kv_binary(arena_zalloc(&f->arena, 1), 1);
    } else if (prefix) {
        void *room = arena_alloc(&f->arena, size);
        *ret_end = kv_binary(room, cofre_prefix_end(COFRE_STR(key), room));
    }
}

static void check_range_words(struct pflag_set *f, int argc)
{
    bool prefix = pflag_bool(f, "prefix");
    bool from_key = pflag_bool(f, "from-key");
    if (prefix && from_key) {
        cli_exit(CLI_EXIT_BAD_ARGS, "`--prefix` and `--from-key` cannot be "
                                    "set at the same time, choose one");
    }
    if ((prefix || from_key) && argc > 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "too many arguments, only accept one argument when "
                 "`--prefix` or `--from-key` is set");
    }
}

struct choice {
    const char *word;
    int value;
};

static int kv_choose(const struct choice *choices, const char *word,
                     const char *complaint)
{
    for (; choices->word; choices++) {
        if (strcasecmp(choices->word, word) == 0) {
            return choices->value;
        }
    }
    cli_exit(CLI_EXIT_BAD_FEATURE, "%s %s", complaint, word);
}

static bool kv_is_serializable(const char *consistency)
{
    if (strcmp(consistency, "s") != 0 && strcmp(consistency, "l") != 0) {
        cli_exit(CLI_EXIT_BAD_FEATURE, "unknown consistency flag \"%s\"",
                 consistency);
    }
    return *consistency == 's';
}

void cli_get_request(struct pflag_set *f, int argc, char **argv,
                     Pb__RangeRequest *ret)
{
    static const struct choice orders[] = {
        {"", PB__RANGE_REQUEST__SORT_ORDER__NONE},
        {"ASCEND", PB__RANGE_REQUEST__SORT_ORDER__ASCEND},
        {"DESCEND", PB__RANGE_REQUEST__SORT_ORDER__DESCEND},
        {NULL, 0}};
    static const struct choice targets[] = {
        {"", PB__RANGE_REQUEST__SORT_TARGET__KEY},
        {"CREATE", PB__RANGE_REQUEST__SORT_TARGET__CREATE},
        {"KEY", PB__RANGE_REQUEST__SORT_TARGET__KEY},
        {"MODIFY", PB__RANGE_REQUEST__SORT_TARGET__MOD},
        {"VALUE", PB__RANGE_REQUEST__SORT_TARGET__VALUE},
        {"VERSION", PB__RANGE_REQUEST__SORT_TARGET__VERSION},
        {NULL, 0}};
    if (argc == 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "get command needs one argument as key and an optional "
                 "argument as range_end");
    }
    pb__range_request__init(ret);
    ret->keys_only = pflag_bool(f, "keys-only");
    ret->count_only = pflag_bool(f, "count-only");
    if (ret->keys_only && ret->count_only) {
        cli_exit(CLI_EXIT_BAD_ARGS, "`--keys-only` and `--count-only` cannot "
                                    "be set at the same time, choose one");
    }
    ret->serializable = kv_is_serializable(pflag_text(f, "consistency"));
    check_range_words(f, argc);
    cli_set_range(f, argv[0], argc > 1 ? argv[1] : NULL, &ret->key,
                  &ret->range_end);
    ret->limit = pflag_int(f, "limit");
    ret->revision = pflag_int(f, "rev") > 0 ? pflag_int(f, "rev") : 0;
    ret->sort_order = (Pb__RangeRequest__SortOrder)kv_choose(
        orders, pflag_text(f, "order"), "bad sort order");
    ret->sort_target = (Pb__RangeRequest__SortTarget)kv_choose(
        targets, pflag_text(f, "sort-by"), "bad sort target");
    if (ret->sort_target == PB__RANGE_REQUEST__SORT_TARGET__KEY &&
        ret->sort_order == PB__RANGE_REQUEST__SORT_ORDER__ASCEND) {
        /* Responses are in this order anyway; NONE avoids sorting on the
         * server. */
        ret->sort_order = PB__RANGE_REQUEST__SORT_ORDER__NONE;
    }
    ret->min_mod_revision = pflag_int(f, "min-mod-rev");
    ret->max_mod_revision = pflag_int(f, "max-mod-rev");
    ret->min_create_revision = pflag_int(f, "min-create-rev");
    ret->max_create_revision = pflag_int(f, "max-create-rev");
}

/* Collects the messages of a RangeStream call into one response. */
struct streamed {
    struct arena arena;
    Pb__RangeResponse whole;
    size_t capacity;
};

static bool kv_take_stream_message(void *ctx, const ProtobufCMessage *message)
{
    struct streamed *s = ctx;
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *packed = arena_alloc(&s->arena, size + 1);
    ProtobufCAllocator allocator = grpc_arena_allocator(&s->arena);
    protobuf_c_message_pack(message, packed);
    Pb__RangeStreamResponse *copy =
        pb__range_stream_response__unpack(&allocator, size, packed);
    Pb__RangeResponse *part = copy ? copy->range_response : NULL;
    if (!part) {
        return true;
    }
    if (part->header) {
        s->whole.header = part->header;
    }
    ARRAY_RESERVE(s->whole.kvs, s->capacity, s->whole.n_kvs + part->n_kvs, 8);
    for (size_t i = 0; i < part->n_kvs; i++) {
        s->whole.kvs[s->whole.n_kvs++] = part->kvs[i];
    }
    s->whole.more = part->more;
    s->whole.count = part->count ? part->count : s->whole.count;
    return true;
}

static void print_get(struct cli *x, const Pb__RangeResponse *m)
{
    if (cli_has_own_flag(x, "fail") && m->n_kvs == 0 &&
        (m->count == 0 || !pflag_bool(&x->flags, "count-only"))) {
        cli_exit(CLI_EXIT_UNMET, "key not found");
    }
    if (pflag_bool(&x->flags, "count-only") && x->format == CLI_SIMPLE) {
        printf("%lld\n", (long long)m->count);
        return;
    }
    if (pflag_bool(&x->flags, "raw")) {
        for (size_t i = 0; i < m->n_kvs; i++) {
            fwrite(m->kvs[i]->value.data, 1, m->kvs[i]->value.len, stdout);
        }
        return;
    }
    if (!cli_print_raw(x, &m->base)) {
        cli_print_range(x, m, pflag_bool(&x->flags, "print-value-only"));
    }
}

static void get_streamed(struct cli *x, const Pb__RangeRequest *request)
{
    struct streamed s = {0};
    arena_init(&s.arena);
    pb__range_response__init(&s.whole);
    int code = cofre_stream(
        x->client, RPC_PATH(KV, RangeStream), &request->base, true, true,
        &pb__range_stream_response__descriptor, kv_take_stream_message, &s);
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s", cli_error_text(x->client, &s.arena));
    }
    print_get(x, &s.whole);
    free(s.whole.kvs);
    arena_release(&s.arena);
}

/* `others` is a list of flags that ends with NULL. */
static void kv_exclude_flags(struct cli *x, const char *flag,
                             const char *const *others)
{
    for (; cli_has_own_flag(x, flag) && *others; others++) {
        if (cli_has_own_flag(x, *others)) {
            cli_exit(CLI_EXIT_BAD_ARGS, "--%s and --%s are mutually exclusive",
                     flag, *others);
        }
    }
}

static void kv_check_get_source(struct cli *x)
{
    static const char *const needs[][2] = {{"identity", "from"},
                                           {"timeout", "wait"}};
    for (size_t i = 0; i < sizeof needs / sizeof *needs; i++) {
        if (cli_has_own_flag(x, needs[i][0]) &&
            !cli_has_own_flag(x, needs[i][1])) {
            cli_exit(CLI_EXIT_BAD_ARGS, "--%s needs --%s", needs[i][0],
                     needs[i][1]);
        }
    }
    if (cli_has_own_flag(x, "timeout") && pflag_int(&x->flags, "timeout") < 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--timeout must not be negative");
    }
    kv_exclude_flags(x, "from",
                     (const char *[]){"wait", "rev", "order", "sort-by",
                                      "min-create-rev", "max-create-rev",
                                      "min-mod-rev", "max-mod-rev", "stream",
                                      "consistency", NULL});
    kv_exclude_flags(x, "wait", (const char *[]){"at", "rev", "stream", NULL});
}

void cli_run_get(struct cli *x, int argc, char **argv)
{
    Pb__RangeRequest request;
    const char *at = pflag_text(&x->flags, "at");
    at_check(at);
    if (*at && pflag_given(&x->flags, "rev")) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--at and --rev are mutually exclusive");
    }
    kv_check_get_source(x);
    cli_get_request(&x->flags, argc, argv, &request);
    cli_begin(x, CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_PROTOBUF);
    if (request.count_only && x->format != CLI_FIELDS && cli_emulates_etcd(x)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--count-only is only for `--write-out=fields`");
    }
    if (pflag_bool(&x->flags, "raw") && x->format != CLI_SIMPLE) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--raw cannot be combined with another output format");
    }
    if (pflag_bool(&x->flags, "print-value-only") && x->format != CLI_SIMPLE) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "print-value-only is only for `--write-out=simple`");
    }
    if (cli_has_own_flag(x, "from")) {
        print_get(x, cli_get_from_backup(x, &request));
        return;
    }
    cli_connect(x, true);
    if (*at) {
        request.revision = at_revision_of_flag(x, at);
    }
    if (pflag_bool(&x->flags, "stream")) {
        get_streamed(x, &request);
        return;
    }
    struct cofre_reply *reply = cli_has_own_flag(x, "wait")
                                    ? cli_get_when_present(x, &request)
                                    : cli_call(x, &request.base, NULL);
    print_get(x, CLI_MESSAGE(Pb__RangeResponse, reply));
    cofre_reply_free(reply);
}

enum { VALUE_SIZE_MAX = (1 << 30) - (64 << 10) };

static _Noreturn void refuse_put(void)
{
    cli_exit(CLI_EXIT_BAD_ARGS, "put command needs 1 argument and input from "
                                "stdin or 2 arguments");
}

/* Reads the value from standard input, which must not be a terminal. Empty
 * input is an error: the command before the pipe has probably failed. */
static ProtobufCBinaryData kv_read_value(struct pflag_set *f)
{
    struct stat st;
    struct buf all = BUF_INIT(VALUE_SIZE_MAX);
    if (fstat(STDIN_FILENO, &st) < 0 || S_ISCHR(st.st_mode)) {
        refuse_put();
    }
    int number = file_read_rest(STDIN_FILENO, &all);
    if (number == EFBIG) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "value is too large");
    }
    if (number || all.size == 0) {
        refuse_put();
    }
    ProtobufCBinaryData value =
        kv_binary(arena_dup(&f->arena, all.data, all.size), all.size);
    buf_release(&all);
    return value;
}

void cli_put_request(struct pflag_set *f, int argc, char **argv,
                     bool with_input, Pb__PutRequest *ret)
{
    pb__put_request__init(ret);
    ret->ignore_value = pflag_bool(f, "ignore-value");
    ret->ignore_lease = pflag_bool(f, "ignore-lease");
    ret->prev_kv = pflag_bool(f, "prev-kv");
    if (argc == 0) {
        refuse_put();
    }
    if (ret->ignore_value && argc > 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "put command needs only 1 argument when "
                                    "'ignore-value' is set");
    }
    const char *error = pflag_parse_number(&f->arena, pflag_text(f, "lease"),
                                           16, true, &ret->lease);
    ret->key = kv_binary(argv[0], strlen(argv[0]));
    if (argc > 1) {
        ret->value = kv_binary(argv[1], strlen(argv[1]));
    } else if (!ret->ignore_value && with_input) {
        ret->value = kv_read_value(f);
    } else if (!ret->ignore_value) {
        refuse_put();
    }
    if (error) {
        cli_exit(CLI_EXIT_BAD_ARGS, "bad lease ID (%s), expecting ID in Hex",
                 error);
    }
}

static int64_t kv_grant_lease(struct cli *x, int64_t ttl_ns)
{
    Pb__LeaseGrantRequest grant = PB__LEASE_GRANT_REQUEST__INIT;
    grant.ttl = cli_whole_seconds(ttl_ns);
    struct cofre_reply *reply =
        cli_call(x, &grant.base, "failed to grant lease");
    int64_t id = CLI_MESSAGE(Pb__LeaseGrantResponse, reply)->id;
    cofre_reply_free(reply);
    return id;
}

/* Reads the --if flags. False: none is given. */
static bool kv_read_condition(struct cli *x, ProtobufCBinaryData key,
                              Pb__Compare *ret)
{
    bool has_value = cli_has_own_flag(x, "if-value");
    int count = has_value + cli_has_own_flag(x, "if-absent") +
                cli_has_own_flag(x, "if-revision");
    if (count > 1) {
        cli_exit(
            CLI_EXIT_BAD_ARGS,
            "--if-absent, --if-value and --if-revision are mutually exclusive");
    }
    pb__compare__init(ret);
    ret->key = key;
    if (has_value) {
        ret->target = PB__COMPARE__COMPARE_TARGET__VALUE;
        ret->target_union_case = PB__COMPARE__TARGET_UNION_VALUE;
        ret->value = proto_binary(slice_str(pflag_text(&x->flags, "if-value")));
    } else if (count) { /* a missing key has the revision 0 */
        ret->target = PB__COMPARE__COMPARE_TARGET__MOD;
        ret->target_union_case = PB__COMPARE__TARGET_UNION_MOD_REVISION;
        ret->mod_revision = pflag_int(&x->flags, "if-revision");
    }
    return count;
}

static void kv_put_if(struct cli *x, Pb__Compare *condition,
                      Pb__PutRequest *put)
{
    Pb__RequestOp op = PB__REQUEST_OP__INIT, *ops = &op;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = put;
    txn.n_compare = txn.n_success = 1;
    txn.compare = &condition;
    txn.success = &ops;
    struct cofre_reply *reply = cli_call(x, &txn.base, NULL);
    const Pb__TxnResponse *m = CLI_MESSAGE(Pb__TxnResponse, reply);
    if (!m->succeeded) {
        if (pflag_int(&x->flags, "ttl")) {
            cofre_lease_revoke(x->client, put->lease); /* else it expires */
        }
        cli_exit(CLI_EXIT_UNMET, "the key %s, so nothing was written",
                 cli_has_own_flag(x, "if-absent") ? "exists"
                 : cli_has_own_flag(x, "if-value")
                     ? "does not have the expected value"
                     : "does not have the expected revision");
    }
    if (m->n_responses != 1 || m->responses[0]->response_case !=
                                   PB__RESPONSE_OP__RESPONSE_RESPONSE_PUT) {
        cli_exit(CLI_EXIT_ERROR, "the response has an unknown type");
    }
    Pb__PutResponse done = *m->responses[0]->response_put;
    done.header = m->header;
    if (!cli_print_raw(x, &done.base)) {
        cli_print_put(x, &done);
    }
    cofre_reply_free(reply);
}

void cli_run_put(struct cli *x, int argc, char **argv)
{
    Pb__PutRequest request;
    Pb__Compare condition;
    int64_t ttl_ns = pflag_int(&x->flags, "ttl");
    if (argc > 2 && !cli_emulates_etcd(x)) {
        cli_exit(CLI_EXIT_BAD_ARGS, "put accepts only one value; quote the "
                                    "value if it contains spaces");
    }
    cli_put_request(&x->flags, argc, argv, true, &request);
    bool has_condition = kv_read_condition(x, request.key, &condition);
    if (ttl_ns < 0 || (ttl_ns && (request.lease || request.ignore_lease))) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--ttl must be a positive duration, and cannot be combined "
                 "with --lease or --ignore-lease");
    }
    cli_begin(x, CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_PROTOBUF);
    cli_connect(x, true);
    if (ttl_ns) {
        request.lease = kv_grant_lease(x, ttl_ns);
    }
    if (has_condition) {
        kv_put_if(x, &condition, &request);
        return;
    }
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    const ProtobufCMessage *m = cofre_reply_message(reply);
    if (!cli_print_raw(x, m)) {
        cli_print_put(x, (const Pb__PutResponse *)(const void *)m);
    }
    cofre_reply_free(reply);
}

void cli_del_request(struct pflag_set *f, int argc, char **argv,
                     Pb__DeleteRangeRequest *ret)
{
    if (argc == 0 || argc > 2) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "del command needs one argument as key and an optional "
                 "argument as range_end");
    }
    pb__delete_range_request__init(ret);
    check_range_words(f, argc);
    cli_set_range(f, argv[0], argc > 1 ? argv[1] : NULL, &ret->key,
                  &ret->range_end);
    ret->prev_kv = pflag_bool(f, "prev-kv");
}

enum { CANCEL_DELAY_S = 2 };

static void warn_of_range(const char *key, const char *end)
{
    struct buf text = BUF_INIT(CLI_LINE_SIZE_MAX);
    buf_append_str(&text, "Warning: Keys between ");
    text_quote(&text, slice_str(key));
    buf_append_str(&text, " and ");
    text_quote(&text, slice_str(end));
    fprintf(stderr,
            "%.*s will be deleted. Please interrupt the command within next "
            "%d seconds to cancel. You can provide `--range` flag to avoid "
            "the delay.\n",
            (int)text.size, (char *)text.data, CANCEL_DELAY_S);
    buf_release(&text);
    sleep(CANCEL_DELAY_S);
}

struct del_preview {
    struct cli *x;
    uint64_t count;
};

static bool kv_preview_key(void *ctx, struct slice key)
{
    struct del_preview *p = ctx;
    fputs("- ", stdout);
    cli_names_print(p->x, key);
    p->count++;
    return true;
}

void cli_run_del(struct cli *x, int argc, char **argv)
{
    Pb__DeleteRangeRequest request;
    cli_del_request(&x->flags, argc, argv, &request);
    if (cli_has_own_flag(x, "dry-run")) {
        struct del_preview preview = {.x = x};
        struct cli_names keys = {.first = proto_slice(request.key),
                                 .end = proto_slice(request.range_end),
                                 .visit = kv_preview_key,
                                 .ctx = &preview};
        cli_begin(x, CLI_SIMPLE);
        cli_connect(x, true);
        cli_check_call(x, cli_names_read(x, &keys));
        printf("%" PRIu64
               " would be deleted; nothing is, because this is a dry run\n",
               preview.count);
        return;
    }
    cli_begin(x, CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_PROTOBUF);
    if (argc > 1 && !pflag_bool(&x->flags, "range")) {
        warn_of_range(argv[0], argv[1]);
    }
    cli_connect(x, true);
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    const ProtobufCMessage *m = cofre_reply_message(reply);
    if (!cli_print_raw(x, m)) {
        cli_print_delete(x, (const Pb__DeleteRangeResponse *)(const void *)m);
    }
    cofre_reply_free(reply);
}
