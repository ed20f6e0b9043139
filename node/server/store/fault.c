/*
 * Signals caused by damage in the store. LMDB maps its file into memory, so a
 * page that the disk cannot read, or that is beyond the end of a truncated
 * file, raises SIGBUS. A page with invalid contents can crash LMDB when it
 * changes the page. The handler then moves the store aside, and restarts the
 * process.
 */
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "server/member/node.h"
#include "server/process/restart.h"
#include "store.h"

static struct {
    atomic_bool has_source;
    const char *store;
    const char *damaged;
} fault;

int node_fault_set_aside(void)
{
    return rename(fault.store, fault.damaged) == 0 ? 0 : errno;
}

static void repair_fault_on_signal(int number, siginfo_t *info, void *context)
{
    uint64_t offset = 0;
    bool is_store = number == SIGBUS ? kvdb_find_place(info->si_addr, &offset)
                                     : kvdb_is_writing();
    if (atomic_load(&fault.has_source) && is_store &&
        node_fault_set_aside() == 0) {
        restart_with(offset);
    }
    signal(number,
           SIG_DFL); /* the instruction repeats, and kills the process */
}

void node_fault_handle(const struct node *n, bool has_source)
{
    if (fault.store == NULL) {
        struct sigaction action = {.sa_sigaction = repair_fault_on_signal,
                                   .sa_flags = SA_SIGINFO};
        fault.store = n->paths.store;
        fault.damaged = n->paths.damaged;
        sigaction(SIGBUS, &action, NULL);
        sigaction(SIGSEGV, &action, NULL);
        /* the C library aborts when the heap is damaged */
        sigaction(SIGABRT, &action, NULL);
    }
    atomic_store(&fault.has_source, has_source);
}

bool node_fault_has_source(void)
{
    return atomic_load(&fault.has_source);
}
