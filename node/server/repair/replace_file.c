/* The member list and the state with which a replaced member starts. */
#include "base/file.h"
#include "replace.h"
#include "server/member/node.h"
#include "server/member/state.h"

int replacement_write_members(const struct node *n, const struct members *ms)
{
    struct buf json = BUF_INIT(1 << 20);
    members_to_json(ms, &json);
    int number = file_put(n->paths.member_list, buf_slice(&json));
    buf_release(&json);
    return number ? boot_refuse("cannot write the member list",
                                n->paths.member_list, strerror(number))
                  : 0;
}

int replacement_note_added(struct node *n, const struct members *ms,
                           uint64_t id)
{
    int err = replacement_write_members(n, ms);
    n->state.member_id = id;
    n->state.superseded_term = id == n->id ? n->state.superseded_term : 0;
    n->state.cluster_id = id == n->id ? n->cluster_id : ms->cluster_id;
    return err ? err : node_state_enter(n, LIFECYCLE_ADDED);
}
