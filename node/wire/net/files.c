/*
 * Keeps file descriptors free for logs and stores. The kernel assigns the
 * lowest free number, so a new descriptor's number shows how many are in use: a
 * connection whose number lies in the reserve is rejected, and nothing needs to
 * be counted.
 */
#include <errno.h>
#include <string.h>
#include <sys/resource.h>

#include "base/log.h"
#include "net/internal.h"

uint64_t net_files_max(void)
{
    struct rlimit r;
    if (getrlimit(RLIMIT_NOFILE, &r) != 0 || r.rlim_cur > INT32_MAX) {
        return INT32_MAX;
    }
    return r.rlim_cur;
}

void net_files_raise(void)
{
    struct rlimit r;
    if (getrlimit(RLIMIT_NOFILE, &r) != 0 || r.rlim_cur == r.rlim_max) {
        return;
    }
    rlim_t before = r.rlim_cur;
    r.rlim_cur = r.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &r) != 0) {
        log_warn("cannot raise the open file limit", LOG_UINT("limit", before),
                 LOG_STR("error", strerror(errno)));
    }
}

int net_files_end(uint32_t reserved)
{
    uint64_t max = net_files_max();
    return (int)(max - (reserved < max / 2 ? reserved : max / 2));
}
