/* This member's StatusResponse as JSON, which other members can request. */
#include "pbjson/pbjson.h"
#include "server/member/node.h"
#include "server/repair/repair.h"
#include "survey.h"

enum { STATUS_BYTES_MAX = 64 << 10 };

static const char json_type[] = "application/json";

/* Replaces the errors of the API, which are consequences of this one. */
static void member_status_set_error(const char *text, struct buf *json)
{
    while (text && json->size && json->data[json->size - 1] != '}') {
        json->size--;
    }
    if (text && json->size) {
        json->size--;
        buf_printf(json, ",\"errors\":[\"%s\"]}", text);
    }
}

void node_status_json(struct node *n, struct buf *out)
{
    struct buf message = BUF_INIT(STATUS_BYTES_MAX);
    api_status_encode(n->api, &message);
    pbjson_from_proto(&pb__status_response__descriptor, buf_slice(&message),
                      out);
    buf_release(&message);
    member_status_set_error(node_repair_state(n), out);
}

void node_status_answer(struct node *n, struct peer_request *rq)
{
    struct buf body = BUF_INIT(STATUS_BYTES_MAX);
    node_status_json(n, &body);
    peer_answer(rq, 200, json_type, buf_slice(&body));
    buf_release(&body);
}
