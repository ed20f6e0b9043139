#include <arpa/inet.h>

#include "../test.h"
#include "base/address.h"
#include "base/rng.h"

static void urls_are_compared_by_what_they_address(void **state)
{
    static const struct {
        const char *a, *b;
        bool is_place, is_url;
    } rows[] = {
        {"http://[::1]:1", "http://[0:0:0:0:0:0:0:1]:1", true, true},
        {"http://[::FFFF:10.0.0.1]:1", "http://10.0.0.1:01", true, true},
        {"http://Node.Example.:1", "HTTP://node.example:1", true, true},
        {"http://a:1", "https://A:1", true, false},
        {"a:1", "http://a:1", true, false},
        {"http://a:1", "http://a:2", false, false},
        {"http://a:1", "http://ab:1", false, false},
        {"http://10.0.0.1:1", "http://[::10.0.0.1]:1", false, false},
        {"http://localhost:1", "http://127.0.0.1:1", false, false},
        {"unix://a:1", "unix://a:1", true, true},
        {"unix://a:1", "unix://A:1", false, false},
        {"http://[:1", "http://]:1", false, false},
        {"", ":", false, false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(address_place_equal(rows[i].a, rows[i].b),
                         rows[i].is_place);
        assert_int_equal(address_url_equal(rows[i].b, rows[i].a),
                         rows[i].is_url);
    }
}

static void every_spelling_of_an_address_is_equal(void **state)
{
    struct rng rng = {1};
    for (int i = 0; i < 10000; i++) {
        uint16_t groups[8];
        char shortest[INET6_ADDRSTRLEN], full[INET6_ADDRSTRLEN];
        for (int k = 0; k < 8; k++) {
            groups[k] = rng_next(&rng) % 2 ? 0 : (uint16_t)rng_next(&rng);
            snprintf(full + 5 * k, 6, "%04X:", ntohs(groups[k]));
        }
        full[39] = '\0';
        inet_ntop(AF_INET6, groups, shortest, sizeof shortest);
        assert_true(address_host_equal(shortest, full));
        full[38] = full[38] == '0' ? '1' : '0';
        assert_false(address_host_equal(shortest, full));
    }
}

static void wildcards_and_loopback_have_several_spellings(void **state)
{
    assert_true(address_host_is_any("0:0::0"));
    assert_false(address_host_is_any("::1"));
    assert_true(address_host_is_loopback("::ffff:127.0.0.2"));
    assert_true(address_host_is_loopback("LOCALHOST."));
    assert_false(address_host_is_loopback("128.0.0.1"));
}

static void lists_match_in_any_order(void **state)
{
    char a[] = "http://a:1", upper_a[] = "http://A:1", b[] = "http://b:1";
    char *first[] = {a, b}, *second[] = {b, upper_a}, *twice[] = {a, upper_a};
    assert_true(address_urls_match(first, 2, second, 2, address_url_equal));
    assert_false(address_urls_match(first, 2, twice, 2, address_url_equal));
    assert_false(address_urls_match(twice, 2, first, 2, address_url_equal));
    assert_false(address_urls_match(first, 1, first, 2, address_url_equal));
}

static void assert_ip(const char *remote, const char *ip)
{
    assert_true(slice_eq_str(address_strip_port(slice_str(remote)), ip));
}

static void the_ip_address_of_a_client_has_no_port(void **state)
{
    assert_ip("10.0.0.1:4711", "10.0.0.1");
    assert_ip("[fe80::1]:4711", "fe80::1");
    assert_ip("/run/cofre:2379", "");
    assert_ip("", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(urls_are_compared_by_what_they_address),
        cmocka_unit_test(every_spelling_of_an_address_is_equal),
        cmocka_unit_test(wildcards_and_loopback_have_several_spellings),
        cmocka_unit_test(lists_match_in_any_order),
        cmocka_unit_test(the_ip_address_of_a_client_has_no_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
