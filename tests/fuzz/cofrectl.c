/*
 * Input of cofrectl: lines of a transaction, and whole command lines. A
 * comparison or a list of words must have the same meaning after it is written
 * as text and parsed again. Invalid input must end the program with a message
 * and a status.
 */
#include "cli/cli.h"

#include <setjmp.h>
#include <stdarg.h>

#include "base/amount.h"
#include "base/text.h"
#include "cli/commands/auth/limit.h"
#include "fuzz.h"

enum { TEXT_MAX = 1 << 20, FLAG_SETS_MAX = 8 };

/* ---- cli_exit() ends only the current input ---- */

static jmp_buf at_exit;
/* longjmp() skips the release of these buffers */
static struct pflag_set *sets[FLAG_SETS_MAX];
static int set_count;

void __wrap_cli_exit(int code, const char *format, ...);
void __wrap_pflag_init(struct pflag_set *f);
void __wrap_pflag_release(struct pflag_set *f);
void __real_pflag_init(struct pflag_set *f);
void __real_pflag_release(struct pflag_set *f);

void __wrap_cli_exit(int code, const char *format, ...)
{
    char text[2000];
    va_list args;
    va_start(args, format);
    CHECK(vsnprintf(text, sizeof text, format, args) > 0);
    va_end(args);
    CHECK(code > 0);
    longjmp(at_exit, 1);
}

void __wrap_pflag_init(struct pflag_set *f)
{
    CHECK(set_count < FLAG_SETS_MAX);
    sets[set_count++] = f;
    __real_pflag_init(f);
}

void __wrap_pflag_release(struct pflag_set *f)
{
    __real_pflag_release(f);
    set_count--;
    CHECK(sets[set_count] == f);
}

/* ---- words ---- */

static void check_words(struct arena *a, const char *line)
{
    struct buf again = BUF_INIT(TEXT_MAX);
    int count, count_again;
    char **words = cli_split(a, line, &count);
    for (int i = 0; i < count; i++) {
        text_quote(&again, slice_str(words[i]));
        buf_append_byte(&again, i + 1 < count ? ' ' : 0);
    }
    if (count) {
        char **others = cli_split(a, (const char *)again.data, &count_again);
        CHECK(count == count_again);
        for (int i = 0; i < count; i++) {
            CHECK(strcmp(words[i], others[i]) == 0);
        }
    }
    buf_release(&again);
}

/* ---- transactions ---- */

static const char *target_word(const Pb__Compare *c)
{
    static const char *const words[] = {"ver", "create", "mod", "val", "lease"};
    return words[c->target];
}

static void check_compare(struct arena *a, const char *line)
{
    static const char *const operators[] = {"=", ">", "<", "!="};
    Pb__Compare c, other;
    const char *error = cli_txn_compare(a, line, &c);
    if (error) {
        CHECK(*error);
        return;
    }
    struct buf text = BUF_INIT(TEXT_MAX);
    buf_printf(&text, "%s(", target_word(&c));
    text_quote(&text, proto_slice(c.key));
    buf_printf(&text, ") %s ", operators[c.result]);
    if (c.target == PB__COMPARE__COMPARE_TARGET__VALUE) {
        text_quote(&text, proto_slice(c.value));
    } else if (c.target == PB__COMPARE__COMPARE_TARGET__LEASE) {
        bool is_negative = c.lease < 0;
        uint64_t size = is_negative ? -(uint64_t)c.lease : (uint64_t)c.lease;
        buf_printf(&text, "\"%s%llx\"", is_negative ? "-" : "",
                   (unsigned long long)size);
    } else {
        buf_printf(&text, "\"%lld\"", (long long)c.version);
    }
    CHECK(!cli_txn_compare(a, buf_text(&text), &other));
    struct buf first = BUF_INIT(TEXT_MAX), second = BUF_INIT(TEXT_MAX);
    cli_json_message(&first, &c.base, false);
    cli_json_message(&second, &other.base, false);
    CHECK(slice_eq(buf_slice(&first), buf_slice(&second)));
    buf_release(&first);
    buf_release(&second);
    buf_release(&text);
}

static void check_request(struct arena *a, const char *line)
{
    struct cli_txn_op op;
    const char *error = cli_txn_op(a, line, &op);
    if (error) {
        CHECK(*error);
        return;
    }
    size_t size = protobuf_c_message_get_packed_size(&op.op.base);
    uint8_t *packed = arena_alloc(a, size + 1);
    CHECK(protobuf_c_message_pack(&op.op.base, packed) == size);
    CHECK(size <= 2 * strlen(line) + 200);
}

/* ---- command lines ---- */

static void check_command(struct arena *a, const char *line)
{
    struct pflag_set flags;
    struct cli_watch watch;
    int count;
    char **words = cli_split(a, line, &count);
    int before = count;
    int64_t ns;
    for (int i = 0; i < count; i++) {
        CHECK(cli_parse_duration(words[i], &ns) != 0 || ns >= 0 ||
              *words[i] == '-');
        int64_t amount, weight;
        CHECK(amount_parse_size(words[i], &amount) != 0 || amount > 0);
        CHECK(amount_parse_count(words[i], &amount) != 0 || amount > 0);
        CHECK(amount_parse_share(words[i], &amount, &weight) != 0 ||
              (amount > 0) != (weight > 0));
    }
    const struct cli_command *c =
        cli_tree_find(&cli_root, cli_global_flags, &count, words);
    pflag_init(&flags);
    pflag_add(&flags, cli_flags_of("cofrectl", c));
    pflag_add(&flags, cli_global_flags);
    const char *error = pflag_parse(&flags, &count, words);
    CHECK(error ? *error : count >= 0 && count <= before);
    if (!error && c->flags == cli_watch_flags) {
        error = cli_watch_parse(&flags, count, words, NULL, NULL, &watch);
        CHECK(error || watch.key);
    }
    pflag_release(&flags);
}

static void each_line(struct arena *a, char *text,
                      void (*check)(struct arena *a, const char *line))
{
    for (char *volatile next; text; text = next) {
        next = strchr(text, '\n');
        size_t size = next ? (size_t)(next - text) : strlen(text);
        next = next ? next + 1 : NULL;
        const char *line = arena_printf(a, "%.*s", (int)size, text);
        if (setjmp(at_exit) == 0) {
            check(a, line);
        }
        while (set_count) {
            pflag_release(sets[set_count - 1]);
        }
    }
}

static void run(struct slice input)
{
    struct arena a;
    fuzz_silence();
    arena_init(&a);
    char *text =
        arena_printf(&a, "%.*s", (int)input.size, (const char *)input.data);
    each_line(&a, text, check_words);
    each_line(&a, text, check_compare);
    each_line(&a, text, check_request);
    each_line(&a, text, check_command);
    arena_release(&a);
}

const struct fuzz_target fuzz_target = {.run = run};
