/* The file with the newest state of the witness that this member has seen. */
#include <stdlib.h>
#include <time.h>

#include "server/notes/notes.h"
#include "witness/witness.h"
#include "witness_internal.h"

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

static const struct node_notes_kind seen_kind = {
    .name = "the terms of the witness",
    .bytes_max = WITNESS_STATE_BYTES_MAX,
    .decode = seen_decode,
    .encode = seen_encode,
    .encode_again = seen_encode_again,
};

void node_witness_seen_open(struct node *n, struct witness *storage)
{
    n->witness->seen = mem_zalloc(sizeof *n->witness->seen);
    node_notes_open(n->witness->seen, n, n->paths.witness, &seen_kind, storage);
}

void node_witness_seen_save(struct node *n)
{
    node_notes_save(n->witness->seen, time(NULL));
}

void node_witness_seen_close(struct node *n)
{
    if (n->witness->seen) {
        node_notes_close(n->witness->seen);
        free(n->witness->seen);
        n->witness->seen = NULL;
    }
}
