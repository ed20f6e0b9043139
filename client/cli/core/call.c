/* Makes the calls of commands. */
#include <assert.h>
#include <stdarg.h>

#include "cli/cli.h"
#include "proto/election.pb-c.h"
#include "proto/features/rpcs.h"
#include "proto/findings.pb-c.h"
#include "proto/keys.pb-c.h"
#include "proto/limits.pb-c.h"
#include "proto/lineage.pb-c.h"
#include "proto/load.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/migration.pb-c.h"
#include "proto/node.pb-c.h"
#include "proto/times.pb-c.h"
#include "proto/users.pb-c.h"

/* The columns of proto/rpcs.h. An RPC without a path has no message types
 * there. */
#define NO_PATH .request = NULL
#define PATH(path_, prefix, name)                       \
    .request = &prefix##__##name##_request__descriptor, \
    .response = &prefix##__##name##_response__descriptor
#define RPC(service, method, kind, needs, does, gateway, ...) \
    {gateway, .path = RPC_PATH(service, method)},

static const struct {
    const ProtobufCMessageDescriptor *request, *response;
    const char *path;
} rpcs[] = {RPCS(RPC) RPCS_OF_MEMBERS(RPC) RPCS_OF_HISTORY(RPC)
                RPCS_OF_FINDINGS(RPC) RPCS_OF_MIGRATION(RPC) LOAD_RPCS(RPC)
                    SEARCH_RPCS(RPC) TIMELINE_RPCS(RPC)};

int cli_try_call(struct cofre *c, const ProtobufCMessage *request,
                 struct cofre_reply **ret_reply)
{
    size_t i = 0;
    while (rpcs[i].request != request->descriptor) {
        i++;
        assert(i < sizeof rpcs / sizeof *rpcs);
    }
    return cofre_call(c, rpcs[i].path, request, rpcs[i].response, ret_reply);
}

struct cofre_reply *cli_call(struct cli *x, const ProtobufCMessage *request,
                             const char *prefix)
{
    struct cofre_reply *reply = NULL;
    if (cli_try_call(x->client, request, &reply) != COFRE_OK) {
        const char *text = cli_error_text(x->client, &x->flags.arena);
        if (prefix) {
            cli_exit(CLI_EXIT_ERROR, "%s (%s)", prefix, text);
        }
        cli_exit(CLI_EXIT_ERROR, "%s", text);
    }
    return reply;
}

void cli_check_call(struct cli *x, int code)
{
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
}

const Pb__ResponseHeader *cli_header(const ProtobufCMessage *m)
{
    const ProtobufCFieldDescriptor *f = &m->descriptor->fields[0];
    if (f->descriptor != &pb__response_header__descriptor) {
        return NULL;
    }
    return *(Pb__ResponseHeader *const *)(const void *)((const char *)m +
                                                        f->offset);
}

struct cofre_reply *cli_call_and_print(struct cli *x,
                                       const ProtobufCMessage *request)
{
    cli_connect(x, true);
    struct cofre_reply *reply = cli_call(x, request, NULL);
    const ProtobufCMessage *m = cofre_reply_message(reply);
    if (!cli_print_raw(x, m) && x->format == CLI_FIELDS) {
        cli_fields_header(x, cli_header(m));
    }
    return reply;
}

void cli_change(struct cli *x, const ProtobufCMessage *request,
                const char *done, ...)
{
    cofre_reply_free(cli_call_and_print(x, request));
    if (x->format == CLI_SIMPLE) {
        va_list args;
        va_start(args, done);
        vprintf(done, args);
        va_end(args);
    }
}
