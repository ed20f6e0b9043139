/*
 * The connections between members, in place of peer/. As there, each member
 * dials all others, and a member that accepts sends its messages on that
 * stream; without a stream it sends them to the peer's URL. The receiver checks
 * the ids in the order of peer/routes.c.
 */
#include "net.h"

enum {
    DELAY_MS_MAX = 4,
    DIAL_MS = 300,
    STREAM_TIMEOUT_MS = 5 * SECOND,
};

struct host *net_host_of(const char *url)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        if (strcmp(world.hosts[i].url, url) == 0) {
            return &world.hosts[i];
        }
    }
    return NULL;
}

void net_give_address(struct host *h)
{
    h->address = mem_printf("192.0.2.%" PRIu32, ++world.address_count);
    h->url = mem_printf("http://%s:2380", h->address);
}

bool net_is_up(const struct host *a, const struct host *b)
{
    return !world.cut[a->number][b->number] &&
           !(world.is_wan_down && a->site != b->site);
}

uint64_t net_delay_ms(const struct host *from, const struct host *to)
{
    static uint64_t last_ms[HOSTS_MAX][HOSTS_MAX];
    uint64_t *last = &last_ms[from->number][to->number];
    uint64_t due_ms = world.now_ms + 1 + life_pick(DELAY_MS_MAX) +
                      slowness_round_trip_ms(from, to) / 2;
    *last = due_ms > *last ? due_ms : *last;
    return *last - world.now_ms;
}

struct process *net_listener_of(const struct host *h)
{
    return h && h->process && h->process->listens ? h->process : NULL;
}

struct peer *net_find(struct peers *peers, uint64_t id)
{
    for (uint32_t i = 0; i < peers->count; i++) {
        if (peers->list[i].id == id) {
            return &peers->list[i];
        }
    }
    return NULL;
}

struct identity net_identity(const struct peers *peers)
{
    const struct peer_callbacks *c = &peers->config.callbacks;
    struct identity i = {peers->process, peers->config.self,
                         peers->config.cluster_id, ""};
    snprintf(i.history, sizeof i.history, "%s", c->history(c->ctx));
    return i;
}

int net_check_history(struct peers *peers, const struct identity *from)
{
    const struct peer_callbacks *c = &peers->config.callbacks;
    switch (c->history
                ? c->compare_history(c->ctx, from->id, from->history, false)
                : PEER_HISTORY_SAME) {
    case PEER_HISTORY_SAME:
        return 200;
    case PEER_HISTORY_LEFT_BEHIND:
        return 410;
    default:
        return 412;
    }
}

int net_check_sender(const struct identity *from, uint64_t to)
{
    struct peers *peers = world.running->peers;
    if (peers == NULL) {
        return 0;
    }
    const struct peer_callbacks *c = &peers->config.callbacks;
    if (c->called) {
        c->called(c->ctx, from->process->host->url);
        return 404;
    }
    int status = from->cluster_id == peers->config.cluster_id
                     ? net_check_history(peers, from)
                     : 412;
    if (status != 200 || c->is_removed(c->ctx, from->id)) {
        return status != 200 ? status : 410;
    }
    struct peer *p = net_find(peers, from->id);
    if (p == NULL && from->id != peers->config.self) {
        p = &peers->list[peers->count++];
        *p = (struct peer){.id = from->id, .is_remote = true};
    }
    if (p && p->is_remote) {
        p->url = from->process->host->url;
    }
    return to == peers->config.self ? 200 : 412;
}

/* ---- streams ---- */

struct dial {
    struct identity from, answerer;
    uint64_t to;
    int status;
};

static void net_on_dial_answered(void *ctx)
{
    struct dial *d = ctx;
    struct peers *peers = world.running->peers;
    struct peer *p = peers ? net_find(peers, d->to) : NULL;
    const struct peer_callbacks *c = p ? &peers->config.callbacks : NULL;
    if (p && d->status == 200 &&
        c->compare_history(c->ctx, d->to, d->answerer.history, true) ==
            PEER_HISTORY_SAME) {
        p->writer = d->answerer.process;
        p->active_ms = p->heard_ms = world.now_ms;
    } else if (p && d->status == 410) {
        c->removed(c->ctx, d->answerer.history);
    } else if (p && d->status == 412 &&
               d->answerer.cluster_id != d->from.cluster_id) {
        c->other_cluster(c->ctx, d->to);
    }
    free(d);
}

static void net_on_dial(void *ctx)
{
    struct dial *d = ctx;
    struct peers *peers = world.running->peers;
    d->status = net_check_sender(&d->from, d->to);
    if (peers && peers->config.callbacks.history) {
        d->answerer = net_identity(peers);
    }
    struct peer *p = d->status == 200 ? net_find(peers, d->from.id) : NULL;
    if (p && !p->is_remote) {
        p->reader = d->from.process;
    } else if (d->status == 200) {
        d->status = 404;
    }
    life_after(net_delay_ms(world.running->host, d->from.process->host),
               d->from.process, net_on_dial_answered, d);
}

static bool net_is_attached(const struct peers *peers, struct peer *p)
{
    struct process *w = p->writer;
    if (w && net_is_up(peers->process->host, w->host)) {
        const struct peer *back = w->is_alive && w->peers
                                      ? net_find(w->peers, peers->config.self)
                                      : NULL;
        p->writer = back && back->reader == peers->process ? w : NULL;
        p->heard_ms = world.now_ms;
    } else if (w && world.now_ms - p->heard_ms >= STREAM_TIMEOUT_MS) {
        p->writer = NULL;
    }
    return p->writer;
}

static void net_on_tick(void *ctx)
{
    struct peers *peers = ctx;
    struct process *self = peers->process;
    for (uint32_t i = 0; self->peers == peers && i < peers->count; i++) {
        struct peer *p = &peers->list[i];
        struct process *to = net_is_attached(peers, p) || p->is_remote
                                 ? NULL
                                 : net_listener_of(net_host_of(p->url));
        if (to && net_is_up(self->host, to->host)) {
            struct dial *d = mem_alloc(sizeof *d);
            *d = (struct dial){.from = net_identity(peers), .to = p->id};
            life_after(net_delay_ms(self->host, to->host), to, net_on_dial, d);
        }
    }
    if (self->peers == peers) {
        life_after(DIAL_MS, self, net_on_tick, peers);
    }
}

REPLACES(peers_new);
struct peers *__wrap_peers_new(const struct peer_config *config)
{
    struct peers *peers = mem_zalloc(sizeof *peers);
    peers->process = world.running;
    peers->config = *config;
    life_after(1, world.running, net_on_tick, peers);
    return world.running->peers = peers;
}

REPLACES(peers_free);
void __wrap_peers_free(struct peers *peers)
{
    peers->process->peers = NULL;
    peers->process->node = NULL;
}

REPLACES(peers_put);
void __wrap_peers_put(struct peers *peers, uint64_t id, char *const *urls,
                      uint32_t url_count)
{
    struct peer *p = net_find(peers, id);
    p = p ? p : &peers->list[peers->count++];
    if (p->id != id) {
        *p = (struct peer){.id = id};
    }
    p->url = mem_strdup(urls[0]);
    p->is_remote = false;
}

REPLACES(peers_remove);
void __wrap_peers_remove(struct peers *peers, uint64_t id)
{
    struct peer *p = net_find(peers, id);
    if (p) {
        *p = peers->list[--peers->count];
        peers->list[peers->count].id = 0;
    }
}

REPLACES(peer_is_active);
bool __wrap_peer_is_active(struct peers *peers, uint64_t id)
{
    struct peer *p = net_find(peers, id);
    return p && net_is_attached(peers, p);
}

REPLACES(peer_get_stats);
uint32_t __wrap_peer_get_stats(const struct peers *peers,
                               struct peer_stats *ret, uint32_t capacity)
{
    for (uint32_t i = 0; i < peers->count; i++) {
        const struct peer *p = &peers->list[i];
        ret[i] = (struct peer_stats){
            .id = p->id, .active = p->writer, .active_since_ms = p->active_ms};
    }
    return peers->count;
}

/* ---- messages ---- */

struct packet_in_flight {
    struct identity from; /* process NULL: it is sent on a stream */
    struct process *sender;
    struct raft_message message;
};

static void net_on_message(void *ctx)
{
    struct packet_in_flight *m = ctx;
    struct peers *peers = world.running->peers;
    if (m->from.process ? net_check_sender(&m->from, m->message.to) == 200
                        : peers && peers->config.callbacks.message) {
        if (m->message.type == RAFT_MSG_READ_INDEX_RESP) {
            world.running->read_confirmer = m->sender;
        }
        peers->config.callbacks.message(peers->config.callbacks.ctx,
                                        &m->message);
    }
    free(m);
}

REPLACES(peer_send);
void __wrap_peer_send(struct peers *peers, struct raft_message *messages,
                      uint32_t count)
{
    struct host *self = peers->process->host;
    for (uint32_t i = 0; i < count; i++) {
        struct peer *p = net_find(peers, messages[i].to);
        struct process *reader = p ? p->reader : NULL;
        const struct peer *back =
            reader && reader->is_alive && reader->peers
                ? net_find(reader->peers, peers->config.self)
                : NULL;
        bool has_stream = back && back->writer == peers->process;
        struct process *to =
            has_stream ? reader
                       : net_listener_of(p ? net_host_of(p->url) : NULL);
        if (to == NULL || !net_is_up(self, to->host)) {
            raft_message_release(&messages[i]);
            continue;
        }
        struct packet_in_flight *m = mem_zalloc(sizeof *m);
        m->sender = peers->process;
        m->message = messages[i];
        for (uint32_t k = 0; k < m->message.entry_count; k++) {
            m->message.entries[k].cookie = 0;
        }
        if (!has_stream) {
            m->from = net_identity(peers);
        }
        life_after(net_delay_ms(self, to->host), to, net_on_message, m);
    }
}
