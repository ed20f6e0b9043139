/* Enabling authentication at the start, while other members do the same. */
#include "../test.h"

#include <stdlib.h>

#include "authfile/authfile.h"
#include "server/member/node.h"
#include "server/start/initial_auth.h"

static struct replica_read *pending;
static bool is_required;
static uint64_t enable_count;

void __wrap_replica_read(struct replica *r, struct replica_read *rd);
void __wrap_replica_read(struct replica *r, struct replica_read *rd)
{
    pending = rd;
}

bool __wrap_replica_has_leader(const struct replica *r);
bool __wrap_replica_has_leader(const struct replica *r)
{
    return true;
}

struct auth *__wrap_apply_auth(struct apply *a);
struct auth *__wrap_apply_auth(struct apply *a)
{
    return NULL;
}

bool __wrap_auth_is_on(const struct auth *a);
bool __wrap_auth_is_on(const struct auth *a)
{
    return false;
}

uint64_t __wrap_auth_enable_count(const struct auth *a);
uint64_t __wrap_auth_enable_count(const struct auth *a)
{
    return enable_count;
}

void __wrap_api_require_auth(struct api *a, bool required);
void __wrap_api_require_auth(struct api *a, bool required)
{
    is_required = required;
}

void __wrap_authfile_list(void);
void __wrap_authfile_list(void)
{
    fail_msg("the member plans to set the passwords again");
}

static void a_waiting_member_notices_that_another_was_faster(void **state)
{
    static struct config config = {.auth_file = "", .bcrypt_cost = 4};
    static struct node node = {.config = &config, .has_joined = true};
    setenv("COFRE_ROOT_PASSWORD", "old", 1);
    assert_int_equal(node_initial_auth_load(&node), 0);
    node_initial_auth_step(&node);
    assert_true(is_required);
    enable_count++; /* replayed */
    pending->done(pending, 0);
    node_initial_auth_step(&node);
    assert_non_null(node.initial_auth);
    enable_count++;
    pending->done(pending, 0);
    node_initial_auth_step(&node);
    assert_null(node.initial_auth);
    assert_false(is_required);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_waiting_member_notices_that_another_was_faster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
