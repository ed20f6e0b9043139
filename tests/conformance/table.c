/*
 * Runs the rules of the API, which are rows in files:
 *   table KIND URL,... FILE...     KIND: etcd, etcd34 (version 3.4), cofre,
 *                                  minimal (cofre without features), or proxy:
 *                                  cofre's gRPC proxy, with a cofre behind it
 *                                  (diff/proxy.c)
 *   table --coverage PAGE FILE...  checks that each RPC has a row
 * Each row runs on the leader and on a follower. If ROWS is set, only the rows
 * whose rule contains its text run. The last line of output is "N passed, M
 * failed".
 */
#include <stdio.h>
#include <stdlib.h>

#include "table.h"

static struct {
    struct side side;
    bool is_etcd;
    bool is_old;        /* an etcd 3.4 */
    const char *wanted; /* NULL: all rows */
    struct count count;
} t;

static bool is_meant(const struct row *row, int role)
{
    if (proxy_exempt_row(row->rule) || (t.is_old && row->only & ONLY_NEWER) ||
        (row->only & ONLY_FEATURES && strcmp(t.side.name, "minimal") == 0)) {
        return false;
    }
    unsigned here = t.side.member_count == 1 ? ONLY_ONE : ONLY_THREE;
    here |= role == 0 ? ONLY_LEADER : ONLY_FOLLOWER;
    here |= t.is_etcd ? ONLY_ETCD : ONLY_COFRE;
    static const unsigned pairs[] = {ONLY_ONE | ONLY_THREE,
                                     ONLY_LEADER | ONLY_FOLLOWER,
                                     ONLY_ETCD | ONLY_COFRE};
    for (int i = 0; i < 3; i++) {
        unsigned asked = row->only & pairs[i];
        if (asked && !(asked & here)) {
            return false;
        }
    }
    return !t.wanted || strstr(row->rule, t.wanted);
}

static void run(const struct row *row, int role)
{
    run_row(&t.side, row, role, &t.count);
    fflush(stdout);
    if (t.side.is_lost) {
        printf("%d passed, %d failed\n", t.count.passed, t.count.failed);
        exit(1);
    }
}

int main(int argc, char **argv)
{
    struct rows rows = {0};
    if (argc < 4) {
        fputs("usage: table KIND URL,... FILE...\n", stderr);
        return 2;
    }
    arena_init(&rows.arena);
    for (int i = 3; i < argc; i++) {
        rows_load(&rows, argv[i]);
    }
    if (strcmp(argv[1], "--coverage") == 0) {
        int missing = coverage(&rows, argv[2]);
        printf("%d passed, %d failed\n", missing == 0, missing);
        return missing != 0;
    }
    t.is_old = strcmp(argv[1], "etcd34") == 0;
    t.is_etcd = t.is_old || strcmp(argv[1], "etcd") == 0;
    t.wanted = getenv("ROWS");
    side_open(&t.side, t.is_etcd ? "etcd" : argv[1], argv[2]);
    if (strcmp(argv[1], "proxy") == 0) {
        proxy_begin(t.side.member_count);
    }
    for (int role = 0; role < t.side.member_count && role < 2; role++) {
        for (int i = 0; i < rows.count; i++) {
            const struct row *row = rows.rows[i];
            if (is_meant(row, role)) {
                run(row, role);
            }
        }
    }
    printf("%d rows in %d files\n%d passed, %d failed\n", rows.count, argc - 3,
           t.count.passed, t.count.failed);
    side_close(&t.side);
    return t.count.failed != 0;
}
