/* Shuts a program down gracefully on SIGTERM and SIGINT. */
#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "base/log.h"
#include "net/internal.h"

static void net_signals_on_signal(uv_signal_t *h, int number)
{
    struct loop_signals *s = h->data;
    s->number = number;
    loop_stop(s->loop);
}

void loop_stop_on_signals(struct loop *l, struct loop_signals *s)
{
    s->loop = l;
    s->number = 0;
    s->on_term.data = s->on_int.data = s;
    uv_signal_init(&l->uv, &s->on_term);
    uv_signal_init(&l->uv, &s->on_int);
    uv_signal_start(&s->on_term, net_signals_on_signal, SIGTERM);
    uv_signal_start(&s->on_int, net_signals_on_signal, SIGINT);
}

static _Atomic int caught_signal;
static struct waker *_Atomic signal_waker;

static void net_signals_handle(void (*handler)(int number))
{
    const struct sigaction action = {.sa_handler = handler,
                                     .sa_flags = SA_RESTART | SA_NODEFER};
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
}

static void net_signals_catch(int number)
{
    int saved = errno;
    caught_signal = number;
    waker_wake(signal_waker);
    errno = saved;
}

void loop_catch_signals(struct waker *w)
{
    signal_waker = w;
    net_signals_handle(net_signals_catch);
}

int loop_caught_signal(void)
{
    return caught_signal;
}

/* The kernel ignores the default action for process 1. */
static void net_signals_end(int number)
{
    signal(number, SIG_DFL);
    raise(number);
    _exit(0);
}

void loop_end_at_signals(bool blocks)
{
    sigset_t both;
    sigemptyset(&both);
    sigaddset(&both, SIGTERM);
    sigaddset(&both, SIGINT);
    net_signals_handle(net_signals_end);
    if (caught_signal) {
        net_signals_end(caught_signal);
    }
    pthread_sigmask(blocks ? SIG_BLOCK : SIG_UNBLOCK, &both, NULL);
}

int loop_exit_by_signal(int number)
{
    signal(number, SIG_DFL);
    log_flush(LOG_FLUSH_MS);
    if (getpid() != 1) {
        raise(number);
    }
    return 0;
}
