/* lease grant, revoke, timetolive, list, keep-alive. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/cli.h"
#include "proto/proto.h"

enum { ALL_BUT_TABLE = CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_PROTOBUF };

static int64_t read_lease_id(struct cli *x, const char *text)
{
    int64_t id = 0;
    const char *error =
        pflag_parse_number(&x->flags.arena, text, 16, true, &id);
    if (error) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "bad lease ID arg (%s), expecting ID in Hex", error);
    }
    return id;
}

static void lease_run_grant(struct cli *x, int argc, char **argv)
{
    Pb__LeaseGrantRequest request = PB__LEASE_GRANT_REQUEST__INIT;
    char rest[128];
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "lease grant command needs TTL argument");
    }
    const char *error =
        pflag_parse_number(&x->flags.arena, argv[0], 10, true, &request.ttl);
    int64_t ttl_ns = 0;
    if (error && cli_emulates_etcd(x)) {
        cli_exit(CLI_EXIT_BAD_ARGS, "bad TTL (%s)", error);
    }
    if (error && cli_parse_duration(argv[0], &ttl_ns) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "bad TTL: lease grant requires " CLI_DURATION_HELP);
    }
    request.ttl = error ? cli_whole_seconds(ttl_ns) : request.ttl;
    cli_begin(x, ALL_BUT_TABLE);
    cli_connect(x, true);
    struct cofre_reply *reply =
        cli_call(x, &request.base, "failed to grant lease");
    const Pb__LeaseGrantResponse *m =
        CLI_MESSAGE(Pb__LeaseGrantResponse, reply);
    switch (x->format) {
    case CLI_FIELDS:
        cli_fields_header(x, m->header);
        cli_field_i64("ID", m->id);
        cli_field_i64("TTL", m->ttl);
        break;
    case CLI_JSON:
        snprintf(rest, sizeof rest,
                 "\"ID\":%" PRId64 ",\"TTL\":%" PRId64 ",\"Error\":\"\"", m->id,
                 m->ttl);
        cli_print_flat_json(m->header, rest);
        break;
    case CLI_PROTOBUF:
        cli_print_header_protobuf(m->header);
        break;
    default:
        printf("lease %016" PRIx64 " granted with TTL(%" PRId64 "s)\n",
               (uint64_t)m->id, m->ttl);
    }
    cofre_reply_free(reply);
}

static void lease_run_revoke(struct cli *x, int argc, char **argv)
{
    Pb__LeaseRevokeRequest request = PB__LEASE_REVOKE_REQUEST__INIT;
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "lease revoke command needs 1 argument");
    }
    request.id = read_lease_id(x, argv[0]);
    cli_begin(x, ALL_BUT_TABLE);
    cli_connect(x, true);
    struct cofre_reply *reply =
        cli_call(x, &request.base, "failed to revoke lease");
    const ProtobufCMessage *m = cofre_reply_message(reply);
    if (cli_print_raw(x, m)) {
        /* the format has the whole response */
    } else if (x->format == CLI_FIELDS) {
        cli_fields_header(
            x, ((const Pb__LeaseRevokeResponse *)(const void *)m)->header);
    } else {
        printf("lease %016" PRIx64 " revoked\n", (uint64_t)request.id);
    }
    cofre_reply_free(reply);
}

static bool is_expired(const Pb__LeaseTimeToLiveResponse *m)
{
    return m->grantedttl == 0 && m->ttl == -1;
}

static void print_ttl_simple(struct cli *x,
                             const Pb__LeaseTimeToLiveResponse *m,
                             bool with_keys)
{
    if (is_expired(m)) {
        printf("lease %016" PRIx64 " already expired\n", (uint64_t)m->id);
        return;
    }
    printf("lease %016" PRIx64 " granted with TTL(%" PRId64
           "s), remaining(%" PRId64 "s)",
           (uint64_t)m->id, m->grantedttl, m->ttl);
    if (with_keys) {
        fputs(", attached keys([", stdout);
        for (size_t i = 0; i < m->n_keys; i++) {
            struct buf key = BUF_INIT(SIZE_MAX);
            buf_append_str(&key, i > 0 ? " " : "");
            if (x->is_escaped) {
                cli_put_escaped(&key, proto_slice(m->keys[i]));
            } else {
                buf_append_slice(&key, proto_slice(m->keys[i]));
            }
            cli_print_buf(&key);
        }
        fputs("])", stdout);
    }
    putchar('\n');
}

static void print_ttl_json(const Pb__LeaseTimeToLiveResponse *m)
{
    struct buf rest = BUF_INIT(SIZE_MAX);
    buf_printf(&rest,
               "\"id\":%" PRId64 ",\"ttl\":%" PRId64 ",\"granted-ttl\":%" PRId64
               ",\"keys\":%s",
               m->id, m->ttl, m->grantedttl, m->n_keys ? "[" : "null");
    for (size_t i = 0; i < m->n_keys; i++) {
        buf_append_str(&rest, i > 0 ? ",\"" : "\"");
        text_base64(&rest, proto_slice(m->keys[i]));
        buf_append_byte(&rest, '"');
    }
    buf_append_str(&rest, m->n_keys ? "]" : "");
    buf_append_byte(&rest, 0);
    cli_print_flat_json(m->header, (const char *)rest.data);
    buf_release(&rest);
}

static void lease_print_ttl(struct cli *x, const Pb__LeaseTimeToLiveResponse *m,
                            bool with_keys)
{
    switch (x->format) {
    case CLI_FIELDS:
        cli_fields_header(x, m->header);
        cli_field_i64("ID", m->id);
        cli_field_i64("TTL", m->ttl);
        cli_field_i64("GrantedTTL", m->grantedttl);
        for (size_t i = 0; i < m->n_keys; i++) {
            cli_field_quoted("Key", proto_slice(m->keys[i]));
        }
        break;
    case CLI_JSON:
        print_ttl_json(m);
        break;
    case CLI_PROTOBUF:
        cli_print_header_protobuf(m->header);
        break;
    default:
        print_ttl_simple(x, m, with_keys);
    }
}

static void run_time_to_live(struct cli *x, int argc, char **argv)
{
    Pb__LeaseTimeToLiveRequest request = PB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "lease timetolive command needs lease ID as argument");
    }
    request.id = read_lease_id(x, argv[0]);
    request.keys = pflag_bool(&x->flags, "keys");
    cli_begin(x, ALL_BUT_TABLE);
    cli_connect(x, true);
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    const Pb__LeaseTimeToLiveResponse *m =
        CLI_MESSAGE(Pb__LeaseTimeToLiveResponse, reply);
    lease_print_ttl(x, m, request.keys);
    bool is_gone = is_expired(m);
    cofre_reply_free(reply);
    if (is_gone && !cli_emulates_etcd(x)) {
        cli_quit(CLI_EXIT_ERROR);
    }
}

static void print_list_json(const Pb__LeaseLeasesResponse *m)
{
    struct buf rest = BUF_INIT(SIZE_MAX);
    buf_append_str(&rest, "\"leases\":[");
    for (size_t i = 0; i < m->n_leases; i++) {
        buf_printf(&rest, "%s{\"id\":%" PRId64 "}", i > 0 ? "," : "",
                   m->leases[i]->id);
    }
    buf_append_byte(&rest, ']');
    buf_append_byte(&rest, 0);
    cli_print_flat_json(m->header, (const char *)rest.data);
    buf_release(&rest);
}

enum { LIST_COLUMNS = 4 };

static void lease_fill_row(struct arena *a,
                           const Pb__LeaseTimeToLiveResponse *m,
                           const char *row[LIST_COLUMNS])
{
    struct buf keys = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < m->n_keys; i++) {
        buf_append_str(&keys, i ? " " : "");
        text_quote(&keys, proto_slice(m->keys[i]));
    }
    row[0] = arena_printf(a, "%016" PRIx64, (uint64_t)m->id);
    row[1] = arena_printf(a, "%" PRId64 "s", m->grantedttl);
    row[2] = arena_printf(a, "%" PRId64 "s", m->ttl);
    row[3] = arena_strdup(a, buf_text(&keys));
    buf_release(&keys);
}

/* Leaves out the leases that have expired since they were listed. */
static void lease_print_details(struct cli *x,
                                const Pb__LeaseLeasesResponse *all,
                                bool with_keys)
{
    static const char *const heading[] = {"ID", "TTL", "REMAINING", "KEYS"};
    struct arena *a = &x->flags.arena;
    size_t columns = LIST_COLUMNS - !with_keys, rows = 1;
    const char **cells = arena_alloc(a, (all->n_leases + 1) * sizeof heading);
    memcpy(cells, heading, sizeof heading);
    bool is_json = x->format == CLI_JSON;
    fputs(is_json ? "[" : "", stdout);
    for (size_t i = 0; i < all->n_leases; i++) {
        Pb__LeaseTimeToLiveRequest request =
            PB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
        request.id = all->leases[i]->id;
        request.keys = with_keys;
        struct cofre_reply *reply = cli_call(x, &request.base, NULL);
        const Pb__LeaseTimeToLiveResponse *m =
            CLI_MESSAGE(Pb__LeaseTimeToLiveResponse, reply);
        if (!is_expired(m) && x->format == CLI_TABLE) {
            lease_fill_row(a, m, &cells[rows++ * columns]);
        } else if (!is_expired(m)) {
            fputs(is_json && rows++ > 1 ? "," : "", stdout);
            lease_print_ttl(x, m, with_keys);
        }
        cofre_reply_free(reply);
    }
    fputs(is_json ? "]\n" : "", stdout);
    if (x->format == CLI_TABLE) {
        struct buf out = BUF_INIT(SIZE_MAX);
        cli_table(&out, cells, columns, rows);
        cli_print_buf(&out);
    }
}

static void lease_run_list(struct cli *x, int argc, char **argv)
{
    Pb__LeaseLeasesRequest request = PB__LEASE_LEASES_REQUEST__INIT;
    bool with_keys = cli_has_own_flag(x, "keys");
    cli_begin(x, cli_emulates_etcd(x) ? ALL_BUT_TABLE
                 : with_keys ? CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_TABLE
                             : ALL_BUT_TABLE | CLI_TABLE);
    cli_connect(x, true);
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    const Pb__LeaseLeasesResponse *m =
        CLI_MESSAGE(Pb__LeaseLeasesResponse, reply);
    if (with_keys || x->format == CLI_TABLE) {
        lease_print_details(x, m, with_keys);
        cofre_reply_free(reply);
        return;
    }
    switch (x->format) {
    case CLI_JSON:
        print_list_json(m);
        break;
    case CLI_PROTOBUF:
        cli_print_header_protobuf(m->header);
        break;
    case CLI_FIELDS:
        cli_fields_header(x, m->header);
        for (size_t i = 0; i < m->n_leases; i++) {
            cli_field_i64("ID", m->leases[i]->id);
        }
        break;
    default:
        printf("found %zu leases\n", m->n_leases);
        for (size_t i = 0; i < m->n_leases; i++) {
            printf("%016" PRIx64 "\n", (uint64_t)m->leases[i]->id);
        }
    }
    cofre_reply_free(reply);
}

struct renewal {
    struct cli *x;
    int64_t ttl_s; /* from the last response; 0: the lease has expired */
    bool is_renewed;
};

static void print_renewal(struct cli *x, const Pb__LeaseKeepAliveResponse *m)
{
    char rest[96];
    switch (x->format) {
    case CLI_FIELDS:
        cli_fields_header(x, m->header);
        cli_field_i64("ID", m->id);
        cli_field_i64("TTL", m->ttl);
        break;
    case CLI_JSON:
        snprintf(rest, sizeof rest, "\"ID\":%" PRId64 ",\"TTL\":%" PRId64,
                 m->id, m->ttl);
        cli_print_flat_json(m->header, rest);
        break;
    case CLI_PROTOBUF:
        cli_print_header_protobuf(m->header);
        break;
    default:
        printf("lease %016" PRIx64 " keepalived with TTL(%" PRId64 ")\n",
               (uint64_t)m->id, m->ttl);
    }
    fflush(stdout);
}

/* Handles the response to keep-alive --once. */
static bool lease_take_renewal(void *ctx, const ProtobufCMessage *message)
{
    struct renewal *r = ctx;
    const Pb__LeaseKeepAliveResponse *m =
        (const Pb__LeaseKeepAliveResponse *)(const void *)message;
    r->ttl_s = m->ttl;
    if (m->ttl > 0) {
        print_renewal(r->x, m);
    }
    return false;
}

static void lease_on_renewal(void *ctx, const ProtobufCMessage *m,
                             int64_t ttl_s)
{
    struct renewal *r = ctx;
    r->is_renewed = true;
    print_renewal(r->x, (const Pb__LeaseKeepAliveResponse *)(const void *)m);
}

static void lease_on_expiry(void *ctx, int code, const char *text)
{
    struct renewal *r = ctx;
    cofre_stop(r->x->client);
}

static void lease_renew_once(struct cli *x, int64_t id)
{
    struct renewal r = {.x = x};
    Pb__LeaseKeepAliveRequest request = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = id;
    int code = cofre_stream(
        x->client, RPC_PATH(Lease, LeaseKeepAlive), &request.base, false, true,
        &pb__lease_keep_alive_response__descriptor, lease_take_renewal, &r);
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_BAD_CONNECTION, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
    if (r.ttl_s <= 0) {
        cli_exit(CLI_EXIT_BAD_CONNECTION, PROTO_LEASE_NOT_FOUND_TEXT);
    }
}

static void run_keep_alive(struct cli *x, int argc, char **argv)
{
    struct renewal r = {.x = x};
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "lease keep-alive command needs lease ID as argument");
    }
    int64_t id = read_lease_id(x, argv[0]);
    bool once = pflag_bool(&x->flags, "once");
    cli_begin(x, ALL_BUT_TABLE);
    cli_connect(x, once);
    if (once) {
        lease_renew_once(x, id);
        return;
    }
    struct cofre_keeper *k = cofre_keeper_new(
        x->client, id, 0, lease_on_renewal, lease_on_expiry, &r);
    cofre_run(x->client);
    cofre_keeper_free(k);
    printf("lease %016" PRIx64 " expired or revoked.\n", (uint64_t)id);
    if (!r.is_renewed && !cli_emulates_etcd(x)) {
        cli_quit(CLI_EXIT_ERROR); /* there was no such lease */
    }
}

static const struct pflag time_to_live_flags[] = {
    {"keys", PFLAG_BOOL, "false", "get the keys attached to the lease"},
    {NULL}};
static const struct pflag keep_alive_flags[] = {
    {"once", PFLAG_BOOL, "false", "renew the lease once and exit"}, {NULL}};

static const struct pflag list_own_flags[] = {
    {"keys", PFLAG_BOOL, "false",
     "also print the TTL and the keys of each lease"},
    {NULL}};

static const struct cli_command lease_list = {
    .name = "list",
    .summary = "Lists all leases",
    .own_flags = list_own_flags,
    .parent = &cli_lease,
    .run = lease_run_list,
};

const struct cli_command cli_lease = {
    .name = "lease",
    .summary = "Commands for leases",
    .group = "Key-value commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(&cli_lease, "grant", "<ttl>", "Creates a lease", NULL,
                    lease_run_grant),
        CLI_COMMAND(&cli_lease, "revoke", "<leaseID>",
                    "Revokes a lease and deletes its keys", NULL,
                    lease_run_revoke),
        CLI_COMMAND(&cli_lease, "timetolive", "<leaseID> [options]",
                    "Shows the remaining TTL of a lease", time_to_live_flags,
                    run_time_to_live),
        &lease_list,
        CLI_COMMAND(&cli_lease, "keep-alive", "[options] <leaseID>",
                    "Keeps a lease alive by renewing it periodically",
                    keep_alive_flags, run_keep_alive),
        NULL}};
