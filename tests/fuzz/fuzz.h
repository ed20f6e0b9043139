/*
 * Declarations for all fuzz targets. A target is one file, tests/fuzz/NAME.c,
 * which defines `fuzz_target`; its seeds are the files in seeds/NAME/. lib.c
 * has the entry point for libFuzzer and measures the cost of each input.
 *
 * An input consists only of the bytes that the parser reads, so a finding can
 * be sent to a node unchanged. The sizes of the pieces in which the parser
 * gets it follow from its checksum.
 */
#ifndef FUZZ_FUZZ_H
#define FUZZ_FUZZ_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/slice.h"

struct fuzz_target {
    void (*run)(struct slice input);
    /* Calls fuzz_seed() for each seed that an encoder of ours can make. NULL:
     * the seeds are written by hand. */
    void (*seeds)(void);
    /* Corrects the checksums in changed bytes, so that the parser reads on
     * after them. Returns the new size, at most `room`. NULL: the format has
     * none. */
    size_t (*repair)(uint8_t *data, size_t size, size_t room);
    /* The limit of an input's cost is FUZZ_FIXED plus this value for each of
     * its bytes. The cost is the number of edges in the control flow, and of
     * allocated bytes. 0: no limit. */
    size_t edges_per_byte;
    size_t heap_per_byte;
};
extern const struct fuzz_target fuzz_target;

enum { FUZZ_FIXED = 200000 };

/* Aborts, and libFuzzer then reports the input. dprintf() prints also when a
 * target has closed `stderr`. */
#define CHECK(condition)                                                     \
    do {                                                                     \
        if (!(condition)) {                                                  \
            dprintf(STDERR_FILENO, "%s:%d: CHECK: %s\n", __FILE__, __LINE__, \
                    #condition);                                             \
            abort();                                                         \
        }                                                                    \
    } while (0)

void fuzz_seed(const char *name, struct slice bytes);

/* The next piece of `rest`, 1 to `max` bytes, the same ones for the same
 * input. */
struct slice fuzz_cut(struct slice *rest, size_t max);

/* Makes a file in memory with these bytes and returns its descriptor, which the
 * caller closes. `ret_path` gets a path that opens it. */
int fuzz_file(struct slice bytes, char ret_path[64]);

/* Returns a folder, in memory if possible, the same one each time. Each call
 * empties it. */
const char *fuzz_directory(void);
void fuzz_write(const char *path, struct slice bytes);
/* Reads a whole file, which must be smaller than 1 MiB. */
void fuzz_read(const char *path, struct buf *ret_bytes);
/* Discards what is printed to `stderr` from now on, for parsers that print
 * errors. */
void fuzz_silence(void);

#endif
