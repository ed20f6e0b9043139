/* What the machine, or the control group of a container or service, gives this
 * process. */
#ifndef BASE_MACHINE_H
#define BASE_MACHINE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Bytes of memory: the least of the machine's, of the limits of all control
 * groups, and of half of `ulimit -d`. Each call reads all but the last again.
 */
uint64_t machine_memory_bytes(void);

/* Bytes that count toward a control group's limit and cannot be dropped. */
struct machine_charges {
    uint64_t processes; /* all of the group, without pages of files */
    uint64_t kernel;    /* including socket buffers */
};
/* Opens the statistics of the group whose limit machine_memory_bytes() returns;
 * -1: there is none. */
int machine_open_charges(void);
/* What cannot be read is 0. */
struct machine_charges machine_read_charges(int fd);

/* Bytes of a page of memory: 4 KiB, on some ARM machines 16 or 64 KiB. */
size_t machine_page_bytes(void);
/* Processors, rounded up; UINT64_MAX: no control group has a limit. */
uint64_t machine_cpu_limit(void);
/* Unix time at which a process has started; 0: unknown. */
double machine_start_time_s(pid_t process);

#endif
