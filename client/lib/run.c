/*
 * Runs a handle's event loop: either until a synchronous call ends, or, for
 * programs with an event loop of their own, one non-blocking dispatch at a
 * time. Such programs poll a single epoll descriptor, which contains libuv's
 * backend descriptor and a timerfd. The timerfd expires for libuv's timers and
 * for work submitted since the last pass, because libuv registers new sockets
 * with the kernel only when it runs.
 */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "client.h"

/* Passes of libuv's loop in one cofre_dispatch(), so that the caller's loop is
 * not starved. */
enum { PASS_COUNT_MAX = 16 };
/* Time until the next pass while a large request is only partly written: libuv
 * reports no timeout for such output. */
enum { LARGE_REQUEST_POLL_MS = 2 };

bool client_is_forked(const struct cofre *c)
{
    return c->pid != getpid();
}

bool client_refuses_to_wait(struct cofre *c)
{
    if (client_is_forked(c)) {
        client_error(c, COFRE_FAILED_PRECONDITION,
                     "the handle belongs to the process that opened it, and "
                     "cannot be used in a child process after fork()");
        return true;
    }
    if (c->callback_depth > 0) {
        client_error(c, COFRE_FAILED_PRECONDITION,
                     "a callback must not make a blocking call; use the _async "
                     "version of the function");
        return true;
    }
    return false;
}

/* An interrupt that arrives while cofre_run() is not running ends the next
 * cofre_run() immediately. */
int cofre_run(struct cofre *c)
{
    if (client_refuses_to_wait(c)) {
        return c->error_code;
    }
    c->stopped = false;
    c->run_depth++;
    while (!c->stopped && c->run_code == COFRE_OK &&
           !atomic_exchange(&c->interrupted, false)) {
        loop_run(c->loop);
    }
    c->run_depth--;
    client_wake(c);
    int code = c->run_code;
    c->run_code = COFRE_OK;
    return code;
}

static void run_on_timeout(void *ctx)
{
    cofre_stop(ctx);
}

int cofre_run_for(struct cofre *c, uint64_t timeout_ms)
{
    if (client_refuses_to_wait(c)) {
        return c->error_code;
    }
    struct timer *t = timer_new(c->loop, run_on_timeout, c);
    uv_update_time(loop_uv(c->loop));
    timer_start(t, timeout_ms, 0);
    int code = cofre_run(c);
    timer_free(t);
    return code;
}

void cofre_stop(struct cofre *c)
{
    c->stopped = true;
    loop_stop(c->loop);
}

void client_on_interrupt(void *ctx)
{
    struct cofre *c = ctx;
    loop_stop(c->loop);
}

void cofre_interrupt(struct cofre *c)
{
    atomic_store(&c->interrupted, true);
    waker_wake(c->waker);
}

/* ---- integration into the caller's event loop ---- */

static void set_timer(struct cofre *c, uint64_t after_ms)
{
    struct itimerspec when = {
        .it_value = {.tv_sec = (time_t)(after_ms / 1000),
                     .tv_nsec = (long)(after_ms % 1000) * 1000000},
    };
    if (after_ms == 0) {
        when.it_value.tv_nsec = 1; /* 0 would disarm the timer */
    }
    timerfd_settime(c->timer_fd, 0, &when, NULL);
}

void client_wake(struct cofre *c)
{
    c->is_due = true;
    if (c->fd >= 0 && !c->is_dispatching && !c->is_wake_pending) {
        c->is_wake_pending = true;
        set_timer(c, 0);
    }
}

int cofre_fd(struct cofre *c)
{
    if (c->fd >= 0 || client_refuses_to_wait(c)) {
        return c->fd;
    }
    struct epoll_event event = {.events = EPOLLIN};
    int backend = uv_backend_fd(loop_uv(c->loop));
    c->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    c->fd = epoll_create1(EPOLL_CLOEXEC);
    if (c->timer_fd < 0 || c->fd < 0 ||
        epoll_ctl(c->fd, EPOLL_CTL_ADD, c->timer_fd, &event) != 0 ||
        epoll_ctl(c->fd, EPOLL_CTL_ADD, backend, &event) != 0) {
        client_error(c, COFRE_RESOURCE_EXHAUSTED, strerror(errno));
        client_close_fd(c);
    }
    client_wake(c);
    return c->fd;
}

void client_close_fd(struct cofre *c)
{
    if (c->fd >= 0) {
        close(c->fd);
    }
    if (c->timer_fd >= 0) {
        close(c->timer_fd);
    }
    c->fd = c->timer_fd = -1;
}

/* Output that callbacks have queued is written at the beginning of the next
 * pass, so a pass that ran callbacks must be followed by another one. */
static bool run_is_ready(struct cofre *c)
{
    return c->is_due || uv_backend_timeout(loop_uv(c->loop)) == 0;
}

int cofre_dispatch(struct cofre *c)
{
    if (cofre_fd(c) < 0 || client_refuses_to_wait(c)) {
        return c->error_code;
    }
    uint64_t count;
    if (read(c->timer_fd, &count, sizeof count) < 0) {
        count = 0; /* the timer has not expired */
    }
    c->is_dispatching = true;
    int passes = 0;
    do {
        c->is_due = false;
        uv_run(loop_uv(c->loop), UV_RUN_NOWAIT);
    } while (run_is_ready(c) && ++passes < PASS_COUNT_MAX);
    c->is_dispatching = false;
    atomic_store(&c->interrupted, false);
    c->is_wake_pending = run_is_ready(c);
    uv_update_time(loop_uv(c->loop));
    int timeout_ms = uv_backend_timeout(loop_uv(c->loop));
    if (c->large_count > 0 &&
        (timeout_ms < 0 || timeout_ms > LARGE_REQUEST_POLL_MS)) {
        timeout_ms = LARGE_REQUEST_POLL_MS;
    }
    if (c->is_wake_pending || timeout_ms >= 0) {
        set_timer(c, c->is_wake_pending ? 0 : (uint64_t)timeout_ms);
    } else {
        timerfd_settime(c->timer_fd, 0, &(struct itimerspec){0}, NULL);
    }
    int code = c->run_code;
    c->run_code = COFRE_OK;
    return code;
}
