/* Runs a function in a child process. Reading a damaged store may crash the
 * process that does it. */
#ifndef CLIENT_CLI_APART_H
#define CLIENT_CLI_APART_H

#include <stdbool.h>
#include <stddef.h>

/* Calls `work` in a child process. It fills the `size` bytes of `result`, which
 * are copied to the parent, and may print. Call scratch_guard() before. False:
 * the child exited early. */
bool apart_run(void (*work)(const char *directory, void *result),
               const char *directory, void *result, size_t size);

#endif
