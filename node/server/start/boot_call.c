/* Synchronous gRPC calls of a start, with the credentials of a client. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "boot.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum {
    DIAL_MS = 1000,
    /* Long, because a busy cluster may complete a change after the timeout, and
       the change would then be requested twice. */
    CALL_MS = 10000,
};

struct boot_call_state {
    struct loop *loop;
    struct grpc_channel *channel;
    uint64_t timeout_ms;
    const ProtobufCMessageDescriptor *type; /* type of the response */
    ProtobufCMessage *response;
    enum grpc_code code;
    struct buf *why;
};

static void boot_call_on_message(void *ctx, struct slice message)
{
    struct boot_call_state *c = ctx;
    if (c->response == NULL) {
        c->response = protobuf_c_message_unpack(c->type, NULL, message.size,
                                                message.data);
    }
}

static void boot_call_on_status(void *ctx, enum grpc_code code,
                                const char *text)
{
    struct boot_call_state *c = ctx;
    c->code = code;
    if (code != GRPC_OK) {
        c->why->size = 0;
        buf_append_str(c->why, text ? text : grpc_code_name(code));
    }
    loop_stop(c->loop);
}

/* Returns the response, or NULL and the reason in c->why. */
static ProtobufCMessage *boot_call_once(struct node *n,
                                        struct boot_call_state *c,
                                        const char *path, const char *token,
                                        const ProtobufCMessage *request,
                                        const ProtobufCMessageDescriptor *type)
{
    static const struct grpc_client_handler handler = {boot_call_on_message,
                                                       boot_call_on_status};
    const char *const metadata[] = {token ? "token" : NULL, token, NULL};
    c->type = type;
    c->response = NULL;
    struct grpc_client_call *call = grpc_client_start(
        c->channel, path, metadata, c->timeout_ms, &handler, c);
    grpc_client_send(call, request);
    grpc_client_half_close(call);
    boot_run_loop(n);
    if (c->code != GRPC_OK && c->response) {
        protobuf_c_message_free_unpacked(c->response, NULL);
        c->response = NULL;
    }
    return c->response;
}

/* While authentication is off the login fails, and no token is needed. */
static char *boot_call_log_in(struct node *n, struct boot_call_state *c,
                              const struct boot_client *client)
{
    Pb__AuthenticateRequest request = PB__AUTHENTICATE_REQUEST__INIT;
    const char *colon = strchr(client->user, ':');
    char *name =
        mem_printf("%.*s", (int)strcspn(client->user, ":"), client->user);
    char *password = mem_strdup(colon ? colon + 1 : client->password);
    char *token = NULL;
    request.name = name;
    request.password = password;
    Pb__AuthenticateResponse *r =
        name[0] ? (Pb__AuthenticateResponse *)boot_call_once(
                      n, c, RPC_PATH(Auth, Authenticate), NULL, &request.base,
                      &pb__authenticate_response__descriptor)
                : NULL;
    if (r) {
        token = mem_strdup(r->token);
        protobuf_c_message_free_unpacked(&r->base, NULL);
    }
    free(name);
    free(password);
    return token;
}

ProtobufCMessage *boot_call(struct node *n, const struct boot_client *client,
                            const struct net_address *to, bool uses_tls,
                            const char *path, const ProtobufCMessage *request,
                            const ProtobufCMessageDescriptor *type,
                            struct buf *why)
{
    struct boot_call_state c = {
        .loop = n->loop,
        .timeout_ms = (uint64_t)MAX(client->call_timeout_ms, CALL_MS),
        .why = why,
    };
    struct tls *tls = NULL;
    why->size = 0;
    if (uses_tls && tls_new(&client->tls, &tls, why) != 0) {
        return NULL;
    }
    c.channel = grpc_channel_new(
        n->loop, to, (uint64_t)MAX(client->dial_timeout_ms, DIAL_MS));
    if (tls) {
        grpc_channel_use_tls(c.channel, tls);
        tls_unref(tls);
    }
    char *token = boot_call_log_in(n, &c, client);
    ProtobufCMessage *response =
        boot_call_once(n, &c, path, token, request, type);
    free(token);
    grpc_channel_free(c.channel);
    return response;
}
