/*
 * Generates N runs from the seeds S, S+1 ... and compares two clusters, which
 * must have no other clients. Shrinks each difference and prints it.
 *   diff --etcd URL,... --cofre URL,... [--runs N] [--seed S]
 *   --verbose     prints a line for each run
 *   --proxied     the cofre URLs are those of its gRPC proxies
 *   --users       enables authentication and makes calls as several users
 *   --storage     keeps the data, and makes the calls of gen_storage.c; a
 *                 difference is not shrunk
 *   --steps       only prints the steps of a run (--seed, --nodes)
 *   --spoil PATH  self-test: changes cofre's answers to calls of this path. The
 *                 exit status is 0 if the difference was found and shrunk to
 *                 one step
 * The exit status is 1 if there were differences, and 2 if a server did not
 * respond.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "diff.h"

enum {
    /* maximum number of differences before the program ends */
    FINDINGS_MAX = 20,
    RUNS_LATE_MAX = 5, /* maximum number of repetitions of a late run */
};

static const char *const kinds[] = {
    "call",  "keep-alive", "watch", "sync", "close",    "expired",
    "begin", "await",      "heard", "cut",  "appeared", "settle"};

static void show_step(const struct run *r, int i)
{
    const struct step *s = &r->steps[i];
    struct buf text = BUF_INIT(64 << 20);
    buf_printf(&text, "%4d %s %s role %d", i, kinds[s->kind],
               s->path ? s->path : "", s->role);
    if (s->kind == STEP_WATCH || s->kind == STEP_SYNC ||
        s->kind == STEP_CLOSE || s->kind == STEP_BEGIN ||
        s->kind == STEP_AWAIT) {
        buf_printf(&text, " stream %d", s->stream);
    }
    if (s->user) {
        buf_printf(&text, " as %s", user_name(s->user));
    }
    if (s->repeat != 1) {
        buf_printf(&text, " x%d", s->repeat);
    }
    buf_append_str(&text, " { ");
    if (s->request) {
        message_print(&text, s->request);
    }
    buf_append_str(&text, "}\n");
    fwrite(text.data, 1, text.size, stdout);
    buf_release(&text);
}

static void show_texts(const struct pair *p, int at)
{
    printf("first revision %lld; step %d:\n%s:\n%s\n%s:\n%s\n",
           (long long)p->a.base, at, p->a.name, p->a.results[at], p->b.name,
           p->b.results[at]);
    fflush(stdout);
}

static void show(const struct pair *p, const struct run *r, int at)
{
    for (int i = 0; i < r->count; i++) {
        show_step(r, i);
    }
    if (at >= 0 && at < r->count) {
        show_texts(p, at);
    } else {
        printf("the difference did not come again\n");
        fflush(stdout);
    }
}

struct options {
    const char *etcd, *cofre, *spoil;
    uint64_t seed, runs;
    int nodes;
    bool steps;
    bool is_proxied;
    bool has_users;
    bool is_storage;
    bool is_verbose; /* print a line for each run */
};

static int usage(void)
{
    fputs("usage: diff --etcd URL,... --cofre URL,... [--runs N] [--seed S] "
          "[--steps [--nodes N]] [--verbose] [--proxied] [--users] [--storage] "
          "[--spoil "
          "PATH]\n",
          stderr);
    return 2;
}

static bool parse(int argc, char **argv, struct options *o)
{
    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : "";
        i++;
        if (strcmp(argv[i - 1], "--etcd") == 0) {
            o->etcd = value;
        } else if (strcmp(argv[i - 1], "--cofre") == 0) {
            o->cofre = value;
        } else if (strcmp(argv[i - 1], "--spoil") == 0) {
            o->spoil = value;
        } else if (strcmp(argv[i - 1], "--seed") == 0) {
            o->seed = strtoull(value, NULL, 10);
        } else if (strcmp(argv[i - 1], "--runs") == 0) {
            o->runs = strtoull(value, NULL, 10);
        } else if (strcmp(argv[i - 1], "--nodes") == 0) {
            o->nodes = atoi(value);
        } else if (strcmp(argv[i - 1], "--steps") == 0) {
            o->steps = true;
            i--;
        } else if (strcmp(argv[i - 1], "--verbose") == 0) {
            o->is_verbose = true;
            i--;
        } else if (strcmp(argv[i - 1], "--users") == 0) {
            o->has_users = true;
            i--;
        } else if (strcmp(argv[i - 1], "--storage") == 0) {
            o->is_storage = true;
            i--;
        } else if (strcmp(argv[i - 1], "--proxied") == 0) {
            o->is_proxied = true;
            i--;
        } else {
            return false;
        }
    }
    return o->steps || (o->etcd && o->cofre);
}

/* Like pair_run(), but repeats a run that differs after a lease may have
 * expired too early, because such a difference has no meaning. */
static int run_in_time(struct pair *p, const struct run *r, uint64_t seed)
{
    int at = pair_run(p, r);
    for (int i = 0; i < RUNS_LATE_MAX; i++) {
        if (at < 0 || !(p->a.is_late || p->b.is_late)) {
            break;
        }
        printf("seed %llu: a difference at step %d, but a second passed "
               "between a lease and its keys; again\n",
               (unsigned long long)seed, at);
        at = pair_run(p, r);
    }
    return at;
}

/* Counts the successful calls, because a run in which most calls fail tests
 * little. */
static uint64_t count_ok(const struct side *s, const struct run *r)
{
    uint64_t n = 0;
    for (int i = 0; i < r->count; i++) {
        n += s->results && s->results[i] && strstr(s->results[i], "  OK\n");
    }
    return n;
}

/* Returns the exit status. */
static int compare(struct pair *p, const struct options *o)
{
    struct run *r = mem_alloc(sizeof *r);
    uint64_t calls = 0, failed = 0, passed = 0, found = 0;
    uint64_t answered = 0;
    bool lost = false;
    for (uint64_t i = 0;
         i < o->runs && failed < FINDINGS_MAX && !lost && !(o->spoil && found);
         i++) {
        if (o->is_storage) {
            gen_storage_run(r, o->seed + i, p->a.member_count);
        } else {
            gen_run(r, o->seed + i, p->a.member_count, o->has_users);
        }
        int at = run_in_time(p, r, o->seed + i);
        calls += (uint64_t)r->calls;
        answered += count_ok(&p->a, r);
        bool differs = at >= 0;
        lost = p->a.is_lost || p->b.is_lost;
        if (differs && !lost) {
            printf("seed %llu: a difference at step %d\n",
                   (unsigned long long)(o->seed + i), at);
            show_texts(p, at);
            if (!o->is_storage) {
                shrink(p, r, &at);
                show(p, r, at);
            }
            lost = p->a.is_lost || p->b.is_lost;
            differs = !o->spoil || r->count > 1;
        }
        if (lost) {
            printf("seed %llu: %s is lost\n", (unsigned long long)(o->seed + i),
                   p->a.is_lost ? p->a.name : p->b.name);
        }
        if (o->is_verbose) {
            printf("seed %llu: %d calls\n", (unsigned long long)(o->seed + i),
                   r->calls);
            fflush(stdout);
        }
        passed += !differs;
        failed += differs;
        found += at >= 0;
        arena_release(&r->arena);
    }
    printf("%d node(s): %llu calls each side, %llu answered OK, %llu passed, "
           "%llu failed\n",
           p->a.member_count, (unsigned long long)calls,
           (unsigned long long)answered, (unsigned long long)passed,
           (unsigned long long)failed);
    free(r);
    return lost ? 2 : failed || (o->spoil && !found);
}

int main(int argc, char **argv)
{
    struct options o = {.seed = 1, .runs = 100, .nodes = 1};
    static struct pair pair;
    signal(SIGPIPE, SIG_IGN);
    if (!parse(argc, argv, &o)) {
        return usage();
    }
    if (o.steps) {
        struct run *r = mem_alloc(sizeof *r);
        gen_run(r, o.seed, o.nodes, o.has_users);
        for (int i = 0; i < r->count; i++) {
            show_step(r, i);
        }
        arena_release(&r->arena);
        free(r);
        return 0;
    }
    side_open(&pair.a, "etcd", o.etcd);
    side_open(&pair.b, "cofre", o.cofre);
    pair.keeps_data = o.is_storage;
    pair.b.spoil = o.spoil;
    pair.a.has_users = pair.b.has_users = o.has_users;
    if (o.is_proxied) {
        proxy_begin(pair.b.member_count);
    }
    int status = compare(&pair, &o);
    side_close(&pair.a);
    side_close(&pair.b);
    return status;
}
