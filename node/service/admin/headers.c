/* Copies headers between the HTTP thread and the loop. Their number and size
 * are limited by the memory of the connection alone, so that none is dropped.
 */
#include <stdlib.h>
#include <strings.h>

#include "base/mem.h"
#include "internal.h"

const char **admin_headers_copy(const char *const *list)
{
    size_t count = 0, bytes = 0;
    for (; list[count]; count++) {
        bytes += strlen(list[count]) + 1;
    }
    const char **copy = mem_alloc((count + 1) * sizeof *copy + bytes);
    char *to = (char *)(copy + count + 1);
    for (size_t i = 0; i < count; i++) {
        copy[i] = to;
        to = stpcpy(to, list[i]) + 1;
    }
    copy[count] = NULL;
    return copy;
}

static enum MHD_Result admin_headers_on_header(void *cls,
                                               enum MHD_ValueKind kind,
                                               const char *name,
                                               const char *value)
{
    const char ***end = cls;
    /* Cookies mean nothing to the API, and can be large. */
    if (strcasecmp(name, "cookie") != 0) {
        *(*end)++ = name;
        *(*end)++ = value ? value : "";
    }
    return MHD_YES;
}

void admin_headers_read(struct admin_headers *h, struct MHD_Connection *conn,
                        const char *authorization)
{
    int count = MHD_get_connection_values(conn, MHD_HEADER_KIND, NULL, NULL);
    const char **list = mem_alloc((2 * (size_t)count + 3) * sizeof *list);
    const char **end = list;
    if (authorization) {
        *end++ = "Authorization";
        *end++ = authorization;
    }
    MHD_get_connection_values(conn, MHD_HEADER_KIND, admin_headers_on_header,
                              &end);
    *end = NULL;
    h->list = admin_headers_copy(list);
    free(list);
    admin_port_remote(conn, h->remote);
}
