/* Reads the XML responses of S3 and STS. */
#ifndef S3_XML_H
#define S3_XML_H

#include <stdbool.h>
#include <time.h>

#include "base/buf.h"

/* An element is followed in memory by its descendants, in document order. */
struct s3_element {
    char *name; /* without a namespace prefix */
    char *text; /* decoded */
    size_t descendant_count;
};

struct s3_xml {
    struct s3_element *document; /* has no name; the root is its child */
    size_t count, room;
    bool is_well_formed; /* false: it has the elements before the first error */
};

/* A document type declaration is an error, so no entity is ever expanded. */
void s3_xml_parse(struct slice text, struct s3_xml *ret);
void s3_xml_release(struct s3_xml *x);
/* Returns the next descendant of `in` with this name after the end of `after`,
 * or the first one if `after` is NULL. NULL: there is none. */
const struct s3_element *s3_xml_next(const struct s3_element *in,
                                     const struct s3_element *after,
                                     const char *name);
/* The text of the first such descendant; "": there is none. */
const char *s3_xml_text(const struct s3_element *in, const char *name);

/* Parses a time of RFC 3339, as "2026-12-24T14:05:30.000Z"; 0: malformed. */
time_t s3_time(const char *text);

#endif
