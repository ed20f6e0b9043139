/*
 * Simulates hours of a busy cluster: 1 million changes per hour are collected
 * and stored every two seconds. Their size in the repository and in the
 * follower's memory must stay below a limit. HOURS=24
 * build/san/tests/unit/backup/test_files     simulates a day and prints the
 * sizes
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "../test.h"
#include "backup/change_writer.h"
#include "base/rng.h"

enum {
    CHANGES_AN_HOUR = 1000000,
    STEP_S = 2,
    KEYS = 100000,
    START_S = 1797000000,
    BYTES_MAX = 64,          /* stored per change of 300 bytes */
    MEMORY_MAX = 64 << 20,   /* used by a struct change_writer */
    FILES_AN_HOUR_MAX = 400, /* including change files not joined yet */
};

static struct rng rng;

/* Updates a status report as in Kubernetes, most of which does not change. */
static void report(struct change_writer *p, int64_t revision, int64_t now_s)
{
    char key[64], value[400];
    unsigned number = (unsigned)rng_below(&rng, KEYS);
    Pb__KeyValue kv = PB__KEY_VALUE__INIT;
    Pb__Event event = PB__EVENT__INIT;
    int key_size =
        snprintf(key, sizeof key, "/registry/pods/default/web-%05u", number);
    int size = snprintf(
        value, sizeof value,
        "{\"kind\":\"Pod\",\"metadata\":{\"name\":\"web-%05u\",\"uid\":"
        "\"%08x-77aa\"},\"status\":{\"phase\":\"Running\",\"hostIP\":"
        "\"10.0.%u.%u\",\"conditions\":[{\"type\":\"Ready\",\"status\":"
        "\"True\",\"lastProbeTime\":%lld,\"cpu\":%u}],\"restartCount\":0}}",
        number, number * 2654435761U, number / 250, number % 250,
        (long long)now_s, (unsigned)rng_below(&rng, 4000));
    kv.key = (ProtobufCBinaryData){(size_t)key_size, (uint8_t *)key};
    kv.value = (ProtobufCBinaryData){(size_t)size, (uint8_t *)value};
    kv.create_revision = 1 + number;
    kv.version = revision / KEYS + 1;
    kv.mod_revision = revision;
    event.kv = &kv;
    change_writer_take(p, &event);
}

static void step(struct change_writer *p, int64_t now_s, int64_t count,
                 struct buf *why)
{
    struct times times;
    times_init(&times);
    for (int64_t i = 0; i < count; i++) {
        report(p, p->newest + 1, now_s);
    }
    times_add(&times, p->newest, now_s - STEP_S, now_s);
    assert_int_equal(change_writer_store(p, now_s, &times, NULL, why), 0);
    assert_int_equal(housekeeping_run(&p->housekeeping, p->repository, why), 0);
    times_release(&times);
}

static size_t memory(const struct change_writer *p)
{
    return p->changes.capacity + p->joined.capacity +
           p->small.room * sizeof *p->small.all;
}

static void a_million_changes_an_hour(void **state)
{
    const char *hours = getenv("HOURS");
    double seconds = 3600 * (hours ? strtod(hours, NULL) : 0.25);
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    struct repository *repository;
    struct repository_list list;
    struct change_writer p;
    uint64_t bytes = 0;
    size_t most = 0;
    assert_int_equal(system("rm -rf busy"), 0);
    assert_int_equal(repository_open("busy", true, &repository, &why), 0);
    change_writer_init(&p, repository);
    change_writer_begin(&p, START_S, START_S, 1);
    for (int64_t s = STEP_S; (double)s <= seconds; s += STEP_S) {
        int64_t due = 1 + s * CHANGES_AN_HOUR / 3600;
        step(&p, START_S + s, due - p.newest, &why);
        most = memory(&p) > most ? memory(&p) : most;
    }
    assert_int_equal(repository_list(repository, &list, &why), 0);
    for (size_t i = 0; i < list.change_count; i++) {
        bytes += list.changes[i].size;
    }
    struct rusage used;
    getrusage(RUSAGE_SELF, &used);
    printf(
        "%lld changes: %.1f MB in %zu files, %.1f bytes a change; %.1f MB "
        "of buffers, %ld MB resident, %.1f us CPU a change\n",
        (long long)p.last, (double)bytes / 1e6, list.change_count,
        (double)bytes / (double)p.last, (double)most / 1e6,
        used.ru_maxrss / 1000,
        ((double)used.ru_utime.tv_sec * 1e6 + (double)used.ru_utime.tv_usec) /
            (double)p.last);
    assert_true((int64_t)bytes < p.last * BYTES_MAX);
    assert_true(most < MEMORY_MAX);
    assert_true((double)list.change_count <
                FILES_AN_HOUR_MAX * (seconds / 3600 + 1));
    repository_list_release(&list);
    change_writer_release(&p);
    repository_close(repository);
    buf_release(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_million_changes_an_hour),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
