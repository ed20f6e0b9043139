#include <stdarg.h>
#include <stdio.h>

#include "base/err.h"
#include "datadir.h"
#include "snapshot/snapshot.h"

enum { ERROR_SIZE_MAX = 4096 };

static _Thread_local char error_text[ERROR_SIZE_MAX];

int restore_fail(int err, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(error_text, sizeof error_text, format, args);
    va_end(args);
    return err;
}

const char *restore_error_text(void)
{
    return error_text;
}

int restore_fail_snapshot(int err, const char *snapshot)
{
    const char *why =
        err == ERR_UNSUPPORTED ? mvcc_refusal_text() : snapshot_error_text();
    return (err == ERR_CORRUPT || err == ERR_UNSUPPORTED) && why[0]
               ? restore_fail(err, "%s: %s: %s", snapshot, err_text(err), why)
               : restore_fail(err, "%s: %s", snapshot, err_text(err));
}
