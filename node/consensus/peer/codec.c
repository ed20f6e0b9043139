/*
 * Encodes and decodes raftpb.Message and raftpb.Entry without generated code,
 * because every Put passes through it: entry data is copied only once, into the
 * bytes that the log then shares.
 *
 * Encoding follows proto2: fields in ascending order, scalars that are zero
 * omitted, repeated numbers not packed. Decoding accepts fields in any order
 * and packed numbers; the last value of a repeated scalar is used, embedded
 * messages are merged, and unknown fields and those with an unexpected wire
 * type are skipped.
 */
#include "peer/codec.h"

#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"
#include "peer/peer.h"
#include "proto/proto.h"

/* ---- writing ---- */

static size_t bytes_size(uint32_t field, size_t size)
{
    return proto_head_size(field, size) + size;
}

/* Size of a bytes field such as data or context, which is omitted when empty.
 */
static size_t shared_size(uint32_t field, const struct bytes *b)
{
    return b && b->size ? bytes_size(field, b->size) : 0;
}

static uint8_t *put_shared(uint8_t *at, uint32_t field, const struct bytes *b)
{
    return b && b->size
               ? proto_copy(proto_head(at, field, b->size), bytes_slice(b))
               : at;
}

size_t peer_entry_size(const struct raft_entry *e)
{
    return proto_u64_size(PBR_ENTRY_TYPE, (uint64_t)e->type) +
           proto_u64_size(PBR_ENTRY_TERM, e->term) +
           proto_u64_size(PBR_ENTRY_INDEX, e->index) +
           shared_size(PBR_ENTRY_DATA, e->data);
}

uint8_t *peer_put_entry(const struct raft_entry *e, uint8_t *at)
{
    at = proto_u64(at, PBR_ENTRY_TYPE, (uint64_t)e->type);
    at = proto_u64(at, PBR_ENTRY_TERM, e->term);
    at = proto_u64(at, PBR_ENTRY_INDEX, e->index);
    return put_shared(at, PBR_ENTRY_DATA, e->data);
}

/* Writes a number even if it is zero: elements of a list are never omitted, and
 * etcd always writes auto_leave. */
static uint8_t *peer_codec_put_number(uint8_t *at, uint32_t field, uint64_t v)
{
    at = varint_put(at, (uint64_t)field << 3 | PROTO_VARINT);
    return varint_put(at, v);
}

static size_t conf_size(const struct raft_conf_state *c)
{
    size_t size = 2;
    for (uint32_t i = 0; i < c->voter_count; i++) {
        size += 1 + varint_size(c->voters[i]);
    }
    for (uint32_t i = 0; i < c->learner_count; i++) {
        size += 1 + varint_size(c->learners[i]);
    }
    return size + proto_u64_size(PBR_CONF_STATE_WITNESS, c->witness);
}

static uint8_t *put_conf(const struct raft_conf_state *c, uint8_t *at)
{
    for (uint32_t i = 0; i < c->voter_count; i++) {
        at = peer_codec_put_number(at, PBR_CONF_STATE_VOTERS, c->voters[i]);
    }
    for (uint32_t i = 0; i < c->learner_count; i++) {
        at = peer_codec_put_number(at, PBR_CONF_STATE_LEARNERS, c->learners[i]);
    }
    at = peer_codec_put_number(at, PBR_CONF_STATE_AUTO_LEAVE, 0);
    return proto_u64(at, PBR_CONF_STATE_WITNESS, c->witness);
}

static size_t meta_size(const struct raft_snapshot_meta *s)
{
    return bytes_size(PBR_SNAPSHOT_METADATA_CONF_STATE, conf_size(&s->conf)) +
           proto_u64_size(PBR_SNAPSHOT_METADATA_INDEX, s->index) +
           proto_u64_size(PBR_SNAPSHOT_METADATA_TERM, s->term);
}

/* The size of a raftpb.Snapshot. The store snapshot is sent after the message.
 */
static size_t snapshot_size(const struct raft_message *m)
{
    return shared_size(PBR_SNAPSHOT_DATA, m->snapshot_data) +
           bytes_size(PBR_SNAPSHOT_METADATA, meta_size(m->snapshot));
}

static uint8_t *put_snapshot(const struct raft_message *m, uint8_t *at)
{
    const struct raft_snapshot_meta *s = m->snapshot;
    at = put_shared(at, PBR_SNAPSHOT_DATA, m->snapshot_data);
    at = proto_head(at, PBR_SNAPSHOT_METADATA, meta_size(s));
    at = proto_head(at, PBR_SNAPSHOT_METADATA_CONF_STATE, conf_size(&s->conf));
    at = put_conf(&s->conf, at);
    at = proto_u64(at, PBR_SNAPSHOT_METADATA_INDEX, s->index);
    return proto_u64(at, PBR_SNAPSHOT_METADATA_TERM, s->term);
}

size_t peer_message_size(const struct raft_message *m)
{
    size_t size = proto_u64_size(PBR_MESSAGE_TYPE, (uint64_t)m->type) +
                  proto_u64_size(PBR_MESSAGE_TO, m->to) +
                  proto_u64_size(PBR_MESSAGE_FROM, m->from) +
                  proto_u64_size(PBR_MESSAGE_TERM, m->term) +
                  proto_u64_size(PBR_MESSAGE_LOG_TERM, m->log_term) +
                  proto_u64_size(PBR_MESSAGE_INDEX, m->index) +
                  proto_u64_size(PBR_MESSAGE_COMMIT, m->commit) +
                  proto_u64_size(PBR_MESSAGE_REJECT, m->reject) +
                  proto_u64_size(PBR_MESSAGE_REJECT_HINT, m->reject_hint);
    for (uint32_t i = 0; i < m->entry_count; i++) {
        size +=
            bytes_size(PBR_MESSAGE_ENTRIES, peer_entry_size(&m->entries[i]));
    }
    if (m->snapshot) {
        size += bytes_size(PBR_MESSAGE_SNAPSHOT, snapshot_size(m));
    }
    return size + shared_size(PBR_MESSAGE_CONTEXT, m->context) +
           shared_size(PBR_MESSAGE_HEALTH, m->health) +
           shared_size(PBR_MESSAGE_LINEAGE, m->lineage);
}

uint8_t *peer_put_message(const struct raft_message *m, uint8_t *at)
{
    at = proto_u64(at, PBR_MESSAGE_TYPE, (uint64_t)m->type);
    at = proto_u64(at, PBR_MESSAGE_TO, m->to);
    at = proto_u64(at, PBR_MESSAGE_FROM, m->from);
    at = proto_u64(at, PBR_MESSAGE_TERM, m->term);
    at = proto_u64(at, PBR_MESSAGE_LOG_TERM, m->log_term);
    at = proto_u64(at, PBR_MESSAGE_INDEX, m->index);
    for (uint32_t i = 0; i < m->entry_count; i++) {
        at = proto_head(at, PBR_MESSAGE_ENTRIES,
                        peer_entry_size(&m->entries[i]));
        at = peer_put_entry(&m->entries[i], at);
    }
    at = proto_u64(at, PBR_MESSAGE_COMMIT, m->commit);
    if (m->snapshot) {
        at = proto_head(at, PBR_MESSAGE_SNAPSHOT, snapshot_size(m));
        at = put_snapshot(m, at);
    }
    at = proto_u64(at, PBR_MESSAGE_REJECT, m->reject);
    at = proto_u64(at, PBR_MESSAGE_REJECT_HINT, m->reject_hint);
    at = put_shared(at, PBR_MESSAGE_CONTEXT, m->context);
    at = put_shared(at, PBR_MESSAGE_HEALTH, m->health);
    return put_shared(at, PBR_MESSAGE_LINEAGE, m->lineage);
}

void peer_encode_message(const struct raft_message *m, struct buf *out)
{
    size_t size = peer_message_size(m);
    if (buf_reserve(out, size) != 0) {
        assert(!"the caller's buffer is smaller than a message");
        abort();
    }
    uint8_t *end = peer_put_message(m, out->data + out->size);
    assert(end == out->data + out->size + size);
    out->size = (size_t)(end - out->data);
}

/* ---- reading ---- */

/* Reads the next field. 1: there is one; 0: end; ERR_PROTOCOL: malformed. */
static int next_field(struct slice *rest, struct proto_field *ret)
{
    int more = proto_next_but_groups(rest, ret);
    return more < 0 ? ERR_PROTOCOL : more;
}

static bool is_number(const struct proto_field *f)
{
    return f->wire == PROTO_VARINT;
}

static bool is_bytes(const struct proto_field *f)
{
    return f->wire == PROTO_BYTES;
}

static void set_bytes(struct bytes **b, struct slice s)
{
    bytes_unref(*b);
    *b = s.size ? bytes_copy(s) : NULL;
}

int peer_decode_entry(struct slice bytes, struct raft_entry *ret)
{
    struct raft_entry e = {0};
    struct proto_field f;
    int more;
    while ((more = next_field(&bytes, &f)) > 0) {
        if (f.number == PBR_ENTRY_TYPE && is_number(&f)) {
            e.type = (enum raft_entry_type)(int32_t)f.value;
        } else if (f.number == PBR_ENTRY_TERM && is_number(&f)) {
            e.term = f.value;
        } else if (f.number == PBR_ENTRY_INDEX && is_number(&f)) {
            e.index = f.value;
        } else if (f.number == PBR_ENTRY_DATA && is_bytes(&f)) {
            set_bytes(&e.data, f.bytes);
        }
    }
    if (more < 0) {
        bytes_unref(e.data);
        return more;
    }
    *ret = e;
    return 0;
}

int peer_add_entry(struct raft_message *m, uint32_t *capacity,
                   const struct raft_entry *e)
{
    if (m->entry_count == PEER_ENTRIES_MAX) {
        bytes_unref(e->data);
        return ERR_TOO_LARGE;
    }
    ARRAY_RESERVE(m->entries, *capacity, m->entry_count + 1, 4);
    m->entries[m->entry_count++] = *e;
    return 0;
}

/* Inserts an id in ascending order, as Raft expects it. An etcd member that
 * was restarted sends them in any order. */
static int add_member(uint64_t *ids, uint32_t *count, uint64_t id)
{
    if (*count == RAFT_MEMBERS_MAX) {
        return ERR_TOO_LARGE;
    }
    uint32_t at = *count;
    while (at > 0 && ids[at - 1] > id) {
        at--;
    }
    if (at > 0 && ids[at - 1] == id) {
        return ERR_PROTOCOL;
    }
    memmove(&ids[at + 1], &ids[at], (*count - at) * sizeof *ids);
    ids[at] = id;
    ++*count;
    return 0;
}

/* Adds the ids of a repeated field, which has a single number or a packed list.
 */
static int peer_codec_add_members(uint64_t *ids, uint32_t *count,
                                  const struct proto_field *f)
{
    if (is_number(f)) {
        return add_member(ids, count, f->value);
    }
    if (!is_bytes(f)) {
        return 0;
    }
    const uint8_t *at = f->bytes.data, *end = at + f->bytes.size;
    while (at < end) {
        uint64_t id;
        at = varint_get_strict(at, end, &id);
        if (at == NULL) {
            return ERR_PROTOCOL;
        }
        int err = add_member(ids, count, id);
        if (err != 0) {
            return err;
        }
    }
    return 0;
}

/* ERR_PROTOCOL: an id is both a voter and a learner. */
static int check_conf(const struct raft_conf_state *c)
{
    uint32_t v = 0, l = 0;
    while (v < c->voter_count && l < c->learner_count) {
        if (c->voters[v] == c->learners[l]) {
            return ERR_PROTOCOL;
        }
        if (c->voters[v] < c->learners[l]) {
            v++;
        } else {
            l++;
        }
    }
    return 0;
}

static int decode_conf(struct slice bytes, struct raft_conf_state *c)
{
    struct proto_field f;
    int more;
    while ((more = next_field(&bytes, &f)) > 0) {
        int err = 0;
        if (f.number == PBR_CONF_STATE_VOTERS) {
            err = peer_codec_add_members(c->voters, &c->voter_count, &f);
        } else if (f.number == PBR_CONF_STATE_LEARNERS) {
            err = peer_codec_add_members(c->learners, &c->learner_count, &f);
        } else if (f.number == PBR_CONF_STATE_WITNESS && is_number(&f)) {
            c->witness = f.value;
        } else if (f.number == PBR_CONF_STATE_VOTERS_OUTGOING ||
                   f.number == PBR_CONF_STATE_LEARNERS_NEXT) {
            err = ERR_PROTOCOL; /* joint configurations are not supported */
        }
        if (err != 0) {
            return err;
        }
    }
    return more != 0 ? more : check_conf(c);
}

static int decode_meta(struct slice bytes, struct raft_snapshot_meta *s)
{
    struct proto_field f;
    int more;
    while ((more = next_field(&bytes, &f)) > 0) {
        int err = 0;
        if (f.number == PBR_SNAPSHOT_METADATA_CONF_STATE && is_bytes(&f)) {
            err = decode_conf(f.bytes, &s->conf);
        } else if (f.number == PBR_SNAPSHOT_METADATA_INDEX && is_number(&f)) {
            s->index = f.value;
        } else if (f.number == PBR_SNAPSHOT_METADATA_TERM && is_number(&f)) {
            s->term = f.value;
        }
        if (err != 0) {
            return err;
        }
    }
    return more;
}

static int decode_snapshot(struct slice bytes, struct raft_message *m)
{
    if (!m->snapshot) {
        m->snapshot = mem_zalloc(sizeof *m->snapshot);
    }
    struct proto_field f;
    int more;
    while ((more = next_field(&bytes, &f)) > 0) {
        if (f.number == PBR_SNAPSHOT_METADATA && is_bytes(&f)) {
            int err = decode_meta(f.bytes, m->snapshot);
            if (err != 0) {
                return err;
            }
        } else if (f.number == PBR_SNAPSHOT_DATA && is_bytes(&f)) {
            set_bytes(&m->snapshot_data, f.bytes);
        }
    }
    return more;
}

static int decode_child(const struct proto_field *f, struct raft_message *m,
                        uint32_t *capacity)
{
    struct raft_entry e;
    int err;
    switch (f->number) {
    case PBR_MESSAGE_ENTRIES:
        err = peer_decode_entry(f->bytes, &e);
        return err ? err : peer_add_entry(m, capacity, &e);
    case PBR_MESSAGE_SNAPSHOT:
        return decode_snapshot(f->bytes, m);
    case PBR_MESSAGE_CONTEXT:
        set_bytes(&m->context, f->bytes);
        return 0;
    case PBR_MESSAGE_HEALTH:
        set_bytes(&m->health, f->bytes);
        return 0;
    case PBR_MESSAGE_LINEAGE:
        set_bytes(&m->lineage, f->bytes);
        return 0;
    default:
        return 0;
    }
}

static void peer_codec_set_number(const struct proto_field *f,
                                  struct raft_message *m)
{
    switch (f->number) {
    case PBR_MESSAGE_TYPE:
        m->type = (enum raft_message_type)(int32_t)f->value;
        break;
    case PBR_MESSAGE_TO:
        m->to = f->value;
        break;
    case PBR_MESSAGE_FROM:
        m->from = f->value;
        break;
    case PBR_MESSAGE_TERM:
        m->term = f->value;
        break;
    case PBR_MESSAGE_LOG_TERM:
        m->log_term = f->value;
        break;
    case PBR_MESSAGE_INDEX:
        m->index = f->value;
        break;
    case PBR_MESSAGE_COMMIT:
        m->commit = f->value;
        break;
    case PBR_MESSAGE_REJECT:
        m->reject = f->value != 0;
        break;
    case PBR_MESSAGE_REJECT_HINT:
        m->reject_hint = f->value;
        break;
    default:
        break;
    }
}

int peer_decode_message(struct slice bytes, struct raft_message *ret)
{
    if (bytes.size > PEER_MESSAGE_BYTES_MAX) {
        return ERR_TOO_LARGE;
    }
    struct raft_message m = {0};
    uint32_t capacity = 0;
    struct proto_field f;
    int err;
    while ((err = next_field(&bytes, &f)) > 0) {
        if (is_number(&f)) {
            peer_codec_set_number(&f, &m);
        } else if (is_bytes(&f)) {
            err = decode_child(&f, &m, &capacity);
            if (err != 0) {
                break;
            }
        }
    }
    if (err != 0) {
        raft_message_release(&m);
        return err;
    }
    *ret = m;
    return 0;
}
