/* Starts threads other than the loop's, and limits their waits. */
#ifndef BASE_THREAD_H
#define BASE_THREAD_H

#include <pthread.h>
#include <stdint.h>
#include <time.h>

/* Starts a thread with blocked signals, since the loop handles them. `name` is
 * shown by tools such as ps; at most 15 characters. 0 or an errno. */
int thread_start(pthread_t *ret_thread, const char *name,
                 void *(*run)(void *ctx), void *ctx);

/* Initializes a condition variable whose pthread_cond_timedwait() takes a time
 * of CLOCK_MONOTONIC. */
void thread_cond_init(pthread_cond_t *c);

/* The time of `clock` after `ms` milliseconds. */
struct timespec thread_deadline(clockid_t clock, int64_t ms);

/* Tests how many threads can run: starts up to `count` threads at once, stops
 * them, and returns their number. A limit of the user or of the container may
 * allow fewer. */
uint32_t thread_try(uint32_t count);

/* Lowers the priority of the calling thread permanently, since raising it again
 * needs a privilege. It yields to every thread that waits for a processor, but
 * is not starved. Does nothing under a seccomp filter. */
void thread_lower_priority(void);

#endif
