/* Replacements for the modules that server/ uses: loop, peers and API. */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "server/history/history.h"
#include "server/leadership/stop.h"
#include "server/lifecycle/executor.h"
#include "server/member/state.h"
#include "server/membership/membership.h"
#include "server/membership/publish.h"
#include "server/membership/versions.h"
#include "server/metrics/metrics.h"
#include "server/peers/fetch.h"
#include "server/snapshots/snapshots.h"
#include "server/store/look_ahead.h"
#include "server/store/store.h"
#include "sim.h"
#include "witness/member.h"

/* ---- loop ---- */

uint64_t loop_now_ms(const struct loop *l)
{
    return sim_member_now(sim_world(), l->member);
}

uint64_t loop_clock_ms(const struct loop *l)
{
    return loop_now_ms(l);
}

uint64_t node_time_slice_ms(void)
{
    return sim_world()->now;
}

void loop_offload(struct loop *l, void (*work)(void *ctx),
                  void (*done)(void *ctx), void *ctx)
{
    struct sim *s = sim_world();
    struct sim_task *t = mem_zalloc(sizeof *t);
    *t = (struct sim_task){
        .due = s->now + 1 + sim_pick(&s->disk, s->is_calm ? 5 : 60),
        .member = l->member,
        .life = l->member->life,
        .work = work,
        .done = done,
        .ctx = ctx,
    };
    struct sim_task **end = &s->tasks;
    while (*end) {
        end = &(*end)->next;
    }
    *end = t;
}

void loop_offload_bulk(struct loop *l, void (*work)(void *ctx),
                       void (*done)(void *ctx), void *ctx)
{
    loop_offload(l, work, done, ctx);
}

/* Only used to get another pass, which a simulated member gets anyway. */
void loop_call(struct loop *l, void (*run)(void *ctx), void *ctx)
{
    run(ctx);
}

/* Only used for a pass when a group of entries is due; the member's next step
 * comes soon enough. */
void timer_start(struct timer *t, uint64_t after_ms, uint64_t repeat_ms)
{
}

static struct sim_task *take_task(struct sim *s, struct sim_task **at)
{
    struct sim_task *t = *at;
    *at = t->next;
    return t;
}

void sim_tasks_run(struct sim *s)
{
    struct sim_task **at = &s->tasks;
    while (*at && !s->failure[0]) {
        if ((*at)->due > s->now || (*at)->member->frozen_until > s->now) {
            at = &(*at)->next;
            continue;
        }
        struct sim_task *t = take_task(s, at);
        s->running = t->member;
        if (setjmp(s->process) == 0) {
            if (t->work) {
                t->work(t->ctx);
            }
            t->done(t->ctx);
            s->running = NULL;
        } else {
            sim_member_crash(s, s->running);
        }
        free(t);
        at = &s->tasks; /* the callback may have added tasks */
    }
}

/* The member's process ends: drops the tasks of its thread pool. Each may
 * still have done its work. */
void sim_tasks_drop(struct sim *s, struct sim_member *m)
{
    struct sim_task **at = &s->tasks;
    while (*at) {
        if ((*at)->member != m) {
            at = &(*at)->next;
            continue;
        }
        struct sim_task *t = take_task(s, at);
        if (t->work && sim_chance(&s->disk, 500)) {
            t->work(t->ctx);
        }
        t->done(t->ctx);
        free(t);
        at = &s->tasks;
    }
}

/* ---- peers ---- */

bool peer_is_active(struct peers *h, uint64_t id)
{
    struct sim *s = sim_world();
    struct sim_member *to = sim_member_of_id(s, id);
    return to && to->alive && sim_net_is_up(s, h->member->place, to->place);
}

void peer_send(struct peers *h, struct raft_message *messages, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        sim_net_send(sim_world(), h->member, &messages[i], NULL, 0);
        raft_message_release(&messages[i]);
    }
}

static int write_chunk(void *ctx, struct slice bytes)
{
    const int *fd = ctx;
    return write(*fd, bytes.data, bytes.size) == (ssize_t)bytes.size ? 0 : -1;
}

void peer_send_snapshot(struct peers *h, struct raft_message *m,
                        const struct snapshot_source *source,
                        uint64_t snapshot_bytes, void (*closed)(void *ctx),
                        void *ctx)
{
    struct sim *s = sim_world();
    char *path =
        mem_printf("%s/image.%lu", s->dir, (unsigned long)++s->snapshot_count);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    struct snapshot_sink sink = {.write = write_chunk, .ctx = &fd};
    if (fd < 0 || snapshot_write(source, snapshot_bytes, &sink) != 0) {
        sim_fail(s, "m%u: a snapshot cannot be written", h->member->place);
    }
    close(fd);
    sim_net_send(s, h->member, m, path, snapshot_bytes);
    raft_message_release(m);
    loop_offload(&h->member->loop, NULL, closed, ctx);
}

void peer_answer(struct peer_request *rq, int status, const char *content_type,
                 struct slice body)
{
    sim_net_answer(sim_world(), rq, status == 204);
}

void peers_put(struct peers *h, uint64_t id, char *const *urls,
               uint32_t url_count)
{
}

uint32_t peer_get_stats(const struct peers *h, struct peer_stats *ret,
                        uint32_t count_max)
{
    return 0;
}

void peers_remove(struct peers *h, uint64_t id)
{
}

/* ---- API ---- */

bool api_can_apply(struct api *a)
{
    return true;
}

void api_applied(struct api *a)
{
}

void api_set_joined(struct api *a)
{
}

void api_set_caught_up(struct api *a)
{
}

void api_follow_rights(struct api *a)
{
}

void api_store_replaced(struct api *a)
{
    struct sim *s = sim_world();
    s->installs++;
    sim_trace(s, "m%u installed", a->member->place);
}

/* ---- the rest of server/ ---- */

void node_snapshot_begins(struct node *n, uint64_t id)
{
}

void node_snapshot_sent(struct node *n, uint64_t id, bool ok)
{
    raft_report_snapshot(replica_raft(n->replica), id, ok);
}

static void storage_failed(void *ctx, int err, const char *text)
{
    struct sim *s = sim_world();
    struct sim_member *m = container_of(ctx, struct sim_member, node);
    if (err == ERR_CORRUPT) {
        sim_fail(s, "m%u: the store is damaged: %s", m->place, text);
    }
    if (m->alive) {
        sim_trace(s, "m%u storage failed", m->place);
        longjmp(s->process, 1);
    }
}

struct kvdb_config boot_kvdb_config(struct node *n)
{
    return (struct kvdb_config){
        .path = n->repair.lacks_store ? n->paths.blank : n->paths.store,
        .no_fsync = true,
        .no_thread = true,
        .is_unpacked = sim_setting("unpacked") % 5 == 0,
        .fatal = storage_failed,
        .ctx = n,
    };
}

/* Ids of the clients' operations are small, see sim_op_of(). */
uint64_t node_next_request_id(struct node *n)
{
    struct sim_member *m = container_of(n, struct sim_member, node);
    return (uint64_t)(m->place + 1) << 56 | (uint64_t)m->life << 32 |
           ++n->request_ids;
}

uint64_t node_random(void)
{
    return rng_next(&sim_world()->shares) | 1;
}

/* A run has one history and one storage of the witness; tests/life has more. */
uint64_t node_history_id(const struct node *n)
{
    return 0;
}

void node_history_applied(struct node *n, const struct history *h)
{
}

void node_history_stage(struct node *n)
{
}

void node_state_wait(const struct node *n)
{
}

int node_state_save(const struct node *n)
{
    return 0;
}

void witness_verify_begin(struct witness_member *w,
                          const struct witness_stamp *stamp, bool is_search)
{
}

enum witness_verify_result witness_verify_poll(struct witness_member *w,
                                               uint64_t *ret_member)
{
    *ret_member = 0;
    return WITNESS_VERIFY_SAME;
}

bool witness_verify_is_due(struct witness_member *w)
{
    return false;
}

void witness_verify_checked(struct witness_member *w,
                            const struct raft_witness_state *state)
{
}

void witness_verify_answer(void *state, struct slice body,
                           struct peer_request *rq)
{
}

/* Only the witness has flags. */
const char *config_text(const struct config *c, const char *flag)
{
    return sim_world()->has_witness ? "/witness" : "";
}

void node_note_fatal_damage(struct node *n, const char *what)
{
}

uint32_t node_member_urls(const struct node *n, const struct member *m,
                          char *const **ret_urls)
{
    *ret_urls = m->peer_urls;
    return m->peer_url_count;
}

void node_look_ahead(struct node *n, const struct raft_ready *ready)
{
}

void node_copies_save(struct node *n)
{
}

/* A real node restarts its process here; the simulator lets it crash. */
void node_restart_soon(struct node *n)
{
    struct sim *s = sim_world();
    s->repaired++;
    longjmp(s->process, 1);
}

void node_publish_installed(struct node *n)
{
}

void node_versions_changed(struct node *n)
{
}

void node_set_cluster_version(struct node *n, const char *version)
{
}

void node_removed_soon(struct node *n)
{
    struct sim_member *m = container_of(n, struct sim_member, node);
    if (!m->is_leaving) {
        m->is_leaving = true;
        m->leave_at = sim_world()->now + 100;
    }
}
