/* Connects to three members with TLS and a user, then writes and reads a key.
 */
#include <cofre.h>
#include <stdio.h>

int main(void)
{
    struct cofre *c;
    struct cofre_reply *r;
    const struct cofre_config config = {
        .endpoints =
            "https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379",
        .ca_file =
            "/etc/cofre/ca.pem", /* the CA of the servers' certificates */
        .user = "app",
        .password = "secret",
        .call_timeout_ms = 10000,
    };
    if (cofre_open(&config, &c)) {
        fprintf(stderr, "%s\n", cofre_open_error());
        return 1;
    }
    if (cofre_put(c, COFRE_STR("app/greeting"), COFRE_STR("hello"), NULL,
                  NULL) ||
        cofre_get(c, COFRE_STR("app/greeting"), NULL, &r)) {
        fprintf(stderr, "%s\n", cofre_error_text(c));
        cofre_close(c);
        return 1;
    }
    struct cofre_bytes value = cofre_reply_kv(r, 0).value;
    printf("%.*s\n", (int)value.size, (const char *)value.data);
    cofre_reply_free(r);
    cofre_close(c);
}
