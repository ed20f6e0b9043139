/*
 * Functions for programs that encode messages themselves, mainly bindings for
 * other languages: every RPC of etcd's API, with requests and responses as
 * bytes. The rules of cofre.h apply.
 */
#ifndef COFRE_BINDINGS_H
#define COFRE_BINDINGS_H

#include <cofre.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- calls with encoded messages ---- */

/* Makes any unary call of the API. `path` must remain valid until it completes.
 */
struct cofre_task *cofre_call_bytes_async(struct cofre *c, const char *path,
                                          struct cofre_bytes request,
                                          cofre_on_done *on_done, void *ctx);
/* Returns the response message of cofre_call_bytes_async(). */
struct cofre_bytes cofre_reply_bytes(const struct cofre_reply *r);
/* Starts any stream with one request, without a timeout. `on_message` and
 * `on_done` get the same ctx. */
struct cofre_task *cofre_stream_bytes_async(
    struct cofre *c, const char *path, struct cofre_bytes request,
    bool (*on_message)(void *ctx, struct cofre_bytes message),
    cofre_on_done *on_done, void *ctx);

#ifdef __cplusplus
}
#endif

#endif
