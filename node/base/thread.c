/* Starts threads, lowers their priority, and limits their waits. */
#include "base/thread.h"

#include <linux/seccomp.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/mem.h"

enum {
    /* A third of the CPU time of a thread with nice 0. */
    NICE_TO_OTHERS = 5,
    /* `ulimit -d` counts whole stacks, whose default is 8 MiB. */
    STACK_BYTES = 2 << 20,
};

int thread_start(pthread_t *ret_thread, const char *name,
                 void *(*run)(void *ctx), void *ctx)
{
    sigset_t all, before;
    sigfillset(&all);
    /* Signals that a thread causes itself must reach their handler. */
    sigdelset(&all, SIGBUS);
    sigdelset(&all, SIGSEGV);
    sigdelset(&all, SIGABRT);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    int failed = pthread_create(ret_thread, &attributes, run, ctx);
    pthread_attr_destroy(&attributes);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!failed) {
        pthread_setname_np(*ret_thread, name);
    }
    return failed;
}

void thread_cond_init(pthread_cond_t *c)
{
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(c, &monotonic);
    pthread_condattr_destroy(&monotonic);
}

struct timespec thread_deadline(clockid_t clock, int64_t ms)
{
    struct timespec t;
    clock_gettime(clock, &t);
    t.tv_sec += ms / 1000;
    t.tv_nsec += ms % 1000 * 1000000;
    if (t.tv_nsec >= 1000000000) {
        t.tv_nsec -= 1000000000;
        t.tv_sec++;
    }
    return t;
}

static void *thread_wait_for_end(void *ctx)
{
    pthread_mutex_lock(ctx);
    pthread_mutex_unlock(ctx);
    return NULL;
}

uint32_t thread_try(uint32_t count)
{
    pthread_mutex_t until_all = PTHREAD_MUTEX_INITIALIZER;
    pthread_t *threads = mem_alloc(count * sizeof *threads);
    uint32_t started = 0;
    pthread_mutex_lock(&until_all);
    while (started < count &&
           thread_start(&threads[started], "try", thread_wait_for_end,
                        &until_all) == 0) {
        started++;
    }
    pthread_mutex_unlock(&until_all);
    for (uint32_t i = 0; i < started; i++) {
        pthread_join(threads[i], NULL);
    }
    free(threads);
    return started;
}

void thread_lower_priority(void)
{
    /* A filter may kill the process for this call, and cannot be asked. */
    if (prctl(PR_GET_SECCOMP) != SECCOMP_MODE_FILTER) {
        setpriority(PRIO_PROCESS, (id_t)gettid(), NICE_TO_OTHERS);
    }
}
