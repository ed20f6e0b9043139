/* Serves the readiness probe of the reconciler's pod, on any path. */
#include <microhttpd.h>
#include <stdatomic.h>

#include "reconciler.h"

enum { CONNECTIONS_MAX = 16, IDLE_S = 10 };

static atomic_bool ready_is_set;

void reconciler_set_ready(bool is_ready)
{
    ready_is_set = is_ready;
}

static enum MHD_Result ready_answer(void *ctx, struct MHD_Connection *c,
                                    const char *path, const char *method,
                                    const char *version, const char *upload,
                                    size_t *upload_size, void **state)
{
    struct MHD_Response *empty =
        MHD_create_response_from_buffer(0, NULL, MHD_RESPMEM_PERSISTENT);
    enum MHD_Result result = MHD_queue_response(
        c, ready_is_set ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, empty);
    MHD_destroy_response(empty);
    return result;
}

static bool ready_listen(uint16_t port, unsigned family)
{
    return MHD_start_daemon(
               MHD_USE_INTERNAL_POLLING_THREAD | family, port, NULL, NULL,
               ready_answer, NULL, MHD_OPTION_CONNECTION_LIMIT,
               (unsigned)CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT,
               (unsigned)IDLE_S, MHD_OPTION_END) != NULL;
}

const char *reconciler_serve_probe(uint16_t port)
{
    return ready_listen(port, MHD_USE_DUAL_STACK) || ready_listen(port, 0)
               ? NULL
               : "cannot listen on the port of the readiness probe";
}
