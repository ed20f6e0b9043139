/* The small functions of features/feature.h, to which struct node is opaque. */
#include "base/err.h"
#include "base/log.h"
#include "node.h"

const struct config *node_config(const struct node *n)
{
    return n->config;
}

struct loop *node_loop(const struct node *n)
{
    return n->loop;
}

uint64_t node_id(const struct node *n)
{
    return n->id;
}

const char *node_directory(const struct node *n)
{
    return n->paths.member;
}

bool node_is_stopping(const struct node *n)
{
    return n->stopping;
}

bool node_has_store(const struct node *n)
{
    return !n->repair.lacks_store;
}

struct replica *node_replica(const struct node *n)
{
    return n->replica;
}

const struct members *node_members(const struct node *n)
{
    return &n->members;
}

struct mvcc *node_mvcc(const struct node *n)
{
    return n->store.mvcc;
}

struct watch_hub *node_watch(const struct node *n)
{
    return n->store.watch;
}

struct lessor *node_lessor(const struct node *n)
{
    return n->store.lessor;
}

struct auth *node_auth(const struct node *n)
{
    return apply_auth(n->store.apply);
}

const struct limits *node_limits(const struct node *n)
{
    return apply_limits(n->store.apply);
}

struct api *node_api(const struct node *n)
{
    return n->api;
}

struct grpc_server *node_grpc(const struct node *n)
{
    return n->grpc;
}

struct memory_budget *node_memory_budget(struct node *n)
{
    return &n->budget;
}

const struct times *node_times(struct node *n)
{
    NODE_EACH_FEATURE(f, n, times) {
        return f->is->times(f->state);
    }
    return NULL;
}

void boot_note_conversion(struct node *n)
{
    n->has_taken_over = true;
}

int boot_refuse(const char *what, const char *path, const char *why)
{
    log_error("bootstrap failed", LOG_STR("error", what), LOG_STR("path", path),
              LOG_STR("what-to-do", why));
    return ERR_INVALID;
}
