/*
 * A member without a usable store does not serve clients. The web console of
 * another member can query it through its peer port.
 */
#include "repair_state.h"

#include <inttypes.h>
#include <jansson.h>

#include "backup/http.h"
#include "base/address.h"
#include "base/err.h"

enum { ANSWER_BYTES_MAX = 64 << 10, TIMEOUT_MS = 3000 };

static uint64_t repair_state_member_at(struct cofre *healthy,
                                       const char *endpoint)
{
    struct cofre_reply *reply = NULL;
    Pb__MemberListRequest request = PB__MEMBER_LIST_REQUEST__INIT;
    uint64_t id = 0;
    if (cli_try_call(healthy, &request.base, &reply) == COFRE_OK) {
        const Pb__MemberListResponse *m =
            CLI_MESSAGE(Pb__MemberListResponse, reply);
        for (size_t i = 0; i < m->n_members; i++) {
            const Pb__Member *one = m->members[i];
            for (size_t k = 0; k < one->n_clienturls; k++) {
                if (address_place_equal(one->clienturls[k], endpoint)) {
                    id = one->id;
                }
            }
        }
    }
    cofre_reply_free(reply);
    return id;
}

/* Finds the message about the repair among the member's errors, which also
 * contain those of the Status call. */
static const char *repair_state_find_text(struct cli *x, struct slice answer)
{
    json_t *root = json_loadb((const char *)answer.data, answer.size, 0, NULL);
    const char *found = NULL;
    size_t i;
    json_t *it;
    json_array_foreach(json_object_get(root, "errors"), i, it)
    {
        const char *text = json_string_value(it);
        if (text &&
            slice_starts(slice_str(text), slice_str(PROTO_REPAIR_PREFIX))) {
            found = arena_strdup(&x->flags.arena, text);
        }
    }
    json_decref(root);
    return found;
}

const char *repair_state_query(struct cli *x, struct cofre *healthy,
                               const char *via, const char *endpoint)
{
    struct tls_config tls;
    struct buf answer = BUF_INIT(ANSWER_BYTES_MAX);
    uint64_t id = repair_state_member_at(healthy, endpoint);
    bool is_secure = strstr(via, "://") ? strncmp(via, "https://", 8) == 0
                                        : cli_tls_config(x, &tls);
    const struct http_request request = {
        .method = "GET",
        .url = arena_printf(
            &x->flags.arena, "%s://%s/ui/status?member=%" PRIu64,
            is_secure ? "https" : "http", address_after_scheme(via), id),
        .ca_file = pflag_text(&x->flags, "cacert"),
        .timeout_ms = TIMEOUT_MS,
    };
    const char *text = NULL;
    if (id && http_send(&request, &answer) == 200) {
        text = repair_state_find_text(x, buf_slice(&answer));
    }
    buf_release(&answer);
    return text;
}
