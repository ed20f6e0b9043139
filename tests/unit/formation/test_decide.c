/* Each decision once. The first two columns of the table in
 * docs/reference/discovery.md are the texts of `rows`;
 * tests/e2e/checkout/architecture.bats compares them.
 */
#include <stdlib.h>

#include "../test.h"
#include "base/err.h"
#include "base/mem.h"
#include "formation/formation.h"

enum { HOSTS = 3, SELF = 1 };

static char expects[] = "token: a=a:1 b=b:1 c=c:1";
static char other_list[] = "token: a=a:1 b=b:1";

struct situation {
    struct members expected;
    struct formation f;
    struct formation_report reports[HOSTS];
    struct formation_report own; /* with data */
};

static void put(struct members *ms, uint64_t id, const char *name,
                const char *url, bool has_run)
{
    char *urls[] = {(char *)(uintptr_t)url};
    members_put(ms, &(struct member){.id = id,
                                     .name = (char *)(uintptr_t)name,
                                     .peer_urls = urls,
                                     .peer_url_count = 1,
                                     .client_urls = urls,
                                     .client_url_count = has_run});
}

static struct formation_report member_report(uint64_t id)
{
    struct formation_report r = {.state = FORMATION_MEMBER,
                                 .process = id,
                                 .volume = id,
                                 .member_id = id,
                                 .members.cluster_id = 9,
                                 .has_leader = true};
    put(&r.members, 11, "a", "http://a:1", true);
    put(&r.members, 13, "c", "http://c:1", true);
    return r;
}

/* Host b of a, b and c, without data. The others wait as well. */
static void begin(struct situation *s)
{
    static const char *const names[HOSTS] = {"a", "b", "c"};
    *s = (struct situation){.expected.cluster_id = 9};
    for (uint64_t i = 0; i < HOSTS; i++) {
        char url[32];
        snprintf(url, sizeof url, "http://%s:1", names[i]);
        put(&s->expected, i + 1, names[i], url, false);
        s->reports[i] = (struct formation_report){.state = FORMATION_WAITING,
                                                  .process = i + 1,
                                                  .volume = i + 1,
                                                  .expects = expects};
        s->reports[i].bootstrap_members =
            (struct formation_volumes){.list = {1, 2, 3}, .count = HOSTS};
    }
    s->f = (struct formation){.expected = &s->expected,
                              .self = &s->expected.list[SELF],
                              .expects = expects,
                              .volume = SELF + 1};
}

static void others_are_members(struct situation *s)
{
    s->reports[0] = member_report(11);
    s->reports[2] = member_report(13);
}

static void end(struct situation *s)
{
    for (int i = 0; i < HOSTS; i++) {
        members_release(&s->reports[i].members);
    }
    members_release(&s->own.members);
    members_release(&s->expected);
}

/* ---- hosts without data ---- */

static void all_wait(struct situation *s)
{
}

static void never_ran(struct situation *s)
{
    others_are_members(s);
    s->f.bootstrap_members =
        (struct formation_volumes){.list = {2}, .count = 1};
    put(&s->reports[0].members, 12, "b", "http://b:1", false);
}

/* The hosts have exchanged their addresses since the first one has started. */
static void other_bootstrap_member_at_its_url(struct situation *s)
{
    never_ran(s);
    put(&s->reports[0].members, 12, "a", "http://b:1", false);
}

static void at_its_url(struct situation *s)
{
    others_are_members(s);
    put(&s->reports[0].members, 12, "b", "http://b:1", true);
}

static void at_another_url(struct situation *s)
{
    others_are_members(s);
    put(&s->reports[0].members, 12, "b", "http://x:1", true);
}

static void renamed_by_a_copy(struct situation *s)
{
    others_are_members(s);
    put(&s->reports[0].members, 13, "b", "http://c:1", true);
}

static void without_majority(struct situation *s)
{
    s->reports[0] = member_report(11);
    s->reports[0].has_leader = false;
    s->reports[2].state = FORMATION_SILENT;
}

static void two_clusters(struct situation *s)
{
    others_are_members(s);
    s->reports[0].was_written = s->reports[2].was_written = true;
    s->reports[2].members.cluster_id = 8;
}

static void one_is_missing(struct situation *s)
{
    s->reports[0].bootstrap_members.count = 0;
    s->reports[2] = (struct formation_report){.why = "no such name"};
}

static void standby_before_the_main_site(struct situation *s)
{
    s->expected.list[SELF].is_standby = true;
}

static void standby_of_a_cluster(struct situation *s)
{
    standby_before_the_main_site(s);
    others_are_members(s);
}

static void standby_after_a_takeover(struct situation *s)
{
    others_are_members(s);
    for (int i = 0; i < HOSTS; i++) {
        s->expected.list[i].is_standby = true;
    }
}

static void voters_at_another_site(struct situation *s)
{
    others_are_members(s);
    s->reports[2].state = FORMATION_SILENT;
    put(&s->reports[0].members, 14, "x", "http://x:1", true);
    struct members *ms = &s->reports[0].members;
    for (uint32_t i = 0; i < ms->count; i++) {
        ms->list[i].is_learner = ms->list[i].is_standby = ms->list[i].id != 14;
    }
}

static void moved_away(struct situation *s)
{
    s->f.has_moved_away = true;
}

static void even_list(struct situation *s)
{
    s->f.listed_count = 4;
}

static void second_voter(struct situation *s)
{
    s->f.listed_count = 2;
    s->reports[0] = member_report(11);
    members_remove(&s->reports[0].members, 13);
}

static void other_token(struct situation *s)
{
    at_its_url(s);
    s->f.token = "trial";
    s->reports[0].token = s->reports[2].token = "production";
}

/* The members of b's former cluster call it. They do not report a token. */
static void called_by_strangers(struct situation *s)
{
    s->own = (struct formation_report){
        .state = FORMATION_MEMBER, .members.cluster_id = 8, .has_leader = true};
    put(&s->own.members, 21, "x", "http://x:1", true);
    put(&s->own.members, 22, "y", "http://b:1", true);
    s->f.caller = &s->own;
}

static const struct {
    const char *row;
    void (*set)(struct situation *s);
    enum formation_action action;
    const char *why; /* part of the reason */
} rows[] = {
    {"none | are all waiting, with no data", all_wait, FORMATION_BOOTSTRAP, ""},
    {"none | formed their cluster with it, and it has never run", never_ran,
     FORMATION_BOOTSTRAP, ""},
    {"none | list another initial member at its URL",
     other_bootstrap_member_at_its_url, FORMATION_REPLACE, ""},
    {"none | list it at its URL", at_its_url, FORMATION_REPLACE, ""},
    {"none | are all waiting, but their number is even", even_list,
     FORMATION_WAIT, "contains 4 hosts: use 3 or 5"},
    {"none | have one voter, and the list has two hosts", second_voter,
     FORMATION_WAIT, "contains 2 hosts: use 3"},
    {"none | have another token", other_token, FORMATION_WAIT,
     "its token is \"production\""},
    {"none | are not in its list, and call it by another name",
     called_by_strangers, FORMATION_WAIT, "cofrectl member remove 16"},
    {"none | list its name at another URL", at_another_url, FORMATION_WAIT,
     "cofrectl member remove c"},
    {"none | list another host under its name", renamed_by_a_copy,
     FORMATION_ADD, ""},
    {"none | do not list it", others_are_members, FORMATION_ADD, ""},
    {"none | have data, but no majority", without_majority, FORMATION_WAIT,
     "waiting for quorum in the cluster of a"},
    {"none | have data from two clusters", two_clusters, FORMATION_WAIT,
     "a and c have data from separate clusters"},
    {"none | do not list it, and it has `COFRE_STANDBY_OF`",
     standby_of_a_cluster, FORMATION_ADD_STANDBY, ""},
    {"none | the same, but all voters are at its own site",
     standby_after_a_takeover, FORMATION_ADD, ""},
    {"none | have no cluster, and it has `COFRE_STANDBY_OF`",
     standby_before_the_main_site, FORMATION_WAIT, "waiting for the main site"},
    {"none | are standbys, and it has no `COFRE_STANDBY_OF`",
     voters_at_another_site, FORMATION_WAIT, "voters are at another site"},
    {"none | have no cluster, and its own has continued elsewhere", moved_away,
     FORMATION_WAIT, "has continued on other hosts"},
    {"none | anything else", one_is_missing, FORMATION_WAIT,
     "waiting for c (no such name)"},
};

static void without_data(void **state)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct situation s;
        struct formation_decision d;
        begin(&s);
        rows[i].set(&s);
        /* Founders start after the second round in which they agree. */
        formation_decide(&s.f, s.reports, 1, &d);
        buf_release(&d.why);
        formation_decide(&s.f, s.reports, 2, &d);
        if (d.action != rows[i].action ||
            !strstr(buf_text(&d.why), rows[i].why)) {
            fail_msg("%s: %d %s", rows[i].row, d.action, buf_text(&d.why));
        }
        buf_release(&d.why);
        end(&s);
    }
}

/* Host a has bootstrapped with b, and has moved before b could start. */
static void bootstrap_member_adopts_the_first_list(void **state)
{
    struct situation s;
    struct formation_decision d;
    begin(&s);
    without_majority(&s);
    struct formation_report *a = &s.reports[0];
    put(&a->members, 12, "b", "http://b:1", false);
    a->members.cluster_id = 8;
    a->bootstrap_members =
        (struct formation_volumes){.list = {1, 2, 3}, .count = HOSTS};
    for (a->lineage.index = HOSTS; a->lineage.index <= HOSTS + 1;
         a->lineage.index++) {
        bool is_first_list = a->lineage.index == HOSTS;
        formation_decide(&s.f, s.reports, 1, &d);
        assert_int_equal(d.action,
                         is_first_list ? FORMATION_BOOTSTRAP : FORMATION_WAIT);
        assert_ptr_equal(d.first_members, is_first_list ? &a->members : NULL);
        buf_release(&d.why);
    }
    end(&s);
}

/* After a takeover, the new main site has no standbys yet, and contacts the
 * hosts of the old one. That is no invitation to join as a voter. */
static void emptied_host_of_the_old_site_waits(void **state)
{
    struct situation s;
    struct formation_decision d;
    struct formation_report sent = {.state = FORMATION_MEMBER,
                                    .process = 14,
                                    .volume = 14,
                                    .member_id = 14,
                                    .members.cluster_id = 9,
                                    .has_leader = true,
                                    .has_other_site = true};
    struct formation_report caller;
    struct buf json = BUF_INIT(SIZE_MAX);
    put(&sent.members, 14, "x", "http://x:1", true);
    formation_report_encode(&sent, &json);
    assert_int_equal(formation_report_decode(buf_slice(&json), &caller), 0);
    begin(&s);
    s.f.caller = &caller;
    formation_decide(&s.f, s.reports, 1, &d);
    assert_int_equal(d.action, FORMATION_WAIT);
    assert_non_null(strstr(buf_text(&d.why), "voters are at another site"));
    buf_release(&d.why);
    buf_release(&json);
    formation_report_release(&caller);
    members_release(&sent.members);
    end(&s);
}

static enum formation_action decide(struct situation *s, uint64_t now_ms,
                                    const char *part_of_why)
{
    struct formation_decision d;
    formation_decide(&s->f, s->reports, now_ms, &d);
    assert_non_null(strstr(buf_text(&d.why), part_of_why));
    buf_release(&d.why);
    return d.action;
}

static void even_list_still_repairs(void **state)
{
    struct situation s;
    begin(&s);
    at_its_url(&s);
    even_list(&s);
    assert_int_equal(decide(&s, 1, ""), FORMATION_REPLACE);
    end(&s);
}

static void tokens_that_may_differ(void **state)
{
    enum { UNSET, UNREPORTED, MIXED, FOUNDER, STANDBY, COUNT };
    for (int i = 0; i < COUNT; i++) {
        struct situation s;
        begin(&s);
        other_token(&s);
        if (i == UNSET) {
            s.f.token = NULL;
        } else if (i == UNREPORTED) {
            s.reports[0].token = s.reports[2].token = NULL;
        } else if (i == MIXED) {
            s.reports[2].token = "stale";
        } else if (i == FOUNDER) {
            members_remove(&s.reports[0].members, s.f.self->id);
        } else {
            s.expected.list[SELF].is_standby = true;
        }
        assert_int_equal(decide(&s, 1, ""), FORMATION_REPLACE);
        end(&s);
    }
}

static void unlisted_cluster_needs_name_and_token(void **state)
{
    struct situation s;
    begin(&s);
    called_by_strangers(&s);
    assert_int_equal(decide(&s, 1, "named b instead of y"), FORMATION_WAIT);
    members_remove(&s.own.members, 22);
    assert_int_equal(decide(&s, 1, "no longer lists"), FORMATION_WAIT);
    end(&s);
    begin(&s);
    called_by_strangers(&s);
    put(&s.own.members, 22, "b", "http://b:1", true);
    s.own.token = "production";
    assert_int_equal(decide(&s, 1, "its token is"), FORMATION_WAIT);
    /* A voter that has taken over may still run with --standby-of. */
    s.own.has_other_site = true;
    s.own.member_id = 21;
    assert_int_equal(decide(&s, 2, "its token is"), FORMATION_WAIT);
    s.f.token = "production";
    assert_int_equal(decide(&s, 3, "lists only hosts that are not in it"),
                     FORMATION_WAIT);
    /* Its list is merely outdated if it has one of the first members. */
    members_remove(&s.own.members, s.expected.list[0].id);
    assert_int_equal(decide(&s, 4, ""), FORMATION_REPLACE);
    end(&s);
}

static void quota_has_to_hold_the_store(void **state)
{
    struct buf why = BUF_INIT(1000);
    assert_true(formation_fits_quota(0, 12, 64, &why));
    assert_true(formation_fits_quota(16, 12, 64, &why));
    assert_true(formation_fits_quota(8, 12, 8, &why)); /* a full cluster */
    assert_false(formation_fits_quota(4, 12, 64, &why));
    assert_non_null(strstr(buf_text(&why), "--quota-backend-bytes=64"));
    assert_false(formation_fits_quota(4, 12, 0, &why));
    buf_release(&why);
}

/* The first host chooses the bootstrap_members after five seconds, and not
 * while a member of the cluster connects. */
static void bootstrap_members(void **state)
{
    struct situation s;
    begin(&s);
    s.f.self = &s.expected.list[0];
    s.f.volume = 1;
    s.f.began_ms = 1;
    for (int i = 0; i < HOSTS; i++) {
        s.reports[i].bootstrap_members.count = 0;
    }
    for (uint64_t t = 1; t <= 4501; t += 500) {
        assert_int_equal(decide(&s, t, ""), FORMATION_WAIT);
        assert_int_equal(s.f.bootstrap_members.count, 0);
    }
    s.f.called_ms = 5000;
    decide(&s, 5001, "contacted by a member that has data");
    decide(&s, 64999, "contacted by a member that has data");
    assert_int_equal(s.f.bootstrap_members.count, 0);
    decide(&s, 65000, "");
    assert_int_equal(s.f.bootstrap_members.count, HOSTS);
    s.reports[1].expects = other_list;
    decide(&s, 65001,
           "these hosts have a different node list, token or COFRE_RESTORE "
           "setting: b (token: a=a:1 b=b:1)");
    end(&s);
}

/* Host b has read its backups, and the bootstrap_members agree. */
static void begin_restore(struct situation *s, const int64_t revisions[HOSTS],
                          const int64_t times_s[HOSTS])
{
    begin(s);
    s->f.restores = true;
    s->f.backup.state = FORMATION_BACKUP_UNREAD;
    assert_int_equal(decide(s, 1, ""), FORMATION_WAIT);
    assert_int_equal(decide(s, 2, ""), FORMATION_READ_BACKUPS);
    for (int i = 0; i < HOSTS; i++) {
        s->reports[i].backup = (struct formation_backup){
            FORMATION_BACKUP_READ, revisions[i], times_s[i]};
    }
    s->f.backup = s->reports[SELF].backup;
}

static void newest_backup_restores(void **state)
{
    static const struct {
        int64_t revisions[HOSTS], times_s[HOSTS];
        const char *why; /* "": b restores */
    } all[] = {
        {{0, 7, 0}, {0, 50, 0}, ""},
        {{6, 7, 5}, {40, 50, 30}, ""},
        {{7, 7, 7}, {40, 50, 50}, ""},
        {{6, 7, 0}, {40, 0, 0}, ""},
        {{7, 7, 7}, {50, 50, 50}, "waiting for a to restore revision 7"},
        {{0, 7, 8}, {0, 50, 60}, "waiting for c to restore revision 8"},
        {{0, 0, 0}, {0, 0, 0}, "no host has a backup"},
        {{0, 7, 2},
         {0, 50, 60},
         "backups on b end at revision 7, but those on c are more recent and "
         "end at revision 2"},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        struct situation s;
        begin_restore(&s, all[i].revisions, all[i].times_s);
        assert_int_equal(decide(&s, 3, all[i].why),
                         *all[i].why ? FORMATION_WAIT : FORMATION_RESTORE);
        end(&s);
    }
}

static void restore_needs_all_reports(void **state)
{
    struct situation s;
    begin_restore(&s, (int64_t[]){0, 7, 0}, (int64_t[]){0, 50, 0});
    s.reports[2].backup.state = FORMATION_BACKUP_UNREAD;
    assert_int_equal(decide(&s, 3, "waiting for c to read"), FORMATION_WAIT);
    s.reports[2].state = FORMATION_SILENT;
    assert_int_equal(decide(&s, 4, "waiting for c"), FORMATION_WAIT);
    end(&s);
}

static void first_host_restores_with_older_versions(void **state)
{
    struct situation s;
    begin_restore(&s, (int64_t[]){5, 7, 0}, (int64_t[]){40, 50, 0});
    s.reports[2].backup.state = FORMATION_BACKUP_UNREPORTED;
    assert_int_equal(decide(&s, 3, "waiting for the first host to restore"),
                     FORMATION_WAIT);
    s.f.self = &s.expected.list[0];
    assert_int_equal(decide(&s, 4, ""), FORMATION_RESTORE);
    end(&s);
}

/* ---- hosts with data ---- */

static const struct {
    const char *row;
    uint64_t cluster_id, member_id, volume;
    bool own_was_written, other_was_written;
    enum formation_relation relation;
} pairs[] = {
    {"present | run with a copy of its data", 9, 11, 11, true, true,
     FORMATION_COPY},
    {"present | form a separate cluster, and one of the two has no keys, "
     "users or limits",
     8, 14, 14, true, false, FORMATION_STAYS},
    {"present | form a separate cluster, and one of the two has no keys, "
     "users or limits",
     8, 14, 14, false, true, FORMATION_YIELDS},
    /* Both were started for "localhost". */
    {"present | form a separate cluster, and one of the two has no keys, "
     "users or limits",
     9, 11, 14, false, true, FORMATION_YIELDS},
    {"present | form a separate cluster, and both have keys, users or limits",
     8, 14, 14, true, true, FORMATION_CONFLICT},
    {"", 9, 13, 13, true, true, FORMATION_SAME},
};

static void with_data(void **state)
{
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        struct formation_report own = member_report(11);
        struct formation_report other = member_report(12);
        own.was_written = pairs[i].own_was_written;
        other.was_written = pairs[i].other_was_written;
        other.members.cluster_id = pairs[i].cluster_id;
        other.member_id = pairs[i].member_id;
        other.volume = pairs[i].volume;
        assert_int_equal(formation_compare(&own, &other), pairs[i].relation);
        members_release(&own.members);
        members_release(&other.members);
    }
}

/* ---- reports ---- */

static void reports_as_json(void **state)
{
    struct formation_report r = member_report(UINT64_MAX), read;
    struct buf json = BUF_INIT(SIZE_MAX);
    r.lineage.revision = 7;
    r.bootstrap_members =
        (struct formation_volumes){.list = {UINT64_MAX}, .count = 1};
    formation_report_encode(&r, &json);
    assert_int_equal(formation_report_decode(buf_slice(&json), &read), 0);
    assert_int_equal(read.state, FORMATION_MEMBER);
    assert_true(read.member_id == UINT64_MAX && read.volume == UINT64_MAX);
    assert_true(read.has_leader && !read.was_written);
    assert_int_equal(read.lineage.revision, 7);
    assert_true(read.bootstrap_members.list[0] == UINT64_MAX);
    assert_int_equal(read.members.count, 2);
    assert_string_equal(read.members.list[1].name, "c");
    formation_report_release(&read);
    members_release(&r.members);
    /* Other programs answer on this port, too. */
    static const char *const others[] = {"",
                                         "[]",
                                         "{}",
                                         "<html>",
                                         "{\"a\":1}",
                                         "{\"members\":\"x\"}",
                                         "{\"expects\":1}"};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        assert_int_equal(formation_report_decode(slice_str(others[i]), &read),
                         ERR_INVALID);
    }
    /* Each cut of a valid report. */
    for (size_t size = 0; size + 2 < json.size; size++) {
        assert_int_equal(
            formation_report_decode(slice_of(json.data, size), &read),
            ERR_INVALID);
    }
    buf_release(&json);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_data),
        cmocka_unit_test(bootstrap_members),
        cmocka_unit_test(bootstrap_member_adopts_the_first_list),
        cmocka_unit_test(emptied_host_of_the_old_site_waits),
        cmocka_unit_test(even_list_still_repairs),
        cmocka_unit_test(tokens_that_may_differ),
        cmocka_unit_test(unlisted_cluster_needs_name_and_token),
        cmocka_unit_test(quota_has_to_hold_the_store),
        cmocka_unit_test(newest_backup_restores),
        cmocka_unit_test(restore_needs_all_reports),
        cmocka_unit_test(first_host_restores_with_older_versions),
        cmocka_unit_test(with_data),
        cmocka_unit_test(reports_as_json),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
