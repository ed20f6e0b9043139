/*
 * The encodings. A lineage is a sequence of varints:
 *
 *   history id, parent, parting revision, index, revision, number of epochs,
 *   and for each epoch: id, term, index, revision, recovered_from
 *
 * Bytes after the last epoch are ignored, so that later versions can add some.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/text.h"
#include "base/varint.h"
#include "lineage/lineage.h"

enum { HEAD_NUMBERS = 6, EPOCH_NUMBERS = 5 };

void history_encode(const struct history *h, char ret_text[HISTORY_TEXT_SIZE])
{
    snprintf(ret_text, HISTORY_TEXT_SIZE, "%" PRIx64 " %" PRIx64 " %" PRId64,
             h->id, h->parent, h->parting_revision);
}

int history_decode(const char *text, struct history *ret)
{
    char copy[HISTORY_TEXT_SIZE], *rest = copy;
    struct history h;
    uint64_t revision;
    if (snprintf(copy, sizeof copy, "%s", text) >= (int)sizeof copy) {
        return ERR_INVALID;
    }
    const char *id = strsep(&rest, " "), *parent = strsep(&rest, " ");
    if (rest == NULL || text_parse_u64(id, 16, &h.id) != 0 ||
        text_parse_u64(parent, 16, &h.parent) != 0 ||
        text_parse_u64(rest, 10, &revision) != 0 || revision > INT64_MAX) {
        return ERR_INVALID;
    }
    h.parting_revision = (int64_t)revision;
    *ret = h;
    return 0;
}

static uint8_t *lineage_put_numbers(uint8_t *at, const uint64_t *numbers,
                                    size_t count)
{
    for (size_t i = 0; i < count; i++) {
        at = varint_put(at, numbers[i]);
    }
    return at;
}

struct bytes *lineage_encode(const struct lineage *l)
{
    uint8_t bytes[(HEAD_NUMBERS + LINEAGE_EPOCHS_MAX * EPOCH_NUMBERS) *
                  VARINT_SIZE_MAX];
    const uint64_t head[HEAD_NUMBERS] = {l->history.id,
                                         l->history.parent,
                                         (uint64_t)l->history.parting_revision,
                                         l->index,
                                         (uint64_t)l->revision,
                                         l->count};
    uint8_t *at = lineage_put_numbers(bytes, head, HEAD_NUMBERS);
    for (const struct epoch *e = l->epochs; e < l->epochs + l->count; e++) {
        const uint64_t numbers[EPOCH_NUMBERS] = {
            e->id, e->term, e->index, (uint64_t)e->revision, e->recovered_from};
        at = lineage_put_numbers(at, numbers, EPOCH_NUMBERS);
    }
    return bytes_copy(slice_of(bytes, (size_t)(at - bytes)));
}

static bool lineage_take_numbers(struct slice *rest, uint64_t *ret,
                                 size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const uint8_t *end =
            rest->size
                ? varint_get(rest->data, rest->data + rest->size, &ret[i])
                : NULL;
        if (end == NULL) {
            return false;
        }
        *rest = slice_from(*rest, (size_t)(end - rest->data));
    }
    return true;
}

int lineage_decode(struct slice bytes, struct lineage *ret)
{
    uint64_t n[HEAD_NUMBERS] = {0};
    bool is_valid = lineage_take_numbers(&bytes, n, HEAD_NUMBERS) &&
                    (n[2] | n[4]) <= INT64_MAX && n[5] <= LINEAGE_EPOCHS_MAX;
    ret->history = (struct history){n[0], n[1], (int64_t)n[2]};
    ret->index = n[3];
    ret->revision = (int64_t)n[4];
    ret->count = (uint32_t)n[5];
    struct epoch last = {0};
    for (uint32_t i = 0; is_valid && i < ret->count; i++) {
        is_valid = lineage_take_numbers(&bytes, n, EPOCH_NUMBERS) &&
                   n[1] > last.term && n[2] > last.index && n[3] <= INT64_MAX;
        last = (struct epoch){n[0], n[1], n[2], (int64_t)n[3], n[4]};
        ret->epochs[i] = last;
    }
    if (!is_valid) {
        *ret = (struct lineage){0};
    }
    return is_valid ? 0 : ERR_INVALID;
}

/* An InternalRaftRequest that lists the alarms, so that every version of etcd
 * and cofre applies it without an effect. They ignore the field with the ids.
 */
static const uint8_t epoch_entry_head[] = {
    0xa2, 0x06, 0,  /* field 100, the header, which is empty */
    0x52, 19,       /* field 10, the AlarmRequest */
    0xa2, 0x06, 16, /* its field 100: two numbers, big endian */
};
enum { EPOCH_ENTRY_SIZE = sizeof epoch_entry_head + 16 };

struct bytes *epoch_entry_encode(uint64_t id, uint64_t recovered_from)
{
    struct bytes *data = bytes_new(EPOCH_ENTRY_SIZE);
    memcpy(data->data, epoch_entry_head, sizeof epoch_entry_head);
    put_be64(data->data + sizeof epoch_entry_head, id);
    put_be64(data->data + sizeof epoch_entry_head + 8, recovered_from);
    return data;
}

bool epoch_entry_decode(struct slice data, struct epoch *ret)
{
    if (data.size != EPOCH_ENTRY_SIZE ||
        memcmp(data.data, epoch_entry_head, sizeof epoch_entry_head) != 0) {
        return false;
    }
    ret->id = get_be64(data.data + sizeof epoch_entry_head);
    ret->recovered_from = get_be64(data.data + sizeof epoch_entry_head + 8);
    return true;
}
