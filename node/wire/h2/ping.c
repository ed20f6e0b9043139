/*
 * Acknowledges PINGs. gRPC's Go client measures the bandwidth with one after
 * every DATA frame, unless the previous one is still unacknowledged. That wakes
 * the server again for each response and each watch event. The client enlarges
 * its window only if two thirds of it arrive before the ACK, so while less is
 * being sent a server can delay the ACK without slowing any transfer.
 */
#include "h2/internal.h"

enum { SAMPLE_BYTES = 32 << 10 }; /* half of the client's first window */

static const uint8_t bandwidth_ping[8] = {2, 4, 16, 16, 9, 14, 7, 7};

void h2_conn_answer_ping(struct h2_conn *c)
{
    if (c->holds_ping) {
        c->holds_ping = false;
        c->output_at_ping = c->output_bytes;
        nghttp2_submit_ping(c->ng, NGHTTP2_FLAG_ACK, bandwidth_ping);
        h2_conn_notify(c);
    }
}

bool h2_conn_holds_ping(const struct h2_conn *c)
{
    return c->holds_ping;
}

bool h2_ping_check(struct h2_conn *c)
{
    bool is_due =
        c->holds_ping && c->output_bytes - c->output_at_ping >= SAMPLE_BYTES;
    if (is_due) {
        h2_conn_answer_ping(c);
    }
    return is_due;
}

int h2_ping_receive(struct h2_conn *c, const uint8_t data[8])
{
    h2_conn_answer_ping(c);
    if (!c->is_client && memcmp(data, bandwidth_ping, 8) == 0 &&
        h2_conn_frame_count(c) == 0) {
        c->holds_ping = true;
        h2_ping_check(c);
        return 0;
    }
    return nghttp2_submit_ping(c->ng, NGHTTP2_FLAG_ACK, data);
}
