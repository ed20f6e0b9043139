/*
 * The baseline's replication among three processes, without TLS, elections or
 * checks. Member 0 leads. Followers forward their requests to it. It sends each
 * batch to both, all three sync it, and at the first acknowledgment it
 * announces the commit.
 */
#ifndef BENCH_FLOOR_PEERS_H
#define BENCH_FLOOR_PEERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Blocks until the members are connected, and adds the sockets to `epoll`.
 * `sync` makes bytes durable. */
void floor_peers_connect(int member, uint16_t leader_port, int epoll,
                         void (*sync)(const uint8_t *data, size_t size));
/* False: the data of this epoll event is not a peer. */
bool floor_peers_read(void *event_data);
/* Takes the bodies that clients have sent in this pass, and the number of this
 * member's requests so far. Returns how many of those are committed. */
uint64_t floor_peers_pass(const uint8_t *bodies, size_t size,
                          uint64_t received);

#endif
