#include "label.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/endian.h"
#include "changes.h"

struct label_history_text label_history_text(uint64_t history)
{
    struct label_history_text t = {"0"};
    if (history) {
        snprintf(t.text, sizeof t.text, "%" PRIu64 "%c%06" PRIx64,
                 history >> HISTORY_POSITION_SHIFT,
                 history & HISTORY_RESTORED ? 'r' : 'n',
                 history & HISTORY_BITS_MASK);
    }
    return t;
}

static const char *label_history_take(const char *text, uint64_t *ret)
{
    char *end;
    *ret = (uint64_t)strtoull(text, &end, 10) << HISTORY_POSITION_SHIFT;
    if (*end == 'r' || *end == 'n') {
        *ret |= *end == 'r' ? HISTORY_RESTORED : 0;
        *ret |= strtoull(end + 1, &end, 16) & HISTORY_BITS_MASK;
    }
    return end;
}

bool label_history_parse(const char *text, uint64_t *ret)
{
    label_history_take(text, ret);
    return strcmp(label_history_text(*ret).text, text) == 0;
}

static uint32_t label_digest(const struct buf *text)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    if (EVP_Digest(text->data, text->size, digest, NULL, EVP_sha256(), NULL) !=
        1) {
        abort(); /* no memory */
    }
    return get_be32(digest);
}

/* The part for key and value does not depend on the version, so writing a value
 * again reveals no further bits of it. */
uint32_t label_hash(struct slice record, enum label_change kind)
{
    struct changes_record r;
    if (changes_next(&record, &r) != 0 || r.kind != CHANGES_CHANGE) {
        return 0;
    }
    Pb__KeyValue *kv =
        pb__key_value__unpack(NULL, r.change.kv.size, r.change.kv.data);
    if (!kv) {
        return 0;
    }
    struct buf text = BUF_INIT(CHANGES_PLAIN_MAX);
    buf_printf(&text, "%d %" PRId64 " %" PRId64 " %" PRId64, r.change.is_delete,
               kv->create_revision, kv->version, kv->lease);
    uint32_t numbers = label_digest(&text);
    buf_reset(&text, text.max);
    buf_printf(&text, "%zu ", kv->key.len);
    buf_append(&text, kv->key.data, kv->key.len);
    buf_append(&text, kv->value.data, kv->value.len);
    uint32_t content = label_digest(&text);
    buf_release(&text);
    pb__key_value__free_unpacked(kv, NULL);
    return numbers ^
           (kind == LABEL_CHANGE_SHORT ? content & UINT16_MAX : content);
}

void label_set_change(struct label *l, struct slice record, bool is_encrypted)
{
    if (record.size == 0 || (is_encrypted && l->id)) {
        l->change_kind = LABEL_CHANGE_UNKNOWN;
    } else if (slice_eq_str(record, LABEL_NO_RECORD)) {
        l->change_kind = LABEL_CHANGE_NONE;
    } else {
        l->change_kind = is_encrypted ? LABEL_CHANGE_SHORT : LABEL_CHANGE_WHOLE;
    }
    l->change = l->change_kind ? label_hash(record, l->change_kind) : 0;
}

void label_append(const struct label *l, struct buf *name)
{
    if (!l->is_set) {
        return;
    }
    buf_printf(name, "-%s", label_history_text(l->history).text);
    if (l->id) {
        buf_printf(name, "-i%" PRIx32, l->id);
    }
    if (l->change_kind) {
        buf_printf(name, "-%c%" PRIx32, l->change_kind, l->change);
    }
}

const char *label_parse(const char *text, struct label *ret)
{
    char *end;
    *ret = (struct label){.is_set = *text == '-'};
    if (!ret->is_set) {
        return text;
    }
    text = label_history_take(text + 1, &ret->history);
    if (text[0] == '-' && text[1] == 'i') {
        ret->id = (uint32_t)strtoul(text + 2, &end, 16);
        text = end;
    }
    if (text[0] == '-' &&
        (text[1] == LABEL_CHANGE_NONE || text[1] == LABEL_CHANGE_WHOLE ||
         text[1] == LABEL_CHANGE_SHORT)) {
        ret->change_kind = (enum label_change)text[1];
        ret->change = (uint32_t)strtoul(text + 2, &end, 16);
        text = end;
    }
    return text;
}
