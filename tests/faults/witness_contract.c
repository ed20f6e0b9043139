/*
 * The contract of a witness's storage, for each kind of storage alike.
 *   witness_contract PLACE COUNT [no-links]
 * Several writers increment a counter by compare-and-set until it is COUNT, and
 * some abandon a request, as a member that crashes does. Then:
 *   - at most one writer succeeds with each value,
 *   - a read never returns less than what had succeeded before it began, nor
 *     another writer's bytes for a value that has succeeded,
 *   - the storage passes its own verification of conditional writes.
 * With no-links a folder behaves as an SMB share: link() fails, and some
 * writers end between the creation of a file and its content.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/rng.h"
#include "witness/internal.h"

enum { WRITERS = 4, COUNT_MAX = 1000, REQUESTS_PER_VALUE_MAX = 200 };

static struct writer {
    struct witness_storage *storage;
    struct timer *timer;
    unsigned value, attempt; /* these identify the replacement under way */
    unsigned floor;          /* `highest` when the read began */
} writers[WRITERS];

static struct loop *loop;
static const char *place;
static struct rng rng = {1};
static bool has_no_links;
static unsigned count, highest, attempts, requests, conflicts, failures;
/* For each value the attempt that has succeeded, and the one that was read. */
static unsigned winners[COUNT_MAX + 1], readings[COUNT_MAX + 1];

__typeof__(link) __wrap_link, __real_link;
int __wrap_link(const char *from, const char *to)
{
    static _Atomic unsigned calls;
    if (!has_no_links) {
        return __real_link(from, to);
    }
    bool ends = ++calls % 40 == 0;
    if (ends) {
        close(open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
    }
    errno = ends ? EIO : EOPNOTSUPP;
    return -1;
}

static void contract_read(struct writer *w, const char *why)
{
    if (++requests > count * REQUESTS_PER_VALUE_MAX) {
        errx(1, "no progress beyond %u: %s", highest, why ? why : "conflicts");
    }
    w->floor = highest;
    w->storage->read(w->storage);
}

static void contract_compare(unsigned value)
{
    if (winners[value] && readings[value] &&
        winners[value] != readings[value]) {
        errx(1, "a read of %u has the bytes of another writer", value);
    }
}

static void contract_on_read(void *ctx, int err, struct slice bytes,
                             const struct witness_version *version,
                             const char *why)
{
    struct writer *w = ctx;
    char text[32];
    unsigned value = 0, attempt = 0;
    if (err) {
        failures++;
        contract_read(w, why);
        return;
    }
    bytes = bytes.size ? bytes : slice_str("0 0");
    snprintf(text, sizeof text, "%.*s", (int)bytes.size,
             (const char *)bytes.data);
    if (sscanf(text, "%u %u", &value, &attempt) != 2 || value > count) {
        errx(1, "a read returns \"%s\"", text);
    }
    if (value < w->floor || (readings[value] && readings[value] != attempt)) {
        errx(1, "a read returns %u after %u, or other bytes than before", value,
             w->floor);
    }
    readings[value] = attempt;
    contract_compare(value);
    highest = value > highest ? value : highest;
    if (value == count) {
        loop_stop(loop);
        return;
    }
    w->value = value + 1;
    w->attempt = ++attempts;
    snprintf(text, sizeof text, "%u %u\n", w->value, w->attempt);
    w->storage->replace(w->storage, version, slice_str(text),
                        rng_below(&rng, 10) == 0);
    if (rng_below(&rng, 10) == 0) {
        timer_start(w->timer, rng_below(&rng, 3), 0);
    }
}

static void contract_on_replaced(void *ctx, int err, const char *why)
{
    struct writer *w = ctx;
    if (err == ERR_UNSUPPORTED) {
        errx(1, "%s", why);
    }
    if (err == 0) {
        if (winners[w->value]) {
            errx(1, "two writers have succeeded with %u", w->value);
        }
        winners[w->value] = w->attempt;
        contract_compare(w->value);
        highest = w->value > highest ? w->value : highest;
    }
    conflicts += err == ERR_EXISTS;
    failures += err == ERR_IO;
    contract_read(w, why);
}

static void contract_begin_again(void *ctx)
{
    struct writer *w = ctx;
    const struct witness_storage_done done = {contract_on_read,
                                              contract_on_replaced, w};
    char *why;
    if (w->storage) {
        w->storage->close(w->storage);
    }
    if (witness_storage_open(loop, place, &done, &w->storage, &why) != 0) {
        errx(1, "%s", why);
    }
    contract_read(w, NULL);
}

int main(int argc, char **argv)
{
    count = argc > 2 ? (unsigned)atoi(argv[2]) : 0;
    if (count == 0 || count > COUNT_MAX || loop_new(&loop) != 0) {
        errx(2, "usage: witness_contract PLACE COUNT [no-links]");
    }
    place = argv[1];
    has_no_links = argc > 3;
    for (int i = 0; i < WRITERS; i++) {
        writers[i].timer = timer_new(loop, contract_begin_again, &writers[i]);
        contract_begin_again(&writers[i]);
    }
    loop_run(loop);
    printf("%u values, %u conflicts, %u failures\n", count, conflicts,
           failures);
    fflush(stdout);
    _exit(0); /* threads of abandoned requests may still run */
}
