/*
 * A distant, lossy link to this machine itself, for kernels without netem.
 *   far_link DEVICE DELAY_MS LOSS_PERCENT [forward]
 * Each IPv4 packet that is routed to the existing tun device returns after the
 * delay with its source and destination exchanged, which changes no checksum.
 * So a connection to any other address of the device's network reaches the
 * same port here, with a round-trip time of twice the delay.
 * With "forward", packets return unchanged, for a router to send them on.
 */
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/rng.h"

enum { PACKETS_MAX = 16384, MTU = 1500, SOURCE = 12, DESTINATION = 16 };

/* A ring; packets that do not fit are lost. */
static struct packet {
    uint64_t due_ms;
    size_t size;
    uint8_t bytes[MTU];
} queue[PACKETS_MAX];

int main(int argc, char **argv)
{
    struct ifreq device = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    bool forwards = argc == 5 && strcmp(argv[4], "forward") == 0;
    if (argc != 4 && !forwards) {
        fputs("usage: far_link DEVICE DELAY_MS LOSS_PERCENT [forward]\n",
              stderr);
        return 2;
    }
    uint64_t delay_ms = strtoull(argv[2], NULL, 10);
    uint64_t loss = strtoull(argv[3], NULL, 10), first = 0, end = 0;
    struct rng rng = {.state = 1};
    snprintf(device.ifr_name, sizeof device.ifr_name, "%s", argv[1]);
    struct pollfd tun = {open("/dev/net/tun", O_RDWR | O_NONBLOCK), POLLIN};
    if (tun.fd < 0 || ioctl(tun.fd, TUNSETIFF, &device) != 0) {
        perror("far_link");
        return 1;
    }
    for (;;) {
        uint64_t now_ms = clock_now_ns() / 1000000;
        struct packet p, *oldest = &queue[first % PACKETS_MAX];
        ssize_t size = read(tun.fd, p.bytes, MTU);
        if (size >= DESTINATION + 4 && p.bytes[0] >> 4 == 4 &&
            rng_below(&rng, 100) >= loss && end - first < PACKETS_MAX) {
            struct packet *to = &queue[end++ % PACKETS_MAX];
            memcpy(to->bytes, p.bytes, (size_t)size);
            if (!forwards) {
                memcpy(to->bytes + SOURCE, p.bytes + DESTINATION, 4);
                memcpy(to->bytes + DESTINATION, p.bytes + SOURCE, 4);
            }
            to->size = (size_t)size;
            to->due_ms = now_ms + delay_ms;
        }
        if (first < end && oldest->due_ms <= now_ms) {
            if (write(tun.fd, oldest->bytes, oldest->size) < 0) {
                perror("far_link");
                return 1;
            }
            first++;
        } else if (size < 0) {
            poll(&tun, 1, first < end ? (int)(oldest->due_ms - now_ms) : -1);
        }
    }
}
