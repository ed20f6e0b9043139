/*
 * Runs episodes against the members that greedy.sh has set up, and checks them
 * after each:
 *   greedy URLS TLS_URL THREADS SEED SECONDS EPISODES PIDS DIRECTORY [KIND]
 * Episodes have consecutive seeds, and a seed selects the kind. EPISODES 0:
 * until the time is over and each kind has had enough successes. THREADS is
 * only for the command that repeats a failure.
 */
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "greedy.h"
#include "proto/limits.pb-c.h"

#define WORK_METRIC "\ncofre_loop_pass_work_max_bytes "

enum {
    PASS_WORK_BYTES_MAX = 512 << 20,
    /* Episodes of a kind after the time is over, until it has succeeded. */
    ATTEMPTS_MAX = 10,
    KINDS_MAX = 64,
};

struct url node_tls_url;
static const char *threads, *only_kind = "";
static uint64_t first_seed, scanned_keys, scanned_bytes;
static atomic_ulong seed;
static bool has_limits;

static const struct kind *kind_of(uint64_t episode)
{
    for (size_t i = 0; i < kind_count; i++) {
        if (strcmp(kinds[i].name, only_kind) == 0) {
            return &kinds[i];
        }
    }
    return &kinds[episode % kind_count];
}

void greedy_fail(const char *format, ...)
{
    uint64_t episode = seed;
    va_list arguments;
    va_start(arguments, format);
    flockfile(stdout);
    printf("FAILED: episode %lu, %s: ", episode, kind_of(episode)->name);
    vprintf(format, arguments);
    printf("\n  the episode alone: make greedy LIMITS=%d MEMBERS=%zu "
           "THREADS=%s SEED=%lu "
           "EPISODES=1 "
           "KIND=%s\n",
           has_limits, node_count, threads, episode, kind_of(episode)->name);
    printf("  the whole run: make greedy LIMITS=%d MEMBERS=%zu THREADS=%s "
           "SEED=%lu "
           "EPISODES=%lu "
           "KIND=%s\n",
           has_limits, node_count, threads, first_seed,
           episode - first_seed + 1, only_kind);
    cluster_resume();
    _exit(1);
}

/* ---- checks ---- */

static void count_scanned(void *ctx, struct slice message)
{
    struct slice part =
        field_of(message, RANGE_STREAM_RESPONSE_RANGE_RESPONSE).bytes;
    for (struct proto_field f; proto_next(&part, &f) > 0;) {
        if (f.number == RANGE_RESPONSE_KVS) {
            scanned_keys++;
            scanned_bytes += field_of(f.bytes, KEY_VALUE_KEY).bytes.size +
                             field_of(f.bytes, KEY_VALUE_VALUE).bytes.size;
        }
    }
}

/* Scans at the revision of the list, because the quiet tenant keeps writing and
 * an abandoned write may still be applied. */
static void greedy_check_counts(struct user *u)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    struct slice response = user_ask(u, "/cofre.Limits/List", &b);
    Pblim__ListResponse *list =
        pblim__list_response__unpack(NULL, response.size, response.data);
    if (!list || list->n_quotas != (has_limits ? 2 : 0)) {
        greedy_fail("the list of limits has the wrong number of quotas");
    }
    for (size_t i = 0; i < list->n_quotas; i++) {
        const Pblim__Quota *q = list->quotas[i];
        proto_add_bytes(&b, RANGE_REQUEST_KEY, proto_slice(q->prefix));
        proto_add_bytes(&b, RANGE_REQUEST_RANGE_END, proto_slice(q->prefix));
        b.data[b.size - 1]++;
        proto_add_u64(&b, RANGE_REQUEST_REVISION,
                      (uint64_t)list->header->revision);
        scanned_keys = scanned_bytes = 0;
        user_stream(u, KV "RangeStream", &b, count_scanned);
        if ((uint64_t)q->keys != scanned_keys ||
            (uint64_t)q->bytes != scanned_bytes) {
            greedy_fail("%.*s is listed with %ld keys and %ld bytes, but has "
                        "%lu and %lu",
                        (int)q->prefix.len, (const char *)q->prefix.data,
                        q->keys, q->bytes, scanned_keys, scanned_bytes);
        }
    }
    pblim__list_response__free_unpacked(list, NULL);
}

/* Returns the most work in one pass of the node's loop. */
static uint64_t check_work_and_alarms(struct user *u)
{
    struct buf b = BUF_INIT(1 << 24);
    http_finish(http_ask(u, "/metrics", ""), &b);
    const char *line = strstr(buf_text(&b), WORK_METRIC);
    if (!line) {
        greedy_fail("the node does not report the work of a pass");
    }
    uint64_t work = (uint64_t)strtod(line + strlen(WORK_METRIC), NULL);
    if (has_limits && work > PASS_WORK_BYTES_MAX) {
        greedy_fail("one pass of the loop did %lu bytes of work", work);
    }
    b.size = 0;
    struct slice alarms = user_ask(u, MAINTENANCE "Alarm", &b);
    if (field_of(alarms, ALARM_RESPONSE_ALARMS).number) {
        greedy_fail("the node has raised an alarm");
    }
    return work;
}

/* Deletes the data set in parts that are below the limit of a write. Without a
 * compaction its history burdens the next episode. */
static void greedy_clean_up(bool compacts)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    uint64_t step = 4 * keys_per_fill();
    for (uint64_t i = 0; i < data.count; i += step) {
        add_key(&b, DELETE_RANGE_REQUEST_KEY, i);
        add_key(&b, DELETE_RANGE_REQUEST_RANGE_END, i + step);
        user_ask(&root, KV "DeleteRange", &b);
    }
    /* A compaction beyond the quiet tenant's watch would rightly cancel it. */
    uint64_t revision = quiet_await_round();
    if (compacts) {
        proto_add_u64(&b, COMPACTION_REQUEST_REVISION, revision);
        proto_add_u64(&b, COMPACTION_REQUEST_PHYSICAL, 1);
        user_ask(&root, KV "Compact", &b);
    }
}

/* ---- the run ---- */

static uint64_t run_and_check(const struct kind *k)
{
    struct rng r = {seed};
    bool compacts = rng_below(&r, 4) != 0;
    uint64_t began_ms = loop_clock_ms(root.loop);
    uint64_t succeeded = episode_run(k, seed, &r);
    quiet_await_round();
    for (size_t i = 0; i < node_count; i++) {
        check_work_and_alarms(&nodes[i].root);
        greedy_check_counts(&nodes[i].root);
    }
    greedy_clean_up(compacts || succeeded == 0);
    uint64_t work = 0;
    for (size_t i = 0; i < node_count; i++) {
        uint64_t most = check_work_and_alarms(&nodes[i].root);
        work = most > work ? most : work;
    }
    printf("    %lu succeeded in %lu ms, with %lu MiB; most work in a pass: "
           "%lu MiB\n",
           succeeded, loop_clock_ms(root.loop) - began_ms,
           memory_take_peak() >> 20, work >> 20);
    quiet_report();
    return succeeded;
}

int main(int argc, char **argv)
{
    uint64_t successes[KINDS_MAX] = {0}, attempts[KINDS_MAX] = {0};
    struct loop *l;
    only_kind = argc > 9 ? argv[9] : "";
    if (argc < 9 || url_parse(argv[2], &node_tls_url) != 0 ||
        !cluster_parse(argv[1], argv[7], argv[8]) ||
        (*only_kind && strcmp(kind_of(0)->name, only_kind) != 0)) {
        puts("usage: greedy URLS TLS_URL THREADS SEED SECONDS EPISODES PIDS "
             "DIRECTORY [KIND]; kinds:");
        for (size_t i = 0; i < kind_count; i++) {
            printf("  %s\n", kinds[i].name);
        }
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    signal(SIGPIPE, SIG_IGN);
    threads = argv[3];
    const char *limits = getenv("LIMITS");
    has_limits = limits == NULL || strcmp(limits, "0") != 0;
    seed = first_seed = strtoull(argv[4], NULL, 10);
    loop_new(&l);
    uint64_t end_ms = loop_clock_ms(l) + 1000 * strtoull(argv[5], NULL, 10);
    uint64_t episodes = strtoull(argv[6], NULL, 10);
    cluster_log_in(l);
    user_log_in(&greedy, l, 0, "greedy");
    memory_watch();
    quiet_start();
    /* The run ends when all kinds in a row were skipped. */
    for (size_t skipped = 0; skipped < kind_count; seed++) {
        const struct kind *k = kind_of(seed);
        size_t i = (size_t)(k - kinds);
        bool is_over = episodes ? seed - first_seed >= episodes
                                : loop_clock_ms(l) > end_ms;
        if (is_over && (episodes || successes[i] >= k->successes_min)) {
            skipped++;
            continue;
        }
        if (is_over && attempts[i]++ == ATTEMPTS_MAX) {
            greedy_fail("only %lu requests of this kind have succeeded",
                        successes[i]);
        }
        successes[i] += run_and_check(k);
        skipped = 0;
    }
    _exit(0); /* the quiet tenant's thread is still running */
}
