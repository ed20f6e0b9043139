/*
 * The configuration file. The target writes all settings to a new file, which
 * must give every effective setting the same value. An error must have a text.
 */
#include "base/log.h"
#include "base/text.h"
#include "config/internal.h"
#include "fuzz.h"

enum { TEXT_MAX = 1 << 20 };

static void set_defaults(struct config *c)
{
    *c = (struct config){0};
    config_set_defaults(c);
}

static int read_bytes(struct config *c, struct slice bytes, struct buf *why)
{
    char path[64];
    int fd = fuzz_file(bytes, path);
    set_defaults(c);
    int err = config_read_file(c, path, why);
    close(fd);
    CHECK((err == 0) == (why->size == 0));
    return err;
}

/* The value as JSON, of which YAML is a superset. */
static void print_value(const struct config *c, const struct flag *f,
                        struct buf *out)
{
    const void *field = (const char *)c + f->offset;
    struct buf text = BUF_INIT(TEXT_MAX);
    switch (f->type) {
    case FLAG_BOOL:
        buf_append_str(out, *(const bool *)field ? "true" : "false");
        break;
    case FLAG_UINT:
    case FLAG_UINT32:
        buf_printf(out, "%llu", *(const unsigned long long *)field);
        break;
    case FLAG_INT:
    case FLAG_SIZE:
    case FLAG_DURATION:
        buf_printf(out, "%lld", *(const long long *)field);
        break;
    case FLAG_GATES:
        config_gates_text(*(const uint32_t *)field, &text);
        text_json_string(out, buf_slice(&text));
        break;
    case FLAG_URLS: {
        const struct url_list *l = field;
        for (uint32_t i = 0; i < l->count; i++) {
            buf_printf(&text, "%s%s", i ? "," : "", l->urls[i]);
        }
        text_json_string(out, buf_slice(&text));
        break;
    }
    case FLAG_STATE:
    case FLAG_STRING:
        text_json_string(out, slice_str(*(char *const *)field));
        break;
    }
    buf_release(&text);
}

/* Settings without effect share their fields. */
static void print(const struct config *c, struct buf *out)
{
    buf_append_byte(out, '{');
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *f = &flag_table[i];
        if (f->use == FLAG_WORKS) {
            buf_printf(out, "%s\"%s\":", out->size > 1 ? ",\n" : "", f->name);
            print_value(c, f, out);
        }
    }
    buf_append_byte(out, '}');
}

static void check_again(const struct config *c)
{
    struct buf first = BUF_INIT(TEXT_MAX), second = BUF_INIT(TEXT_MAX);
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    struct config again;
    print(c, &first);
    CHECK(read_bytes(&again, buf_slice(&first), &why) == 0);
    print(&again, &second);
    CHECK(slice_eq(buf_slice(&first), buf_slice(&second)));
    config_release(&again);
    buf_release(&first);
    buf_release(&second);
    buf_release(&why);
}

static void run(struct slice input)
{
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    struct config c;
    log_setup(LOG_LEVEL_FATAL, LOG_JSON, STDERR_FILENO);
    if (read_bytes(&c, input, &why) == 0) {
        check_again(&c);
        int err = config_verify(&c, &why);
        CHECK((err == 0) == (why.size == 0));
    }
    config_release(&c);
    buf_release(&why);
}

const struct fuzz_target fuzz_target = {.run = run};
