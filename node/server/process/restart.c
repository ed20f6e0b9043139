#include "restart.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "base/mem.h"
#include "net/net.h"

#define VARIABLE "COFRE_RESTART_REASON"
#define FORCED_VARIABLE "COFRE_WAS_FORCED"
#define NO_REASON "----------------" /* as long as a number in hexadecimal */

static char **arguments;
static char *reason; /* the variable's value, overwritten in place */
static bool has_reason;
static uint64_t last_reason;

void restart_keep_arguments(int argc, char **argv)
{
    arguments = mem_zalloc(((size_t)argc + 1) * sizeof *arguments);
    for (int i = 0; i < argc; i++) {
        arguments[i] = mem_strdup(argv[i]);
    }
}

void restart_prepare(void)
{
    const char *given = getenv(VARIABLE);
    has_reason = given && strlen(given) == sizeof NO_REASON - 1 &&
                 strcmp(given, NO_REASON) != 0;
    last_reason = has_reason ? strtoull(given, NULL, 16) : 0;
    setenv(VARIABLE, NO_REASON, 1);
    reason = getenv(VARIABLE);
}

bool restart_reason(uint64_t *ret_number)
{
    *ret_number = last_reason;
    return has_reason;
}

void restart_note_forced(void)
{
    setenv(FORCED_VARIABLE, "1", 1);
}

bool restart_was_forced(void)
{
    return getenv(FORCED_VARIABLE) != NULL;
}

/* Signals that are blocked stay so after execv(), so all are unblocked. This
 * program unblocks SIGTERM and SIGINT itself, once it handles them. */
static _Noreturn void restart_execute(const char *program, bool is_own)
{
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    loop_end_at_signals(is_own);
    if (arguments && arguments[0]) {
        execv(program, arguments);
    }
    _exit(1); /* the service manager starts it again */
}

_Noreturn void restart_as(const char *program)
{
    restart_execute(program, false);
}

_Noreturn void restart_now(void)
{
    /* After an upgrade, only the first is the same program. */
    const char *own = "/proc/self/exe";
    restart_execute(access(own, F_OK) == 0 ? own : (char *)getauxval(AT_EXECFN),
                    true);
}

_Noreturn void restart_with(uint64_t number)
{
    for (size_t i = sizeof NO_REASON - 1; reason && i-- > 0; number >>= 4) {
        reason[i] = "0123456789abcdef"[number & 15];
    }
    restart_now();
}
