/* The replication of floor_peers.h. Any error ends the process. */
#include "floor_peers.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { MEMBERS = 3, BUFFER_BYTES = 64 << 20 };

/* A message with a body forwards or replicates it. One without a body is an
 * acknowledgment or a commit. */
struct head {
    uint64_t size;
    uint64_t counts[MEMBERS]; /* requests of each member so far */
};

struct peer {
    int fd;
    size_t size;
    uint8_t *in;
};

static struct peer peers[MEMBERS - 1];
static int self, peer_count;
static void (*sync_batch)(const uint8_t *data, size_t size);
static struct head appended, committed;
static bool has_new_commit;
static uint8_t *batch; /* The batch holds `appended.size` bytes. */

static void floor_peers_check(bool is_ok)
{
    if (!is_ok) {
        perror("floor: peer");
        exit(1);
    }
}

void floor_peers_connect(int member, uint16_t leader_port, int epoll,
                         void (*sync)(const uint8_t *data, size_t size))
{
    struct sockaddr_in a = {.sin_family = AF_INET,
                            .sin_port = htons(leader_port),
                            .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    self = member;
    sync_batch = sync;
    batch = malloc(BUFFER_BYTES);
    peer_count = self == 0 ? MEMBERS - 1 : 1;
    floor_peers_check(self == 0
                          ? bind(fd, (struct sockaddr *)&a, sizeof a) == 0 &&
                                listen(fd, MEMBERS) == 0
                          : connect(fd, (struct sockaddr *)&a, sizeof a) == 0);
    for (struct peer *p = peers; p < peers + peer_count; p++) {
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = p};
        p->fd = self == 0 ? accept(fd, NULL, NULL) : fd;
        p->in = malloc(BUFFER_BYTES);
        setsockopt(p->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        floor_peers_check(epoll_ctl(epoll, EPOLL_CTL_ADD, p->fd, &event) == 0);
    }
}

/* The sockets block. At the benchmark's rates their buffers never fill. */
static void floor_peers_send(struct head head, const uint8_t *body)
{
    struct iovec parts[] = {{&head, sizeof head},
                            {(void *)(uintptr_t)body, head.size}};
    struct msghdr m = {.msg_iov = parts, .msg_iovlen = 2};
    for (int i = 0; i < peer_count; i++) {
        floor_peers_check(sendmsg(peers[i].fd, &m, MSG_NOSIGNAL) ==
                          (ssize_t)(sizeof head + head.size));
    }
}

static void floor_peers_take(const struct head *head, const uint8_t *body)
{
    struct head *to = head->size ? &appended : &committed;
    for (int i = 0; i < MEMBERS; i++) {
        if (head->counts[i] > to->counts[i]) {
            to->counts[i] = head->counts[i];
            has_new_commit |= to == &committed;
        }
    }
    memcpy(batch + appended.size, body, head->size);
    appended.size += head->size;
}

bool floor_peers_read(void *event_data)
{
    if (event_data != &peers[0] && event_data != &peers[1]) {
        return false;
    }
    struct peer *p = event_data;
    ssize_t n = recv(p->fd, p->in + p->size, BUFFER_BYTES - p->size, 0);
    if (n <= 0) {
        exit(0); /* the benchmark has stopped the other member */
    }
    p->size += (size_t)n;
    size_t at = 0;
    for (struct head head; p->size - at >= sizeof head;
         at += sizeof head + head.size) {
        memcpy(&head, p->in + at, sizeof head);
        if (p->size - at < sizeof head + head.size) {
            break;
        }
        floor_peers_take(&head, p->in + at + sizeof head);
    }
    p->size -= at;
    memmove(p->in, p->in + at, p->size);
    return true;
}

uint64_t floor_peers_pass(const uint8_t *bodies, size_t size, uint64_t received)
{
    struct head own = {.size = size};
    own.counts[self] = received;
    if (size && self == 0) {
        floor_peers_take(&own, bodies);
    } else if (size) {
        floor_peers_send(own, bodies);
    }
    if (self == 0 && has_new_commit) {
        floor_peers_send(committed, NULL);
        has_new_commit = false;
    }
    if (appended.size) {
        if (self == 0) {
            floor_peers_send(appended, batch);
        }
        sync_batch(batch, appended.size);
        appended.size = 0;
        if (self != 0) {
            floor_peers_send(appended, NULL);
        }
    }
    return committed.counts[self];
}
