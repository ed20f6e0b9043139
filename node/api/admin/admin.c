/* Starts and stops the HTTP server. */
#include "admin.h"

#include <stdlib.h>

#include "base/mem.h"
#include "port.h"

enum { HANGUP_POLL_MS = 500 };

uint32_t admin_connections_max(uint64_t memory_bytes)
{
    uint64_t places = memory_bytes / ADMIN_MEMORY_PER_CONNECTION;
    return places < ADMIN_CONNECTIONS_MAX ? (uint32_t)places
                                          : ADMIN_CONNECTIONS_MAX;
}

void admin_set_memory(struct admin *a, uint64_t bytes)
{
    a->config.memory_bytes = bytes;
    a->connections_max = admin_connections_max(bytes);
}

int admin_new(const struct admin_config *config, struct admin **ret_admin)
{
    struct admin *a = mem_zalloc(sizeof *a);
    a->config = *config;
    admin_set_memory(a, config->memory_bytes);
    a->callbacks = config->callbacks;
    buf_init(&a->metrics_text, ADMIN_BODY_MAX);
    list_init(&a->requests);
    list_init(&a->exchanges);
    list_init(&a->http2_spares);
    int err = admin_port_open(a, false, &a->client);
    if (err == 0 && config->has_metrics_port) {
        err = admin_port_open(a, true, &a->metrics);
    }
    if (err) {
        admin_free(a);
        return err;
    }
    *ret_admin = a;
    return 0;
}

/* libmicrohttpd can be stopped only when no connection is suspended. The end of
 * a request resumes its connection. */
void admin_free(struct admin *a)
{
    if (a == NULL) {
        return;
    }
    a->is_stopping = true;
    while (!list_empty(&a->requests)) {
        admin_request_stop(
            container_of(a->requests.next, struct admin_request, link));
    }
    if (a->config.api) {
        a->config.api->stop(a->config.api->ctx);
    }
    admin_exchange_end_turns(a);
    admin_port_close(a->client);
    admin_port_close(a->metrics);
    buf_release(&a->metrics_text);
    free(a);
}

void admin_accept(struct admin *a, struct conn *c)
{
    admin_greet(a->client, c);
}

void admin_accept_metrics(struct admin *a, struct conn *c)
{
    admin_greet(a->metrics, c);
}

bool admin_is_busy(const struct admin *a)
{
    return admin_exchange_is_busy(a);
}

void admin_tick(struct admin *a, uint64_t now_ms)
{
    buf_release(&a->metrics_text);
    if (now_ms - a->hangup_poll_ms >= HANGUP_POLL_MS) {
        a->hangup_poll_ms = now_ms;
        admin_exchange_find_hangups(a);
    }
    if (now_ms - a->unread_poll_ms >= ADMIT_READER_CHECK_MS) {
        a->unread_poll_ms = now_ms;
        admin_exchange_check_unread(a);
        if (a->config.api) {
            a->config.api->tick(a->config.api->ctx);
        }
    }
}
