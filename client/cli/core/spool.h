/*
 * Memory that grows at its end and never moves, for data of any size. Its first
 * MiBs are ordinary memory. The rest is a temporary file without a name in
 * TMPDIR, so the kernel can evict it.
 */
#ifndef CLIENT_CLI_SPOOL_H
#define CLIENT_CLI_SPOOL_H

#include "backup/scratch.h"

/* Zeroed before its first use. */
struct spool {
    uint8_t *data;
    size_t size;
    /* private to spool.c: */
    size_t mapped, reserved;
    struct scratch_unnamed file;
};

/* Appends a copy, without alignment, and returns it. Exits the process if there
 * is no space. */
void *spool_append(struct spool *s, const void *data, size_t size);
void spool_release(struct spool *s);

#endif
