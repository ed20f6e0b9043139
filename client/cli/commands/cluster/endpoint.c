/* endpoint status and hashkv: each endpoint is called by its own client. */
#include "endpoint.h"

#include <inttypes.h>

#include "base/text.h"

const struct pflag cli_cluster_flag[] = {
    {"cluster", PFLAG_BOOL, "false",
     "use all endpoints from the cluster's member list"},
    {NULL}};
static const struct pflag hashkv_flags[] = {
    {"cluster", PFLAG_BOOL, "false",
     "use all endpoints from the cluster's member list"},
    {"rev", PFLAG_INT, "0", "highest revision to hash (0: all)"},
    {NULL}};

void endpoint_call_all(struct cli *x, const char *what,
                       const ProtobufCMessage *request, struct answers *ret)
{
    size_t count = 0;
    char **endpoints = cli_chosen_endpoints(x, &count);
    struct arena *a = &x->flags.arena;
    *ret = (struct answers){
        .endpoints = arena_alloc(a, (count + 1) * sizeof *ret->endpoints),
        .replies = arena_alloc(a, (count + 1) * sizeof *ret->replies),
        .findings = arena_alloc(a, (count + 1) * sizeof *ret->findings),
    };
    bool wants_findings =
        request->descriptor == &pb__status_request__descriptor &&
        !cli_emulates_etcd(x);
    for (size_t i = 0; i < count; i++) {
        struct cofre *c = cli_open_one(x, endpoints[i]);
        struct cofre_reply *reply = NULL;
        if (cli_try_call(c, request, &reply) == COFRE_OK) {
            ret->findings[ret->count] = NULL;
            if (wants_findings) {
                cli_findings_call(c, true, &ret->findings[ret->count]);
            }
            ret->endpoints[ret->count] = endpoints[i];
            ret->replies[ret->count++] = reply;
        } else {
            ret->error = arena_strdup(a, cli_error_text(c, a));
            fprintf(stderr, "Failed to get the %s of endpoint %s (%s)\n", what,
                    endpoints[i], ret->error);
        }
        cofre_close(c);
    }
}

void answers_free(struct answers *answers)
{
    for (size_t i = 0; i < answers->count; i++) {
        cofre_reply_free(answers->replies[i]);
        cofre_reply_free(answers->findings[i]);
    }
}

void answers_json(const struct answers *all, const char *name)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    buf_append_str(&out, all->count ? "[" : "null");
    for (size_t i = 0; i < all->count; i++) {
        buf_append_str(&out, i > 0 ? ",{\"Endpoint\":" : "{\"Endpoint\":");
        cli_json_string(&out, slice_str(all->endpoints[i]));
        buf_printf(&out, ",\"%s\":", name);
        cli_json_message(&out, cofre_reply_message(all->replies[i]), false);
        if (all->findings[i]) {
            const Pbf__ListResponse *list =
                CLI_MESSAGE(Pbf__ListResponse, all->findings[i]);
            buf_append_str(&out, ",\"Cofre\":{\"version\":");
            cli_json_string(&out, slice_str(list->version));
            buf_append_str(&out, ",\"commit\":");
            cli_json_string(&out, slice_str(list->commit));
            cli_findings_json(&out, list);
            buf_append_byte(&out, '}');
        }
        buf_append_byte(&out, '}');
    }
    buf_append_str(&out, all->count ? "]\n" : "\n");
    cli_print_buf(&out);
}

static char *human_bytes(struct arena *a, int64_t size)
{
    struct buf text = BUF_INIT(64);
    text_bytes(&text, (uint64_t)size);
    char *kept = arena_printf(a, "%.*s", (int)text.size, (char *)text.data);
    buf_release(&text);
    return kept;
}

static char *join_errors(struct arena *a, const Pb__StatusResponse *m,
                         const char *between)
{
    char *text = arena_strdup(a, "");
    for (size_t i = 0; i < m->n_errors; i++) {
        text = arena_printf(a, "%s%s%s", text, i ? between : "", m->errors[i]);
    }
    return text;
}

static const char *endpoint_word(bool v)
{
    return v ? "true" : "false";
}

enum { STATUS_COLUMNS = 16 }; /* those of etcdctl */

static void status_row(struct arena *a, const char *endpoint,
                       const Pb__StatusResponse *m,
                       const char *row[STATUS_COLUMNS])
{
    uint64_t id = m->header ? m->header->member_id : 0;
    int free_percent = m->dbsize > 0
                           ? (int)((double)(m->dbsize - m->dbsizeinuse) /
                                   (double)m->dbsize * 100)
                           : 0;
    row[0] = endpoint;
    row[1] = arena_printf(a, "%" PRIx64, id);
    row[2] = m->version;
    row[3] = m->storageversion;
    row[4] = human_bytes(a, m->dbsize);
    row[5] = human_bytes(a, m->dbsizeinuse);
    row[6] = arena_printf(a, "%d%%", free_percent);
    row[7] = human_bytes(a, m->dbsizequota);
    row[8] = endpoint_word(m->leader == id);
    row[9] = endpoint_word(m->islearner);
    row[10] = arena_printf(a, "%" PRIu64, m->raftterm);
    row[11] = arena_printf(a, "%" PRIu64, m->raftindex);
    row[12] = arena_printf(a, "%" PRIu64, m->raftappliedindex);
    row[13] = join_errors(a, m, ", ");
    row[14] = m->downgradeinfo ? m->downgradeinfo->targetversion : "";
    row[15] = endpoint_word(m->downgradeinfo && m->downgradeinfo->enabled);
}

void endpoint_print_rows(struct cli *x, const char *const *cells,
                         size_t columns, size_t rows)
{
    if (x->format == CLI_TABLE) {
        struct buf out = BUF_INIT(SIZE_MAX);
        cli_table(&out, cells, columns, rows);
        cli_print_buf(&out);
        return;
    }
    for (size_t i = columns; i < columns * rows; i++) {
        printf("%s%s", cells[i], i % columns + 1 < columns ? ", " : "\n");
    }
}

static void status_rows(struct cli *x, const struct answers *all)
{
    static const char *const heading[STATUS_COLUMNS] = {
        "ENDPOINT",
        "ID",
        "VERSION",
        "STORAGE VERSION",
        "DB SIZE",
        "IN USE",
        "PERCENTAGE NOT IN USE",
        "QUOTA",
        "IS LEADER",
        "IS LEARNER",
        "RAFT TERM",
        "RAFT INDEX",
        "RAFT APPLIED INDEX",
        "ERRORS",
        "DOWNGRADE TARGET VERSION",
        "DOWNGRADE ENABLED"};
    struct arena *a = &x->flags.arena;
    bool has_cofre = false;
    for (size_t i = 0; i < all->count; i++) {
        has_cofre |= all->findings[i] != NULL;
    }
    size_t columns = STATUS_COLUMNS + has_cofre;
    const char **cells =
        arena_alloc(a, (all->count + 1) * columns * sizeof *cells);
    memcpy(cells, heading, sizeof heading);
    for (size_t i = 0; i < all->count; i++) {
        const char **row = cells + (i + 1) * columns;
        status_row(a, all->endpoints[i],
                   CLI_MESSAGE(Pb__StatusResponse, all->replies[i]), row);
        if (has_cofre) {
            const Pbf__ListResponse *v =
                all->findings[i]
                    ? CLI_MESSAGE(Pbf__ListResponse, all->findings[i])
                    : NULL;
            cells[STATUS_COLUMNS] = "COFRE";
            row[STATUS_COLUMNS] =
                v ? arena_printf(a, "%s %s", v->version, v->commit) : "";
        }
    }
    endpoint_print_rows(x, cells, columns, all->count + 1);
}

static void status_fields(struct cli *x, const char *endpoint,
                          const Pb__StatusResponse *m)
{
    const Pb__DowngradeInfo *d = m->downgradeinfo;
    cli_fields_header(x, m->header);
    cli_field_quoted("Version", slice_str(m->version));
    cli_field_quoted("StorageVersion", slice_str(m->storageversion));
    cli_field_i64("DBSize", m->dbsize);
    cli_field_i64("DBSizeInUse", m->dbsizeinuse);
    cli_field_i64("DBSizeQuota", m->dbsizequota);
    cli_field_u64("Leader", m->leader);
    cli_field_bool("IsLearner", m->islearner);
    cli_field_u64("RaftIndex", m->raftindex);
    cli_field_u64("RaftAppliedIndex", m->raftappliedindex);
    printf("\"Errors\" : [%s]\n", join_errors(&x->flags.arena, m, " "));
    cli_field_quoted("Endpoint", slice_str(endpoint));
    cli_field_quoted("DowngradeTargetVersion",
                     slice_str(d ? d->targetversion : ""));
    cli_field_bool("DowngradeEnabled", d && d->enabled);
    putchar('\n');
}

static void endpoint_run_status(struct cli *x, int argc, char **argv)
{
    struct answers all;
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    cli_begin(x, CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_TABLE);
    endpoint_call_all(x, "status", &request.base, &all);
    if (x->format == CLI_JSON) {
        answers_json(&all, "Status");
    } else if (x->format == CLI_FIELDS) {
        for (size_t i = 0; i < all.count; i++) {
            status_fields(x, all.endpoints[i],
                          CLI_MESSAGE(Pb__StatusResponse, all.replies[i]));
        }
    } else {
        status_rows(x, &all);
    }
    answers_free(&all);
    if (all.error) {
        cli_quit(CLI_EXIT_ERROR);
    }
}

static void hash_rows(struct cli *x, const struct answers *all)
{
    enum { COLUMNS = 3 };
    static const char *const heading[COLUMNS] = {"ENDPOINT", "HASH",
                                                 "HASH REVISION"};
    struct arena *a = &x->flags.arena;
    const char **cells =
        arena_alloc(a, (all->count + 1) * COLUMNS * sizeof *cells);
    memcpy(cells, heading, sizeof heading);
    for (size_t i = 0; i < all->count; i++) {
        const char **row = cells + (i + 1) * COLUMNS;
        const Pb__HashKVResponse *m =
            CLI_MESSAGE(Pb__HashKVResponse, all->replies[i]);
        row[0] = all->endpoints[i];
        row[1] = arena_printf(a, "%u", m->hash);
        row[2] = arena_printf(a, "%" PRId64, m->hash_revision);
    }
    endpoint_print_rows(x, cells, COLUMNS, all->count + 1);
}

static void endpoint_run_hashkv(struct cli *x, int argc, char **argv)
{
    struct answers all;
    Pb__HashKVRequest request = PB__HASH_KVREQUEST__INIT;
    request.revision = pflag_int(&x->flags, "rev");
    cli_begin(x, CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_TABLE);
    endpoint_call_all(x, "hash", &request.base, &all);
    if (x->format == CLI_JSON) {
        answers_json(&all, "HashKV");
    } else if (x->format == CLI_FIELDS) {
        for (size_t i = 0; i < all.count; i++) {
            const Pb__HashKVResponse *m =
                CLI_MESSAGE(Pb__HashKVResponse, all.replies[i]);
            cli_fields_header(x, m->header);
            cli_field_quoted("Endpoint", slice_str(all.endpoints[i]));
            cli_field_u64("Hash", m->hash);
            cli_field_i64("HashRevision", m->hash_revision);
            putchar('\n');
        }
    } else {
        hash_rows(x, &all);
    }
    answers_free(&all);
    if (all.error) {
        cli_exit(CLI_EXIT_ERROR, "%s", all.error);
    }
}

const struct cli_command cli_endpoint = {
    .name = "endpoint",
    .summary = "Commands for endpoints",
    .group = "Cluster maintenance commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(&cli_endpoint, "health", NULL,
                    "Checks the health of the endpoints", cli_cluster_flag,
                    cli_endpoint_health),
        CLI_COMMAND(&cli_endpoint, "status", NULL,
                    "Prints the status of the endpoints", cli_cluster_flag,
                    endpoint_run_status),
        CLI_COMMAND(&cli_endpoint, "hashkv", NULL,
                    "Prints the hash of the endpoints' key-value history",
                    hashkv_flags, endpoint_run_hashkv),
        &cli_endpoint_log, &cli_endpoint_connections, &cli_endpoint_log_level,
        NULL}};
