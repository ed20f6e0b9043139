#include "changes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/varint.h"

static const char magic[] = "cofre changes 1\n";
enum { MAGIC_SIZE = sizeof magic - 1, NUMBERS_MAX = 4 };

/* ---- names ---- */

static void append_utc(struct buf *out, time_t at)
{
    char text[TEXT_STAMP_SIZE];
    text_stamp(at, text);
    buf_append_str(out, text);
}

void changes_make_name(struct change_file *p)
{
    struct buf name = BUF_INIT(CHANGES_NAME_SIZE);
    buf_append_str(&name, "changes-");
    append_utc(&name, p->chain);
    buf_append_byte(&name, '-');
    append_utc(&name, p->until);
    buf_printf(&name, "-%" PRId64 "-%" PRId64, p->first, p->last);
    label_append(&p->label, &name);
    buf_append_str(&name, p->is_encrypted ? ".gz.age" : ".gz");
    snprintf(p->name, sizeof p->name, "%s", buf_text(&name));
    buf_release(&name);
}

bool changes_parse_name(const char *name, struct change_file *ret)
{
    struct tm chain = {0}, until = {0};
    struct change_file p = {0};
    char *end;
    if (strncmp(name, "changes-", 8) != 0 ||
        strlen(name) >= CHANGES_NAME_SIZE) {
        return false;
    }
    const char *rest = strptime(name + 8, TEXT_STAMP "-", &chain);
    rest = rest ? strptime(rest, TEXT_STAMP "-", &until) : NULL;
    if (!rest) {
        return false;
    }
    p.chain = timegm(&chain);
    p.until = timegm(&until);
    p.first = strtoll(rest, &end, 10);
    p.last = *end == '-' ? strtoll(end + 1, &end, 10) : 0;
    p.is_encrypted = strcmp(label_parse(end, &p.label), ".gz.age") == 0;
    /* Accept only names that changes_make_name() can produce. */
    changes_make_name(&p);
    if (strcmp(p.name, name) != 0 || p.first < 1 || p.last < p.first - 1) {
        return false;
    }
    *ret = p;
    return true;
}

/* ---- writing ---- */

void changes_begin(struct buf *plain)
{
    buf_append(plain, magic, MAGIC_SIZE);
}

static void backup_changes_add(struct buf *plain, char kind,
                               const int64_t *numbers, size_t count)
{
    uint8_t bytes[1 + NUMBERS_MAX * VARINT_SIZE_MAX], *end = bytes;
    *end++ = (uint8_t)kind;
    for (size_t i = 0; i < count; i++) {
        end = varint_put(end, (uint64_t)numbers[i]);
    }
    buf_append(plain, bytes, (size_t)(end - bytes));
}

void changes_add(struct buf *plain, const struct restore_change *c)
{
    backup_changes_add(
        plain, 'c',
        (int64_t[]){c->revision, c->sub, c->is_delete, (int64_t)c->kv.size}, 4);
    buf_append_slice(plain, c->kv);
}

void changes_add_event(struct buf *plain, const Pb__Event *event, uint32_t sub)
{
    const Pb__KeyValue *kv = event->kv;
    bool is_delete = event->type == PB__EVENT__EVENT_TYPE__DELETE;
    Pb__KeyValue kept = *kv;
    kept.mod_revision = is_delete ? 0 : kv->mod_revision;
    size_t size = pb__key_value__get_packed_size(&kept);
    uint8_t *packed = mem_alloc(size + 1);
    pb__key_value__pack(&kept, packed);
    const struct restore_change c = {
        .revision = kv->mod_revision,
        .sub = sub,
        .is_delete = is_delete,
        .kv = slice_of(packed, size),
    };
    changes_add(plain, &c);
    free(packed);
}

void changes_add_lease(struct buf *plain, int64_t id, int64_t ttl_s)
{
    backup_changes_add(plain, 'l', (int64_t[]){id, ttl_s}, 2);
}

void changes_add_time(struct buf *plain, const struct times_span *s)
{
    backup_changes_add(plain, 't', (int64_t[]){s->revision, s->from_s, s->to_s},
                       3);
}

void changes_add_observation(struct buf *plain, const struct observation *o)
{
    struct buf bytes = BUF_INIT(CHANGES_PLAIN_MAX);
    observation_encode(o, &bytes);
    changes_add(plain, &(struct restore_change){.kv = buf_slice(&bytes)});
    buf_release(&bytes);
}

/* ---- reading ---- */

static bool changes_take(struct slice *rest, int64_t *numbers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t n;
        if (!varint_take(rest, &n) || n > INT64_MAX) {
            return false;
        }
        numbers[i] = (int64_t)n;
    }
    return true;
}

static int take_change(struct slice *rest, struct restore_change *ret)
{
    int64_t n[4];
    if (!changes_take(rest, n, 4) || n[1] > UINT32_MAX || n[2] > 1 ||
        (uint64_t)n[3] > rest->size) {
        return ERR_CORRUPT;
    }
    *ret = (struct restore_change){n[0], (uint32_t)n[1], n[2] == 1,
                                   slice_of(rest->data, (size_t)n[3])};
    *rest = slice_from(*rest, (size_t)n[3]);
    return 0;
}

int changes_next(struct slice *rest, struct changes_record *ret)
{
    int64_t n[3];
    uint64_t id; /* may be negative as an int64_t */
    while (slice_starts(*rest, slice_of(magic, MAGIC_SIZE))) {
        *rest = slice_from(*rest, MAGIC_SIZE);
    }
    if (rest->size == 0) {
        return ERR_NOT_FOUND;
    }
    uint8_t kind = rest->data[0];
    *rest = slice_from(*rest, 1);
    if (kind == 'c' && take_change(rest, &ret->change) == 0) {
        ret->kind = ret->change.revision ? CHANGES_CHANGE : CHANGES_OBSERVATION;
        return 0;
    }
    if (kind == 'l' && varint_take(rest, &id) && changes_take(rest, n, 1)) {
        ret->kind = CHANGES_LEASE;
        ret->lease = (struct restore_lease){(int64_t)id, n[0]};
        return 0;
    }
    if (kind == 't' && changes_take(rest, n, 3)) {
        ret->kind = CHANGES_TIME;
        ret->time = (struct times_span){n[0], n[1], n[2]};
        return 0;
    }
    return ERR_CORRUPT;
}
