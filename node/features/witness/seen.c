/* The file with the newest state of the witness that this member has seen. */
#include <stdlib.h>

#include "base/clock.h"
#include "member.h"
#include "notes/notes.h"

static int seen_decode(void *storage, struct slice bytes)
{
    return witness_seen_decode(storage, bytes);
}

static bool seen_encode(void *storage, int64_t now_s, struct buf *out)
{
    witness_seen_encode(storage, out);
    return true;
}

static void seen_encode_again(void *storage)
{
    witness_seen_encode_again(storage);
}

static const struct notes_kind seen_kind = {
    .file = "witness",
    .name = "the recorded witness terms",
    .bytes_max = WITNESS_STATE_BYTES_MAX,
    .decode = seen_decode,
    .encode = seen_encode,
    .encode_again = seen_encode_again,
};

void witness_open_seen(struct witness_member *w)
{
    w->seen = mem_zalloc(sizeof *w->seen);
    notes_open(w->seen, node_loop(w->node), node_directory(w->node), &seen_kind,
               w->storage);
}

void witness_save_seen(struct witness_member *w)
{
    notes_save(w->seen, clock_unix_s());
}

void witness_close_seen(struct witness_member *w)
{
    if (w->seen) {
        notes_close(w->seen);
        free(w->seen);
        w->seen = NULL;
    }
}
