/* The command line of a node as a whole. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../test.h"
#include "base/buf.h"
#include "base/mem.h"
#include "config/config.h"
#include "server/server.h"

/* A very long name is accepted, logged and stored without truncation. */
static void long_arguments(void **state)
{
    enum { SIZE = 50000 };
    char *name = mem_zalloc(SIZE + 1);
    memset(name, 'n', SIZE);
    char *argv[] = {"cofre", "--log-outputs=load.log", "--name", name, NULL};
    struct config c;
    int status = -1;
    assert_int_equal(config_load(4, argv, &c, &status), CONFIG_RUN);
    assert_string_equal(c.name, name);
    assert_non_null(strstr(c.initial_cluster, name));
    config_release(&c);
    FILE *log = fopen("load.log", "r");
    assert_non_null(log);
    char *line = NULL;
    size_t room = 0;
    bool is_whole = false;
    while (getline(&line, &room, log) > 0) {
        is_whole = is_whole || (strstr(line, "Running") && strstr(line, name) &&
                                strstr(line, "\"]"));
    }
    assert_true(is_whole);
    free(line);
    fclose(log);
    unlink("load.log");
    free(name);
}

/* ---- TLS at the default URLs ---- */

static const struct tls_setting {
    const char *flag;
    const char *value;
    bool is_peer;
    /* the flags give or create a certificate; otherwise https:// URLs are
     * refused */
    bool has_pair;
} tls_settings[] = {
    {"cert-file", "a.pem", false, true},
    {"key-file", "a.key", false, true},
    {"auto-tls", "true", false, true},
    {"trusted-ca-file", "ca.pem", false, false},
    {"client-cert-auth", "true", false, false},
    {"client-crl-file", "a.crl", false, false},
    {"client-cert-allowed-hostname", "a", false, false},
    {"peer-cert-file", "a.pem", true, true},
    {"peer-key-file", "a.key", true, true},
    {"peer-auto-tls", "true", true, true},
    {"peer-trusted-ca-file", "ca.pem", true, false},
    {"peer-client-cert-auth", "true", true, false},
    {"peer-crl-file", "a.crl", true, false},
    {"peer-cert-allowed-hostname", "a", true, false},
    {"peer-cert-allowed-cn", "a", true, false},
};
enum { TLS_SETTINGS = sizeof tls_settings / sizeof *tls_settings };

/* The side of the setting has https:// URLs or keeps the node from starting;
 * the other side stays as it is. */
static void check_sides(int argc, char **argv, const struct tls_setting *s)
{
    struct config c;
    int status = -1;
    enum config_action action = config_load(argc, argv, &c, &status);
    assert_int_equal(action, s->has_pair ? CONFIG_RUN : CONFIG_EXIT);
    const char *clients =
        s->is_peer ? "http://localhost:2379" : "https://localhost:2379";
    const char *members =
        s->is_peer ? "https://localhost:2380" : "http://localhost:2380";
    assert_string_equal(c.listen_client_urls.urls[0], clients);
    assert_string_equal(c.advertise_client_urls.urls[0], clients);
    assert_string_equal(c.listen_peer_urls.urls[0], members);
    assert_string_equal(c.initial_advertise_peer_urls.urls[0], members);
    config_release(&c);
}

static void default_urls_follow_each_flag(void **state)
{
    for (size_t i = 0; i < TLS_SETTINGS; i++) {
        const struct tls_setting *s = &tls_settings[i];
        bool is_switch = strcmp(s->value, "true") == 0;
        char *whole = mem_printf("--%s=%s", s->flag, s->value);
        char *name = mem_printf("-%s", s->flag), *value = mem_strdup(s->value);
        char *before[] = {"cofre", whole, "--ui", "read", NULL};
        char *between[] = {"cofre", "--pre-vote", whole, "--ui", "read", NULL};
        char *behind[] = {
            "cofre", "--ui", "read", name, is_switch ? NULL : value, NULL};
        check_sides(4, before, s);
        check_sides(5, between, s);
        check_sides(is_switch ? 4 : 5, behind, s);
        free(whole);
        free(name);
        free(value);
    }
}

static void default_urls_follow_each_variable(void **state)
{
    char *argv[] = {"cofre", NULL};
    for (size_t i = 0; i < TLS_SETTINGS; i++) {
        char *name = mem_printf("ETCD_%s", tls_settings[i].flag);
        for (char *p = name; *p; p++) {
            *p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
        }
        setenv(name, tls_settings[i].value, true);
        check_sides(1, argv, &tls_settings[i]);
        unsetenv(name);
        free(name);
    }
}

static void default_urls_follow_the_file(void **state)
{
    static const struct tls_setting sides[] = {{.is_peer = false},
                                               {.is_peer = true}};
    char *argv[] = {"cofre", "--config-file=tls.yml", NULL};
    for (int i = 0; i < 2; i++) {
        for (int has_pair = 0; has_pair < 2; has_pair++) {
            FILE *file = fopen("tls.yml", "w");
            assert_non_null(file);
            fprintf(file, "%s-transport-security:\n  %s: true\n",
                    sides[i].is_peer ? "peer" : "client",
                    has_pair ? "auto-tls" : "client-cert-auth");
            fclose(file);
            struct tls_setting s = sides[i];
            s.has_pair = has_pair;
            check_sides(2, argv, &s);
        }
    }
    unlink("tls.yml");
}

/* Explicit http:// URLs are used, with a warning, as in etcd. */
static void given_urls_stay(void **state)
{
    char *argv[] = {"cofre",
                    "--cert-file=a.pem",
                    "--peer-auto-tls",
                    "--trusted-ca-file=ca.pem",
                    "--listen-client-urls=http://localhost:2379",
                    "--advertise-client-urls=http://localhost:2379",
                    "--listen-peer-urls=http://localhost:2380",
                    NULL};
    struct config c;
    int status = -1;
    assert_int_equal(config_load(7, argv, &c, &status), CONFIG_RUN);
    assert_string_equal(c.listen_client_urls.urls[0], "http://localhost:2379");
    assert_string_equal(c.listen_peer_urls.urls[0], "http://localhost:2380");
    config_release(&c);
    /* An explicit --initial-cluster has the node's URL, so the advertised one
     * stays. */
    char *listed[] = {"cofre", "--peer-auto-tls",
                      "--initial-cluster=default=http://localhost:2380", NULL};
    assert_int_equal(config_load(3, listed, &c, &status), CONFIG_RUN);
    assert_string_equal(c.listen_peer_urls.urls[0], "https://localhost:2380");
    assert_string_equal(c.initial_advertise_peer_urls.urls[0],
                        "http://localhost:2380");
    config_release(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(long_arguments),
        cmocka_unit_test(default_urls_follow_each_flag),
        cmocka_unit_test(default_urls_follow_each_variable),
        cmocka_unit_test(default_urls_follow_the_file),
        cmocka_unit_test(given_urls_stay),
    };
    server_add_features();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
