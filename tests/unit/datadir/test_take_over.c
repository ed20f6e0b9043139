/* Migration of etcd's data directories: the member list, the first entry of the
 * log, and the location of the files. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../../lib/etcd_records.h"
#include "../restore/snapshots.h"
#include "base/mem.h"
#include "kvdb/kvdb.h"
#include "raft/raft.h"
#include "restore/restore.h"

#define SNAP "data/member/snap/"
#define WAL "data/member/wal/0000000000000000-0000000000000000.wal"

static struct buf log_file;
static uint32_t crc;

/* ---- system calls that fail on demand ---- */

static bool is_nfs;
/* the process is killed when this is 0; -1: never */
static int renames_left = -1;

int flock(int fd, int how)
{
    if (is_nfs && how & LOCK_EX && (fcntl(fd, F_GETFL) & O_ACCMODE) == 0) {
        errno = EBADF;
        return -1;
    }
    return (int)syscall(SYS_flock, fd, how);
}

int rename(const char *from, const char *to)
{
    if (renames_left >= 0 && renames_left-- == 0) {
        _exit(9);
    }
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

static int begin(void **state)
{
    if (system("rm -rf data disk && mkdir disk && mkdir -p " SNAP
               " data/member/wal") != 0) {
        return -1;
    }
    crc = 0;
    buf_init(&log_file, 1 << 20);
    etcd_record(&log_file, &crc, CRC, NULL);
    etcd_record_numbers(&log_file, &crc, METADATA, 0xa, 99, 0, NULL);
    etcd_record_numbers(&log_file, &crc, SNAPSHOT, 0, 0, 0, NULL);
    return 0;
}

static int end(void **state)
{
    buf_release(&log_file);
    return 0;
}

/* ---- the etcd's files ---- */

static void write_file(const char *path, struct slice bytes)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_int_equal(write(fd, bytes.data, bytes.size), bytes.size);
    close(fd);
}

static void add_entry(uint64_t index, uint64_t type, struct slice data)
{
    struct buf e = BUF_INIT(1 << 20);
    proto_add_u64(&e, 1, type);
    proto_add_u64(&e, 2, 1);
    proto_add_u64(&e, 3, index);
    proto_add_bytes(&e, 4, data);
    etcd_record(&log_file, &crc, ENTRY, &e);
    buf_release(&e);
}

static void add_change(uint64_t index, int type, uint64_t id)
{
    char json[80];
    snprintf(json, sizeof json, "{\"id\":%d,\"peerURLs\":[\"http://%x:1\"]}",
             (int)id, (unsigned)id);
    struct bytes *data = proto_conf_change(
        index, type, id, slice_str(type == RAFT_CONF_REMOVE_NODE ? "" : json));
    add_entry(index, RAFT_ENTRY_CONF_CHANGE, bytes_slice(data));
    bytes_unref(data);
}

static void add_name(uint64_t index, const char *id, const char *name)
{
    struct buf b = BUF_INIT(1000), path = BUF_INIT(100), value = BUF_INIT(100);
    buf_printf(&path, "/0/members/%s/attributes", id);
    buf_printf(&value, "{\"name\":\"%s\"}", name);
    proto_add_u64(&b, 1, 5);
    proto_add_bytes(&b, 2, slice_str("PUT"));
    proto_add_bytes(&b, 3, buf_slice(&path));
    proto_add_bytes(&b, 4, buf_slice(&value));
    add_entry(index, RAFT_ENTRY_NORMAL, buf_slice(&b));
    buf_release(&b);
    buf_release(&path);
    buf_release(&value);
}

static void add_snapshot(uint64_t index)
{
    etcd_record_numbers(&log_file, &crc, SNAPSHOT, index, 1, 0, NULL);
}

static void close_log(uint64_t commit)
{
    etcd_record_numbers(&log_file, &crc, HARD_STATE, 1, 0xa, commit, NULL);
    write_file(WAL, buf_slice(&log_file));
}

/* The store lists members of an earlier cluster. */
static void make_store(const char *path, uint64_t index)
{
    static char bytes[17];
    const struct row rows[] = {
        text_row("cluster", "clusterVersion", "3.4.0"),
        text_row("members", "1", "{\"id\":1,\"peerURLs\":[\"http://o:1\"]}"),
        text_row("members", "a", "{\"id\":10,\"peerURLs\":[\"http://a:1\"]}"),
        text_row("members_removed", "3", "removed"),
        number_row("consistent_index", index, bytes),
    };
    make_snapshot(path, rows, sizeof rows / sizeof *rows);
}

#define NODE(id, inside) "\"" id "\":{\"Path\":\"\",\"Children\":{" inside "}}"
#define VALUE(name, value) "\"" name "\":{\"Value\":\"" value "\"}"
#define URLS(id) \
    VALUE("raftAttributes", "{\\\"peerURLs\\\":[\\\"http://" id "\\\"]}")

/* A snapshot with the members a and b, and the removed member 4. */
static void write_snapshot_of(uint64_t index)
{
    static const char store[] = "{\"Root\":{\"Children\":{" NODE(
        "0",
        NODE(
            "members",
            NODE(
                "a",
                URLS("a:1") "," VALUE(
                    "attributes",
                    "{\\\"name\\\":"
                    "\\\"one\\\"}")) "," NODE("b",
                                              URLS(
                                                  "b:1"))) "," NODE("removed_"
                                                                    "members",
                                                                    VALUE(
                                                                        "4",
                                                                        ""))) "," NODE("1",
                                                                                       VALUE(
                                                                                           "greeting",
                                                                                           "hello")) "}}}";
    char path[80];
    struct buf inner = BUF_INIT(1 << 20), outer = BUF_INIT(1 << 20);
    proto_add_bytes(&inner, 1, slice_str(store));
    proto_add_u64(&outer, 1, crc32c(0, inner.data, inner.size));
    proto_add_bytes(&outer, 2, buf_slice(&inner));
    snprintf(path, sizeof path, SNAP "0000000000000001-%016llx.snap",
             (unsigned long long)index);
    write_file(path, buf_slice(&outer));
    buf_release(&inner);
    buf_release(&outer);
}

/* ---- the result ---- */

static int add_text(void *ctx, struct slice key, struct slice value)
{
    const char *at = memmem(value.data, value.size, "\"name\":\"", 8);
    buf_printf(ctx, "%.*s%.*s ", (int)key.size, (const char *)key.data,
               at ? 4 : 0, at ? at + 7 : "");
    return 0;
}

static void check_members(const char *wanted)
{
    const struct kvdb_config kc = {.path = "data/member/store.mdb"};
    struct buf text = BUF_INIT(1000);
    struct kvdb *db;
    assert_int_equal(kvdb_open(&kc, &db), 0);
    assert_int_equal(kvdb_each(db, KVDB_MEMBERS, add_text, &text), 0);
    buf_append_str(&text, "- ");
    assert_int_equal(kvdb_each(db, KVDB_MEMBERS_REMOVED, add_text, &text), 0);
    assert_string_equal(buf_text(&text), wanted);
    buf_release(&text);
    kvdb_close(db);
}

static struct restore_etcd etcd = {"data", "", 1};

static struct restore_taken take(void)
{
    struct restore_taken taken;
    int err = restore_take_over(&etcd, &taken);
    if (err) {
        fail_msg("%s", restore_error_text());
    }
    assert_int_equal(taken.member_id, 0xa);
    return taken;
}

static void refuse(const char *why)
{
    struct restore_taken taken;
    assert_int_equal(restore_take_over(&etcd, &taken), ERR_CORRUPT);
    assert_non_null(strstr(restore_error_text(), why));
    assert_int_equal(access("data/member/snap/db", F_OK), 0);
}

static void begins_with_its_first_entry(void **state)
{
    add_change(1, RAFT_CONF_ADD_NODE, 0xa);
    add_change(2, RAFT_CONF_ADD_NODE, 0xb);
    add_name(3, "a", "one");
    add_change(4, RAFT_CONF_REMOVE_NODE, 0xb); /* follows in the new log */
    close_log(4);
    make_store(SNAP "db", 3);
    struct restore_taken taken = take();
    assert_int_equal(taken.entry_count, 1);
    assert_false(taken.has_v2_keys);
    check_members("a\"one b - ");
}

/* After the snapshot the log adds c, removes b and adds the learner e. A new
 * leader has replaced the entry that adds d. */
static void add_changes_after_snapshot(void)
{
    add_change(6, RAFT_CONF_ADD_NODE, 0xc);
    add_change(7, RAFT_CONF_ADD_NODE, 0xd);
    add_change(7, RAFT_CONF_REMOVE_NODE, 0xb);
    add_change(8, RAFT_CONF_ADD_LEARNER, 0xe);
    add_change(9, RAFT_CONF_ADD_LEARNER, 0xf); /* refused: learners_max is 1 */
}

static void goes_by_its_snapshot(void **state)
{
    add_change(5, RAFT_CONF_ADD_NODE, 0xb); /* the snapshot has it */
    add_snapshot(5);
    add_changes_after_snapshot();
    add_snapshot(9); /* its file is missing */
    close_log(9);
    write_snapshot_of(5);
    make_store(SNAP "db", 9);
    assert_true(take().has_v2_keys);
    check_members("a\"one c e - 4 b ");
}

/* etcd 3.5 has received a snapshot from cofre, and has not kept the members in
 * its backend up to date. */
static void storage_version_of_3_5(void **state)
{
    char bytes[17];
    const struct row rows[] = {
        text_row("cluster", "clusterVersion", "3.5.0"),
        text_row("members", "a", "{\"id\":10,\"peerURLs\":[\"http://a:1\"]}"),
        number_row("consistent_index", 5, bytes),
        text_row("meta", "storageVersion", "3.5.0"),
    };
    add_change(5, RAFT_CONF_ADD_NODE, 0xb);
    add_snapshot(5);
    close_log(5);
    write_snapshot_of(5);
    make_snapshot(SNAP "db", rows, sizeof rows / sizeof *rows);
    take();
    check_members("a\"one b - 4 ");
}

static void cannot_tell(void **state)
{
    add_change(5, RAFT_CONF_ADD_NODE, 0xb);
    add_snapshot(5);
    add_changes_after_snapshot();
    close_log(9);
    make_store(SNAP "db", 9);
    refuse("0000000000000001-0000000000000005.snap: No such file");
    write_snapshot_of(5);
    int fd = open(SNAP "0000000000000001-0000000000000005.snap", O_WRONLY);
    assert_int_equal(pwrite(fd, "x", 1, 100), 1);
    close(fd);
    refuse("0000000000000001-0000000000000005.snap is damaged");
}

/* The leader has sent a snapshot, and the etcd has ended before it changed its
 * store. */
static void has_a_gap(void **state)
{
    add_change(1, RAFT_CONF_ADD_NODE, 0xa);
    add_change(2, RAFT_CONF_ADD_NODE, 0xb);
    add_snapshot(20);
    add_change(21, RAFT_CONF_REMOVE_NODE, 0xb);
    close_log(21);
    write_snapshot_of(20);
    make_store(SNAP "db", 2);
    refuse("0000000000000014.snap.db is missing");
    make_store(SNAP "0000000000000014.snap.db", 20);
    struct restore_taken taken = take();
    assert_int_equal(taken.index, 20);
    assert_int_equal(taken.entry_count, 1);
    check_members("a\"one b - 4 ");
}

static void lacks_entries(void **state)
{
    add_change(1, RAFT_CONF_ADD_NODE, 0xa);
    add_change(9, RAFT_CONF_ADD_NODE, 0xb);
    close_log(9);
    make_store(SNAP "db", 2);
    refuse("log entries before 9 are missing");
    add_snapshot(8); /* its file is missing */
    close_log(9);
    refuse("0000000000000008.snap.db is missing");
}

/* ---- where its files are ---- */

static void make_etcd(void)
{
    add_change(1, RAFT_CONF_ADD_NODE, 0xa);
    add_name(2, "a", "one");
    close_log(2);
    make_store(SNAP "db", 2);
}

static void check_shell(const char *command)
{
    if (system(command) != 0) {
        system("find data disk");
        fail_msg("%s", command);
    }
}

static void locked_over_nfs(void **state)
{
    make_etcd();
    is_nfs = true;
    take();
    is_nfs = false;
    check_members("a\"one - ");
}

static void link_to_disk(void)
{
    check_shell("mv data/member/wal/* disk && "
                "rmdir data/member/wal && ln -s ../../disk data/member/wal");
}

/* The new log stays on the disk of the old one. */
static void log_on_own_disk(void **state)
{
    make_etcd();
    link_to_disk();
    take();
    check_members("a\"one - ");
    check_shell("test -L data/member/wal && ls disk/0*.wal && "
                "ls disk/etcd-3.4.0-*/0*.wal data/member/etcd-3.4.0-*/snap/db");
}

static void log_in_wal_dir(void **state)
{
    make_etcd();
    check_shell("mv data/member/wal disk/log");
    struct restore_taken taken;
    assert_int_equal(restore_take_over(&etcd, &taken), ERR_NOT_FOUND);
    assert_non_null(
        strstr(restore_error_text(), "specify that with --wal-dir"));
    etcd.wal_dir = "disk/log";
    take();
    etcd.wal_dir = "";
    check_members("a\"one - ");
    check_shell("test ! -e data/member/wal && ls disk/log/0*.wal && "
                "ls disk/log/etcd-3.4.0-*/0*.wal");
}

/* Migrates in a process that is killed at the given rename. False: the
 * migration ended before it. */
static bool is_killed_at(int count)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        struct restore_taken taken;
        renames_left = count;
        _exit(restore_take_over(&etcd, &taken) ? 1 : 0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) != 1);
    return WEXITSTATUS(status) == 9;
}

static void check_killed(bool is_linked)
{
    bool is_killed = true;
    int count = 0;
    for (; is_killed; count++) {
        void *none = NULL;
        begin(&none);
        make_etcd();
        if (is_linked) {
            link_to_disk();
        }
        is_killed = is_killed_at(count);
        struct restore_taken taken;
        assert_int_equal(restore_take_over(&etcd, &taken), 0);
        check_members("a\"one - ");
        check_shell("ls data/member/wal/0*.wal && "
                    "test -z \"$(find data disk -name '*cofre*' -o "
                    "-name 'member.*')\"");
        check_shell("test $(find data disk -name db | wc -l) = 1");
        end(&none);
    }
    assert_true(count > 3);
}

/* Without its state file, a restored member would rejoin the old cluster. */
static void restored_with_log_on_own_disk(void **state)
{
    bool is_killed = true;
    for (int count = 0; is_killed; count++) {
        end(state);
        begin(state);
        add_snapshot(2);
        close_log(2);
        write_snapshot_of(2);
        make_store(SNAP "db", 2);
        link_to_disk();
        is_killed = is_killed_at(count);
        struct restore_taken taken;
        assert_int_equal(restore_take_over(&etcd, &taken), 0);
        check_shell("test -s data/member/state");
    }
}

static void killed_amid(void **state)
{
    check_killed(false);
    check_killed(true);
    begin(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(begins_with_its_first_entry, begin,
                                        end),
        cmocka_unit_test_setup_teardown(goes_by_its_snapshot, begin, end),
        cmocka_unit_test_setup_teardown(storage_version_of_3_5, begin, end),
        cmocka_unit_test_setup_teardown(cannot_tell, begin, end),
        cmocka_unit_test_setup_teardown(has_a_gap, begin, end),
        cmocka_unit_test_setup_teardown(lacks_entries, begin, end),
        cmocka_unit_test_setup_teardown(locked_over_nfs, begin, end),
        cmocka_unit_test_setup_teardown(log_on_own_disk, begin, end),
        cmocka_unit_test_setup_teardown(log_in_wal_dir, begin, end),
        cmocka_unit_test_setup_teardown(restored_with_log_on_own_disk, begin,
                                        end),
        cmocka_unit_test_setup_teardown(killed_amid, NULL, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
