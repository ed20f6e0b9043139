/* Executes the program again in the same process: arguments, environment and
 * process id stay. */
#ifndef SERVER_RESTART_H
#define SERVER_RESTART_H

#include <stdbool.h>
#include <stdint.h>

void restart_keep_arguments(int argc, char **argv);
/* Call it before any thread starts. */
void restart_prepare(void);
/* True: restart_with(*ret_number) has started this program. */
bool restart_reason(uint64_t *ret_number);
/* --force-new-cluster has had its effect. After a restart it would take the
 * cluster from the members that have joined since. */
void restart_note_forced(void);
/* Whether this process has called restart_note_forced() before a restart. */
bool restart_was_forced(void);
/* Closes and frees nothing, as if the process had been killed. Any thread; also
 * from a signal handler. */
_Noreturn void restart_now(void);
/* Executes another program, with the same arguments and environment. */
_Noreturn void restart_as(const char *program);
/* The same, and passes a number on to restart_reason(). */
_Noreturn void restart_with(uint64_t number);

#endif
