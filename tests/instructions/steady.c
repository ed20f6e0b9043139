/* Makes the instructions of a node independent of the machine's load. Its
 * monotonic clock is slow, so that timers and flushes by time add none. And it
 * sees no page faults, which would make it prefetch keys. */
#include <stdint.h>
#include <sys/resource.h>
#include <time.h>

enum { SLOWER = 100, NS = 1000000000 };

int __real_clock_gettime(clockid_t clock, struct timespec *ret_now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now);
int __wrap_getrusage(int who, struct rusage *ret_usage);

int __wrap_getrusage(int who, struct rusage *ret_usage)
{
    *ret_usage = (struct rusage){0};
    return 0;
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now)
{
    int rc = __real_clock_gettime(clock, ret_now);
    if (rc == 0 &&
        (clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE)) {
        int64_t ns = (ret_now->tv_sec * NS + ret_now->tv_nsec) / SLOWER;
        ret_now->tv_sec = ns / NS + 1000;
        ret_now->tv_nsec = ns % NS;
    }
    return rc;
}
