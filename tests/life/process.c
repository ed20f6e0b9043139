/* Processes as coroutines: their start, their ends, and what they get from the
 * system. A process that ends is abandoned with all its memory and files, as
 * after SIGKILL. */
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "life.h"
#include "server/internal.h"
#include "server/lifecycle/internal.h"
#include "server/member/resources.h"
#include "server/process/restart.h"
#include "server/repair/repair.h"
#include "server/server.h"
#include "server/store/store.h"

enum {
    ARGUMENTS_MAX = 24,
    SUPERVISOR_MS = 100,
    RESTART_MS = 2 * SECOND, /* after a process has ended by itself */
    EPOCH_S = 1800000000,    /* Unix time at the beginning of a run */
};

void process_resume(struct process *p)
{
    world.running = p;
    coroutine_resume(&p->coroutine);
    world.running = NULL;
}

static void process_abandon(struct process *p, uint64_t pause_ms)
{
    p->is_alive = false;
    apps_disconnect(p);
    p->host->process = NULL;
    p->host->start_ms = world.now_ms + pause_ms;
}

void process_end(const char *how, uint64_t pause_ms)
{
    life_trace("%s %s", world.running->host->name, how);
    process_abandon(world.running, pause_ms);
    coroutine_yield();
    abort();
}

void host_kill(struct host *h, uint64_t pause_ms)
{
    if (h->process) {
        life_trace("%s is killed", h->name);
        world.fault_ms = world.now_ms;
        disk_lose_renames(h->process);
        process_abandon(h->process, pause_ms);
    }
    h->start_ms = world.now_ms + pause_ms;
}

void host_signal(struct host *h)
{
    struct process *p = h->process;
    if (p && p->signal == 0) {
        life_trace("%s gets SIGTERM", h->name);
        life_note(FAULT_SIGNAL);
        p->signal = SIGTERM;
        p->signal_ms = world.now_ms;
        waker_wake(p->signal_waker);
    }
}

struct node *host_node(const struct host *h)
{
    struct node *n = h->process ? h->process->node : NULL;
    return n && !n->stopping && !n->restarts && !n->repair.lacks_store ? n
                                                                       : NULL;
}

/* ---- the start ---- */

static char *process_list_hosts(const struct host *self)
{
    struct buf list = BUF_INIT(4096);
    buf_append_str(&list, "--initial-cluster=");
    for (uint32_t i = 0, count = 0; i < world.host_count; i++) {
        const struct host *h = &world.hosts[i];
        if (h == self || (!self->is_alone && h->site == self->site)) {
            buf_printf(&list, "%s%s=%s", count++ ? "," : "", h->name, h->url);
        }
    }
    return buf_detach_text(&list);
}

static char *process_list_other_site(const struct host *self)
{
    struct buf list = BUF_INIT(4096);
    buf_append_str(&list, "--standby-of=");
    for (uint32_t i = 0, count = 0; i < world.host_count; i++) {
        if (world.hosts[i].site != self->site) {
            buf_printf(&list, "%s%s", count++ ? "," : "", world.hosts[i].url);
        }
    }
    return buf_detach_text(&list);
}

static _Noreturn void process_exit(int status)
{
    world.running->host->has_refused = status != 0;
    process_end(status ? "ends with an error" : "ends", RESTART_MS);
}

static void process_main(void)
{
    struct process *p = world.running;
    struct host *h = p->host;
    char *argv[ARGUMENTS_MAX] = {
        mem_strdup("cofre"),
        mem_printf("--name=%s", h->name),
        mem_printf("--data-dir=%s", h->dir),
        mem_printf("--initial-advertise-peer-urls=%s", h->url),
        mem_printf("--listen-peer-urls=%s", h->url),
        mem_printf("--advertise-client-urls=http://%s:2379", h->address),
        process_list_hosts(h),
        mem_printf("--initial-cluster-state=%s", h->is_static ? "new" : "auto"),
        mem_printf("--force-new-cluster=%s", h->forces ? "true" : "false"),
        mem_printf("--snapshot-count=%d", world.seed % 2 ? 15 : 100),
        mem_printf("--snapshot-catchup-entries=%d", world.seed % 3 ? 5000 : 10),
        mem_strdup("--webhook-targets=none"),
    };
    int argc = 12, status = 1;
    for (char **flag = world.flags; *flag; flag++) {
        argv[argc++] = mem_strdup(*flag);
    }
    if (!world.adapts_timing) {
        argv[argc++] = mem_strdup("--election-timeout=1000");
    }
    if (world.has_witness && !h->lacks_witness) {
        argv[argc++] = mem_printf("--witness=%s", share_path(h->share));
    }
    if (h->has_standby_flag) {
        argv[argc++] = process_list_other_site(h);
    }
    if (config_load(argc, argv, &p->config, &status) != CONFIG_RUN) {
        life_fail("the flags of %s are refused", h->name);
    }
    process_exit(server_run(&p->config));
}

static void process_start(struct host *h)
{
    struct process *p = mem_zalloc(sizeof *p);
    *p = (struct process){
        .host = h,
        .is_alive = true,
        .began_ms = world.now_ms,
        .loop.process = p,
        .share = h->share,
    };
    list_init(&p->hooks);
    list_init(&p->turns);
    h->process = p;
    coroutine_init(&p->coroutine, process_main);
    life_trace("%s starts", h->name);
    process_resume(p);
}

void process_supervise(void *ctx)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        if (h->process == NULL && !h->is_lost && h->start_ms <= world.now_ms &&
            h->hangs_until_ms <= world.now_ms) {
            process_start(h);
        }
    }
    life_after(SUPERVISOR_MS, NULL, process_supervise, NULL);
}

/* The last step of a start; HTTP/1.1 for clients is not simulated. */
REPLACES(node_admin_start);
int __wrap_node_admin_start(struct node *n)
{
    struct host *h = world.running->host;
    world.running->node = n;
    h->has_refused = h->forces = h->is_static = false;
    return 0;
}

/* ---- ends ---- */

REPLACES(exit);
void __wrap_exit(int status)
{
    if (world.running) {
        process_exit(status);
    }
    __real_exit(status);
    abort();
}

REPLACES(_exit);
void __wrap__exit(int status)
{
    if (world.running) {
        process_exit(status);
    }
    __real__exit(status);
    abort();
}

REPLACES(log_exit);
void __wrap_log_exit(void)
{
    life_fail("%s has logged a fatal error", world.running->host->name);
}

REPLACES(restart_now);
void __wrap_restart_now(void)
{
    if (world.running->signal) {
        process_exit(0);
    }
    process_end("restarts", 0);
}

REPLACES(restart_prepare);
void __wrap_restart_prepare(void)
{
}

/* ---- the system ---- */

REPLACES(getrandom);
ssize_t __wrap_getrandom(void *to, size_t size, unsigned flags)
{
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)to)[i] = (uint8_t)life_pick(256);
    }
    return (ssize_t)size;
}

REPLACES(clock_gettime);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret)
{
    if (world.running == NULL && clock != CLOCK_REALTIME) {
        return __real_clock_gettime(clock, ret); /* threads of a restore */
    }
    *ret = (struct timespec){EPOCH_S + (time_t)(world.now_ms / SECOND),
                             (long)(world.now_ms % SECOND) * 1000000};
    return 0;
}

/* A start that takes over etcd's data sleeps until its new log is written. */
REPLACES(usleep);
int __wrap_usleep(useconds_t us)
{
    if (world.running && world.running->wal) {
        wal_run(world.running->wal);
    }
    return world.running ? 0 : __real_usleep(us);
}

/* An abandoned process would keep its locks. */
REPLACES(flock);
int __wrap_flock(int fd, int operation)
{
    return 0;
}

/* A variable that a node sets for its own restart stays on its host. */
static char *process_own_variable(const char *name)
{
    return mem_printf("%s_%s", world.running->host->name, name);
}

REPLACES(setenv);
int __wrap_setenv(const char *name, const char *value, int replaces)
{
    return __real_setenv(world.running ? process_own_variable(name) : name,
                         value, replaces);
}

REPLACES(unsetenv);
int __wrap_unsetenv(const char *name)
{
    return __real_unsetenv(world.running ? process_own_variable(name) : name);
}

REPLACES(getenv);
char *__wrap_getenv(const char *name)
{
    return __real_getenv(world.running && strncmp(name, "COFRE_", 6) == 0
                             ? process_own_variable(name)
                             : name);
}

REPLACES(node_has_threads);
bool __wrap_node_has_threads(struct node *n)
{
    n->io_threads = 1;
    return true;
}

/* A signal handler would outlast its host. */
REPLACES(execute_catch_faults);
void __wrap_execute_catch_faults(const struct node *n)
{
}

/* kvdb has one record of damage for the whole process. */
REPLACES(kvdb_note_damage);
int __wrap_kvdb_note_damage(const void *place, const char *format, ...)
{
    if (world.running) { /* No host runs while the operator repairs a store. */
        struct kvdb_damage *d = &world.running->damage;
        snprintf(d->what, sizeof d->what, "%s", format);
    }
    return ERR_CORRUPT;
}

REPLACES(kvdb_damage);
const struct kvdb_damage *__wrap_kvdb_damage(void)
{
    /* No host runs while the operator restores a backup. */
    return world.running && world.running->damage.what[0]
               ? &world.running->damage
               : NULL;
}

/* ---- the log ---- */

REPLACES(log_detach);
void __wrap_log_detach(void)
{
}

REPLACES(log_write);
void __wrap_log_write(enum log_level level, const char *logger,
                      const char *file, int line, const char *message,
                      const struct log_field *fields, int count)
{
    if (!world.verbose && level < LOG_LEVEL_FATAL) {
        return;
    }
    printf("%8.3f   %s: %s", (double)world.now_ms / SECOND,
           world.running ? world.running->host->name : "", message);
    for (int i = 0; i < count && i < 8; i++) {
        const struct log_field *f = &fields[i];
        if (f->kind == LOG_KIND_STR || f->kind == LOG_KIND_RAW) {
            printf(" %s=%.*s", f->key, (int)f->text.size,
                   f->text.size ? (const char *)f->text.data : "");
        } else {
            printf(f->kind == LOG_KIND_ID ? " %s=%" PRIx64 : " %s=%" PRId64,
                   f->key, f->number);
        }
    }
    printf("\n");
}
