/* Reads the S3 configuration. */
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3.h"

enum { PAUSE_US = 200000 };

/* The part size must be within Amazon's limits. */
static int read_part_size(struct s3 *s, const char *text, struct buf *why)
{
    enum { MIB_MIN = 5, MIB_MAX = 5 << 10 };
    uint64_t mib = 0;
    if (*text && (text_parse_u64(text, 10, &mib) != 0 || mib < MIB_MIN ||
                  mib > MIB_MAX)) {
        buf_printf(why,
                   "invalid COFRE_S3_PART_MIB \"%s\": expected a number of MiB "
                   "from %d to %d",
                   text, MIB_MIN, MIB_MAX);
        return ERR_INVALID;
    }
    s->part_size = mib << 20 < S3_PUT_MAX ? mib << 20 : S3_PUT_MAX;
    return 0;
}

void s3_close(struct s3 *s)
{
    s3_place_release(&s->place);
    pthread_mutex_destroy(&s->lock);
    free(s->text);
    free(s);
}

int s3_open(const char *url, struct s3 **ret_s3, struct buf *why)
{
    struct s3 *s = mem_zalloc(sizeof *s);

    const char *rest = strlen(url) > 5 ? url + 5 : "";
    char *part_size = s3_place_variable("COFRE_S3_PART_MIB", NULL);
    int err = read_part_size(s, part_size, why);
    err = err ? err : s3_place_read(url, &s->place, why);
    free(part_size);
    if (err) {
        free(s);
        return err;
    }
    s->text = mem_printf("s3://%.*s", (int)strcspn(rest, "/"), rest);
    pthread_mutex_init(&s->lock, NULL);
    s->pause_us = PAUSE_US;

    *ret_s3 = s;
    return 0;
}
