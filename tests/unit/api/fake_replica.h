/* A fake replica of a cluster with one member. Included by fakes.h, after the
 * definition of the state that it uses. */
#ifndef TESTS_UNIT_API_FAKE_REPLICA_H
#define TESTS_UNIT_API_FAKE_REPLICA_H

const struct raft_status *replica_status(struct replica *r)
{
    return &fake.status;
}
bool replica_is_learner(const struct replica *r)
{
    return fake.status.is_learner;
}
uint64_t replica_term(const struct replica *r)
{
    return fake.status.term;
}
bool replica_has_leader(struct replica *r)
{
    return fake.has_leader;
}

bool replica_hears_leader(const struct replica *r)
{
    return fake.has_leader;
}
uint32_t replica_sync_ms(const struct replica *r)
{
    return fake.sync_ms;
}

uint64_t replica_leaderless_ms(struct replica *r)
{
    return fake.leaderless_ms;
}
void replica_propose(struct replica *r, struct replica_proposal *p)
{
    /* a proposal would append to the log whose entries are being applied */
    assert_false(fake.applying);
    list_append(p->is_deferred ? &fake.deferred : &fake.proposals, &p->link);
}
bool replica_window_is_open(const struct replica *r)
{
    size_t count = 0;
    for (const struct list *it = fake.proposals.next;
         count < fake.window && it != &fake.proposals; it = it->next) {
        count++;
    }
    return fake.window == 0 || count < fake.window;
}
void replica_propose_admit(struct replica *r, struct replica_proposal *p)
{
    p->is_deferred = false;
    list_remove(&p->link);
    replica_propose(r, p);
}
int replica_propose_leading(struct replica *r, struct replica_proposal *p)
{
    if (fake.status.role != RAFT_LEADER) {
        bytes_unref(p->data);
        return ERR_NOT_LEADER;
    }
    replica_propose(r, p);
    return 0;
}
void replica_propose_cancel(struct replica *r, struct replica_proposal *p)
{
    list_remove(&p->link);
    bytes_unref(p->data);
}
bool replica_propose_leave(struct replica *r, struct replica_proposal *p,
                           struct replica_proposal *successor)
{
    if (p->is_deferred) {
        replica_propose_cancel(r, p);
        return false;
    }
    successor->id = p->id;
    successor->data = p->data;
    list_append(&p->link, &successor->link);
    list_remove(&p->link);
    return true;
}
void replica_read_early(struct replica *r, struct replica_read *rd,
                        replica_may_pass *may_pass)
{
    rd->may_pass = may_pass;
    list_append(&fake.reads, &rd->link);
}
void replica_read(struct replica *r, struct replica_read *rd)
{
    replica_read_early(r, rd, NULL);
}
/* The proposals follow the last applied entry. */
const struct raft_entry *replica_entry_at(const struct replica *r,
                                          uint64_t index)
{
    static struct raft_entry entry;
    uint64_t at = fake.status.applied;
    list_each(it, next, &fake.proposals)
    {
        if (++at == index) {
            entry.data = container_of(it, struct replica_proposal, link)->data;
            return &entry;
        }
    }
    return NULL;
}
void replica_read_cancel(struct replica *r, struct replica_read *rd)
{
    list_remove(&rd->link);
}
void replica_confirm_promotion(struct replica *r, struct replica_promotion *p)
{
    p->done(p, fake.promotion_err);
}
void replica_move_leader(struct replica *r, uint64_t to)
{
}
uint32_t replica_progress(struct replica *r, struct raft_progress *ret,
                          uint32_t capacity)
{
    assert_true(fake.progress_count <= capacity);
    memcpy(ret, fake.progress, fake.progress_count * sizeof *ret);
    return fake.progress_count;
}

#endif
