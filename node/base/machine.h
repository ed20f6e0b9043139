/* What the machine, or the control group of a container or service, gives this
 * process. */
#ifndef BASE_MACHINE_H
#define BASE_MACHINE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Bytes of memory: the least of the machine's, of the limits of all control
 * groups, and of half of `ulimit -d`. */
uint64_t machine_memory_bytes(void);
/* Bytes of a page of memory: 4 KiB, on some ARM machines 16 or 64 KiB. */
size_t machine_page_bytes(void);
/* Processors, rounded up; UINT64_MAX: no control group has a limit. */
uint64_t machine_cpu_limit(void);
/* Unix time at which a process has started; 0: unknown. */
double machine_start_time_s(pid_t process);

#endif
