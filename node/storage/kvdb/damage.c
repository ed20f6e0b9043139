/*
 * Records the first damage that a read finds in the store, and its offset in
 * the file. It is global, because a process runs one member, which has one
 * store.
 */
#include <inttypes.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/err.h"
#include "internal.h"

enum { NOTHING, BEING_NOTED, NOTED };

static struct {
    atomic_int state;
    struct kvdb_damage first;
    MDB_env *_Atomic env;   /* owns the map */
    atomic_uintptr_t start; /* address of the file's first byte */
    atomic_size_t size;
    atomic_size_t page_size;
} found;

/* The address at which the file that contains `row` is mapped. LMDB does not
 * return it, so it is read from /proc. 0: unknown. */
static uintptr_t start_of_map(uintptr_t row)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    char *line = NULL;
    size_t size = 0;
    uintptr_t start = 0;
    while (maps && start == 0 && getline(&line, &size, maps) > 0) {
        uintptr_t first, end;
        uint64_t offset;
        if (sscanf(line, "%" SCNxPTR "-%" SCNxPTR " %*s %" SCNx64, &first, &end,
                   &offset) == 3 &&
            row >= first && row < end) {
            start = first - offset;
        }
    }
    free(line);
    if (maps) {
        fclose(maps);
    }
    return start;
}

void kvdb_note_map(MDB_txn *txn, const void *row)
{
    MDB_envinfo info;
    MDB_stat stat;
    mdb_env_info(mdb_txn_env(txn), &info);
    mdb_env_stat(mdb_txn_env(txn), &stat);
    atomic_store(&found.size, 0);
    atomic_store(&found.env, mdb_txn_env(txn));
    atomic_store(&found.page_size, stat.ms_psize);
    atomic_store(&found.start, start_of_map((uintptr_t)row));
    atomic_store(&found.size, atomic_load(&found.start) ? info.me_mapsize : 0);
}

void kvdb_forget_map(MDB_env *env)
{
    if (atomic_load(&found.env) == env) {
        atomic_store(&found.size, 0);
    }
}

bool kvdb_find_place(const void *address, uint64_t *ret_offset)
{
    uintptr_t start = atomic_load(&found.start);
    uintptr_t at = (uintptr_t)address;
    if (at < start || at - start >= atomic_load(&found.size)) {
        return false;
    }
    *ret_offset = at - start;
    return true;
}

/* The first bytes of each page of LMDB are its number. */
bool kvdb_is_in_place(const void *row)
{
    uint64_t offset;
    size_t number;
    if (!kvdb_find_place(row, &offset)) {
        return true;
    }
    size_t in_page = offset & (atomic_load(&found.page_size) - 1);
    memcpy(&number, (const uint8_t *)row - in_page, sizeof number);
    return number * atomic_load(&found.page_size) == offset - in_page;
}

int kvdb_check_large_row(MDB_val value)
{
    enum { OVERFLOW_FLAG = 4 };
    struct {
        size_t number;
        uint16_t unused, flags;
        uint32_t count;
    } head; /* of the first of the value's pages */
    uint64_t offset;
    size_t page_size = atomic_load(&found.page_size);
    if (!kvdb_find_place(value.mv_data, &offset) ||
        offset % page_size != sizeof head) {
        return 0;
    }
    memcpy(&head, (const uint8_t *)value.mv_data - sizeof head, sizeof head);
    return head.number == offset / page_size && head.flags == OVERFLOW_FLAG &&
                   head.count == howmany(sizeof head + value.mv_size, page_size)
               ? 0
               : kvdb_note_damage(value.mv_data,
                                  "a page has an invalid header");
}

int kvdb_note_damage(const void *place, const char *format, ...)
{
    int nothing = NOTHING;
    va_list args;
    if (!atomic_compare_exchange_strong(&found.state, &nothing, BEING_NOTED)) {
        return ERR_CORRUPT;
    }
    va_start(args, format);
    vsnprintf(found.first.what, sizeof found.first.what, format, args);
    va_end(args);
    found.first.has_offset =
        place && kvdb_find_place(place, &found.first.offset);
    atomic_store(&found.state, NOTED);
    return ERR_CORRUPT;
}

const struct kvdb_damage *kvdb_damage(void)
{
    return atomic_load_explicit(&found.state, memory_order_acquire) == NOTED
               ? &found.first
               : NULL;
}

/* ---- failed assertions of LMDB ---- */

static _Thread_local jmp_buf *try_exit;

int kvdb_try(int (*read)(void *ctx), void *ctx)
{
    jmp_buf here;
    jmp_buf *volatile outer = try_exit;
    int err;
    try_exit = &here;
    if (setjmp(here) == 0) {
        err = read(ctx);
    } else {
        err = ERR_CORRUPT;
    }
    try_exit = outer;
    return err;
}

void kvdb_try_abort(const char *text)
{
    if (try_exit) {
        kvdb_note_damage(NULL, "%s", text);
        longjmp(*try_exit, 1);
    }
}

static void kvdb_try_on_fault(int number)
{
    kvdb_try_abort("a page has an invalid offset");
    /* The instruction repeats, and kills the process. */
    signal(number, SIG_DFL);
}

void kvdb_try_catch_faults(void)
{
    /* longjmp() would leave the signal blocked. */
    const struct sigaction action = {.sa_handler = kvdb_try_on_fault,
                                     .sa_flags = SA_NODEFER};
    sigaction(SIGSEGV, &action, NULL);
    sigaction(SIGBUS, &action, NULL);
}
