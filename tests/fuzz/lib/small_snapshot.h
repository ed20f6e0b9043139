/*
 * Small snapshots, for seeds: pages of 1 KiB, with all buckets inside the page
 * that lists them, which is bbolt's format for buckets with few records.
 */
#ifndef FUZZ_SMALL_SNAPSHOT_H
#define FUZZ_SMALL_SNAPSHOT_H

#include "base/buf.h"
#include "snapshot/snapshot.h"

void small_snapshot(const struct snapshot_source *source, struct buf *out);
/* The `repair` of targets that read snapshots. */
size_t small_snapshot_repair(uint8_t *data, size_t size, size_t room);

#endif
