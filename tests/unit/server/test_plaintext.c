/* When a peer port accepts plaintext, and which URLs a member publishes. */
#include "../test.h"

#include "findings/findings.h"
#include "server/member/node.h"
#include "server/peers/plaintext.h"

static char plain[] = "http://a:1", secure[] = "https://a:1";
static char plain_moved[] = "http://b:1", secure_moved[] = "https://b:1";

static void only_own_url_or_flag_opens_the_port(void **state)
{
    static const struct {
        char *own, *other;
        bool allows, has_member_cert_auth, is_accepted;
    } rows[] = {
        {secure, secure_moved, false, false, false},
        {secure, plain_moved, false, false, false},
        {plain, secure_moved, false, false, true},
        {secure, plain_moved, true, false, true},
        {secure, secure_moved, true, false, false},
        {plain, plain_moved, true, true, false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct config c = {.peer_allow_plaintext = rows[i].allows,
                                 .member_cert_auth =
                                     rows[i].has_member_cert_auth};
        char *urls[] = {rows[i].own, rows[i].other};
        struct members ms = {0};
        for (uint64_t k = 0; k < 2; k++) {
            members_put(&ms, &(struct member){.id = k + 1,
                                              .name = "m",
                                              .peer_urls = &urls[k],
                                              .peer_url_count = 1});
        }
        assert_int_equal(plaintext_is_accepted(&c, &ms, 1, false),
                         rows[i].is_accepted);
        members_release(&ms);
    }
}

static void rollback_needs_a_changed_url_and_the_flag(void **state)
{
    static const struct {
        const char *url;
        bool allows, is_rollback;
    } steps[] = {
        {plain, true, false}, /* it has missed the switch to TLS */
        {secure, true, false},
        {plain, false, false}, /* an older version with a stale flag */
        {plain, true, true},
        {secure, true, false},
    };
    struct plaintext_rollback r = {0};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        Pbf__Report report = {.allows_plaintext = steps[i].allows};
        struct survey_member m = {
            .id = 2, .peer_url = steps[i].url, .report = &report};
        plaintext_watch_rollback(
            &r, &(struct survey_view){.members = &m, .member_count = 1});
        assert_int_equal(r.is_under_way, steps[i].is_rollback);
    }
}

static void stale_flag_keeps_https(void **state)
{
    static const struct {
        char *listed, *advertised, *listens;
        bool allows;
        const char *chosen;
    } rows[] = {
        {secure, plain, secure, false, secure},
        {secure, plain, plain, false, secure},
        {secure, plain_moved, secure, false, secure_moved},
        {secure, plain, secure, true, secure},
        {secure, plain, plain, true, plain},
        {plain, plain, secure, false, secure},
        {plain, secure, secure, false, secure},
        {plain, plain_moved, plain, false, plain_moved},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct config c = {
            .initial_advertise_peer_urls = {.urls = {rows[i].advertised},
                                            .count = 1},
            .listen_peer_urls = {.urls = {rows[i].listens}, .count = 1},
            .peer_allow_plaintext = rows[i].allows};
        char *listed = rows[i].listed;
        struct member own = plaintext_choose_urls(
            &c, &(struct member){.peer_urls = &listed, .peer_url_count = 1});
        assert_int_equal(own.peer_url_count, 1);
        assert_string_equal(own.peer_urls[0], rows[i].chosen);
        member_release(&own);
    }
}

static void absent_minority_does_not_delay_tls(void **state)
{
    struct plaintext_poll poll = {.voter_count = 3, .tls_voter_count = 1};
    assert_false(plaintext_may_end(&poll));
    poll.tls_voter_count = 2;
    assert_true(plaintext_may_end(&poll));
    poll.plain_count = 1;
    assert_false(plaintext_may_end(&poll));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_own_url_or_flag_opens_the_port),
        cmocka_unit_test(rollback_needs_a_changed_url_and_the_flag),
        cmocka_unit_test(stale_flag_keeps_https),
        cmocka_unit_test(absent_minority_does_not_delay_tls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
