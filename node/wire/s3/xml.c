#include "s3/xml.h"

#include <ctype.h>
#include <expat.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/mem.h"

enum { DEPTH_MAX = 32 };

struct s3_xml_reader {
    XML_Parser parser;
    struct s3_xml *xml;
    struct {
        size_t index;
        struct buf text;
    } open[DEPTH_MAX];
    size_t depth;
    bool is_stopped; /* expat may still call handlers */
};

static void s3_xml_stop(struct s3_xml_reader *r)
{
    r->is_stopped = true;
    XML_StopParser(r->parser, XML_FALSE);
}

static void s3_xml_on_start(void *ctx, const char *name,
                            const char **attributes)
{
    struct s3_xml_reader *r = ctx;
    struct s3_xml *x = r->xml;
    const char *colon = strrchr(name, ':');
    if (r->depth == DEPTH_MAX) {
        s3_xml_stop(r);
        return;
    }
    ARRAY_RESERVE(x->document, x->room, x->count + 1, 8);
    x->document[x->count] =
        (struct s3_element){.name = mem_strdup(colon ? colon + 1 : name)};
    r->open[r->depth].index = x->count++;
    buf_init(&r->open[r->depth++].text, SIZE_MAX);
}

static void s3_xml_close(struct s3_xml_reader *r)
{
    size_t index = r->open[--r->depth].index;
    struct s3_element *e = &r->xml->document[index];
    struct buf *text = &r->open[r->depth].text;
    e->text = mem_strdup(text->size ? buf_text(text) : "");
    e->descendant_count = r->xml->count - index - 1;
    buf_release(text);
}

static void s3_xml_on_end(void *ctx, const char *name)
{
    struct s3_xml_reader *r = ctx;
    if (!r->is_stopped) {
        s3_xml_close(r);
    }
}

static void s3_xml_on_text(void *ctx, const char *text, int size)
{
    struct s3_xml_reader *r = ctx;
    buf_append(&r->open[r->depth - 1].text, text, (size_t)size);
}

static void s3_xml_on_doctype(void *ctx, const char *name, const char *system,
                              const char *public, int has_subset)
{
    s3_xml_stop(ctx);
}

void s3_xml_parse(struct slice text, struct s3_xml *ret)
{
    struct s3_xml_reader r = {.parser = XML_ParserCreate(NULL), .xml = ret};
    if (!r.parser) {
        abort(); /* out of memory */
    }
    *ret = (struct s3_xml){0};
    /* A server sends white space to keep a slow request alive. */
    while (text.size && isspace(text.data[0])) {
        text = slice_from(text, 1);
    }
    s3_xml_on_start(&r, "", NULL);
    XML_SetUserData(r.parser, &r);
    XML_SetElementHandler(r.parser, s3_xml_on_start, s3_xml_on_end);
    XML_SetCharacterDataHandler(r.parser, s3_xml_on_text);
    XML_SetStartDoctypeDeclHandler(r.parser, s3_xml_on_doctype);
    ret->is_well_formed = text.size > 0 && text.size <= INT_MAX &&
                          XML_Parse(r.parser, (const char *)text.data,
                                    (int)text.size, XML_TRUE) == XML_STATUS_OK;
    while (r.depth) {
        s3_xml_close(&r);
    }
    XML_ParserFree(r.parser);
}

void s3_xml_release(struct s3_xml *x)
{
    for (size_t i = 0; i < x->count; i++) {
        free(x->document[i].name);
        free(x->document[i].text);
    }
    free(x->document);
    *x = (struct s3_xml){0};
}

const struct s3_element *s3_xml_next(const struct s3_element *in,
                                     const struct s3_element *after,
                                     const char *name)
{
    const struct s3_element *e = after ? after + after->descendant_count : in;
    while (e++ < in + in->descendant_count) {
        if (strcmp(e->name, name) == 0) {
            return e;
        }
    }
    return NULL;
}

const char *s3_xml_text(const struct s3_element *in, const char *name)
{
    const struct s3_element *e = s3_xml_next(in, NULL, name);
    return e ? e->text : "";
}

time_t s3_time(const char *text)
{
    struct tm tm = {0}, zone = {0};
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
    if (!rest) {
        return 0;
    }
    rest += strspn(rest, ".0123456789");
    return timegm(&tm) - (strptime(rest, "%z", &zone) ? zone.tm_gmtoff : 0);
}
