/* An address that refuses connections. */
#ifndef TEST_REFUSING_H
#define TEST_REFUSING_H

#include "../test.h"

#include <netinet/in.h>
#include <sys/socket.h>

/* The socket exists as long as the test, but does not listen. */
static char refusing[32];

static inline int bind_refusing(void)
{
    struct sockaddr_in in = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof in;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&in, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&in, &size), 0);
    snprintf(refusing, sizeof refusing, "127.0.0.1:%u", ntohs(in.sin_port));
    return fd;
}

#endif
