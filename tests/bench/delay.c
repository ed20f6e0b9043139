/*
 * A slow link over loopback:
 *   delay MICROSECONDS PORT...
 * Relays connections from each port of 127.0.0.2 to that of 127.0.0.1, and
 * delays their bytes in each direction.
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/list.h"
#include "base/mem.h"

enum { FDS_MAX = 1024, READ_BYTES = 64 << 10 };

struct chunk {
    struct list link;
    uint64_t due_ns;
    int to;
    size_t size; /* 0: the sender has closed its end */
    char data[];
};

/* Both are indexed by descriptor. */
static struct pollfd polled[FDS_MAX];
static struct {
    uint16_t port; /* 0: not a listener */
    int partner;
    bool is_shut;
} sockets[FDS_MAX];
static nfds_t fd_end;
static struct list chunks;

static void watch(int fd, uint16_t port, int partner)
{
    if (fd < 0 || fd >= FDS_MAX) {
        fputs("delay: cannot open a socket\n", stderr);
        exit(1);
    }
    while (fd_end <= (nfds_t)fd) {
        polled[fd_end++].fd = -1;
    }
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    polled[fd] = (struct pollfd){fd, POLLIN};
    sockets[fd].port = port;
    sockets[fd].partner = partner;
    sockets[fd].is_shut = false;
}

static void relay_connection(int listener)
{
    const struct sockaddr_in address = {
        AF_INET, htons(sockets[listener].port), {htonl(INADDR_LOOPBACK)}};
    int in = accept(listener, NULL, NULL),
        out = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(out, (const struct sockaddr *)&address, sizeof address) == 0) {
        watch(in, 0, out);
        watch(out, 0, in);
    } else {
        close(in);
        close(out);
    }
}

static void receive(int fd, uint64_t delay_ns)
{
    struct chunk *c = mem_alloc(sizeof *c + READ_BYTES);
    ssize_t size = read(fd, c->data, READ_BYTES);
    c->due_ns = clock_now_ns() + delay_ns;
    c->to = sockets[fd].partner;
    c->size = size > 0 ? (size_t)size : 0;
    polled[fd].fd = c->size ? fd : -1;
    list_append(&chunks, &c->link);
}

/* Returns the time until the next chunk is due; 0: there is none. */
static uint64_t deliver(void)
{
    list_each(it, next, &chunks)
    {
        struct chunk *c = container_of(it, struct chunk, link);
        uint64_t now_ns = clock_now_ns();
        int from = sockets[c->to].partner;
        if (c->due_ns > now_ns) {
            return c->due_ns - now_ns;
        }
        if (c->size) {
            send(c->to, c->data, c->size, MSG_NOSIGNAL);
        } else if (sockets[from].is_shut) {
            close(from);
            close(c->to);
        } else {
            shutdown(c->to, SHUT_WR);
            sockets[c->to].is_shut = true;
        }
        list_remove(it);
        free(c);
    }
    return 0;
}

int main(int argc, char **argv)
{
    long delay_us = argc > 2 ? atol(argv[1]) : 0;
    if (delay_us <= 0 || delay_us >= 1000000) {
        fputs("usage: delay MICROSECONDS PORT...\n", stderr);
        return 2;
    }
    prctl(PR_SET_TIMERSLACK, 1);
    list_init(&chunks);
    for (int i = 2; i < argc; i++) {
        uint16_t port = (uint16_t)atoi(argv[i]);
        const struct sockaddr_in address = {
            AF_INET, htons(port), {htonl(INADDR_LOOPBACK + 1)}};
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        if (bind(fd, (const struct sockaddr *)&address, sizeof address) ||
            listen(fd, SOMAXCONN)) {
            perror("delay");
            return 1;
        }
        watch(fd, port, -1);
    }
    for (;;) {
        const struct timespec wait = {.tv_nsec = (long)deliver()};
        ppoll(polled, fd_end, wait.tv_nsec ? &wait : NULL, NULL);
        for (int fd = 0; fd < (int)fd_end; fd++) {
            if (polled[fd].revents && sockets[fd].port) {
                relay_connection(fd);
            } else if (polled[fd].revents) {
                receive(fd, (uint64_t)delay_us * 1000);
            }
        }
    }
}
