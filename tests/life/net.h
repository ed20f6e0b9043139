/* What net.c, with the streams, shares with requests.c. */
#ifndef LIFE_NET_H
#define LIFE_NET_H

#include "life.h"

struct peer {
    uint64_t id;
    const char *url;
    struct process *reader; /* has dialed this member; NULL: none */
    struct process *writer; /* has accepted this member's stream; NULL: none */
    uint64_t active_ms, heard_ms;
    bool is_remote; /* not a member, but it has sent a message */
};

struct peers {
    struct process *process;
    struct peer_config config;
    struct peer list[MEMBERS_MAX];
    uint32_t count;
};

/* The header fields of a request. */
struct identity {
    struct process *process;
    uint64_t id, cluster_id;
    char history[HISTORY_TEXT_SIZE];
};

/* Each link delivers in order. */
uint64_t net_delay_ms(const struct host *from, const struct host *to);
struct process *net_listener_of(const struct host *h); /* NULL: none */
struct peer *net_find(struct peers *peers, uint64_t id);
struct identity net_identity(const struct peers *peers);
/* The HTTP status of a request, and of one for Raft; on the receiver's loop. */
int net_check_history(struct peers *peers, const struct identity *from);
int net_check_sender(const struct identity *from, uint64_t to);

#endif
