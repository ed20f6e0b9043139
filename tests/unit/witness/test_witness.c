/* The witness in a folder: its rules, races between members, and bad files. */
#include "../test.h"

#include <dirent.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "witness/internal.h"

enum { ID = 0xabc, A = 1, B = 2 };

static struct loop *loop;
static char *dir; /* this test's folder */
static char *path;

/* The last results. */
static uint32_t answers, grants;
static enum raft_witness_answer answer;
static int created_err, checked_err;
static struct raft_witness_state checked;
static bool is_done;

static void on_answered(void *ctx, const struct raft_witness_request *rq,
                        enum raft_witness_answer a,
                        const struct raft_witness_state *state)
{
    answer = a;
    answers++;
    grants += a == RAFT_WITNESS_GRANTED;
    is_done = true;
}

static void on_created(void *ctx, uint64_t id, int err)
{
    created_err = err;
    is_done = true;
}

static void on_checked(void *ctx, int err, const struct raft_witness_state *s)
{
    checked_err = err;
    checked = s ? *s : (struct raft_witness_state){0};
    is_done = true;
}

static struct witness *open_witness(const char *place)
{
    const struct witness_callbacks callbacks = {
        .answered = on_answered, .created = on_created, .checked = on_checked};
    struct witness *w = NULL;
    char *why = NULL;
    assert_int_equal(witness_open(loop, place, &callbacks, &w, &why), 0);
    return w;
}

static int set_up(void **state)
{
    char name[] = "witness.XXXXXX";
    char *here = getcwd(NULL, 0);
    assert_non_null(mkdtemp(name));
    dir = mem_printf("%s/%s", here, name);
    free(here);
    path = mem_printf("%s/share", dir);
    return loop_new(&loop);
}

static int tear_down(void **state)
{
    loop_free(loop);
    char *command = mem_printf("rm -rf '%s'", dir);
    assert_int_equal(system(command), 0);
    free(command);
    free(path);
    free(dir);
    return 0;
}

static void await(void)
{
    while (!is_done) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
    is_done = false;
}

static enum raft_witness_answer ask(struct witness *w,
                                    enum raft_witness_kind kind, uint64_t from,
                                    uint64_t term, uint64_t log_term)
{
    const struct raft_witness_request rq = {.kind = kind,
                                            .witness = ID,
                                            .from = from,
                                            .term = term,
                                            .log_term = log_term,
                                            .member_count = 1,
                                            .members = {from}};
    witness_ask(w, &rq);
    await();
    return answer;
}

static void create(struct witness *w, uint64_t id, uint64_t term)
{
    witness_create(w, &(struct witness_stamp){.id = id}, term);
    await();
}

static void test_rules(void **state)
{
    struct witness *a = open_witness(path), *b = open_witness(path);
    assert_int_equal(ask(a, RAFT_WITNESS_VOTE, A, 2, 1), RAFT_WITNESS_MISSING);
    create(a, ID, 1);
    assert_int_equal(created_err, 0);
    assert_int_equal(ask(a, RAFT_WITNESS_VOTE, A, 2, 1), RAFT_WITNESS_GRANTED);
    assert_int_equal(ask(a, RAFT_WITNESS_VOTE, A, 2, 1), RAFT_WITNESS_GRANTED);
    assert_int_equal(ask(b, RAFT_WITNESS_VOTE, B, 2, 1), RAFT_WITNESS_OLD_TERM);
    assert_int_equal(ask(a, RAFT_WITNESS_RECORD, A, 2, 0),
                     RAFT_WITNESS_GRANTED);
    assert_int_equal(ask(b, RAFT_WITNESS_VOTE, B, 3, 1), RAFT_WITNESS_OLD_LOG);
    assert_int_equal(ask(b, RAFT_WITNESS_VOTE, B, 3, 2), RAFT_WITNESS_OLD_LOG);
    assert_int_equal(ask(b, RAFT_WITNESS_PRE_VOTE, B, 4, 3),
                     RAFT_WITNESS_GRANTED);
    witness_check(b, 0);
    await();
    assert_int_equal(checked.term, 2);
    assert_int_equal(checked.set_term, 2);
    assert_int_equal(checked.set[0], A);
    assert_true(checked.set_time_s > 1700000000);
    witness_close(a);
    witness_close(b);
}

/* Both ask at the same time, often: at most one gets each term. */
static void test_race(void **state)
{
    struct witness *members[] = {open_witness(path), open_witness(path)};
    create(members[0], ID, 1);
    for (uint64_t term = 2; term < 40; term++) {
        answers = grants = 0;
        for (uint64_t i = 0; i < 2; i++) {
            const struct raft_witness_request rq = {.kind = RAFT_WITNESS_VOTE,
                                                    .witness = ID,
                                                    .from = i + 1,
                                                    .term = term,
                                                    .log_term = 1,
                                                    .member_count = 1,
                                                    .members = {i + 1}};
            witness_ask(members[i], &rq);
        }
        while (answers < 2) {
            await();
        }
        assert_int_equal(grants, 1);
    }
    witness_close(members[0]);
    witness_close(members[1]);
}

static void test_replaced(void **state)
{
    struct witness *w = open_witness(path);
    create(w, ID, 5);
    create(w, ID + 1, 4); /* a replaced leader creates one */
    assert_int_equal(created_err, ERR_REFUSED);
    create(w, ID + 1, 5);
    assert_int_equal(created_err, 0);
    assert_int_equal(ask(w, RAFT_WITNESS_VOTE, A, 6, 5), RAFT_WITNESS_MISSING);
    /* A new cluster, whose terms begin again, finds the state of an old one. */
    create(w, ID, 2);
    assert_int_equal(created_err, ERR_REFUSED);
    create(w, ID, 2);
    assert_int_equal(created_err, 0);
    assert_int_equal(ask(w, RAFT_WITNESS_VOTE, A, 3, 2), RAFT_WITNESS_GRANTED);
    witness_close(w);
}

/* Replaces the state as the restoration of a backup does. */
static void restore(const char *bytes)
{
    char *command = mem_printf("rm '%s'/*", path);
    char *file = mem_printf("%s/1", path);
    assert_int_equal(system(command), 0);
    assert_int_equal(file_put(file, slice_str(bytes)), 0);
    free(command);
    free(file);
}

static void test_older_copy(void **state)
{
    static const char copy[] = "{\"format\":1,\"witness\":\"abc\",\"term\":2}";
    struct witness *a = open_witness(path), *b = open_witness(path);
    struct buf seen = BUF_INIT(WITNESS_STATE_BYTES_MAX);
    create(a, ID, 2);
    assert_int_equal(ask(a, RAFT_WITNESS_RECORD, A, 2, 0),
                     RAFT_WITNESS_GRANTED);
    assert_int_equal(ask(b, RAFT_WITNESS_VOTE, B, 3, 2), RAFT_WITNESS_OLD_LOG);
    /* B refuses the copy, also after a restart. */
    witness_seen_encode(b, &seen);
    witness_close(b);
    b = open_witness(path);
    assert_int_equal(witness_seen_decode(b, buf_slice(&seen)), 0);
    restore(copy);
    assert_int_equal(ask(b, RAFT_WITNESS_VOTE, B, 3, 2), RAFT_WITNESS_MISSING);
    assert_true(witness_is_revoked(b));
    /* Then a member that has seen nothing refuses it, too. */
    witness_close(a);
    a = open_witness(path);
    assert_int_equal(ask(a, RAFT_WITNESS_VOTE, A, 3, 2), RAFT_WITNESS_MISSING);
    assert_true(witness_is_revoked(a));
    /* The same copy is restored again. */
    restore(copy);
    witness_check(b, ID);
    await();
    assert_int_not_equal(checked.id, ID);
    /* A new witness may have any term. */
    create(a, ID + 1, 2);
    witness_check(b, ID + 1);
    await();
    assert_int_equal(checked.id, ID + 1);
    assert_false(witness_is_revoked(b));
    buf_release(&seen);
    witness_close(a);
    witness_close(b);
}

static void test_bad_storage(void **state)
{
    char *file = mem_printf("%s/7", path);
    struct witness *w = open_witness(path);
    witness_check(w, 0);
    await();
    assert_int_equal(checked_err, 0);
    assert_int_equal(checked.id, 0);
    assert_int_equal(file_put(file, slice_str("not a witness")), 0);
    assert_int_equal(ask(w, RAFT_WITNESS_VOTE, A, 2, 1), RAFT_WITNESS_FAILED);
    assert_non_null(witness_error(w));
    create(w, ID, 1); /* a new witness replaces it */
    assert_int_equal(created_err, 0);
    assert_null(witness_error(w));
    witness_close(w);
    /* The share is not mounted: its parent does not exist. */
    char *missing = mem_printf("%s/nas/share", dir);
    w = open_witness(missing);
    create(w, ID, 1);
    assert_int_equal(created_err, ERR_IO);
    assert_non_null(strstr(witness_error(w), "No such file"));
    witness_close(w);
    free(missing);
    free(file);
}

/* Unlike permissions, this limit also stops root. */
static void check_on_full_share(struct witness *w)
{
    struct rlimit usual;
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &usual);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){0, usual.rlim_max});
    witness_check(w, ID);
    await();
    setrlimit(RLIMIT_FSIZE, &usual);
}

static void test_unwritable(void **state)
{
    struct witness *w = open_witness(path);
    create(w, ID, 1);
    check_on_full_share(w);
    assert_int_equal(checked_err, ERR_IO);
    /* A request that only reads does not show that the cause is gone. */
    assert_int_equal(ask(w, RAFT_WITNESS_PRE_VOTE, A, 2, 1),
                     RAFT_WITNESS_GRANTED);
    assert_non_null(strstr(witness_error(w), "cannot be written"));
    witness_check(w, ID);
    await();
    assert_null(witness_error(w));
    witness_close(w);
}

/* A request that gets no response fails at its deadline, and the next ones work
 * when the storage responds again. */
static void test_timeout(void **state)
{
    struct witness *w = open_witness(path);
    create(w, ID, 1);
    witness_check(w, 0);
    witness_tick(w, loop_now_ms(loop) + 2 * WITNESS_TIMEOUT_MS);
    await();
    assert_int_equal(checked_err, ERR_TIMEOUT);
    assert_int_equal(ask(w, RAFT_WITNESS_VOTE, A, 2, 1), RAFT_WITNESS_GRANTED);
    witness_close(w);
}

static void test_places(void **state)
{
    static const char *const bad[] = {"nas/share",         "s3://",
                                      "s3://bucket",       "http://host:2379",
                                      "http://host:2379/", "ftp://host/x",
                                      "https://ho st/key"};
    setenv("AWS_ACCESS_KEY_ID", "id", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        const struct witness_callbacks callbacks = {0};
        struct witness *w = NULL;
        char *why = NULL;
        assert_int_equal(witness_open(loop, bad[i], &callbacks, &w, &why),
                         ERR_INVALID);
        assert_non_null(why);
        free(why);
    }
    witness_close(open_witness("s3://bucket/a/b"));
    witness_close(open_witness("https://user:p%40ss@host:2379/cofre/site"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_rules, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_race, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_replaced, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_older_copy, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_bad_storage, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_unwritable, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_timeout, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_places, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
