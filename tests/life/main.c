/*
 * Command line of the simulator of a cluster's life.
 *   life --seed N [--verbose]   one run; with its trace and the nodes' logs
 *   life --runs N [--from S]    seeds S to S+N-1 (default of S: 1), and then
 * the pairs of faults that no run has had
 *   --jobs J                    number of parallel runs
 *   --hosts N, --faults A,B     these instead of what each seed draws
 *   --until-failure             stop after the first failed run
 *   --bug NAME                  an injected bug (in the program life.bug only)
 * The exit status is 1 if a run failed.
 */
#include <getopt.h>
#include <malloc.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/bug.h"
#include "life.h"
#include "server/server.h"

enum {
    JOBS_MAX = 64,
    /* A run takes a few seconds of processor time at most, unless
       members exchange messages without end. */
    RUN_CPU_S_MAX = 60,
};

struct options {
    uint64_t first, runs, jobs;
    bool is_single, until_failure;
};

/* Shared with the runs. For each kind of fault the bits of those that it has
 * met. */
static _Atomic uint32_t *met;
static char *base_dir;
static const char *const names[] = {
#define FAULT_NAME(name) #name,
    FAULTS(FAULT_NAME)
#undef FAULT_NAME
};

void __gcov_dump(void) __attribute__((weak)); /* only in life.cover */

static char *main_dir_of(uint64_t seed)
{
    return mem_printf("%s/%" PRIu64, base_dir, seed);
}

static _Noreturn void main_run(const struct options *o, uint64_t seed)
{
    setrlimit(RLIMIT_CPU, &(struct rlimit){RUN_CPU_S_MAX, RUN_CPU_S_MAX});
    world.seed = seed;
    world.dir = main_dir_of(seed);
    mkdir(world.dir, 0700);
    life_run();
    for (uint32_t kind = 0; kind < FAULT_KINDS; kind++) {
        met[kind] |= world.occurred >> kind & 1 ? world.occurred : 0;
    }
    if (o->is_single) {
        printf("seed %" PRIu64 " ok hash %016" PRIx64 " ms %" PRIu64
               " hosts %" PRIu32 " histories %" PRIu32 " writes %" PRIu32 "\n",
               seed, world.hash, world.now_ms, world.host_count,
               world.history_count, world.write_count);
    }
    fflush(stdout);
    if (__gcov_dump) {
        __gcov_dump();
    }
    _exit(0);
}

static void main_print_unmet(void)
{
    uint32_t count = 0;
    for (uint32_t a = 0; a < FAULT_KINDS; a++) {
        bool is_first = true;
        for (uint32_t b = a + 1; b < FAULT_KINDS; b++) {
            if (!(met[a] >> b & 1)) {
                printf(is_first ? "%-16s has not met" : "", names[a]);
                printf(" %s", names[b]);
                is_first = false;
                count++;
            }
        }
        printf(is_first ? "" : "\n");
    }
    printf("%" PRIu32 " of %d pairs of faults have not occurred in one run\n",
           count, FAULT_KINDS * (FAULT_KINDS - 1) / 2);
}

static int main_run_all(const struct options *o)
{
    pid_t pids[JOBS_MAX] = {0};
    uint64_t seeds[JOBS_MAX], started = 0, ended = 0, failed = 0;
    for (;;) {
        bool goes_on = started < o->runs && !(failed && o->until_failure);
        uint64_t i = 0;
        int status = 0;
        pid_t pid = goes_on && started - ended < o->jobs ? 0 : wait(&status);
        if (pid < 0) {
            break;
        }
        while (pids[i] != pid) {
            i++;
        }
        if (pid == 0) {
            seeds[i] = o->first + started++;
            fflush(stdout);
            if ((pids[i] = fork()) == 0) {
                main_run(o, seeds[i]);
            }
            continue;
        }
        if (WIFSIGNALED(status)) {
            printf("seed %" PRIu64 " FAILED: ended by signal %d\n", seeds[i],
                   WTERMSIG(status));
        }
        if (status && !o->is_single) {
            printf("repeat it with: build/life.rel --seed %" PRIu64
                   " --verbose\n",
                   seeds[i]);
        }
        char *dir = main_dir_of(seeds[i]);
        disk_remove(dir);
        free(dir);
        pids[i] = 0;
        failed += status != 0;
        ended++;
    }
    if (!o->is_single && !o->until_failure && o->first < APPS_SEED) {
        main_print_unmet();
    }
    printf("life: %" PRIu64 " passed, %" PRIu64 " failed\n", ended - failed,
           failed);
    return failed != 0;
}

static bool main_parse_faults(char *list)
{
    for (const char *name; (name = strsep(&list, ",")) != NULL;) {
        uint32_t kind = 0;
        while (strcmp(names[kind], name) != 0) {
            if (++kind == FAULT_KINDS) {
                return false;
            }
        }
        world.kinds |= 1u << kind;
    }
    return true;
}

static bool main_parse(int argc, char **argv, struct options *o)
{
    static const struct option options[] = {
        {"seed", required_argument, NULL, 's'},
        {"runs", required_argument, NULL, 'r'},
        {"from", required_argument, NULL, 'f'},
        {"jobs", required_argument, NULL, 'j'},
        {"bug", required_argument, NULL, 'b'},
        {"hosts", required_argument, NULL, 'H'},
        {"faults", required_argument, NULL, 'F'},
        {"until-failure", no_argument, NULL, 'u'},
        {"verbose", no_argument, NULL, 'v'},
        {0}};
    for (int c; (c = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        uint64_t number = optarg ? strtoull(optarg, NULL, 10) : 0;
        if (c == '?' || (c == 'b' && !bug_set(optarg)) ||
            (c == 'F' && !main_parse_faults(optarg)) ||
            (c == 'H' && number > HOSTS_MAX)) {
            return false;
        }
        o->is_single |= c == 's';
        o->first = c == 's' || c == 'f' ? number : o->first;
        o->runs = c == 's' ? 1 : c == 'r' ? number : o->runs;
        o->jobs = c == 'j' ? number : o->jobs;
        world.host_count = c == 'H' ? (uint32_t)number : world.host_count;
        o->until_failure |= c == 'u';
        world.verbose |= c == 'v';
    }
    return optind == argc && o->runs > 0 && o->jobs > 0 && o->jobs <= JOBS_MAX;
}

int main(int argc, char **argv)
{
    server_add_features();
    struct options o = {.first = 1, .jobs = 1};
    if (!main_parse(argc, argv, &o)) {
        fprintf(stderr,
                "usage: life --seed N [--verbose] | --runs N [--from S] "
                "[--jobs J] [--hosts N] [--faults A,B] [--until-failure] "
                "[--bug NAME]\n");
        return 2;
    }
    /* LMDB allocates 2 MiB of zeroed memory for each file. With mmap() the
     * kernel provides only the pages that are touched. */
    mallopt(M_MMAP_THRESHOLD, 1 << 20);
    mallopt(M_TRIM_THRESHOLD, 1 << 30);
    net_files_raise(); /* processes that end leave their files open */
    environ[0] = NULL; /* ETCD_* variables would be flags of each node */
    met = mmap(NULL, FAULT_KINDS * sizeof *met, PROT_READ | PROT_WRITE,
               MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    base_dir = mem_printf("%s/cofre-life.%ld",
                          access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp",
                          (long)getpid());
    mkdir(base_dir, 0700);
    int status = main_run_all(&o);
    disk_remove(base_dir);
    return status;
}
