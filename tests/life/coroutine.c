/* Coroutines, for the nodes' processes and the applications. Each one is
 * resumed by the simulator and yields to it. */
#include <sys/mman.h>
#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/common_interface_defs.h>
#endif

#include "life.h"

enum { STACK_BYTES = 1 << 20 };

static struct coroutine simulator = {.has_run = true};
static struct coroutine *current = &simulator;

static __attribute__((noinline, no_sanitize_address)) void
coroutine_jump(struct coroutine *to)
{
    if (to->has_run) {
        __builtin_longjmp(to->registers, 1);
    }
    to->has_run = true;
    setcontext(&to->beginning);
}

/* AddressSanitizer must know which stack is in use. */
static void coroutine_note_arrival(void)
{
#ifdef __SANITIZE_ADDRESS__
    bool has_left = current != &simulator;
    __sanitizer_finish_switch_fiber(NULL, has_left ? &simulator.stack : NULL,
                                    has_left ? &simulator.stack_bytes : NULL);
#endif
}

/* swapcontext() would make a system call for each event. */
__attribute__((noinline, no_sanitize_address)) void
coroutine_resume(struct coroutine *to)
{
    if (__builtin_setjmp(current->registers) == 0) {
#ifdef __SANITIZE_ADDRESS__
        void *fake_stack;
        __sanitizer_start_switch_fiber(&fake_stack, to->stack, to->stack_bytes);
#endif
        coroutine_jump(current = to);
    }
    coroutine_note_arrival();
}

void coroutine_yield(void)
{
    coroutine_resume(&simulator);
}

static void coroutine_begin(void)
{
    coroutine_note_arrival();
    current->run();
    coroutine_yield();
    abort();
}

void coroutine_init(struct coroutine *c, void (*run)(void))
{
    void *stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    *c = (struct coroutine){
        .run = run, .stack = stack, .stack_bytes = STACK_BYTES};
    getcontext(&c->beginning);
    c->beginning.uc_stack = (stack_t){.ss_sp = stack, .ss_size = STACK_BYTES};
    makecontext(&c->beginning, coroutine_begin, 0);
}
