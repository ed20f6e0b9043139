/*
 * Files for `cofrectl import`, read in each format. A refusal names a line.
 * Pairs that are read are the same after they are exported and read again.
 * JSON that is accepted is valid for jansson, too.
 */
#include "cli/formats/pairs.h"

#include <jansson.h>

#include "base/text.h"
#include "fuzz.h"

enum { EXPORTED_MAX = 200 }; /* pairs; aliases can make many more */

static void check_export(const struct pairs *p, enum pairs_format format)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    struct pairs again;
    size_t count = 0;
    struct pairs_writer *w = pairs_writer_new(&text, format, true);
    while (count < p->count && count < EXPORTED_MAX &&
           pairs_write(w, p->list[count].key, p->list[count].value) == 0) {
        count++;
    }
    pairs_writer_end(w);
    CHECK(pairs_read(&text, "", PAIRS_ANY, &again) == 0);
    CHECK(again.count == count);
    for (size_t i = 0; i < count; i++) {
        CHECK(slice_eq(again.list[i].key, p->list[i].key));
        CHECK(slice_eq(again.list[i].value, p->list[i].value));
    }
    pairs_release(&again);
    buf_release(&text);
}

static void check_json(struct slice input)
{
    json_error_t error;
    json_t *all = json_loadb((const char *)input.data, input.size,
                             JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &error);
    CHECK(all || input.data[0] >= 0x80 /* a byte order mark */ ||
          json_error_code(&error) == json_error_null_byte_in_key);
    json_decref(all);
}

static void run(struct slice input)
{
    for (enum pairs_format f = PAIRS_ANY; f < PAIRS_FORMATS; f++) {
        struct buf text = BUF_INIT(SIZE_MAX);
        struct pairs p;
        buf_append_slice(&text, input);
        if (pairs_read(&text, "", f, &p) != 0) {
            CHECK(strncmp(p.why, "line ", 5) == 0);
        } else {
            check_export(&p, input.size % 2 ? PAIRS_YAML : PAIRS_JSON);
            if (f == PAIRS_JSON) {
                check_json(input);
            }
        }
        pairs_release(&p);
        buf_release(&text);
    }
}

const struct fuzz_target fuzz_target = {.run = run};
