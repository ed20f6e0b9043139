/* Each finding by its cause, and the summary against a model of majorities. */
#include "../test.h"
#include "base/text.h"
#include "findings/findings.h"
#include "server/survey/records.h"

enum {
    MAX = 7,
    NOW_S = 1800000000,
    HOUR = 3600,
    DAY = 24 * HOUR,
    MB = 1000000
};

/* Member i has the id i + 1. Member 0 leads, and computes the list. */
static struct {
    struct survey_view view;
    uint64_t witness_wait_s;
    struct survey_member members[MAX];
    Pbf__Report reports[MAX];
    Pbf__Contact contacts[MAX][MAX], *lists[MAX][MAX];
    Pbf__Space stores[MAX], disks[MAX];
    Pbf__Setting settings[MAX], *setting_lists[MAX];
    Pbf__Backup backups[SURVEY_BACKUPS_MAX], *backup_list[SURVEY_BACKUPS_MAX];
    struct arena arena;
    Pbf__ListResponse *result;
} c;

static char *text(const char *constant)
{
    return arena_strdup(&c.arena, constant);
}

static void begin(uint32_t count, bool has_witness)
{
    arena_release(&c.arena);
    memset(&c, 0, sizeof c);
    arena_init(&c.arena);
    c.witness_wait_s = 0;
    c.view = (struct survey_view){c.members, count, &c.reports[0], NOW_S};
    for (uint32_t i = 0; i < count; i++) {
        Pbf__Report *r = &c.reports[i];
        pbf__report__init(r);
        r->id = i + 1;
        r->version = text("0.2.0");
        r->leader = 1;
        r->term = r->last_term = 5;
        r->has_witness_flag = has_witness;
        r->witness_id = has_witness && count % 2 == 0 ? 77 : 0;
        r->revision = 100;
        r->key_count = 10;
        r->contacts = c.lists[i];
        for (uint32_t k = 0; k < count; k++) {
            pbf__contact__init(&c.contacts[i][k]);
            c.contacts[i][k].id = k + 1;
            if (k != i) {
                r->contacts[r->n_contacts++] = &c.contacts[i][k];
            }
        }
        pbf__space__init(r->store = &c.stores[i]);
        pbf__space__init(r->disk = &c.disks[i]);
        r->store->limit_bytes = 1000 * MB;
        r->disk->limit_bytes = UINT64_C(10000) * MB;
        pbf__setting__init(c.setting_lists[i] = &c.settings[i]);
        c.settings[i].flag = text("max-txn-ops");
        c.settings[i].value = text("128");
        r->settings = &c.setting_lists[i];
        r->n_settings = 1;
        c.members[i] =
            (struct survey_member){.id = i + 1,
                                   .name = arena_printf(&c.arena, "m%u", i + 1),
                                   .peer_url = "http://host:2380",
                                   .is_reachable = true,
                                   .report = r};
    }
}

static void cut(uint32_t a, uint32_t b, uint64_t silent_s)
{
    c.contacts[a][b].silent_s = c.contacts[b][a].silent_s = silent_s;
    if (a == 0 || b == 0) {
        c.members[a + b].is_reachable = false;
        c.members[a + b].report = NULL;
    }
}

static void stop(uint32_t member, uint64_t silent_s)
{
    for (uint32_t i = 0; i < c.view.member_count; i++) {
        if (i != member) {
            cut(i, member, silent_s);
        }
    }
}

/* `names`: those of all findings, each followed by a space. */
static void expect(const char *summary, const char *names)
{
    c.result = findings_compute(&c.view, c.witness_wait_s, &c.arena);
    const char *found = "";
    for (size_t i = 0; i < c.result->n_findings; i++) {
        found =
            arena_printf(&c.arena, "%s%s ", found, c.result->findings[i]->name);
    }
    assert_string_equal(found, names);
    if (summary) {
        assert_string_equal(c.result->summary, summary);
    }
}

#define FIRST (c.result->findings[0])

static void healthy_clusters_have_no_findings(void **state)
{
    begin(1, false);
    expect("1 voter, 1 healthy: survives no failure", "");
    begin(2, true);
    expect("2 voters and a witness, 2 healthy: survives the failure of any one",
           "");
    begin(3, true);
    expect("3 voters, 3 healthy: survives the failure of any one", "");
    begin(4, false);
    expect("4 voters, 4 healthy: survives the failure of any one", "");
    begin(4, true);
    expect("4 voters and a witness, 4 healthy: survives the failure of any two",
           "");
    begin(5, true);
    for (int i = 0; i < 5; i++) {
        c.reports[i].witness_id = 77;
    }
    expect("5 voters and a witness, 5 healthy: survives the failure of any two",
           "");
    c.reports[1].witness_error = text("no response");
    expect("5 voters and a witness, 5 healthy: survives the failure of any one",
           "witness_unavailable ");
    begin(4, false);
    c.members[3].is_learner = true;
    expect("3 voters, 3 healthy: survives the failure of any one", "");
}

static void a_member_is_down(void **state)
{
    begin(3, false);
    stop(2, 185);
    /* This member has restarted since. */
    c.contacts[0][2].silent_s = 2;
    expect("3 voters, 2 healthy: survives no failure", "member_down ");
    assert_string_equal(FIRST->cause, "m3 has not responded for 3 min");
    assert_true(text_ends_with(FIRST->remedy, "run: cofrectl member remove 3"));
    assert_int_equal(c.result->members[2]->silent_s, 185);
    c.contacts[0][2].is_unlisted = true;
    expect(NULL, "member_down ");
    c.contacts[1][2].is_unlisted = true;
    expect(NULL, "member_unlisted ");
}

static void standbys_do_not_count(void **state)
{
    const char *summary =
        "3 voters, 3 healthy: survives the failure of any one";
    Pbf__Lag lag = PBF__LAG__INIT;
    begin(4, false);
    c.members[3].is_learner = true;
    c.members[3].lag = &lag;
    c.members[3].slow_cause = "its link is slow";
    lag.ms = 9999;
    expect(summary, "");
    assert_int_equal(c.result->members[3]->lag->ms, 9999);
    lag.ms = 45000;
    expect(summary, "standby_behind ");
    assert_string_equal(FIRST->cause, "the standby m4 is 45 s behind");
    stop(3, 45);
    for (int i = 0; i < 3; i++) {
        c.contacts[i][3].is_unlisted = true;
    }
    expect(summary, "member_down ");

    begin(2, false);
    c.members[0].is_learner = true;
    c.members[0].lag = &lag;
    c.reports[0].leader = 0;
    stop(1, 45);
    expect(NULL, "standby_cut_off standby_behind ");
}

static void there_is_no_leader(void **state)
{
    begin(3, false);
    stop(1, 5);
    stop(2, 9);
    /* The leader has not stepped down yet. */
    expect("3 voters, 1 healthy: accepts no writes", "no_majority ");
    assert_string_equal(
        FIRST->cause,
        "quorum is lost: no response from m2 for 5 s, m3 for 9 s");
    assert_int_equal(c.result->tolerated_failures, -1);
    c.reports[0].plaintext_urls = text("http://m1:2380");
    expect(NULL, "tls_missing ");
    c.reports[0].allows_plaintext = true;
    expect(NULL, "plaintext_refused ");
    begin(3, false);
    c.reports[0].leader = 0;
    expect("3 voters, 3 healthy: accepts no writes", "no_leader ");
    begin(2, true);
    stop(1, 5);
    c.reports[0].leader = 0;
    c.reports[0].newer_members = text("m2");
    expect(NULL, "waits_for_newer no_majority ");
    assert_null(FIRST->newer);
    Pbf__NewerData newer = PBF__NEWER_DATA__INIT;
    newer.members = text("m\n2");
    newer.entries = 7;
    c.reports[0].newer = &newer;
    expect(NULL, "waits_for_newer no_majority ");
    assert_string_equal(FIRST->newer->members, "m?2");
    assert_int_equal(FIRST->newer->entries, 7);
    assert_true(c.result->has_witness);
}

static void a_link_is_cut_or_a_member_is_not_ready(void **state)
{
    begin(3, false);
    cut(1, 2, 7);
    expect("3 voters, 3 healthy: survives no failure", "link_down ");
    begin(3, false);
    cut(0, 2, 7);
    expect("3 voters, 2 healthy: survives no failure", "link_down ");
    begin(3, false);
    c.reports[1].unready = text("mending");
    c.reports[2].separate_host = text("m9 belongs to a separate cluster");
    c.members[0].slow_cause = "m1: fsync takes 430 ms";
    expect("3 voters, 2 healthy: survives no failure",
           "separate_cluster member_unready member_slow ");
    assert_null(c.result->findings[1]->repair);
    Pbf__Repair repair = PBF__REPAIR__INIT;
    repair.percent = 40;
    c.reports[1].repair = &repair;
    expect(NULL, "separate_cluster member_unready member_slow ");
    assert_int_equal(c.result->findings[1]->repair->percent, 40);
}

static void a_member_that_runs_twice_is_no_spare_vote(void **state)
{
    begin(3, false);
    c.reports[2].separate_host = text("m9 belongs to a separate cluster");
    expect("3 voters, 3 healthy: survives the failure of any one",
           "separate_cluster ");
    c.reports[2].has_copy = true;
    expect("3 voters, 3 healthy: survives no failure", "separate_cluster ");
}

static void a_voter_counts_only_while_it_writes(void **state)
{
    uint64_t ids[] = {3, 1};
    for (int reporter = 0; reporter < 3; reporter++) {
        begin(3, false);
        c.reports[reporter].stalled_members = ids;
        c.reports[reporter].n_stalled_members = 1;
        expect("3 voters, 2 healthy: survives no failure", "member_stalled ");
        assert_int_equal(FIRST->member_id, 3);
    }
    c.reports[2].n_stalled_members = 2; /* the leader's disk hangs, too */
    expect("3 voters, 1 healthy: accepts no writes",
           "member_stalled member_stalled ");
    begin(3, false);
    c.reports[0].stalled_members = ids;
    c.reports[0].n_stalled_members = 1;
    stop(2, 5);
    expect("3 voters, 2 healthy: survives no failure", "member_down ");
}

static void a_member_that_has_missed_a_new_voter_promises_nothing(void **state)
{
    begin(3, false);
    for (int i = 0; i < 3; i++) {
        c.reports[i].leader = 2;
    }
    c.reports[1].voter_count = 3;
    c.reports[2].voter_count = 2;
    expect("3 voters, 3 healthy: survives the failure of any one", "");
    c.reports[1].voter_count = 4;
    expect("3 voters, 3 healthy: survives no failure", "voters_differ ");
    c.reports[1].voter_count = 2; /* a report from before a promotion */
    expect("3 voters, 3 healthy: survives no failure", "voters_differ ");
    assert_int_equal(FIRST->member_id, 2);
}

static void single_voter_lacks_only_its_witness(void **state)
{
    begin(1, true);
    c.reports[0].witness_id = 77;
    c.reports[0].leader = 0;
    expect(NULL, "no_majority ");
    assert_non_null(strstr(FIRST->cause, "no response from the witness"));
}

static void a_witness_counts_only_when_it_would_vote(void **state)
{
    static const char none[] = "2 voters, 2 healthy: survives no failure";
    static const char idle[] =
        "2 voters and a witness, 2 healthy: survives no failure";
    begin(2, false);
    expect(none, "no_witness ");
    c.reports[1].has_witness_flag = true;
    expect(none, "witness_not_set ");
    assert_int_equal(FIRST->member_id, 1);
    c.reports[0].has_witness_flag = true;
    expect(none, "witness_pending ");
    c.witness_wait_s = FINDINGS_WITNESS_WAIT_S;
    expect(none, "witness_unavailable ");
    c.members[1].report = NULL;
    c.members[1].program = "etcd";
    expect(none, "no_witness versions_differ ");

    begin(2, true);
    c.reports[1].witness_error = text("no response");
    expect(idle, "witness_unavailable ");
    assert_string_equal(FIRST->cause,
                        "the witness is not available to m2: no response");
    assert_string_equal(FIRST->witness_error, "no response");
    begin(2, true);
    c.reports[1].last_term--;
    expect(idle, "witness_pending ");
    begin(2, true);
    c.reports[1].lacks_witness_vote = true;
    expect(idle, "witness_pending ");
    begin(2, true);
    c.members[1].report = NULL;
    expect(idle, "witness_pending ");
    begin(2, true);
    c.reports[0].uses_witness = true;
    expect(idle, "witness_in_use ");
    stop(1, 4);
    expect("2 voters and a witness, 1 healthy: survives no failure",
           "member_down witness_in_use ");
    /* A leader needs the witness only until it has begun to use it. */
    c.reports[0].witness_error = text("no response");
    assert_int_equal(findings_compute(&c.view, c.witness_wait_s, &c.arena)
                         ->tolerated_failures,
                     0);
    c.reports[0].uses_witness = false;
    expect("2 voters and a witness, 1 healthy: accepts no writes",
           "member_down witness_unavailable ");
    /* A storage that hangs has not caused an error yet. */
    c.reports[0].witness_error = text("");
    assert_int_equal(findings_compute(&c.view, c.witness_wait_s, &c.arena)
                         ->tolerated_failures,
                     0);
    stop(1, 5);
    expect("2 voters and a witness, 1 healthy: accepts no writes",
           "member_down ");
}

static void a_store_or_a_disk_fills(void **state)
{
    begin(3, false);
    c.reports[0].compacts = true;
    c.stores[1].used_bytes = 790 * MB;
    expect(NULL, "");
    c.stores[1].growth_bytes_per_hour = 30 * MB;
    expect(NULL, "quota ");
    assert_string_equal(FIRST->cause,
                        "the store on m2 is at 79% of its 1.0 GB quota; at 30 "
                        "MB per hour, it will be full in 7 h");
    assert_int_equal(FIRST->store->used_bytes, 790 * MB);
    c.stores[2].used_bytes = 1001 * MB;
    c.reports[0].has_no_space_alarm = c.reports[0].has_corrupt_alarm = true;
    expect(NULL, "corrupt no_space quota ");
    assert_int_equal(c.result->findings[2]->member_id, 3);

    begin(1, false);
    c.disks[0].used_bytes = UINT64_C(9500) * MB;
    expect(NULL, "");
    c.disks[0].growth_bytes_per_hour = 100 * MB;
    expect(NULL, "disk ");
    c.disks[0].growth_bytes_per_hour = -100 * MB;
    c.reports[0].compacts = true;
    c.stores[0].used_bytes = 400 * MB;
    expect(NULL, "disk ");
    assert_string_equal(FIRST->cause,
                        "the disk on m1 has 500 MB of 10 GB free");
}

static void nothing_compacts(void **state)
{
    Pbf__Report *own = &c.reports[0];
    begin(1, false);
    own->revision = own->key_count = 500000;
    expect(NULL, "");
    own->key_count = 1000;
    expect(NULL, "not_compacted ");
    assert_true(text_ends_with(FIRST->remedy, "cofrectl compaction 500000"));
    own->compact_revision = 1000; /* a client has compacted */
    expect(NULL, "");
    own->uncompacted_s = HOUR;
    expect(NULL, "not_compacted ");
    own->compacts = true;
    expect(NULL, "");
    begin(1, false);
    c.stores[0].used_bytes = 300 * MB;
    expect(NULL, "not_compacted ");
}

static void tenants_are_near_their_limits(void **state)
{
    begin(3, false);
    c.reports[0].nearly_full_prefixes = c.reports[1].nearly_full_prefixes = 2;
    expect(NULL, "prefix_quota ");
    assert_non_null(strstr(FIRST->cause, "2 prefixes use 80%"));
    begin(3, false);
    c.reports[2].delayed_clients = 1;
    expect(NULL, "client_delayed ");
    begin(3, false);
    c.reports[2].recent_refusals = 2;
    expect(NULL, "");
    c.reports[2].recent_refusals = 3;
    expect(NULL, "requests_rejected ");
}

static void set_backups(uint32_t count, int64_t age_s, int64_t interval_s)
{
    for (uint32_t i = 0; i < count; i++) {
        pbf__backup__init(c.backup_list[i] = &c.backups[i]);
        c.backups[i].time_s = NOW_S - age_s - i * interval_s;
        c.backups[i].revision = 50;
    }
    c.reports[0].backups = c.backup_list;
    c.reports[0].n_backups = count;
}

static void backups_have_stopped(void **state)
{
    begin(1, false);
    set_backups(4, 2 * HOUR, HOUR);
    expect(NULL, "");
    set_backups(4, 3 * HOUR, HOUR);
    expect(NULL, "backup_old ");
    assert_string_equal(FIRST->cause, "the last full backup was taken 3 h ago");
    c.reports[0].revision = 50; /* nothing was written since */
    expect(NULL, "");
    begin(1, false);
    set_backups(2, 6 * DAY, 5);
    expect(NULL, "");
    set_backups(1, 8 * DAY, 0);
    expect(NULL, "backup_old ");
}

static void certificates_settings_versions_and_access(void **state)
{
    begin(3, false);
    c.reports[0].certificate_expiry_s = NOW_S + 31 * DAY;
    c.reports[1].certificate_expiry_s = NOW_S + 12 * DAY;
    c.reports[1].certificate_flag = text("--cert-file");
    c.reports[2].certificate_expiry_s = NOW_S - 5;
    c.settings[1].value = text("256");
    c.reports[2].version = text("0.3.0");
    c.reports[1].open_url = c.reports[2].open_url = text("http://0.0.0.0:2379");
    expect(NULL, "certificate certificate settings_differ versions_differ "
                 "open_access ");
    assert_string_equal(FIRST->cause,
                        "the --cert-file certificate on m2 expires in 12 days");
    assert_string_equal(
        c.result->findings[2]->cause,
        "--max-txn-ops differs: m1 has 128, m2 has 256, m3 has 128");
}

static void names_stay_text(void **state)
{
    begin(3, false);
    c.members[2].name = "{1}\n[+]ok\x1b[2J\xff\xc2\x9b\xc3\xa9";
    stop(2, 1);
    expect(NULL, "member_down ");
    assert_string_equal(FIRST->cause,
                        "{1}?[+]ok?[2J??\xc3\xa9 has not responded for 1 s");
}

/* The model: whether some of the `alive` members that are all connected to each
 * other have a majority of the votes. */
static bool has_majority(uint32_t alive, uint32_t count, bool has_witness)
{
    for (uint32_t set = alive; set; set = (set - 1) & alive) {
        bool is_connected = true;
        for (uint32_t a = 0; a < count; a++) {
            for (uint32_t b = 0; b < a; b++) {
                is_connected &= !(set >> a & set >> b & 1) ||
                                c.contacts[a][b].silent_s == 0;
            }
        }
        uint32_t votes = (uint32_t)__builtin_popcount(set) + has_witness;
        if (is_connected && 2 * votes > count + has_witness) {
            return true;
        }
    }
    return false;
}

static void the_summary_promises_no_more_than_the_model(void **state)
{
    unsigned seed = (unsigned)test_env_number("SEED", 1);
    for (int round = 0; round < 5000; round++) {
        uint32_t count = 1 + (uint32_t)rand_r(&seed) % MAX;
        uint32_t alive = (1U << count) - 1, cuts = 0;
        begin(count, rand_r(&seed) % 2);
        for (int faults = rand_r(&seed) % 4; faults > 0 && count > 1;
             faults--) {
            uint32_t a = 1 + (uint32_t)rand_r(&seed) % (count - 1);
            if (rand_r(&seed) % 2) {
                stop(a, 9);
                alive &= ~(1U << a);
            } else {
                cut(a, (uint32_t)rand_r(&seed) % a, 9);
                cuts++;
            }
        }
        c.reports[0].uses_witness =
            c.reports[0].witness_id &&
            2 * (uint32_t)__builtin_popcount(alive) == count;
        int least = MAX; /* failures that stop writes */
        for (uint32_t lost = 0; lost < 1U << count; lost++) {
            if (__builtin_popcount(lost) < least &&
                !has_majority(alive & ~lost, count, c.reports[0].witness_id)) {
                least = __builtin_popcount(lost);
            }
        }
        c.result = findings_compute(&c.view, c.witness_wait_s, &c.arena);
        int32_t tolerated = c.result->tolerated_failures;
        assert_true(tolerated <= 0 || tolerated < least);
        assert_true(cuts || tolerated == least - 1);
        assert_true(c.result->n_findings > 0 ||
                    (cuts == 0 && alive == (1U << count) - 1));
    }
}

/* Any report that decodes, as a faulty peer may send it. */
static void damaged_reports_give_clean_texts(void **state)
{
    unsigned seed = (unsigned)test_env_number("SEED", 1);
    uint8_t bytes[512];
    int decoded = 0;
    for (int round = 0; round < 20000; round++) {
        begin(2, true);
        c.reports[1].witness_error = text("no response");
        c.reports[1].certificate_expiry_s = NOW_S;
        c.stores[1].used_bytes = c.disks[1].used_bytes =
            UINT64_MAX >> round % 64;
        c.stores[1].growth_bytes_per_hour = INT64_MAX >> round % 63;
        size_t size = pbf__report__pack(&c.reports[1], bytes);
        bytes[(size_t)rand_r(&seed) % size] = (uint8_t)rand_r(&seed);
        Pbf__Report *r = survey_report_decode(slice_of(bytes, size));
        if (r == NULL) {
            continue;
        }
        decoded++;
        c.members[1].report = r;
        c.result = findings_compute(&c.view, c.witness_wait_s, &c.arena);
        for (size_t i = 0; i < c.result->n_findings; i++) {
            const char *cause = c.result->findings[i]->cause;
            assert_true(text_is_utf8(slice_str(cause)));
            assert_null(strpbrk(cause, "\n\r\x1b"));
        }
        pbf__report__free_unpacked(r, NULL);
    }
    assert_true(decoded > 5000);
}

static const Pbf__StopVerdict *judge_stop(uint64_t index, uint64_t waited_ms)
{
    const Pbf__StopCheck check = {.probe_index = index, .waited_ms = waited_ms};
    return findings_judge_stop(&c.view, findings_compute(&c.view, 0, &c.arena),
                               &check, &c.arena);
}

static void report_synced(uint32_t from, uint32_t about, uint64_t index)
{
    Pbf__Report *r = &c.reports[from];
    if (r->synced == NULL) {
        r->synced = arena_alloc(&c.arena, 2 * MAX * sizeof *r->synced);
    }
    r->synced[r->n_synced] = arena_alloc(&c.arena, sizeof(Pbf__Synced));
    *r->synced[r->n_synced++] = (Pbf__Synced){.id = about + 1, .index = index};
}

static void a_stop_needs_a_new_sync_of_each_counted_voter(void **state)
{
    for (uint32_t count = 3; count <= 5; count += 2) {
        begin(count, false);
        c.reports[0].last_index = 40;
        for (uint32_t i = 0; i < count; i++) {
            report_synced(i, i, 40);
        }
        assert_true(judge_stop(0, 0)->is_pending);
        assert_int_equal(judge_stop(0, 0)->probe_index, 41);
        for (uint32_t i = 0; i < count - 1; i++) {
            report_synced(i, i, 41);
        }
        const Pbf__StopVerdict *verdict = judge_stop(41, 15000);
        assert_false(verdict->is_pending);
        assert_int_equal(verdict->is_safe, count == 5);
        if (!verdict->is_safe) {
            assert_string_equal(verdict->reasons[0],
                                "m3 has not confirmed a write to its log");
        }
        report_synced(0, count - 1, 41);
        assert_true(judge_stop(41, 1)->is_safe);
        c.reports[1].witness_age_ms = 2;
        assert_true(judge_stop(41, 1)->is_pending);
        c.reports[0].has_corrupt_alarm = true;
        verdict = judge_stop(41, 2);
        assert_false(verdict->is_safe || verdict->is_pending);
    }
}

static void a_stop_is_possible_beside_older_members_and_etcd(void **state)
{
    begin(3, false);
    report_synced(1, 1, 41);
    assert_true(judge_stop(41, 3000)->is_pending);
    assert_true(judge_stop(41, 5000)->is_safe);
    c.view.own = &c.reports[1];
    c.members[0].report = c.members[2].report = NULL;
    c.members[0].program = c.members[2].program = "etcd";
    assert_true(judge_stop(41, 1)->is_safe);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(healthy_clusters_have_no_findings),
        cmocka_unit_test(a_member_is_down),
        cmocka_unit_test(standbys_do_not_count),
        cmocka_unit_test(there_is_no_leader),
        cmocka_unit_test(a_link_is_cut_or_a_member_is_not_ready),
        cmocka_unit_test(a_member_that_runs_twice_is_no_spare_vote),
        cmocka_unit_test(a_voter_counts_only_while_it_writes),
        cmocka_unit_test(a_member_that_has_missed_a_new_voter_promises_nothing),
        cmocka_unit_test(single_voter_lacks_only_its_witness),
        cmocka_unit_test(a_witness_counts_only_when_it_would_vote),
        cmocka_unit_test(a_store_or_a_disk_fills),
        cmocka_unit_test(nothing_compacts),
        cmocka_unit_test(tenants_are_near_their_limits),
        cmocka_unit_test(backups_have_stopped),
        cmocka_unit_test(certificates_settings_versions_and_access),
        cmocka_unit_test(a_stop_needs_a_new_sync_of_each_counted_voter),
        cmocka_unit_test(a_stop_is_possible_beside_older_members_and_etcd),
        cmocka_unit_test(names_stay_text),
        cmocka_unit_test(the_summary_promises_no_more_than_the_model),
        cmocka_unit_test(damaged_reports_give_clean_texts),
    };
    arena_init(&c.arena);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_release(&c.arena);
    return failed;
}
