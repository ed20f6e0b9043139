/*
 * Signals caused by damage in the store. LMDB maps its file into memory, so a
 * page that the disk cannot read, or that is beyond the end of a truncated
 * file, raises SIGBUS. A page with invalid contents can crash LMDB when it
 * changes the page. The handler then moves the store aside, and restarts the
 * process.
 */
#include <signal.h>
#include <stdio.h>

#include "internal.h"
#include "server/process/restart.h"

static const struct node *fault_node;

static void execute_on_fault(int number, siginfo_t *info, void *context)
{
    const struct node *n = fault_node;
    uint64_t offset = 0;
    bool is_store = number == SIGBUS ? kvdb_find_place(info->si_addr, &offset)
                                     : kvdb_is_writing();
    if (is_store && n->repair.on_fatal_damage &&
        rename(n->paths.store, n->paths.damaged) == 0) {
        restart_with(offset);
    }
    /* The instruction repeats, and kills the process. */
    signal(number, SIG_DFL);
}

void execute_catch_faults(const struct node *n)
{
    struct sigaction action = {.sa_sigaction = execute_on_fault,
                               .sa_flags = SA_SIGINFO};
    fault_node = n;
    sigaction(SIGBUS, &action, NULL);
    sigaction(SIGSEGV, &action, NULL);
    /* The C library aborts when the heap is damaged. */
    sigaction(SIGABRT, &action, NULL);
}
