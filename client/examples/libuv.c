/* Reads the key "greeting" from a libuv event loop. */
#include <cofre.h>
#include <stdio.h>
#include <uv.h>

static void on_get(void *ctx, const struct cofre_result *r)
{
    puts(r->code == COFRE_OK ? "hello" : r->text);
    uv_poll_stop(ctx);
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    cofre_dispatch(poll->data);
}

int main(void)
{
    struct cofre *c;
    if (cofre_open(&(struct cofre_config){.endpoints = "localhost:2379"}, &c)) {
        return 1;
    }
    uv_poll_t poll = {.data = c};
    uv_poll_init(uv_default_loop(), &poll, cofre_fd(c));
    uv_poll_start(&poll, UV_READABLE, on_ready);
    cofre_get_async(c, COFRE_STR("greeting"), NULL, on_get, &poll);
    uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    cofre_close(c);
}
