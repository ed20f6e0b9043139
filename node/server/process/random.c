/* Random ids of volumes, processes, histories and witnesses. */
#include <errno.h>
#include <string.h>
#include <sys/random.h>

#include "base/log.h"
#include "features/feature.h"

uint64_t node_random(void)
{
    uint64_t number = 0;
    while (number == 0) {
        if (getrandom(&number, sizeof number, 0) < 0 && errno != EINTR) {
            log_fatal("cannot get random numbers from the operating system",
                      LOG_STR("error", strerror(errno)));
        }
    }
    return number;
}
