/* Reads the key "greeting" from an epoll event loop. */
#include <cofre.h>
#include <stdio.h>
#include <sys/epoll.h>

static void on_get(void *ctx, const struct cofre_result *r)
{
    puts(r->code == COFRE_OK ? cofre_reply_kv(r->reply, 0).value.data
                             : r->text);
    *(bool *)ctx = true;
}

int main(void)
{
    struct cofre *c;
    bool is_done = false;
    if (cofre_open(&(struct cofre_config){.endpoints = "localhost:2379"}, &c)) {
        return 1;
    }
    struct epoll_event e = {.events = EPOLLIN, .data.ptr = c};
    int loop = epoll_create1(EPOLL_CLOEXEC);
    epoll_ctl(loop, EPOLL_CTL_ADD, cofre_fd(c), &e);
    cofre_get_async(c, COFRE_STR("greeting"), NULL, on_get, &is_done);
    while (!is_done && epoll_wait(loop, &e, 1, -1) > 0) {
        cofre_dispatch(e.data.ptr);
    }
    cofre_close(c);
}
