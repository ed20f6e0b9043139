/* HTTP/2 frames as bytes, for grpc_client and grpc_server. */
#ifndef FUZZ_FRAMES_H
#define FUZZ_FRAMES_H

#include "base/buf.h"

#define FRAMES_PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
#define FRAMES_SETTINGS "\0\0\0\4\0\0\0\0\0" /* without a setting */

enum { FRAMES_PREFACE_SIZE = 24, FRAMES_HEAD_SIZE = 9 };

/* Ends the run unless these are whole frames of a legal length. */
void frames_check(struct slice bytes);
/* Returns the bytes up to the end of the first GOAWAY. Once no stream is open,
 * nghttp2 stops reading after it at the end of a piece, so the rest depends on
 * the pieces. */
struct slice frames_to_goaway(struct slice bytes);
/* Shortens the last frame to the bytes that are there; for `repair`. */
void frames_repair(uint8_t *data, size_t size);

#endif
