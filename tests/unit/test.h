/* Included by every unit test: cmocka and the headers that it requires. */
#ifndef UNIT_TEST_H
#define UNIT_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <stdio.h>

/* Ends a test that hangs. A busy machine may be a hundred times slower than an
 * idle one, so no test fails by this time alone. */
enum { HANG_MS = 300000 };

/* Returns the number in an environment variable, or `fallback` if the variable
 * is not set. */
static inline uint64_t test_env_number(const char *variable, uint64_t fallback)
{
    const char *text = getenv(variable);
    return text ? strtoull(text, NULL, 10) : fallback;
}

/* What cmocka has said must be in the log when a sanitizer ends the process. */
__attribute__((constructor)) static inline void print_at_once(void)
{
    setvbuf(stdout, NULL, _IOLBF, 0);
}

/* AddressSanitizer defines this function, but gcc has no header for it. */
size_t __sanitizer_get_current_allocated_bytes(void);

#endif
