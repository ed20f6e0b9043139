/* Write-ahead logs of etcd: complete, overwritten, truncated and damaged. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../../lib/etcd_records.h"
#include "../test.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "datadir/etcd_log.h"

static uint32_t crc;

static void entry(struct buf *to, uint64_t term, uint64_t index)
{
    char text[32];
    snprintf(text, sizeof text, "entry %d", (int)index);
    etcd_record_numbers(to, &crc, ENTRY, 0, term, index, text);
}

static void write_file(const char *path, const struct buf *b)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_int_equal(write(fd, b->data, b->size), b->size);
    close(fd);
}

#define FIRST "wal/0000000000000000-0000000000000000.wal"
#define SECOND "wal/0000000000000001-0000000000000005.wal"

/* Two files; entries 4 and 5 were written twice. */
static struct buf make_log(void)
{
    struct buf b = BUF_INIT(1 << 20);
    mkdir("wal", 0700);
    crc = 0;
    etcd_record(&b, &crc, CRC, NULL);
    etcd_record_numbers(&b, &crc, METADATA, 7, 99, 0, NULL);
    etcd_record_numbers(&b, &crc, SNAPSHOT, 0, 0, 0, NULL);
    for (uint64_t i = 1; i <= 5; i++) {
        entry(&b, 1, i);
    }
    entry(&b, 2, 4);
    write_file(FIRST, &b);
    b.size = 0;
    etcd_record(&b, &crc, CRC, NULL);
    etcd_record_numbers(&b, &crc, METADATA, 7, 99, 0, NULL);
    etcd_record_numbers(&b, &crc, HARD_STATE, 2, 3, 4, NULL);
    for (uint64_t i = 5; i <= 8; i++) {
        entry(&b, 2, i);
    }
    etcd_record_numbers(&b, &crc, SNAPSHOT, 6, 2, 0, NULL);
    etcd_record_numbers(&b, &crc, HARD_STATE, 3, 9, 7, NULL);
    write_file(SECOND, &b);
    return b;
}

static void whole(void **state)
{
    struct etcd_log log;
    struct buf last = make_log();
    assert_true(etcd_log_exists("wal"));
    assert_int_equal(etcd_log_read("wal", 2, &log), 0);
    assert_int_equal(log.member_id, 7);
    assert_int_equal(log.cluster_id, 99);
    assert_int_equal(log.term, 3);
    assert_int_equal(log.vote, 9);
    assert_int_equal(log.commit, 7);
    assert_int_equal(log.base.term, 1);
    assert_int_equal(log.count, 6); /* 3 to 8 */
    for (size_t i = 0; i < log.count; i++) {
        char text[32];
        snprintf(text, sizeof text, "entry %d", (int)i + 3);
        assert_int_equal(log.entries[i].index, i + 3);
        assert_int_equal(log.entries[i].term, i ? 2 : 1);
        assert_true(slice_eq_str(bytes_slice(log.entries[i].data), text));
    }
    assert_int_equal(log.snapshot_count, 2);
    etcd_log_advance(&log, (struct etcd_position){6, 2});
    assert_int_equal(log.count, 2);
    assert_int_equal(log.entries[0].index, 7);
    etcd_log_release(&log);
    buf_release(&last);
}

/* A preallocated file ends with zeros, and a crash may have truncated the last
 * record at any byte. */
static void torn(void **state)
{
    struct etcd_log log;
    struct buf last = make_log();
    size_t size = last.size;
    for (size_t keep = 0; keep <= size; keep++) {
        last.size = keep;
        write_file(SECOND, &last);
        truncate(SECOND, 64000);
        int err = etcd_log_read("wal", 0, &log);
        if (err == 0) {
            assert_true(log.count >= 4);
            etcd_log_release(&log);
        } else {
            assert_int_equal(err, ERR_CORRUPT);
        }
        truncate(SECOND, (off_t)keep);
        assert_int_equal(etcd_log_read("wal", 0, &log), 0);
        etcd_log_release(&log);
    }
    buf_release(&last);
}

/* A damaged log never gives wrong entries, and damage before the last file is
 * always an error. */
static void damaged(void **state)
{
    struct rng rng = {3};
    struct buf last = make_log();
    struct buf first = BUF_INIT(1 << 20);
    int fd = open(FIRST, O_RDONLY);
    buf_reserve(&first, 1 << 16);
    first.size = (size_t)read(fd, first.data, 1 << 16);
    close(fd);
    for (int i = 0; i < 20000; i++) {
        struct etcd_log log;
        struct buf *b = i % 2 ? &first : &last;
        size_t at = rng_below(&rng, b->size);
        uint8_t was = b->data[at];
        b->data[at] ^= (uint8_t)(1 + rng_below(&rng, 255));
        write_file(i % 2 ? FIRST : SECOND, b);
        int err = etcd_log_read("wal", 0, &log);
        for (size_t k = 0; err == 0 && k < log.count; k++) {
            char text[32];
            snprintf(text, sizeof text, "entry %d", (int)log.entries[k].index);
            assert_int_equal(log.entries[k].index, log.base.index + 1 + k);
            assert_true(slice_eq_str(bytes_slice(log.entries[k].data), text));
        }
        if (err == 0) {
            etcd_log_release(&log);
        }
        b->data[at] = was;
        write_file(i % 2 ? FIRST : SECOND, b);
    }
    buf_release(&first);
    buf_release(&last);
}

/* A follower was sent a snapshot in place of entries 5 to 19. */
static void gap(void **state)
{
    struct etcd_log log;
    struct buf b = BUF_INIT(1 << 20);
    crc = 0;
    etcd_record(&b, &crc, CRC, NULL);
    for (uint64_t i = 1; i <= 4; i++) {
        entry(&b, 1, i);
    }
    entry(&b, 4, 20);
    entry(&b, 4, 21);
    mkdir("gap", 0700);
    write_file("gap/0000000000000000-0000000000000000.wal", &b);
    assert_int_equal(etcd_log_read("gap", 3, &log), ERR_CORRUPT);
    etcd_record_numbers(&b, &crc, SNAPSHOT, 19, 4, 0, NULL);
    write_file("gap/0000000000000000-0000000000000000.wal", &b);
    assert_int_equal(etcd_log_read("gap", 3, &log), 0);
    assert_int_equal(log.first, 20);
    assert_int_equal(log.base.index, 19);
    assert_int_equal(log.count, 2);
    etcd_log_release(&log);
    buf_release(&b);
}

/* A deposed leader has the uncommitted entries 5 to 12, and is sent a snapshot
 * at index 8. Its store may be before or at the snapshot. */
static void superseded_entries_are_dropped(void **state)
{
    for (int i = 0; i < 4; i++) {
        struct etcd_log log;
        struct buf b = BUF_INIT(1 << 20);
        uint64_t applied = i & 1 ? 8 : 4;
        bool is_continued = i & 2;
        crc = 0;
        etcd_record(&b, &crc, CRC, NULL);
        for (uint64_t k = 1; k <= 12; k++) {
            entry(&b, 2, k);
        }
        etcd_record_numbers(&b, &crc, SNAPSHOT, 8, 3, 0, NULL);
        if (is_continued) {
            entry(&b, 3, 9);
        }
        mkdir("deposed", 0700);
        write_file("deposed/0000000000000000-0000000000000000.wal", &b);
        assert_int_equal(etcd_log_read("deposed", applied, &log), 0);
        etcd_log_advance(&log, (struct etcd_position){8, 3});
        assert_int_equal(log.base.index, 8);
        assert_int_not_equal(log.base.term, 2);
        assert_int_equal(log.count, is_continued);
        if (is_continued) {
            assert_int_equal(log.entries[0].term, 3);
        }
        etcd_log_release(&log);
        buf_release(&b);
    }
}

/* etcd's store may lack the name of a member that has published it recently. */
static void applied_attributes_are_kept(void **state)
{
    struct etcd_log log;
    struct buf b = BUF_INIT(1 << 20), request = BUF_INIT(64);
    proto_add_message(&request, ENTRY_CLUSTER_MEMBER_ATTR_SET,
                      slice_str("\x08\x07"));
    mkdir("named", 0700);
    crc = 0;
    etcd_record(&b, &crc, CRC, NULL);
    etcd_record_numbers(&b, &crc, METADATA, 7, 99, 0, NULL);
    etcd_record_numbers(&b, &crc, ENTRY, 0, 1, 1, buf_text(&request));
    entry(&b, 1, 2);
    write_file("named/0000000000000000-0000000000000000.wal", &b);
    assert_int_equal(etcd_log_read("named", 2, &log), 0);
    assert_int_equal(log.member_change_count, 1);
    assert_true(
        slice_eq(bytes_slice(log.member_changes[0].data), buf_slice(&request)));
    etcd_log_release(&log);
    buf_release(&request);
    buf_release(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whole),
        cmocka_unit_test(torn),
        cmocka_unit_test(damaged),
        cmocka_unit_test(gap),
        cmocka_unit_test(superseded_entries_are_dropped),
        cmocka_unit_test(applied_attributes_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
