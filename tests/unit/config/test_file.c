#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../test.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/rng.h"
#include "config/internal.h"
#include "server/server.h"

static struct config c;
static struct buf why;

static int setup(void **state)
{
    c = (struct config){0};
    buf_init(&why, CONFIG_WHY_MAX);
    config_set_defaults(&c);
    log_setup(LOG_LEVEL_FATAL, LOG_JSON, STDERR_FILENO);
    return 0;
}

static int teardown(void **state)
{
    config_release(&c);
    buf_release(&why);
    return 0;
}

static int read_bytes(const void *data, size_t size)
{
    char name[] = "config.XXXXXX";
    int fd = mkstemp(name);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, data, size), (ssize_t)size);
    close(fd);
    why.size = 0;
    int err = config_read_file(&c, name, &why);
    unlink(name);
    buf_append_byte(&why, '\0');
    return err;
}

static void take(const char *yaml)
{
    int err = read_bytes(yaml, strlen(yaml));
    assert_string_equal((const char *)why.data, "");
    assert_int_equal(err, 0);
}

static void refuse(const char *yaml, const char *text)
{
    assert_int_equal(read_bytes(yaml, strlen(yaml)), ERR_INVALID);
    if (strstr((const char *)why.data, text) == NULL) {
        assert_string_equal((const char *)why.data, text);
    }
}

/* Long values are read in quotes and plain. The error for a wrong value has all
 * of it. A list that aliases make too long is refused. */
static void long_values(void **state)
{
    enum { SIZE = 100000 };
    struct buf yaml = BUF_INIT(1 << 20);
    char *name = mem_zalloc(SIZE + 1);
    memset(name, 'n', SIZE);
    static const char *const forms[] = {"name: %s\n", "name: \"%s\"\n"};
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        yaml.size = 0;
        buf_append(&yaml, forms[i], strcspn(forms[i], "%"));
        buf_append(&yaml, name, SIZE);
        buf_append_str(&yaml, strchr(forms[i], '%') + 2);
        take(buf_text(&yaml));
        assert_string_equal(c.name, name);
    }
    yaml.size = 0;
    buf_printf(&yaml, "heartbeat-interval: %s", name);
    refuse(buf_text(&yaml), name);
    yaml.size = 0;
    buf_printf(&yaml, "data-dir: &a \"%s\"\ncors: [*a", name);
    for (int i = 0; i < 20; i++) {
        buf_append_str(&yaml, ", *a");
    }
    buf_append_str(&yaml, "]\n");
    refuse(buf_text(&yaml), "the cors list is too long");
    buf_release(&yaml);
    free(name);
}

/* A node that took a list for an unset data-dir would start without its data.
 */
static void lists_and_maps_are_no_values(void **state)
{
    static const char *const lists[] = {"[]",    "[a]",      "[a, b]",
                                        "[[a]]", "[{a: b}]", "*list"};
    static const char *const list_flags[] = {"initial-cluster",
                                             "log-outputs",
                                             "cipher-suites",
                                             "cors",
                                             "host-whitelist",
                                             "client-cert-allowed-hostname",
                                             "peer-cert-allowed-hostname",
                                             "peer-cert-allowed-cn",
                                             "discovery-endpoints",
                                             "audit-log-methods",
                                             "audit-log-prefix"};
    char text[300], reason[100];
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *f = &flag_table[i];
        if (f->use != FLAG_WORKS || f->is_lenient) {
            snprintf(text, sizeof text, "%s: {a: b}\n", f->name);
            take(text);
            continue;
        }
        bool is_list = f->type == FLAG_URLS || f->type == FLAG_GATES;
        for (size_t k = 0; k < sizeof list_flags / sizeof *list_flags; k++) {
            is_list = is_list || strcmp(f->name, list_flags[k]) == 0;
        }
        snprintf(text, sizeof text, "map: &map {a: b}\n%s: *map\n", f->name);
        snprintf(reason, sizeof reason,
                 "%s is a map, but must be a single value", f->name);
        refuse(text, reason);
        for (size_t k = 0; k < sizeof lists / sizeof *lists; k++) {
            snprintf(text, sizeof text, "list: &list [a, b]\n%s: %s\n", f->name,
                     lists[k]);
            snprintf(reason, sizeof reason,
                     "%s is a list, but must be a single value", f->name);
            if (!is_list) {
                refuse(text, reason);
            }
        }
        snprintf(text, sizeof text, "%s: [[a]]\n", f->name);
        refuse(text, f->name);
        snprintf(text, sizeof text, "%s: [{a: b}]\n", f->name);
        refuse(text, f->name);
        snprintf(text, sizeof text, "%s: [~]\n", f->name);
        refuse(text, f->name);
    }
    take("peer-transport-security: {allowed-cn: [a, b]}\n"
         "listen-client-urls: [http://127.0.0.1:1, http://127.0.0.1:2]\n");
    assert_string_equal(c.peer_tls.allowed_cn, "a,b");
    assert_int_equal(c.listen_client_urls.count, 2);
}

static void truth_in_every_spelling(void **state)
{
    static const char *const yes[] = {"y",    "Yes", "ON",       "on",
                                      "True", "1",   "\"true\"", "TRUE"};
    static const char *const no[] = {"n", "no", "Off", "False", "0", "'false'"};
    char text[64];
    for (size_t i = 0; i < sizeof yes / sizeof *yes; i++) {
        c.pre_vote = false;
        snprintf(text, sizeof text, "pre-vote: %s\n", yes[i]);
        take(text);
        assert_true(c.pre_vote);
    }
    for (size_t i = 0; i < sizeof no / sizeof *no; i++) {
        c.pre_vote = true;
        snprintf(text, sizeof text, "pre-vote: %s\n", no[i]);
        take(text);
        assert_false(c.pre_vote);
    }
    refuse("pre-vote: maybe\n", "invalid value \"maybe\" for pre-vote");
    refuse("pre-vote: 'yes'\n", "invalid value \"yes\" for pre-vote");
}

static void numbers_in_every_spelling(void **state)
{
    static const struct {
        const char *text;
        int64_t value;
    } rows[] = {{"8.589934592e+09", 8589934592},
                {"8589934592.0", 8589934592},
                {"8_589_934_592", 8589934592},
                {"010", 8},
                {"0x10", 16},
                {"0b11", 3},
                {"+5", 5},
                {"-1", -1},
                {"1E3", 1000},
                {"'7'", 7}};
    char text[64];
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        snprintf(text, sizeof text, "quota-backend-bytes: %s\n", rows[i].text);
        take(text);
        assert_int_equal(c.quota_backend_bytes, rows[i].value);
    }
    take("corrupt-check-time: 5e9\n");
    assert_int_equal(c.corrupt_check_time_ns, 5000000000);
    refuse("quota-backend-bytes: 8.5\n", "invalid value \"8.5\"");
    refuse("quota-backend-bytes: 1e30\n", "invalid value \"1e30\"");
    refuse("quota-backend-bytes: .inf\n", "invalid value \".inf\"");
    refuse("snapshot-count: -1\n", "invalid value \"-1\"");
    refuse("corrupt-check-time: 5s\n", "integers, in nanoseconds");
}

static void nothing_leaves_the_default(void **state)
{
    static const char *const nothing[] = {"", "~", "null", "Null", "NULL"};
    char text[200];
    for (size_t i = 0; i < sizeof nothing / sizeof *nothing; i++) {
        snprintf(text, sizeof text,
                 "name: %s\ndata-dir: %s\npre-vote: %s\nsnapshot-count: %s\n"
                 "client-transport-security: %s\n",
                 nothing[i], nothing[i], nothing[i], nothing[i], nothing[i]);
        take(text);
        assert_string_equal(c.name, "default");
        assert_string_equal(c.data_dir, "");
        assert_true(c.pre_vote);
        assert_int_equal(c.snapshot_count, 10000);
    }
    take("name: 'null'\ndata-dir: \"~\"\n");
    assert_string_equal(c.name, "null");
    assert_string_equal(c.data_dir, "~");
    /* Ids are derived from the token, so an empty one is a valid value. */
    take("initial-cluster-token: ''\n");
    assert_string_equal(c.initial_cluster_token, "");
}

static void text_is_taken_as_it_is_written(void **state)
{
    take("name: 010\nauto-compaction-retention: 1\n");
    assert_string_equal(c.name, "010");
    assert_string_equal(c.auto_compaction_retention, "1");
    take("name: 2001-01-01\nlog-outputs: [stdout, stderr]\n");
    assert_string_equal(c.name, "2001-01-01");
    assert_string_equal(c.log_outputs, "stdout,stderr");
}

static void keys_in_any_case_and_maps_that_are_merged(void **state)
{
    take("Name: a\nSnapshot-Count: 5\n");
    assert_string_equal(c.name, "a");
    assert_int_equal(c.snapshot_count, 5);
    take("base: &base\n  name: m\n  snapshot-count: 6\n"
         "snapshot-count: 7\n<<: *base\n");
    assert_string_equal(c.name, "m");
    assert_int_equal(c.snapshot_count, 7);
    take("other: &other {name: n}\n<<: [*other, {name: x, pre-vote: no}]\n");
    assert_string_equal(c.name, "n");
    assert_false(c.pre_vote);
    refuse("<<: 5\n", "map merge requires map or sequence of maps");
    take("name: first\n---\nname: second\n");
    assert_string_equal(c.name, "first");
}

static void sections_down_to_the_last_key(void **state)
{
    take("discovery-config:\n  secure:\n    cacert: /ca.pem\n");
    assert_string_equal(config_text(&c, "discovery-cacert"), "/ca.pem");
    refuse("client-transport-security: 5\n", "is not a map");
    refuse("name: {a: b}\n", "name is a map, but must be a single value");
    refuse("a: &a\n  <<: *a\n<<: *a\n", "");
}

/* Keys and values of etcd's sample configuration file. */
static void the_sample_of_etcd(void **state)
{
    take("name: 'default'\ndata-dir:\nwal-dir:\nsnapshot-count: 10000\n"
         "heartbeat-interval: 100\nelection-timeout: 1000\n"
         "quota-backend-bytes: 0\n"
         "listen-peer-urls: http://localhost:2380\n"
         "listen-client-urls: http://localhost:2379\n"
         "max-snapshots: 5\nmax-wals: 5\ncors:\n"
         "initial-advertise-peer-urls: http://localhost:2380\n"
         "advertise-client-urls: http://localhost:2379\n"
         "discovery:\ndiscovery-fallback: 'proxy'\ndiscovery-proxy:\n"
         "discovery-srv:\ninitial-cluster:\n"
         "initial-cluster-token: 'etcd-cluster'\n"
         "initial-cluster-state: 'new'\nstrict-reconfig-check: false\n"
         "enable-pprof: true\nproxy: 'off'\nproxy-failure-wait: 5000\n"
         "client-transport-security:\n  cert-file:\n  key-file:\n"
         "  client-cert-auth: false\n  trusted-ca-file:\n  auto-tls: false\n"
         "peer-transport-security:\n  cert-file:\n  key-file:\n"
         "  client-cert-auth: false\n  trusted-ca-file:\n  auto-tls: false\n"
         "self-signed-cert-validity: 1\nlog-level: debug\nlogger: zap\n"
         "log-outputs: [stderr]\nforce-new-cluster: false\n"
         "auto-compaction-mode: periodic\n"
         "auto-compaction-retention: \"1\"\n"
         "cipher-suites: [\n  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,\n"
         "  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384\n]\n"
         "tls-min-version: 'TLS1.2'\ntls-max-version: 'TLS1.3'\n");
    int err = config_verify(&c, &why);
    buf_append_byte(&why, '\0');
    assert_int_equal(err, 0);
    assert_string_equal(c.log_level, "debug");
    assert_int_equal(c.compact_period_ms, 3600000);
}

/* Encodings and line ends of Windows, editors and shells. */
static void a_file_in_every_encoding(void **state)
{
    static const char marked[] = "\xef\xbb\xbfname: b\r\npre-vote: no\r\n";
    take(marked);
    assert_string_equal(c.name, "b");
    assert_false(c.pre_vote);
    uint8_t wide[64] = {0xff, 0xfe};
    const char *plain = "name: w\r\n";
    size_t n = strlen(plain);
    for (size_t i = 0; i < n; i++) {
        wide[2 + 2 * i] = (uint8_t)plain[i];
    }
    assert_int_equal(read_bytes(wide, 2 + 2 * n), 0);
    assert_string_equal(c.name, "w");
    /* UTF-16 without a byte order mark is not recognized. */
    assert_int_equal(read_bytes(wide + 2, 2 * n), ERR_INVALID);
    assert_non_null(strstr((const char *)why.data, "save the file as UTF-8"));
    refuse("name: caf\xe9\n", "save the file as UTF-8");
    take("");
    take("# nothing\n");
    refuse("name:\u00a0a\n", "non-breaking spaces");
    refuse("\tname: a\n", "found a tab; YAML must be indented with spaces");
    refuse("socket-options:\n\treuse-port: true\n", "line 2");
    refuse("socket-options:\n\treuse-port: true\n",
           "found a tab; YAML must be indented with spaces");
}

/* A broken file is refused, and has no other effect. */
static void broken_files(void **state)
{
    static const char sample[] =
        "name: n\nlog-outputs: [stdout, stderr]\n<<: &a {pre-vote: on}\n"
        "quota-backend-bytes: 1e9\nlisten-client-urls: http://127.0.0.1:1\n"
        "client-transport-security:\n  cert-file: \"x\"\n";
    struct rng rng = {.state = 7};
    for (int run = 0; run < 2000; run++) {
        char text[sizeof sample];
        memcpy(text, sample, sizeof sample);
        for (uint64_t i = 0; i <= rng_next(&rng) % 6; i++) {
            text[rng_next(&rng) % (sizeof sample - 1)] =
                "\n\t :{}[]*&<-'\"#~0e\xff"[rng_next(&rng) % 18];
        }
        int err = read_bytes(text, sizeof sample - 1);
        assert_int_equal(err != 0, why.size > 1);
    }
}

/* A list in a list in a list ... */
static void brackets(void **state)
{
    char yaml[2100] = "";
    for (int depth = 999; depth <= 1001; depth++) {
        snprintf(yaml, sizeof yaml, "name: ");
        memset(yaml + 6, '[', (size_t)depth);
        memset(yaml + 6 + depth, ']', (size_t)depth);
        yaml[6 + 2 * depth] = 0;
        refuse(yaml, depth > 1000
                         ? "brackets are nested more than 1000 levels deep"
                         : "name");
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(long_values),
        TEST(lists_and_maps_are_no_values),
        TEST(truth_in_every_spelling),
        TEST(numbers_in_every_spelling),
        TEST(nothing_leaves_the_default),
        TEST(text_is_taken_as_it_is_written),
        TEST(keys_in_any_case_and_maps_that_are_merged),
        TEST(sections_down_to_the_last_key),
        TEST(the_sample_of_etcd),
        TEST(a_file_in_every_encoding),
        TEST(broken_files),
        TEST(brackets),
    };
    server_add_features();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
