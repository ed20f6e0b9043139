/* Reads the command line of the proxies, and prints their help and errors. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "pflag.h"

enum { HELP_BYTES_MAX = 64 << 10 };

static void pflag_command_print(FILE *to, struct buf *text)
{
    fprintf(to, "%.*s", (int)text->size, (const char *)text->data);
    buf_release(text);
}

static void pflag_command_put_usage(const struct pflag_command *c,
                                    struct buf *out)
{
    buf_printf(out, "Usage:\n  %s %s [flags]\n\nFlags:\n", c->path, c->word);
    pflag_help(c->flags, true, c->word, out);
}

void pflag_command_fail(const struct pflag_command *c, const char *why)
{
    struct buf text = BUF_INIT(HELP_BYTES_MAX);
    fprintf(stderr, "Error: %s\n", why);
    pflag_command_put_usage(c, &text);
    buf_append_byte(&text, '\n');
    pflag_command_print(stderr, &text);
    fputs(why, stderr);
}

/* Returns the error text for a given flag that is not implemented; NULL:
 * none. */
static const char *pflag_command_find_refused(struct pflag_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        const struct pflag_value *v = &set->values[i];
        if (v->flag->use == PFLAG_REFUSED && v->given &&
            strcmp(v->text, v->flag->initial) != 0) {
            return arena_printf(&set->arena,
                                "--%s is not implemented in this version of "
                                "cofre; remove the flag",
                                v->flag->name);
        }
    }
    return NULL;
}

bool pflag_command_parse(const struct pflag_command *c, int argc, char **argv,
                         struct pflag_set *set, int *ret_status)
{
    static const struct pflag help_flag[] = {
        {"help", PFLAG_BOOL, "false", "", 'h'}, {NULL}};
    const struct pflag *const tables[] = {c->flags, NULL};
    int at = pflag_word(tables, argc - 1, argv + 1) + 1;
    *ret_status = 0;
    if (at == 0 || strcmp(argv[at], c->word) != 0) {
        printf("%s\n\nUsage:\n  %s [command]\n\nAvailable Commands:\n"
               "  %-11s %s\n\nUse \"%s [command] --help\" for more information "
               "about a command.\n",
               c->group, c->path, c->word, c->summary, c->path);
        return false;
    }
    memmove(argv + at, argv + at + 1, (size_t)(argc - at) * sizeof *argv);
    argc -= 2;
    pflag_add(set, c->flags);
    pflag_add(set, help_flag);
    const char *why = pflag_parse(set, &argc, argv + 1);
    if (why == NULL && pflag_bool(set, "help")) {
        struct buf text = BUF_INIT(HELP_BYTES_MAX);
        buf_printf(&text, "%s\n\n", c->summary);
        pflag_command_put_usage(c, &text);
        pflag_command_print(stdout, &text);
        return false;
    }
    if (why == NULL) {
        why = pflag_command_find_refused(set);
    }
    if (why) {
        pflag_command_fail(c, why);
        *ret_status = 1;
        return false;
    }
    for (size_t i = 0; i < set->count; i++) {
        const struct pflag_value *v = &set->values[i];
        if (v->flag->use == PFLAG_WARNS && v->given) {
            log_warn(arena_printf(&set->arena, "--%s has no effect in cofre",
                                  v->flag->name));
        }
    }
    return true;
}
