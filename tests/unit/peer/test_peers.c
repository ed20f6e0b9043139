#include "../closed_port.h"
#include "pair.h"

#include <netinet/in.h>
#include <sys/socket.h>

static uint32_t wanted_a, wanted_b;

static bool all_came(void)
{
    return a.got_count >= wanted_a && b.got_count >= wanted_b;
}

static struct raft_message to_b(enum raft_message_type type)
{
    return (struct raft_message){
        .type = type, .to = b.id, .from = a.id, .term = 5};
}

static struct raft_message copies[200];

/* Sends random messages of all types from `from` to `to`. */
static uint32_t send_all_types(struct side *from, struct side *to,
                               uint64_t seed)
{
    static const enum raft_message_type types[] = {
        RAFT_MSG_PROP,
        RAFT_MSG_APP,
        RAFT_MSG_APP_RESP,
        RAFT_MSG_VOTE,
        RAFT_MSG_VOTE_RESP,
        RAFT_MSG_HEARTBEAT,
        RAFT_MSG_HEARTBEAT_RESP,
        RAFT_MSG_TRANSFER_LEADER,
        RAFT_MSG_TIMEOUT_NOW,
        RAFT_MSG_READ_INDEX,
        RAFT_MSG_READ_INDEX_RESP,
        RAFT_MSG_PRE_VOTE,
        RAFT_MSG_PRE_VOTE_RESP,
    };
    struct rng r = {seed};
    uint32_t count = sizeof types / sizeof *types;
    struct raft_message sent[sizeof types / sizeof *types];
    for (uint32_t i = 0; i < count; i++) {
        struct raft_message m = random_message(&r);
        free(m.snapshot);
        m.snapshot = NULL;
        m.type = types[i];
        m.to = to->id;
        m.from = from->id;
        if (m.type == RAFT_MSG_HEARTBEAT_RESP) {
            bytes_unref(m.context);
            m.context = bytes_copy(slice_str("12345678"));
        }
        copies[i] = copy_message(&m);
        sent[i] = m;
    }
    peer_send(from->peers, sent, count);
    return count;
}

/* The messages of one type arrive in order. Those of different types use two
 * streams and may arrive in any order. */
static void check_all_types(struct side *to, uint32_t count)
{
    assert_int_equal(to->got_count, count);
    for (uint32_t i = 0; i < count; i++) {
        bool found = false;
        for (uint32_t j = 0; j < count && !found; j++) {
            found = to->got[j].type == copies[i].type;
            if (found) {
                assert_same_message(&to->got[j], &copies[i]);
            }
        }
        assert_true(found);
        raft_message_release(&copies[i]);
    }
}

static void test_all_types_by_streams(void **state)
{
    pair_attach();
    wanted_b = send_all_types(&a, &b, 7);
    wait_for(all_came);
    check_all_types(&b, wanted_b);
    wanted_b = 0;
    side_forget(&b);
    wanted_a = send_all_types(&b, &a, 8);
    wait_for(all_came);
    check_all_types(&a, wanted_a);
    wanted_a = 0;
    struct peer_stats stats[2];
    assert_int_equal(peer_get_stats(a.peers, stats, 2), 1);
    assert_true(stats[0].active && stats[0].sent_bytes > 0 &&
                stats[0].received_bytes > 0);
    assert_int_equal(stats[0].id, b.id);
}

/* b does not open a stream to a, so a sends by POST. b sends its answers to the
 * address that a has announced. */
static void test_all_types_by_post(void **state)
{
    side_knows(&a, &b);
    wanted_b = send_all_types(&a, &b, 9);
    wait_for(all_came);
    check_all_types(&b, wanted_b);
    wanted_b = 0;
    wanted_a = send_all_types(&b, &a, 10);
    wait_for(all_came);
    check_all_types(&a, wanted_a);
    wanted_a = 0;
    struct peer_stats stats;
    assert_int_equal(peer_get_stats(b.peers, &stats, 1), 0);
    assert_int_equal(peer_get_stats(a.peers, &stats, 1), 1);
    assert_true(stats.active);
}

/* ---- volume ---- */

enum { APPENDS = 40000, BATCH = 100, ENTRY_BYTES = 300 };

static uint64_t expected_index;

static void check_next(struct side *s, struct raft_message *m)
{
    assert_int_equal(m->type, RAFT_MSG_APP);
    assert_int_equal(m->index, expected_index);
    assert_int_equal(m->log_term, 5);
    assert_int_equal(m->entry_count, 1);
    assert_int_equal(m->entries[0].index, expected_index + 1);
    assert_int_equal(m->entries[0].data->size, ENTRY_BYTES);
    expected_index++;
}

static uint64_t next_index;

static void send_batch(void *ctx)
{
    struct raft_message batch[BATCH];
    for (int i = 0; i < BATCH; i++) {
        struct raft_message m = to_b(RAFT_MSG_APP);
        m.log_term = 5;
        m.index = next_index++;
        m.entry_count = 1;
        m.entries = mem_zalloc(sizeof *m.entries);
        m.entries[0] = (struct raft_entry){
            .term = 5, .index = next_index, .data = bytes_new(ENTRY_BYTES)};
        memset(m.entries[0].data->data, i, ENTRY_BYTES);
        batch[i] = m;
    }
    peer_send(a.peers, batch, BATCH);
    if (next_index >= APPENDS) {
        timer_stop(*(struct timer **)ctx);
    }
}

static void test_volume(void **state)
{
    pair_attach();
    b.keeps = false;
    b.on_message = check_next;
    expected_index = next_index = 0;
    struct timer *t = NULL;
    t = timer_new(loop, send_batch, &t);
    timer_start(t, 0, 1);
    wanted_b = APPENDS;
    wait_for(all_came);
    timer_free(t);
    assert_int_equal(b.got_count, APPENDS);
    assert_int_equal(a.unreachable, 0);
    wanted_b = 0;
}

static void test_only_a_standbys_entries_wait_for_a_batch(void **state)
{
    pair_attach();
    b.keeps = false;
    b.on_message = check_next;
    expected_index = next_index = 0;
    struct peer_outstream *s = peers_find(a.peers, b.id)->out[PEER_MSGAPP];
    for (int is_standby = 0; is_standby <= 1; is_standby++) {
        a.standby_id = is_standby ? b.id : 0;
        s->heartbeat_due_ms = UINT64_MAX; /* it would flush the stream */
        send_batch(NULL);
        came_within(never, 0);
        assert_int_equal(s->count, is_standby ? BATCH : 0);
        wanted_b += BATCH;
        wait_for(all_came);
    }
    wanted_b = 0;
}

/* Big messages, many chunks and reads each. */
static void test_big_messages(void **state)
{
    pair_attach();
    for (int i = 0; i < 8; i++) {
        struct raft_message m = to_b(RAFT_MSG_PROP);
        m.entry_count = 1;
        m.entries = mem_zalloc(sizeof *m.entries);
        m.entries[0].data = bytes_new(3 << 20);
        memset(m.entries[0].data->data, i, 3 << 20);
        peer_send(a.peers, &m, 1);
    }
    wanted_b = 8;
    wait_for(all_came);
    for (int i = 0; i < 8; i++) {
        const struct bytes *data = b.got[i].entries[0].data;
        assert_int_equal(data->size, 3 << 20);
        assert_int_equal(data->data[0], i);
        assert_int_equal(data->data[data->size - 1], i);
    }
    wanted_b = 0;
}

/* ---- limits ---- */

static bool told_unreachable(void)
{
    return a.unreachable > 0;
}

/* Messages are queued without a pass of the loop in between. A member that
 * loses many Lock clients at once sends a proposal for each. */
static void test_stream_queue_limit(void **state)
{
    enum { BURST = 30000, TOO_MANY = PEER_STREAM_BYTES_MAX / 128 };
    pair_attach();
    for (int i = 0; i < BURST; i++) {
        struct raft_message m = to_b(RAFT_MSG_VOTE_RESP);
        peer_send(a.peers, &m, 1);
    }
    wanted_b = BURST;
    wait_for(all_came);
    assert_int_equal(a.unreachable, 0);
    for (int i = 0; i < TOO_MANY; i++) {
        struct raft_message m = to_b(RAFT_MSG_VOTE_RESP);
        peer_send(a.peers, &m, 1);
    }
    wait_for(told_unreachable);
    wanted_b = 0;
}

static void test_post_queue_limit(void **state)
{
    side_knows(&a, &b);
    for (int i = 0; i < PEER_POSTS_MAX + PEER_POST_QUEUE_MAX; i++) {
        struct raft_message m = to_b(RAFT_MSG_VOTE_RESP);
        peer_send(a.peers, &m, 1);
    }
    wanted_b = PEER_POSTS_MAX + PEER_POST_QUEUE_MAX;
    wait_for(all_came);
    assert_int_equal(a.unreachable, 0);
    for (int i = 0; i <= PEER_POSTS_MAX + PEER_POST_QUEUE_MAX; i++) {
        struct raft_message m = to_b(RAFT_MSG_VOTE_RESP);
        peer_send(a.peers, &m, 1);
    }
    wanted_b *= 2;
    wait_for(told_unreachable);
    wait_for(all_came);
    came_within(never, 50);
    assert_int_equal(b.got_count, wanted_b);
    wanted_b = 0;
}

static struct raft_message sized(struct bytes *data)
{
    struct raft_message m = to_b(RAFT_MSG_PROP);
    m.entry_count = 1;
    m.entries = mem_zalloc(sizeof *m.entries);
    m.entries[0].data = bytes_ref(data);
    return m;
}

/* Seven messages leave `room` bytes in the queue. A message that is one byte
 * larger does not fit. */
static void test_stream_bytes_limit(void **state)
{
    enum { SLOT_BYTES = 2 * sizeof(struct peer_queued) };
    pair_attach();
    struct bytes *eighth = bytes_new(PEER_STREAM_BYTES_MAX / 8);
    memset(eighth->data, 0, eighth->size);
    size_t room = PEER_STREAM_BYTES_MAX;
    for (int i = 0; i < 7; i++) {
        struct raft_message m = sized(eighth);
        room -= peer_frame_size_max(&m) + SLOT_BYTES;
        peer_send(a.peers, &m, 1);
    }
    const struct peer_outstream *s = peers_find(a.peers, b.id)->out[1];
    assert_int_equal(s->bytes, PEER_STREAM_BYTES_MAX - room);
    struct raft_message m = sized(eighth);
    size_t around = peer_frame_size_max(&m) + SLOT_BYTES - eighth->size;
    raft_message_release(&m);
    bytes_unref(eighth);
    for (int more = 1; more >= 0; more--) {
        struct bytes *rest = bytes_new(room - around + (size_t)more);
        memset(rest->data, 0, rest->size);
        m = sized(rest);
        bytes_unref(rest);
        peer_send(a.peers, &m, 1);
        assert_int_equal(s->count, more ? 7 : 8);
    }
    wanted_b = 8;
    wait_for(all_came);
    assert_int_equal(a.unreachable, 1);
    wanted_b = 0;
}

static bool reader_gave_up(void)
{
    return !peers_find(a.peers, b.id)->in[PEER_MSGAPP].is_attached;
}

/* Streams have a heartbeat every 1.7 s, so with a shorter timeout a connection
 * is dropped. */
static void test_silent_stream_is_dropped(void **state)
{
    a.peers->config.read_timeout_ms = 300;
    pair_attach();
    wait_for(reader_gave_up);
    wait_for(both_attached);
    a.peers->config.read_timeout_ms = PATIENCE_MS;
}

/* ---- cuts ---- */

static bool b_is_inactive(void)
{
    struct peer_stats stats = {.active = true};
    peer_get_stats(a.peers, &stats, 1);
    return !stats.active;
}

static void test_restart_of_the_other(void **state)
{
    pair_attach();
    for (int round = 0; round < 3; round++) {
        side_stop(&b);
        wait_for(b_is_inactive);
        /* Without a connection the message is lost, and the peer is reported as
         * unreachable. */
        a.unreachable = 0;
        struct raft_message lost = to_b(RAFT_MSG_APP);
        peer_send(a.peers, &lost, 1);
        wait_for(told_unreachable);
        side_start(&b);
        side_knows(&b, &a);
        wait_for(both_attached);
        side_forget(&b);
        struct raft_message m = to_b(RAFT_MSG_APP);
        peer_send(a.peers, &m, 1);
        wanted_b = 1;
        wait_for(all_came);
        wanted_b = 0;
    }
}

static int refusing_socket = -1;

/* An address of this process at which nothing listens. */
static void a_knows_a_dead_url(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    refusing_socket = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(refusing_socket, (struct sockaddr *)&at, size), 0);
    assert_int_equal(
        getsockname(refusing_socket, (struct sockaddr *)&at, &size), 0);
    char url[64], *urls[] = {url};
    snprintf(url, sizeof url, "http://127.0.0.1:%u", ntohs(at.sin_port));
    peers_put(a.peers, b.id, urls, 1);
}

static bool a_failed_to_send(void)
{
    struct peer_stats stats = {0};
    peer_get_stats(a.peers, &stats, 1);
    return stats.sent_failures > 0;
}

/* A POST that was sent before the streams were open may fail after that. The
 * member must stay active. */
static void test_failed_post_beside_streams(void **state)
{
    pair_attach();
    a_knows_a_dead_url();
    struct raft_message m = to_b(RAFT_MSG_VOTE);
    assert_true(peer_pipeline_send(peers_find(a.peers, b.id), &m));
    wait_for(a_failed_to_send);
    assert_true(peer_is_active(a.peers, b.id));
    close(refusing_socket);
}

static void cut(struct side *s, uint64_t id, struct rng *r)
{
    struct peer *p = peers_find(s->peers, id);
    enum peer_kind kind = (enum peer_kind)rng_below(r, PEER_KINDS);
    if (p->out[kind]) {
        peer_server_close(p->out[kind]->server);
    }
}

static uint32_t came_since;

static void count_one(struct side *s, struct raft_message *m)
{
    came_since++;
}

static void test_cuts_under_load(void **state)
{
    struct rng r = {11};
    pair_attach();
    b.keeps = false;
    b.on_message = count_one;
    next_index = 0;
    struct timer *t = NULL;
    t = timer_new(loop, send_batch, &t);
    timer_start(t, 0, 1);
    for (int i = 0; i < 20; i++) {
        came_within(never, 20);
        struct side *s = rng_below(&r, 2) ? &a : &b;
        cut(s, s == &a ? b.id : a.id, &r);
    }
    timer_free(t);
    wait_for(both_attached);
    assert_true(came_since > BATCH);
    came_since = 0;
    struct raft_message m = to_b(RAFT_MSG_APP);
    uint32_t before = b.got_count;
    peer_send(a.peers, &m, 1);
    wanted_b = before + 1;
    wait_for(all_came);
    wanted_b = 0;
}

/* ---- messages during membership changes ---- */

static bool told_removed(void)
{
    return a.removed > 0;
}

static void test_removed_member_is_told(void **state)
{
    b.removed_id = a.id;
    side_knows(&a, &b);
    wait_for(told_removed);
    assert_int_equal(b.got_count, 0);
}

static bool b_lost_a(void)
{
    const struct peer *p = peers_find(b.peers, a.id);
    return p && !p->out[0] && !p->out[1] && !p->in[0].is_attached &&
           !p->in[1].is_attached;
}

static void test_removing_a_peer(void **state)
{
    pair_attach();
    /* Messages that were sent before the removal still arrive, including the
     * one that reports it. */
    struct raft_message m[2] = {to_b(RAFT_MSG_APP), to_b(RAFT_MSG_VOTE)};
    peer_send(a.peers, m, 2);
    peers_remove(a.peers, b.id);
    assert_null(peers_find(a.peers, b.id));
    struct raft_message late = to_b(RAFT_MSG_APP);
    peer_send(a.peers, &late, 1); /* dropped without a report */
    wait_for(b_lost_a);
    assert_int_equal(b.got_count, 2);
    side_knows(&a, &b);
    wait_for(both_attached);
    assert_int_equal(b.got_count, 2);
    assert_int_equal(a.unreachable, 0);
}

static void remove_sender(struct side *s, struct raft_message *m)
{
    peers_remove(s->peers, m->from);
}

/* Several messages in one read, the first of which removes their sender. */
static void test_removing_from_inside(void **state)
{
    pair_attach();
    b.on_message = remove_sender;
    struct raft_message m[3] = {to_b(RAFT_MSG_VOTE), to_b(RAFT_MSG_VOTE),
                                to_b(RAFT_MSG_VOTE)};
    peer_send(a.peers, m, 3);
    wanted_b = 1;
    wait_for(all_came);
    came_within(never, 50);
    assert_int_equal(b.got_count, 1);
    wanted_b = 0;
}

static bool one_url_works(void)
{
    return is_attached(&a, b.id);
}

static void test_urls_are_tried_in_turn(void **state)
{
    side_knows(&b, &a);
    char dead[CLOSED_URL_SIZE], https[CLOSED_URL_SIZE], junk[] = "gopher://x";
    closed_url("http", dead);
    closed_url("https", https);
    char *urls[] = {junk, dead, https, b.url};
    peers_put(a.peers, b.id, urls, 4);
    wait_for(one_url_works);
}

/* ---- messages that must not reach Raft ---- */

static void test_unfit_messages_are_dropped(void **state)
{
    pair_attach();
    struct raft_message m[] = {
        to_b(RAFT_MSG_HUP),
        to_b(RAFT_MSG_BEAT),
        to_b(RAFT_MSG_SNAP),
        to_b(RAFT_MSG_UNREACHABLE),
        to_b(RAFT_MSG_SNAP_STATUS),
        to_b(RAFT_MSG_CHECK_QUORUM),
        to_b(RAFT_MSG_HEARTBEAT_RESP),
        to_b(RAFT_MSG_HEARTBEAT_RESP),
        to_b(RAFT_MSG_HEARTBEAT_RESP),
        to_b(RAFT_MSG_HEARTBEAT_RESP),
    };
    uint32_t count = sizeof m / sizeof *m;
    m[count - 4].context = bytes_copy(slice_str("1"));
    m[count - 3].context = bytes_copy(slice_str("1234567"));
    m[count - 2].context = bytes_copy(slice_str("12345678"));
    m[count - 1].context = NULL;
    peer_send(a.peers, m, count);
    wanted_b = 2;
    wait_for(all_came);
    came_within(never, 50);
    assert_int_equal(b.got_count, 2);
    assert_int_equal(b.peers->refused_messages, 8);
    wanted_b = 0;
}

static bool b_probed(void)
{
    struct peer_stats stats = {0};
    peer_get_stats(a.peers, &stats, 1);
    return stats.rtt_ns > 0;
}

static void test_probing(void **state)
{
    side_knows(&a, &b);
    wait_for(b_probed);
}

#define pair_test(f) \
    cmocka_unit_test_setup_teardown(f, pair_setup, pair_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        pair_test(test_all_types_by_streams),
        pair_test(test_all_types_by_post),
        pair_test(test_volume),
        pair_test(test_only_a_standbys_entries_wait_for_a_batch),
        pair_test(test_big_messages),
        pair_test(test_stream_queue_limit),
        pair_test(test_stream_bytes_limit),
        pair_test(test_post_queue_limit),
        pair_test(test_silent_stream_is_dropped),
        pair_test(test_failed_post_beside_streams),
        pair_test(test_restart_of_the_other),
        pair_test(test_cuts_under_load),
        pair_test(test_removed_member_is_told),
        pair_test(test_removing_a_peer),
        pair_test(test_removing_from_inside),
        pair_test(test_urls_are_tried_in_turn),
        pair_test(test_unfit_messages_are_dropped),
        pair_test(test_probing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
