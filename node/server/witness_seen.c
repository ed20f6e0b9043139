/* The file with the newest state of the witness that this member has seen. */
#include <stdlib.h>
#include <time.h>

#include "notes.h"
#include "witness/witness.h"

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
    n->witness_seen = mem_zalloc(sizeof *n->witness_seen);
    node_notes_open(n->witness_seen, n, n->paths.witness, &seen_kind, storage);
}

void node_witness_seen_save(struct node *n)
{
    node_notes_save(n->witness_seen, time(NULL));
}

void node_witness_seen_close(struct node *n)
{
    if (n->witness_seen) {
        node_notes_close(n->witness_seen);
        free(n->witness_seen);
        n->witness_seen = NULL;
    }
}
