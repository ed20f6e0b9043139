/*
 * The file `left` in a data directory: the node was removed from its cluster by
 * cofre-leave, and must not join again. It is valid for the container in which
 * the node ran, even after a restart. A new container with the same volume
 * joins the cluster as a new node. On a host without containers the file is
 * valid until the data directory is deleted.
 *
 * Until the cluster has confirmed the removal, the file is named `leaving`. It
 * then counts only if the node itself has recorded its removal.
 */
#ifndef BASE_CONTAINER_H
#define BASE_CONTAINER_H

#include <stdbool.h>

#include "buf.h"

#define CONTAINER_LEFT "left"
#define CONTAINER_LEAVING "leaving"

/* Appends an id of this container; nothing on a host. */
void container_id(struct buf *out);
bool container_has_left(const char *data_dir);
bool container_has_any_left(const char *data_dir); /* also in another one */

#endif
