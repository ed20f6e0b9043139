#include "destination.h"

#include <unistd.h>

struct cofre *destination_open(struct cli *x, struct cofre_config config)
{
    struct pflag_set *f = &x->flags;
    const char *user = pflag_text(f, "dest-user");
    const char *colon = strchr(user, ':');
    config.dial_timeout_ms = (uint64_t)pflag_int(f, "dial-timeout") / 1000000;
    config.ca_file = pflag_text(f, "dest-cacert");
    config.cert_file = pflag_text(f, "dest-cert");
    config.key_file = pflag_text(f, "dest-key");
    config.use_tls = !pflag_bool(f, "dest-insecure-transport");
    if (*user) {
        config.user = user;
        config.password = pflag_text(f, "dest-password");
        if (!*config.password && colon) {
            config.user =
                arena_printf(&f->arena, "%.*s", (int)(colon - user), user);
            config.password = colon + 1;
        } else if (!*config.password) {
            config.password = cli_read_secret(x, "Destination Password: ");
        }
    }
    struct cofre *c = NULL;
    if (cofre_open(&config, &c) != COFRE_OK) {
        cli_exit(CLI_EXIT_BAD_ARGS, "%s", cofre_open_error());
    }
    return c;
}

void destination_check(struct cli *x, struct cofre *c)
{
    Pb__MemberListRequest request = PB__MEMBER_LIST_REQUEST__INIT;
    cofre_set_call_timeout(
        c, (uint64_t)pflag_int(&x->flags, "command-timeout") / 1000000);
    if (isatty(STDERR_FILENO)) {
        cofre_fail_when_refused(c);
    }
    int code = cli_try_call(c, &request.base, NULL);
    if (code == COFRE_UNAVAILABLE || code == COFRE_DEADLINE_EXCEEDED) {
        cli_exit(CLI_EXIT_BAD_CONNECTION, "%s",
                 cli_error_text(c, &x->flags.arena));
    }
}
