/* Reads the key "greeting" from a libevent event loop. */
#include <cofre.h>
#include <event2/event.h>
#include <stdio.h>

static void on_get(void *ctx, const struct cofre_result *r)
{
    puts(r->code == COFRE_OK ? "hello" : r->text);
    event_base_loopbreak(ctx);
}

static void on_ready(evutil_socket_t fd, short what, void *c)
{
    cofre_dispatch(c);
}

int main(void)
{
    struct cofre *c;
    if (cofre_open(&(struct cofre_config){.endpoints = "localhost:2379"}, &c)) {
        return 1;
    }
    struct event_base *base = event_base_new();
    struct event *ready =
        event_new(base, cofre_fd(c), EV_READ | EV_PERSIST, on_ready, c);
    event_add(ready, NULL);
    cofre_get_async(c, COFRE_STR("greeting"), NULL, on_get, base);
    event_base_dispatch(base);
    event_free(ready);
    event_base_free(base);
    cofre_close(c);
}
