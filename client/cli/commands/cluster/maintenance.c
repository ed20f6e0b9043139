/* alarm, defrag, move-leader, downgrade. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/core/members.h"
#include "cli/core/progress.h"

enum { ALL_BUT_TABLE = CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_PROTOBUF };

static const char *maintenance_alarm_name(Pb__AlarmType type)
{
    const ProtobufCEnumValue *v = protobuf_c_enum_descriptor_get_value(
        &pb__alarm_type__descriptor, (int)type);
    return v ? v->name : "UNKNOWN";
}

static void print_alarms(struct cli *x, const Pb__AlarmResponse *m)
{
    if (cli_print_raw(x, &m->base)) {
        return;
    }
    if (x->format == CLI_FIELDS) {
        cli_fields_header(x, m->header);
    }
    for (size_t i = 0; i < m->n_alarms; i++) {
        const Pb__AlarmMember *alarm = m->alarms[i];
        if (x->format == CLI_FIELDS) {
            cli_field_u64("MemberID", alarm->memberid);
            printf("\"AlarmType\" : %s\n\n",
                   maintenance_alarm_name(alarm->alarm));
        } else {
            printf("memberID:%" PRIu64 " alarm:%s\n", alarm->memberid,
                   maintenance_alarm_name(alarm->alarm));
        }
    }
}

static struct cofre_reply *call_alarm(struct cli *x, int action,
                                      const Pb__AlarmMember *of)
{
    Pb__AlarmRequest request = PB__ALARM_REQUEST__INIT;
    request.action = (Pb__AlarmRequest__AlarmAction)action;
    if (of) {
        request.memberid = of->memberid;
        request.alarm = of->alarm;
    }
    return cli_call(x, &request.base, NULL);
}

static void run_alarm_list(struct cli *x, int argc, char **argv)
{
    if (argc > 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "alarm list command accepts no arguments");
    }
    cli_begin(x, ALL_BUT_TABLE);
    cli_connect(x, true);
    struct cofre_reply *reply =
        call_alarm(x, PB__ALARM_REQUEST__ALARM_ACTION__GET, NULL);
    print_alarms(x, CLI_MESSAGE(Pb__AlarmResponse, reply));
    cofre_reply_free(reply);
}

/* Deactivates each active alarm with a call of its own. The printed response
 * combines theirs and therefore has no header, as in etcdctl. */
static void run_alarm_disarm(struct cli *x, int argc, char **argv)
{
    Pb__AlarmResponse all = PB__ALARM_RESPONSE__INIT;
    if (argc > 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "alarm disarm command accepts no arguments");
    }
    cli_begin(x, ALL_BUT_TABLE);
    cli_connect(x, true);
    struct cofre_reply *raised =
        call_alarm(x, PB__ALARM_REQUEST__ALARM_ACTION__GET, NULL);
    const Pb__AlarmResponse *m = CLI_MESSAGE(Pb__AlarmResponse, raised);
    for (size_t i = 0; i < m->n_alarms; i++) {
        struct cofre_reply *reply = call_alarm(
            x, PB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE, m->alarms[i]);
        const Pb__AlarmResponse *gone = CLI_MESSAGE(Pb__AlarmResponse, reply);
        all.alarms =
            mem_realloc(all.alarms, (all.n_alarms + gone->n_alarms + 1) *
                                        sizeof *all.alarms);
        for (size_t k = 0; k < gone->n_alarms; k++) {
            Pb__AlarmMember *copy =
                arena_dup(&x->flags.arena, gone->alarms[k], sizeof *copy);
            all.alarms[all.n_alarms++] = copy;
        }
        cofre_reply_free(reply);
    }
    print_alarms(x, &all);
    free(all.alarms);
    cofre_reply_free(raised);
}

static bool defrag_one(struct cli *x, const char *endpoint)
{
    Pb__DefragmentRequest request = PB__DEFRAGMENT_REQUEST__INIT;
    struct buf took = BUF_INIT(64);
    struct cofre *c = cli_open_one(x, endpoint);
    uint64_t start = clock_now_ns();
    cli_progress_begin(
        x, arena_printf(&x->flags.arena, "defragmenting %s", endpoint), 0);
    int code = cli_try_call(c, &request.base, NULL);
    cli_progress_end();
    text_duration(&took, (int64_t)(clock_now_ns() - start));
    if (code == COFRE_OK) {
        printf("Finished defragmenting etcd member[%s]. took %.*s\n", endpoint,
               (int)took.size, (char *)took.data);
        fflush(stdout);
    } else {
        fprintf(stderr,
                "Failed to defragment etcd member[%s]. took %.*s. (%s)\n",
                endpoint, (int)took.size, (char *)took.data,
                cli_error_text(c, &x->flags.arena));
    }
    buf_release(&took);
    cofre_close(c);
    return code == COFRE_OK;
}

/* Moves the leader's endpoints to the end of the list, so that a problem with
 * defragmentation shows on a follower first. Keeps the order of the others. */
static void put_leader_last(struct cli *x, char **endpoints, size_t count)
{
    char **others = arena_alloc(&x->flags.arena, (count + 1) * sizeof *others);
    size_t other_count = 0, leader_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct cofre_status s;
        struct cofre *c = cli_open_one(x, endpoints[i]);
        cofre_set_failed(c, NULL, NULL);
        bool leads = cofre_status(c, &s) == COFRE_OK && s.leader != 0 &&
                     s.leader == s.member_id;
        cofre_close(c);
        if (leads) {
            endpoints[leader_count++] = endpoints[i];
        } else {
            others[other_count++] = endpoints[i];
        }
    }
    memmove(endpoints + other_count, endpoints,
            leader_count * sizeof *endpoints);
    memcpy(endpoints, others, other_count * sizeof *endpoints);
}

void cli_run_defrag(struct cli *x, int argc, char **argv)
{
    size_t count = 0;
    bool ok = true;
    if (pflag_text(&x->flags, "data-dir")[0] == '\0' &&
        pflag_given(&x->flags, "data-dir") && !cli_emulates_etcd(x)) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--data-dir must not be empty");
    }
    if (pflag_text(&x->flags, "data-dir")[0]) {
        cli_defrag_offline(
            x, (uint64_t)pflag_int(&x->flags, "command-timeout") / 1000000);
        return;
    }
    cli_begin(x, CLI_TEXT_ONLY);
    char **endpoints = cli_chosen_endpoints(x, &count);
    if (pflag_bool(&x->flags, "cluster")) {
        put_leader_last(x, endpoints, count);
    }
    for (size_t i = 0; i < count; i++) {
        ok &= defrag_one(x, endpoints[i]);
    }
    if (!ok) {
        cli_quit(CLI_EXIT_ERROR);
    }
}

/* Returns the leader's endpoint, or NULL if it is not among the endpoints. Sets
 * *ret_id to the leader that they have named. Only etcdctl needs all of them to
 * respond. */
static const char *find_leader(struct cli *x, uint64_t *ret_id)
{
    size_t count = 0;
    char **endpoints = cli_endpoints(x, &count);
    for (size_t i = 0; i < count; i++) {
        struct cofre_status s = {0};
        struct cofre *c = cli_open_one(x, endpoints[i]);
        if (!cli_emulates_etcd(x)) {
            cofre_fail_when_refused(c);
        }
        if (cofre_status(c, &s) != COFRE_OK && cli_emulates_etcd(x)) {
            cli_exit(CLI_EXIT_ERROR, "%s", cli_error_text(c, &x->flags.arena));
        }
        cofre_close(c);
        *ret_id = s.leader ? s.leader : *ret_id;
        if (s.leader == s.member_id && s.leader != 0) {
            return endpoints[i];
        }
    }
    return NULL;
}

_Noreturn static void maintenance_refuse_followers(struct cli *x)
{
    size_t count = 0;
    char **endpoints = cli_endpoints(x, &count);
    struct buf list = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < count; i++) {
        buf_printf(&list, "%s%s", i > 0 ? " " : "", endpoints[i]);
    }
    cli_exit(CLI_EXIT_BAD_ARGS, "no leader endpoint given at [%s]",
             buf_text(&list));
}

/* A name such as "a" is a hexadecimal number too, so names come first. `all`
 * NULL: only an ID is accepted. */
static uint64_t maintenance_member_id(struct cli *x,
                                      const struct cli_member *all,
                                      size_t count, const char *word)
{
    int64_t id = 0;
    for (size_t i = 0; word[0] && i < count; i++) {
        if (strcmp(all[i].name, word) == 0) {
            return all[i].id;
        }
    }
    const char *error =
        pflag_parse_number(&x->flags.arena, word, 16, false, &id);
    if (error && all) {
        cli_exit(CLI_EXIT_BAD_ARGS, "no member has the name or ID \"%s\"",
                 word);
    }
    if (error) {
        cli_exit(CLI_EXIT_BAD_ARGS, "%s", error);
    }
    return (uint64_t)id;
}

void cli_run_move_leader(struct cli *x, int argc, char **argv)
{
    Pb__MoveLeaderRequest request = PB__MOVE_LEADER_REQUEST__INIT;
    uint64_t leader = 0;
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "move-leader command needs 1 argument");
    }
    cli_begin(x, ALL_BUT_TABLE);
    const struct cli_member *all = NULL;
    size_t count = 0;
    if (!cli_emulates_etcd(x)) {
        cli_connect(x, true);
        all = cli_members(x, true, &count);
    }
    request.targetid = maintenance_member_id(x, all, count, argv[0]);
    const char *endpoint = find_leader(x, &leader);
    for (size_t i = 0; !endpoint && i < count; i++) {
        if (all[i].id == leader && all[i].endpoint_count) {
            endpoint = all[i].endpoints[0];
        }
    }
    if (leader == 0 && all) {
        cli_exit(CLI_EXIT_ERROR, "the cluster has no leader; run `cofrectl "
                                 "endpoint health --cluster` to find out why");
    }
    if (endpoint == NULL) {
        maintenance_refuse_followers(x);
    }
    cofre_close(x->client);
    x->client = cli_open_one(x, endpoint);
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    if (!cli_print_raw(x, cofre_reply_message(reply))) {
        printf("Leadership transferred from %" PRIx64 " to %" PRIx64 "\n",
               leader, request.targetid);
    }
    cofre_reply_free(reply);
}

static void maintenance_downgrade(struct cli *x, int argc, char **argv,
                                  int action, const char *word)
{
    Pb__DowngradeRequest request = PB__DOWNGRADE_REQUEST__INIT;
    request.action = (Pb__DowngradeRequest__DowngradeAction)action;
    bool needs_version =
        action != (int)PB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL;
    if (needs_version && argc < 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "TARGET_VERSION not provided");
    }
    if (needs_version && argc > 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "too many arguments");
    }
    if (needs_version) {
        request.version = argv[0];
    }
    cli_begin(x, CLI_SIMPLE | CLI_JSON | CLI_PROTOBUF);
    struct cofre_reply *reply = cli_call_and_print(x, &request.base);
    if (x->format == CLI_SIMPLE) {
        printf("Downgrade %s success, cluster version %s\n", word,
               CLI_MESSAGE(Pb__DowngradeResponse, reply)->version);
    }
    cofre_reply_free(reply);
}

static void run_validate(struct cli *x, int argc, char **argv)
{
    maintenance_downgrade(x, argc, argv,
                          PB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE,
                          "validate");
}

static void maintenance_run_enable(struct cli *x, int argc, char **argv)
{
    maintenance_downgrade(x, argc, argv,
                          PB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__ENABLE,
                          "enable");
}

static void run_cancel(struct cli *x, int argc, char **argv)
{
    maintenance_downgrade(x, argc, argv,
                          PB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL,
                          "cancel");
}

const struct cli_command cli_alarm = {
    .name = "alarm",
    .summary = "Commands for alarms",
    .group = "Cluster maintenance commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(&cli_alarm, "disarm", NULL, "Disarms all alarms", NULL,
                    run_alarm_disarm),
        CLI_COMMAND(&cli_alarm, "list", NULL, "Lists all alarms", NULL,
                    run_alarm_list),
        NULL}};

const struct cli_command cli_downgrade = {
    .name = "downgrade",
    .summary = "Commands for downgrading to an older version",
    .group = "Cluster maintenance commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(&cli_downgrade, "validate", "<TARGET_VERSION>",
                    "Checks whether the cluster can be downgraded to a version",
                    NULL, run_validate),
        CLI_COMMAND(&cli_downgrade, "enable", "<TARGET_VERSION>",
                    "Starts a downgrade to a version", NULL,
                    maintenance_run_enable),
        CLI_COMMAND(&cli_downgrade, "cancel", NULL,
                    "Cancels the current downgrade", NULL, run_cancel),
        NULL}};
