/* Makes the monotonic clock of a node slow. Its timers, and the flushes that
 * depend on time, then add no instructions on a busy machine. */
#include <stdint.h>
#include <time.h>

enum { SLOWER = 100, NS = 1000000000 };

int __real_clock_gettime(clockid_t clock, struct timespec *ret_now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now);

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
