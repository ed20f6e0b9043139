#include "base/http_date.h"

#include <time.h>

bool http_date_parse(const char *text, int64_t *ret_s)
{
    static const char *const formats[] = {
        HTTP_DATE_FORMAT, "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %d %H:%M:%S %Y"};
    for (size_t i = 0; text && i < sizeof formats / sizeof *formats; i++) {
        struct tm t = {0};
        const char *end = strptime(text, formats[i], &t);
        if (end && *end == '\0') {
            *ret_s = timegm(&t);
            return true;
        }
    }
    return false;
}
