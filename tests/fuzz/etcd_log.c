/*
 * The log of an etcd whose data directory is migrated. The entries must be
 * consecutive and no larger than the file. Reading from a later index must
 * only omit the first entries.
 */
#include "datadir/etcd_log.h"

#include "../lib/etcd_records.h"

#include "base/crc32c.h"
#include "datadir/datadir.h"
#include "fuzz.h"
#include "proto/proto.h"

enum { HEAD_BYTES = 8 };

#define FILE_NAME "0000000000000000-0000000000000000.wal"

static void check(const struct etcd_log *log, uint64_t base, size_t size)
{
    size_t bytes = 0;
    CHECK(log->base.index >= base);
    for (size_t i = 0; i < log->count; i++) {
        CHECK(log->entries[i].index == log->base.index + 1 + i);
        bytes += bytes_slice(log->entries[i].data).size;
    }
    CHECK(bytes <= size);
}

/* Reads from the second entry on, as after a snapshot that has the first. */
static void check_later(const char *dir, const struct etcd_log *log)
{
    struct etcd_log later;
    const struct etcd_entry *first = &log->entries[0];
    CHECK(etcd_log_read(dir, first->index, &later) == 0);
    CHECK(later.base.term == first->term && later.count == log->count - 1);
    for (size_t i = 0; i < later.count; i++) {
        CHECK(later.entries[i].term == first[i + 1].term);
        CHECK(slice_eq(bytes_slice(later.entries[i].data),
                       bytes_slice(first[i + 1].data)));
    }
    etcd_log_release(&later);
}

static void run(struct slice input)
{
    const char *dir = fuzz_directory();
    char path[400];
    struct etcd_log log;
    snprintf(path, sizeof path, "%s/" FILE_NAME, dir);
    fuzz_write(path, input);
    int err = etcd_log_read(dir, 0, &log);
    CHECK(err == 0 ||
          (err == ERR_CORRUPT && strstr(restore_error_text(), dir)));
    if (err == 0) {
        check(&log, 0, input.size);
        if (log.count) {
            check_later(dir, &log);
        }
        etcd_log_release(&log);
    }
}

/* ---- checksums ---- */

/* Replaces the number at `at` by `crc`, in the same number of bytes. */
static void put_crc(uint8_t *at, const uint8_t *end, uint32_t crc)
{
    for (; at < end && *at & 0x80; at++, crc >>= 7) {
        *at = (uint8_t)(0x80 | (crc & 0x7f));
    }
    if (at < end) {
        *at = crc & 0x7f;
    }
}

/* Field 1 is the kind, 2 the checksum, 3 the data. */
static uint32_t repair_record(uint8_t *data, size_t size, uint32_t crc)
{
    struct slice rest = slice_of(data, size), bytes = {0};
    struct proto_field f;
    uint8_t *crc_at = NULL;
    uint64_t kind = 0;
    const uint8_t *at = data;
    while (proto_next(&rest, &f) > 0) {
        if (f.number == 1 && f.wire == PROTO_VARINT) {
            kind = f.value;
        } else if (f.number == 2 && f.wire == PROTO_VARINT) {
            crc_at = data + (at - data) + 1;
        } else if (f.wire == PROTO_BYTES) {
            bytes = f.bytes;
        }
        at = rest.data;
    }
    if (kind != CRC) {
        crc = crc32c(crc, bytes.size ? bytes.data : data, bytes.size);
    }
    if (crc_at) {
        put_crc(crc_at, data + size, crc);
    }
    return crc;
}

static size_t repair(uint8_t *data, size_t size, size_t room)
{
    uint32_t crc = 0;
    size_t at = 0;
    while (size - at >= HEAD_BYTES) {
        uint64_t head;
        memcpy(&head, data + at, HEAD_BYTES);
        uint64_t bytes = head & ~(UINT64_C(0xff) << 56);
        uint64_t pad = head >> 63 ? head >> 56 & 7 : 0;
        at += HEAD_BYTES;
        if (head == 0 || bytes + pad > size - at) {
            break;
        }
        crc = repair_record(data + at, bytes, crc);
        at += bytes + pad;
    }
    return size;
}

/* ---- seeds ---- */

static void seeds(void)
{
    struct buf b = BUF_INIT(1 << 16);
    uint32_t crc = 0;
    etcd_record(&b, &crc, CRC, NULL);
    etcd_record_numbers(&b, &crc, METADATA, 7, 99, 0, NULL);
    etcd_record_numbers(&b, &crc, SNAPSHOT, 0, 0, 0, NULL);
    etcd_record_numbers(&b, &crc, ENTRY, 0, 1, 1, "one");
    etcd_record_numbers(&b, &crc, ENTRY, 0, 1, 2, "two");
    fuzz_seed("short", buf_slice(&b));
    etcd_record_numbers(&b, &crc, ENTRY, 1, 2, 2, "another");
    etcd_record_numbers(&b, &crc, HARD_STATE, 2, 3, 2, NULL);
    etcd_record_numbers(&b, &crc, SNAPSHOT, 1, 1, 0, NULL);
    etcd_record_numbers(&b, &crc, ENTRY, 0, 2, 3, NULL);
    fuzz_seed("rewritten", buf_slice(&b));
    buf_release(&b);
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .repair = repair, .edges_per_byte = 1000};
