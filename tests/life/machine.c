/* What a node learns about its machine. A run must not depend on the real one.
 */
#include <crypt.h>
#include <openssl/rand.h>
#include <sys/random.h>

#include "base/heap.h"
#include "base/machine.h"
#include "base/table.h"
#include "life.h"
#include "server/member/resources.h"
#include "server/store/look_ahead.h"

REPLACES(RAND_bytes);
int __wrap_RAND_bytes(unsigned char *to, int size)
{
    return getrandom(to, (size_t)size, 0) == size;
}

/* Even at its lowest cost, bcrypt would take a tenth of a run's time. */
REPLACES(crypt_rn);
char *__wrap_crypt_rn(const char *password, const char *setting, void *data,
                      int size)
{
    snprintf(data, (size_t)size, "%.29s%031" PRIx64, setting,
             table_hash(slice_str(password)));
    return data;
}

/* With the node's settings of malloc() each start would clear megabytes. */
REPLACES(heap_keep_freed);
bool __wrap_heap_keep_freed(void)
{
    return true;
}

REPLACES(heap_set_limit);
void __wrap_heap_set_limit(uint64_t bytes)
{
}

REPLACES(machine_memory_bytes);
uint64_t __wrap_machine_memory_bytes(void)
{
    return world.memory_bytes;
}

REPLACES(heap_is_measured);
bool __wrap_heap_is_measured(void)
{
    return world.has_apps;
}

/* All nodes share one heap, so this counts what the node has reported, and an
 * eighth for everything else. */
REPLACES(heap_free_bytes);
int64_t __wrap_heap_free_bytes(int64_t wanted)
{
    const struct node *n = world.running->node;
    return (int64_t)world.memory_bytes / 8 * 7 -
           (n ? memory_counted(&n->budget) : 0);
}

REPLACES(heap_trim);
void __wrap_heap_trim(void)
{
}

REPLACES(node_trim_memory);
void __wrap_node_trim_memory(struct node *n)
{
}

REPLACES(node_look_ahead_tick);
void __wrap_node_look_ahead_tick(struct node *n)
{
}

/* Computing takes no simulated time. */
REPLACES(grpc_server_busy_part);
double __wrap_grpc_server_busy_part(struct grpc_server *s)
{
    return 0;
}
