/*
 * Reads flags. Under the name cofrectl every duration has one syntax: Go's
 * ("1m30s"), a number of seconds, or an age as --at takes it ("2d", "10 min").
 */
#include "base/at_parse.h"
#include "base/err.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/commands/backup/backup.h"

const struct pflag *cli_flags_of(const char *program,
                                 const struct cli_command *c)
{
    return c->own_flags && strcmp(program, "cofrectl") == 0 ? c->own_flags
                                                            : c->flags;
}

bool cli_has_own_flag(struct cli *x, const char *name)
{
    const struct pflag_value *v = pflag_find(&x->flags, name);
    return v && v->given && (v->flag->kind != PFLAG_BOOL || v->number);
}

int cli_parse_duration(const char *text, int64_t *ret_ns)
{
    char seconds[32];
    struct at age;
    const char *reason;
    if (text[strspn(text, "0123456789.")] == 0 &&
        strlen(text) < sizeof seconds - 1) {
        snprintf(seconds, sizeof seconds, "%ss", text);
        return text_parse_duration(seconds, ret_ns);
    }
    if (text_parse_duration(text, ret_ns) == 0) {
        return 0;
    }
    if (text_digit(*text) > 9 || at_parse(text, 0, &age, &reason) != 0 ||
        age.kind != AT_AGE) {
        return ERR_INVALID;
    }
    *ret_ns = age.number * CLI_NS_PER_S;
    return 0;
}

int64_t cli_whole_seconds(int64_t ns)
{
    return ns / CLI_NS_PER_S + (ns % CLI_NS_PER_S > 0);
}

const char *cli_flag_set(struct cli *x, struct pflag_value *v, const char *text)
{
    int64_t ns;
    if (v->flag->kind != PFLAG_DURATION || cli_emulates_etcd(x)) {
        return pflag_set(&x->flags, v, text);
    }
    if (cli_parse_duration(text, &ns) != 0) {
        return arena_printf(
            &x->flags.arena, "--%s takes " CLI_DURATION_HELP ", not %s",
            v->flag->name, cli_quoted(&x->flags.arena, slice_str(text)));
    }
    v->text = arena_strdup(&x->flags.arena, text);
    v->number = ns;
    v->given = true;
    return NULL;
}

const char *cli_flags_parse(struct cli *x, int *argc, char **argv)
{
    struct pflag_set *f = &x->flags;
    /* pflag knows only Go's durations, so it gets these flags as strings. */
    const struct pflag *durations[PFLAG_COUNT_MAX] = {NULL};
    for (size_t i = 0; i < f->count && !cli_emulates_etcd(x); i++) {
        if (f->values[i].flag->kind == PFLAG_DURATION) {
            struct pflag *copy =
                arena_dup(&f->arena, f->values[i].flag, sizeof *copy);
            copy->kind = PFLAG_STRING;
            durations[i] = f->values[i].flag;
            f->values[i].flag = copy;
        }
    }
    const char *error = pflag_parse(f, argc, argv);
    for (size_t i = 0; i < f->count; i++) {
        struct pflag_value *v = &f->values[i];
        v->flag = durations[i] ? durations[i] : v->flag;
        /* --dry-run=$UNSET must not mean false. */
        if (v->given && v->flag->kind == PFLAG_BOOL && v->text[0] == '\0' &&
            !error && !x->command->allows_empty_switches) {
            error = arena_printf(&f->arena,
                                 "invalid argument \"\" for \"--%s\" flag: "
                                 "expected true or false",
                                 v->flag->name);
        }
        if (durations[i] && v->given && !error) {
            error = cli_flag_set(x, v, v->text);
        }
    }
    return error;
}
