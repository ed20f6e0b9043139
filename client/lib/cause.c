/*
 * The reason why calls do not succeed: its text, and whether another attempt
 * can succeed without a change of the configuration. A server that does not run
 * may start later. A rejected certificate stays rejected, and so does an
 * http:// endpoint whose server expects TLS, or the opposite. The latter
 * servers just close the connection, as one does that stops, so a probe with
 * the other scheme verifies this.
 *
 * Once a server has responded, the configuration is known to be right, and each
 * failure counts as temporary.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "client.h"

/* Parts of grpc's texts; the reason follows. */
static const char handshake[] = "authentication handshake failed: ";
static const char dialing[] = "Error while dialing: dial tcp ";
/* Part of the reason why a handshake with a server without TLS fails. */
static const char plaintext[] = "does not speak TLS";

static bool cause_has(const char *text, const char *part)
{
    return strstr(text, part) != NULL;
}

/* True if the server closed the connection instead of responding. */
static bool cause_is_closed(const char *text)
{
    return cause_has(text, dialing) ? text_ends_with(text, ": closed\"")
                                    : cause_has(text, "hung up");
}

/* True if nothing listens at the address, or there is no such name. */
static bool cause_is_absent(const char *text)
{
    return cause_has(text, dialing) &&
           (text_ends_with(text, ": connect: connection refused\"") ||
            text_ends_with(text, ": not found\""));
}

/* Returns the reason without the words around it; the caller frees it. The text
 * may come from a server: a proxy forwards the status of its own calls. */
static char *cause_reason(const char *text)
{
    if (cause_is_closed(text)) {
        return mem_strdup("the server closed the connection without "
                          "responding; check that this is its client address");
    }
    if (cause_has(text, "REFUSED_STREAM")) {
        return mem_strdup("the server is rejecting requests; check that this "
                          "is its client address");
    }
    const char *begin = text, *end = text + strlen(text);
    const char *address = strstr(text, dialing);
    const char *behind =
        address ? strstr(address + sizeof dialing - 1, ": ") : NULL;
    if (behind) {
        begin = behind + 2;
        begin += strncmp(begin, "connect: ", 9) == 0 ? 9 : 0;
    } else if (cause_has(text, handshake)) {
        begin = strstr(text, handshake) + sizeof handshake - 1;
    }
    end -= begin > text && end > begin && end[-1] == '"';
    return mem_printf("%.*s", (int)(end - begin), begin);
}

/* ---- the probe ---- */

static void cause_ignore_message(void *ctx, struct slice message)
{
}

static void cause_on_probed(void *ctx, enum grpc_code code, const char *text)
{
    struct client_endpoint *e = ctx;
    bool is_answered = grpc_client_ended_as(e->probe_call) != GRPC_NEVER_SENT;
    e->probe_call = NULL;
    /* A server that speaks TLS may reject our handshake. */
    bool speaks_tls = cause_has(text, handshake) && !cause_is_closed(text) &&
                      !cause_has(text, plaintext);
    e->has_other_scheme = is_answered || speaks_tls;
}

static struct grpc_channel *cause_open_probe(struct cofre *c,
                                             const struct client_endpoint *e)
{
    const struct tls_config config = {.skips_verify = true};
    struct buf why = BUF_INIT(1024);
    struct tls *tls = NULL;
    int err = e->is_tls ? 0 : tls_new(&config, &tls, &why);
    buf_release(&why);
    if (err) {
        return NULL;
    }
    struct grpc_channel *channel =
        grpc_channel_new(c->loop, &e->address, c->dial_timeout_ms);
    if (tls) {
        grpc_channel_use_tls(channel, tls);
        tls_unref(tls);
    }
    return channel;
}

/* Calls the endpoint with TLS if it is configured without, and the opposite.
 * The request has no credentials and no content. */
static void cause_probe(struct cofre *c, struct client_endpoint *e)
{
    static const struct grpc_client_handler handler = {
        .on_message = cause_ignore_message,
        .on_status = cause_on_probed,
    };
    static const char *const no_metadata[] = {NULL};
    e->probe = e->probe ? e->probe : cause_open_probe(c, e);
    if (e->probe && !e->probe_call) {
        e->probe_call = grpc_client_start(e->probe, RPC_PATH(Health, Check),
                                          no_metadata, 0, &handler, e);
        grpc_client_send_bytes(e->probe_call, (struct slice){NULL, 0});
        grpc_client_half_close(e->probe_call);
    }
}

/* ---- for calls and streams ---- */

static void cause_set(struct cofre *c, char *text)
{
    free(c->cause);
    c->cause = text;
}

static void cause_note_unreachable(struct cofre *c, struct client_endpoint *e,
                                   const char *text)
{
    bool is_unix = e->address.path[0] != 0;
    e->has_other_scheme |= cause_has(text, plaintext);
    char *reason = cause_reason(text);
    if (e->has_other_scheme) {
        free(reason);
        reason = e->is_tls ? mem_printf("the server does not speak TLS; use %s",
                                        is_unix ? "unix://" : "http://")
                           : mem_printf("the server requires TLS; use %s",
                                        is_unix ? "unixs://" : "https://");
    }
    cause_set(c, mem_printf("cannot reach %s: %s", e->text, reason));
    free(reason);
    e->is_hopeless = e->has_other_scheme ||
                     (cause_has(text, handshake) && !cause_is_closed(text)) ||
                     (c->fails_when_refused && cause_is_absent(text));
    if (!c->was_reached && cause_is_closed(text)) {
        cause_probe(c, e);
    }
}

void client_note_answer(struct cofre *c)
{
    c->was_reached = true;
    cause_set(c, NULL);
}

void client_note_silence(struct cofre *c, size_t index)
{
    cause_set(c, mem_printf("%s is not responding", c->endpoints[index].text));
}

void client_note_end(struct cofre *c, size_t index, enum grpc_end end, int code,
                     const char *text)
{
    struct client_endpoint *e = &c->endpoints[index];
    if (end == GRPC_NEVER_SENT || end == GRPC_REFUSED) {
        cause_note_unreachable(c, e, text);
        return;
    }
    client_note_answer(c);
    if (code == COFRE_UNAVAILABLE) {
        cause_set(c, mem_printf("%s: %s", e->text, text));
    }
}

char *client_balancer_error(const char *text, const char *reason)
{
    /* grpc's text has the reason only if it comes from TLS or the kernel. */
    bool adds = reason && !cause_has(text, handshake) && !cause_is_absent(text);
    return mem_printf("latest balancer error: %s%s%s", text, adds ? "; " : "",
                      adds ? reason : "");
}

bool client_is_hopeless(const struct cofre *c)
{
    for (size_t i = 0; i < c->endpoint_count; i++) {
        if (!c->endpoints[i].is_hopeless) {
            return false;
        }
    }
    return !c->was_reached && !c->imitates_etcd;
}

const char *cofre_retry_reason(const struct cofre *c)
{
    return c->cause ? c->cause : "";
}

void cofre_imitate_etcd(struct cofre *c)
{
    c->imitates_etcd = true;
}

void cofre_fail_when_refused(struct cofre *c)
{
    c->fails_when_refused = true;
}
