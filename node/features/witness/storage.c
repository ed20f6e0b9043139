/* Chooses the kind of storage. The simulator has its own version of this file.
 */
#include <strings.h>

#include "base/err.h"
#include "internal.h"

int witness_storage_open(struct loop *loop, const char *place,
                         const struct witness_storage_done *done,
                         struct witness_storage **ret_storage, char **ret_why)
{
    if (place[0] == '/') {
        return witness_directory_open(loop, place, done, ret_storage, ret_why);
    }
    if (strncasecmp(place, "s3://", 5) == 0) {
        return witness_s3_open(loop, place, done, ret_storage, ret_why);
    }
    if (strncasecmp(place, "http://", 7) == 0 ||
        strncasecmp(place, "https://", 8) == 0) {
        return witness_key_open(loop, place, done, ret_storage, ret_why);
    }
    *ret_why = mem_strdup("expected an absolute directory path, "
                          "s3://bucket/name or https://host:2379/key");
    return ERR_INVALID;
}
