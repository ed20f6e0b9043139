/* The cluster version, and the etcd release that a member follows. */
#include "../test.h"
#include "server/membership/versions.h"

static struct version_report etcd(const char *server, const char *cluster)
{
    return (struct version_report){.server = version_parse(server),
                                   .cluster = version_parse(cluster)};
}

/* A cofre node in a cluster with an inherited version. */
static struct version_report follower_of(const char *followed)
{
    struct version_report r = etcd(ETCD_VERSION, "3.5.0");
    r.can_follow = true;
    r.followed = version_parse(followed);
    return r;
}

static const struct version_report silent;

#define TWO(a, b)                          \
    (struct version_reports)               \
    {                                      \
        (struct version_report[]){a, b}, 2 \
    }

static void decides(struct version_reports reports, const char *cluster,
                    const char *followed, const char *expected)
{
    struct version to = versions_decide(reports, version_parse(cluster),
                                        version_parse(followed));
    assert_string_equal(version_format(to).text, expected);
}

static void follows(struct version_reports reports, const char *before,
                    const char *expected)
{
    struct version to =
        versions_choose_followed(reports, version_parse(before));
    assert_string_equal(version_format(to).text, expected);
}

static void versions_have_three_numbers(void **state)
{
    static const char *const invalid[] = {"3.7", "3.7.1x", "not_decided", "",
                                          NULL};
    assert_string_equal(version_format(version_parse("3.7.1")).text, "3.7.1");
    assert_string_equal(version_format(version_parse("3.10.0-rc.1")).text,
                        "3.10.0");
    assert_true(
        version_is_less(version_parse("3.5.9"), version_parse("3.5.10")));
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        assert_false(version_is_known(version_parse(invalid[i])));
    }
}

static void a_new_cluster_gets_the_lowest_version(void **state)
{
    struct version_report own = etcd(ETCD_VERSION, NULL);
    decides(TWO(own, own), NULL, NULL, "3.7.0");
    decides(TWO(own, etcd("3.6.5", NULL)), NULL, "3.6.5", "3.6.0");
    decides(TWO(own, silent), NULL, NULL, "3.0.0");
    decides(TWO(own, silent), "3.0.0", NULL, "");
    decides(TWO(own, own), "3.0.0", NULL, "3.7.0");
    decides(TWO(own, etcd("3.6.5", NULL)), "3.7.0", NULL, "");
}

static void an_inherited_version_stays(void **state)
{
    struct version_report own = follower_of("3.5.21");
    decides(TWO(own, own), "3.5.0", "3.5.21", "");
    decides(TWO(own, own), "3.5.0", NULL, "");
    decides(TWO(own, etcd("3.6.5", "3.5.0")), "3.5.0", "3.6.5", "");
    decides(TWO(own, own), "3.6.0", "3.7.4", "");
    /* After a restore. */
    decides(TWO(own, own), NULL, "3.6.5", "3.6.0");
    decides(TWO(own, silent), NULL, "3.5.21", "3.5.0");
}

static void version_3_4_becomes_3_5(void **state)
{
    struct version_report own = follower_of(NULL);
    decides(TWO(own, own), "3.4.0", NULL, "3.5.0");
    decides(TWO(own, own), "3.4.0", "3.4.23", "3.5.0");
    decides(TWO(own, silent), "3.4.0", NULL, "");
    decides(TWO(own, etcd("3.4.23", "3.4.0")), "3.4.0", "3.4.23", "");
}

static void a_member_follows_the_newest_release(void **state)
{
    struct version_report old = etcd("3.5.9", "3.5.0");
    struct version_report new = etcd("3.5.37", "3.5.0");
    follows(TWO(new, old), NULL, "3.5.37");
    follows(TWO(silent, old), NULL, "3.5.9");
    follows(TWO(silent, new), "3.5.9", "3.5.37");
    follows(TWO(silent, old), "3.5.37", "3.5.37");
    follows(TWO(follower_of("3.5.37"), old), "3.5.37", "3.5.9");
    follows(TWO(follower_of("3.5.37"), silent), "3.5.9", "3.5.9");
    /* etcd 3.7, or an older cofre. */
    follows(TWO(old, etcd("3.7.4", "3.5.0")), "3.5.9", "3.7.4");
    follows(TWO(silent, etcd("3.7.4", "3.5.0")), "3.5.9", "3.7.4");
}

static void without_etcd_the_members_agree_on_one_release(void **state)
{
    follows(TWO(follower_of("3.5.37"), silent), NULL, "3.5.37");
    follows(TWO(follower_of("3.5.37"), follower_of(NULL)), "3.5.9", "3.5.37");
    follows(TWO(follower_of("3.5.9"), follower_of(NULL)), "3.5.37", "3.5.37");
    follows(TWO(follower_of(NULL), follower_of(NULL)), NULL, "");
    /* A node that is joining, and one that has applied the finalization. */
    follows(TWO(etcd("3.7.4", NULL), etcd("3.7.4", "3.7.0")), "3.5.9", "3.5.9");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(versions_have_three_numbers),
        cmocka_unit_test(a_new_cluster_gets_the_lowest_version),
        cmocka_unit_test(an_inherited_version_stays),
        cmocka_unit_test(version_3_4_becomes_3_5),
        cmocka_unit_test(a_member_follows_the_newest_release),
        cmocka_unit_test(without_etcd_the_members_agree_on_one_release),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
