/*
 * Closes connections whose clients do not read, when all unread responses
 * together exceed their limit (base/admission/memory.h).
 */
#include "base/admission/memory.h"
#include "grpc/local.h"

/* Another thread may exceed the limit later, so the checks continue for as long
 * as any response is unread. */
void grpc_slow_readers_watch(struct grpc_server *s)
{
    if (!s->is_checking && s->config.budget) {
        s->is_checking = true;
        timer_start(s->slow_reader_timer, ADMIT_READER_CHECK_MS,
                    ADMIT_READER_CHECK_MS);
    }
}

static void grpc_slow_readers_pause(struct grpc_conn *gc)
{
    /* A call that has ended keeps its memory until its last frame is sent. */
    h2_conn_count_frames(gc->h2, ADMIT_UNSENT_FRAME_BYTES);
    if (h2_conn_frame_count(gc->h2) > GRPC_UNREAD_FRAMES_MAX ||
        memory_pressure(gc->server->config.budget) != PRESSURE_NONE) {
        gc->is_paused = true;
        conn_pause(gc->conn, true);
    }
}

void grpc_slow_readers_note_backlog(struct grpc_conn *gc)
{
    struct grpc_server *s = gc->server;
    grpc_slow_readers_pause(gc);
    grpc_slow_readers_watch(s);
    if (memory_pressure(s->config.budget) == PRESSURE_NONE) {
        return;
    }
    /* Otherwise each connection with a full socket could open the calls of one
     * more read. */
    list_each(it, safe, &s->conns)
    {
        struct grpc_conn *other = container_of(it, struct grpc_conn, link);
        if (!other->is_paused && conn_backlog(other->conn)) {
            grpc_slow_readers_pause(other);
        }
    }
}

void grpc_slow_readers_check(void *server)
{
    struct grpc_server *s = server;
    if (s->config.budget == NULL || memory_unread(s->config.budget) == 0) {
        s->is_checking = false;
        timer_stop(s->slow_reader_timer);
    }
    if (memory_pressure(s->config.budget) == PRESSURE_NONE) {
        return;
    }
    list_each(it, safe, &s->conns)
    {
        struct grpc_conn *gc = container_of(it, struct grpc_conn, link);
        if (h2_conn_is_stalled(gc->h2)) {
            slow_reader_log(s->config.budget, conn_remote(gc->conn),
                            h2_conn_unread(gc->h2));
            conn_close(gc->conn, false);
        }
    }
    grpc_local_close_stalled(s);
}
