#include "lib/small_snapshot.h"

#include "base/endian.h"
#include "fuzz.h"
#include "snapshot/format.h"

enum { PAGE = 1024, ITEMS_MAX = 200, BYTES_MAX = 1 << 20 };

/* A leaf page whose elements are not all known yet. */
struct leaf {
    struct {
        uint32_t flags;
        size_t key_size, value_size;
    } items[ITEMS_MAX];
    uint32_t count;
    struct buf bytes;
};

static void leaf_add(struct leaf *l, uint32_t flags, struct slice key,
                     struct slice value)
{
    CHECK(l->count < ITEMS_MAX);
    l->items[l->count].flags = flags;
    l->items[l->count].key_size = key.size;
    l->items[l->count++].value_size = value.size;
    buf_append_slice(&l->bytes, key);
    buf_append_slice(&l->bytes, value);
}

/* Appends the page and releases the leaf. */
static void leaf_end(struct leaf *l, uint64_t id, struct buf *out)
{
    size_t array = (size_t)l->count * SNAPSHOT_ELEMENT_SIZE, at = 0;
    size_t size = SNAPSHOT_HEADER_SIZE + array + l->bytes.size;
    struct snapshot_page_head head = {.id = id,
                                      .flags = SNAPSHOT_PAGE_LEAF,
                                      .count = (uint16_t)l->count,
                                      .overflow =
                                          id ? (uint32_t)(size / PAGE) : 0};
    uint8_t bytes[SNAPSHOT_HEADER_SIZE];
    snapshot_head_encode(bytes, &head);
    buf_append(out, bytes, sizeof bytes);
    for (uint32_t i = 0; i < l->count; i++) {
        uint8_t e[SNAPSHOT_ELEMENT_SIZE];
        put_le32(e, l->items[i].flags);
        put_le32(e + 4, (uint32_t)(array - i * SNAPSHOT_ELEMENT_SIZE + at));
        put_le32(e + 8, (uint32_t)l->items[i].key_size);
        put_le32(e + 12, (uint32_t)l->items[i].value_size);
        buf_append(out, e, sizeof e);
        at += l->items[i].key_size + l->items[i].value_size;
    }
    buf_append_slice(out, buf_slice(&l->bytes));
    buf_release(&l->bytes);
}

static void add_bucket(const struct snapshot_source *s, struct slice name,
                       struct leaf *to)
{
    struct leaf rows = {.bytes = BUF_INIT(BYTES_MAX)};
    struct buf value = BUF_INIT(BYTES_MAX);
    static const uint8_t is_inside[SNAPSHOT_BUCKET_SIZE];
    struct slice k, v;
    while (s->next_record(s->ctx, &k, &v) == 0) {
        leaf_add(&rows, 0, k, v);
    }
    buf_append(&value, is_inside, sizeof is_inside);
    leaf_end(&rows, 0, &value);
    leaf_add(to, SNAPSHOT_ELEMENT_BUCKET, name, buf_slice(&value));
    buf_release(&value);
}

void small_snapshot(const struct snapshot_source *s, struct buf *out)
{
    struct leaf buckets = {.bytes = BUF_INIT(BYTES_MAX)};
    struct slice name;
    CHECK(s->rewind(s->ctx) == 0);
    while (s->next_bucket(s->ctx, &name) == 0) {
        add_bucket(s, name, &buckets);
    }
    out->size = 0;
    buf_reserve(out, 2 * PAGE);
    memset(out->data, 0, 2 * PAGE);
    out->size = 2 * PAGE;
    leaf_end(&buckets, SNAPSHOT_FIRST_PAGE, out);
    while (out->size % PAGE) {
        buf_append_byte(out, 0);
    }
    for (uint64_t i = 0; i < 2; i++) {
        uint8_t *at = out->data + i * PAGE;
        snapshot_head_encode(at, &(struct snapshot_page_head){
                                     .id = i, .flags = SNAPSHOT_PAGE_META});
        snapshot_meta_encode(
            at + SNAPSHOT_HEADER_SIZE,
            &(struct snapshot_meta){.page_size = PAGE,
                                    .root = SNAPSHOT_FIRST_PAGE,
                                    .high_water = out->size / PAGE,
                                    .txid = i});
    }
}

size_t small_snapshot_repair(uint8_t *data, size_t size, size_t room)
{
    for (size_t at = SNAPSHOT_HEADER_SIZE;
         at <= PAGE + SNAPSHOT_HEADER_SIZE && at + SNAPSHOT_META_SIZE <= size;
         at += PAGE) {
        const struct snapshot_meta m = {.page_size = get_le32(data + at + 8),
                                        .root = get_le64(data + at + 16),
                                        .high_water = get_le64(data + at + 40),
                                        .txid = get_le64(data + at + 48)};
        snapshot_meta_encode(data + at, &m);
    }
    return size;
}
