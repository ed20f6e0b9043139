/* Parses --auth-token: the kind of tokens, and NAME=VALUE pairs for signed
 * ones. */
#include <stdlib.h>
#include <string.h>

#include "auth/auth.h"
#include "auth/jwt.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"

enum { TOKEN_TTL_S = 300 };

static int read_option(struct jwt_config *c, char *option, uint32_t *seen,
                       struct buf *why)
{
    static const char *const names[] = {"sign-method", "pub-key", "priv-key",
                                        "ttl"};
    const char **texts[] = {&c->method, &c->public_key_file,
                            &c->private_key_file};
    char *equals = strchr(option, '=');
    int64_t ttl_ns;
    if (equals == NULL || strchr(equals + 1, '=')) {
        buf_printf(why, "%s is not of the form NAME=VALUE", option);
        return ERR_INVALID;
    }
    *equals = '\0';
    size_t i = 0;
    while (i < 4 && strcmp(names[i], option) != 0) {
        i++;
    }
    if (i == 4) {
        log_warn("unknown --auth-token option", LOG_STR("option", option));
    } else if (*seen & 1u << i) {
        buf_printf(why, "%s is specified more than once", option);
        return ERR_INVALID;
    }
    *seen |= 1u << i;
    if (i < 3) {
        *texts[i] = equals + 1;
    } else if (i == 3 && equals[1]) {
        if (text_parse_duration(equals + 1, &ttl_ns) != 0 || ttl_ns < 0) {
            buf_printf(why, "ttl=%s is not a valid duration, such as 5m",
                       equals + 1);
            return ERR_INVALID;
        }
        c->ttl_s = (uint64_t)ttl_ns / 1000000000;
    }
    return 0;
}

int auth_tokens_parse(const char *text, struct auth_tokens *ret_tokens,
                      struct buf *why)
{
    struct jwt_config c = {.ttl_s = TOKEN_TTL_S};
    struct auth_tokens t = {0};
    uint32_t seen = 0;
    int err = 0;
    char *copy = mem_printf("%s", text), *rest = copy;
    const char *kind = strsep(&rest, ",");
    while (err == 0 && rest) {
        err = read_option(&c, strsep(&rest, ","), &seen, why);
    }
    if (err == 0 && strcmp(kind, "jwt") == 0) {
        t.kind = AUTH_SIGNED;
        err = jwt_new(&c, &t.jwt, why);
    } else if (err == 0 && *kind == '\0') {
        t.kind = AUTH_NONE;
    } else if (err == 0 && strcmp(kind, "simple") != 0) {
        buf_printf(why, "unknown token type %s; must be simple or jwt", kind);
        err = ERR_INVALID;
    }
    free(copy);
    if (err == 0) {
        *ret_tokens = t;
    }
    return err;
}
