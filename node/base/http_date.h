/* Dates in HTTP headers (RFC 9110, section 5.6.7). */
#ifndef BASE_HTTP_DATE_H
#define BASE_HTTP_DATE_H

#include <stdbool.h>
#include <stdint.h>

#define HTTP_DATE_FORMAT "%a, %d %b %Y %H:%M:%S GMT" /* for strftime() */

/* Accepts the two obsolete formats too. False: `text` is NULL or no date. */
bool http_date_parse(const char *text, int64_t *ret_s);

#endif
