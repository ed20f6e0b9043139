/* endpoint connections and log-level: the calls of cofre.Node. */
#include <inttypes.h>

#include "cli/commands/top/top.h"
#include "endpoint.h"
#include "proto/node.pb-c.h"

enum { FORMATS = CLI_SIMPLE | CLI_JSON | CLI_TABLE, TEXT_COLUMNS = 1024 };

static const char *endpoint_node_text(struct arena *a, struct slice s)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    top_text(&text, s, TEXT_COLUMNS);
    const char *copy = arena_strdup(a, buf_text(&text));
    buf_release(&text);
    return copy;
}

static void endpoint_node_print_connections(struct cli *x,
                                            const struct answers *all)
{
    enum { COLUMNS = 5 };
    static const char *const heading[COLUMNS] = {"ENDPOINT", "CLIENT", "USER",
                                                 "CERTIFICATE", "AGE"};
    struct arena *a = &x->flags.arena;
    size_t rows = 1;
    for (size_t i = 0; i < all->count; i++) {
        rows += CLI_MESSAGE(Pbn__ConnectionsResponse, all->replies[i])
                    ->n_connections;
    }
    const char **cells = arena_alloc(a, rows * sizeof heading), **row = cells;
    memcpy(cells, heading, sizeof heading);
    for (size_t i = 0; i < all->count; i++) {
        const Pbn__ConnectionsResponse *m =
            CLI_MESSAGE(Pbn__ConnectionsResponse, all->replies[i]);
        for (size_t k = 0; k < m->n_connections; k++) {
            const Pbn__Connection *c = m->connections[k];
            row += COLUMNS;
            row[0] = all->endpoints[i];
            row[1] = endpoint_node_text(a, slice_str(c->remote));
            row[2] = endpoint_node_text(a, proto_slice(c->user));
            row[3] = endpoint_node_text(a, proto_slice(c->common_name));
            row[4] = arena_printf(a, "%" PRIu64 "s", c->age_s);
        }
        if (m->count > m->n_connections) {
            fprintf(stderr,
                    "Warning: %s has %" PRIu64
                    " connections; only the oldest %zu are listed\n",
                    all->endpoints[i], m->count, m->n_connections);
        }
    }
    endpoint_print_rows(x, cells, COLUMNS, rows);
}

static void endpoint_node_print_levels(struct cli *x, const struct answers *all)
{
    enum { COLUMNS = 2 };
    static const char *const heading[COLUMNS] = {"ENDPOINT", "LOG LEVEL"};
    struct arena *a = &x->flags.arena;
    const char **cells = arena_alloc(a, (all->count + 1) * sizeof heading);
    memcpy(cells, heading, sizeof heading);
    for (size_t i = 0; i < all->count; i++) {
        const char **row = cells + (i + 1) * COLUMNS;
        row[0] = all->endpoints[i];
        row[1] = endpoint_node_text(
            a, slice_str(
                   CLI_MESSAGE(Pbn__LogLevelResponse, all->replies[i])->level));
    }
    endpoint_print_rows(x, cells, COLUMNS, all->count + 1);
}

/* `field` names the response in JSON. */
static void endpoint_node_run(struct cli *x, const ProtobufCMessage *request,
                              const char *what, const char *field,
                              void (*print)(struct cli *x,
                                            const struct answers *all))
{
    struct answers all;
    cli_begin(x, FORMATS);
    endpoint_call_all(x, what, request, &all);
    if (x->format == CLI_JSON) {
        answers_json(&all, field);
    } else {
        print(x, &all);
    }
    answers_free(&all);
    if (all.error) {
        cli_quit(CLI_EXIT_ERROR);
    }
}

static void endpoint_node_run_connections(struct cli *x, int argc, char **argv)
{
    Pbn__ConnectionsRequest request = PBN__CONNECTIONS_REQUEST__INIT;
    if (argc) {
        cli_refuse_usage(x, "endpoint connections takes no arguments");
    }
    endpoint_node_run(x, &request.base, "connections", "Connections",
                      endpoint_node_print_connections);
}

static void endpoint_node_run_log_level(struct cli *x, int argc, char **argv)
{
    Pbn__LogLevelRequest request = PBN__LOG_LEVEL_REQUEST__INIT;
    if (argc > 1 || (argc == 1 && argv[0][0] == '\0')) {
        cli_refuse_usage(x, "endpoint log-level accepts at most one level");
    }
    if (argc) {
        request.level = argv[0];
    }
    endpoint_node_run(x, &request.base, argc ? "new log level" : "log level",
                      "LogLevel", endpoint_node_print_levels);
}

const struct cli_command cli_endpoint_connections = {
    .name = "connections",
    .summary = "Lists the clients that are connected to the endpoints",
    .details = "Prints a line for each gRPC connection: the endpoint, the "
               "client's address, its\nuser, the name in its certificate, and "
               "the connection's age. HTTP/1 connections\nare not listed. If "
               "authentication is enabled, the root role is required.",
    .flags = cli_cluster_flag,
    .parent = &cli_endpoint,
    .run = endpoint_node_run_connections,
};

const struct cli_command cli_endpoint_log_level = {
    .name = "log-level",
    .arguments = "[level]",
    .summary = "Prints or changes the log level of the endpoints",
    .details = "Prints or changes the log level of the endpoints: debug, info, "
               "warn or error, or\ndebug:raft,peer for individual components. "
               "A restart resets the level to\n--log-level. If authentication "
               "is enabled, the root role is required.",
    .flags = cli_cluster_flag,
    .parent = &cli_endpoint,
    .run = endpoint_node_run_log_level,
};
