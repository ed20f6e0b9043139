/* Reads the responses of S3 and STS, whose elements have no attributes and are
 * not nested in elements of the same name. */
#ifndef BASE_S3_XML_H
#define BASE_S3_XML_H

#include <time.h>

#include "base/buf.h"

/* Finds the next element `name` in *in, returns its content, and advances *in
 * past the element. False: there is none. */
bool s3_next_element(struct slice *in, const char *name, struct slice *ret);
/* The content of the first such element; empty: there is none. */
struct slice s3_element(struct slice in, const char *name);
/* Decodes the entities in an element's content; the caller frees the text. */
char *s3_plain_text(struct slice text);
/* Parses a time as in "2026-12-24T14:05:30.000Z"; 0: it is malformed. */
time_t s3_time(struct slice text);
/* Appends status, code and message of an error response. */
void s3_append_error(struct buf *out, int status, struct slice body);

#endif
