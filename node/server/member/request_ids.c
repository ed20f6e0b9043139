/* The IDs by which a proposal is matched with its entry. */
#include <time.h>

#include "node.h"

/* An id consists of the member id, the start's time in ms and a counter, so ids
 * are unique across restarts. */
void node_seed_request_ids(struct node *n)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    uint64_t ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    n->request_prefix = n->id << 48;
    n->request_ids = (ms & ((UINT64_C(1) << 40) - 1)) << 8;
}

uint64_t node_next_request_id(struct node *n)
{
    return n->request_prefix | (++n->request_ids & 0xffffffffffffu);
}
