/* Commands that are printed for the user to copy into a shell. */
#include "cli/cli.h"

void cli_append_word(struct buf *out, const char *word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRST"
                                "UVWXYZ0123456789_-./:=,@%+";
    if (*word && word[strspn(word, plain)] == 0) {
        buf_append_str(out, word);
        return;
    }
    buf_append_byte(out, '\'');
    for (; *word; word++) {
        buf_append_str(out, *word == '\'' ? "'\\'" : "");
        buf_append_byte(out, (uint8_t)*word);
    }
    buf_append_byte(out, '\'');
}

void cli_append_invocation(struct cli *x, struct buf *out)
{
    static const char *const left_out[] = {"write-out", "hex", "password",
                                           "auth-jwt-token", "user"};
    struct pflag_set *f = &x->flags;
    buf_append_str(out, x->program);
    if (pflag_given(f, "user")) {
        const char *user = pflag_text(f, "user");
        buf_append_str(out, " --user ");
        cli_append_word(out, arena_printf(&f->arena, "%.*s",
                                          (int)strcspn(user, ":"), user));
    }
    for (const struct pflag *flag = x->global; flag->name; flag++) {
        bool is_repeated = pflag_given(f, flag->name);
        for (size_t i = 0; i < sizeof left_out / sizeof *left_out; i++) {
            is_repeated &= strcmp(flag->name, left_out[i]) != 0;
        }
        if (is_repeated) {
            buf_printf(out, " --%s=", flag->name);
            cli_append_word(out, pflag_text(f, flag->name));
        }
    }
}
