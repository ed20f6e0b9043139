/*
 * Signals caused by damage in the store. LMDB maps its file into memory, so a
 * page that the disk cannot read, or that is beyond the end of a truncated
 * file, raises SIGBUS. A page with invalid contents can crash LMDB when it
 * changes the page. The handler then moves the store aside, and restarts the
 * process.
 */
#include <signal.h>
#include <stdio.h>

#include "base/log.h"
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
    /* LMDB writes to its lock file through a mapping, and on a copy-on-write
     * file system even that needs free space. */
    if (number == SIGBUS && !is_store && info->si_code == BUS_ADRERR) {
        log_fatal("cannot access a memory-mapped file; if the disk is full, "
                  "free some space and restart the node",
                  LOG_STR("data-dir", n->config->data_dir));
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
