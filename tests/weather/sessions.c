/* Clients with leases: some attach keys to them, others take a lock with them.
 */
#include "client.h"
#include "proto/lock.pb-c.h"

enum { TTL_S = 5, SHORT_TTL_S = 2, HOLD_MS = 300 };

static void renew(struct client *k, int64_t lease, uint32_t key, uint64_t value)
{
    struct call call = {
        .kind = CALL_RENEW, .key = key, .value = value, .start_us = now_us()};
    int64_t ttl_s = 0;
    int code = cofre_lease_keep_alive(k->c, lease, &ttl_s);
    k->failures += code != COFRE_OK;
    if (code == COFRE_OK && ttl_s > 0) {
        call.ttl_us = (uint64_t)ttl_s * 1000000;
        call.end_us = now_us();
        calls_add(&k->calls, call);
    }
}

/* Each lease has a key, is renewed for a while and then expires. */
void *lessee(void *ctx)
{
    struct client *k = ctx;
    static _Atomic uint32_t next = KEYS;
    for (uint32_t key = next++; key < LAST && !is_over(); key = next++) {
        int64_t lease = 0;
        if (cofre_lease_grant(k->c, SHORT_TTL_S, 0, &lease, NULL) != COFRE_OK ||
            !write_key(k, key, lease)) {
            k->failures++;
            nap(100);
            continue;
        }
        for (uint64_t n = rng_below(&k->rng, 8); n > 0; n--) {
            nap(rng_below(&k->rng, 1000));
            renew(k, lease, key, k->writes);
        }
    }
    return NULL;
}

/* ---- the lock ---- */

static bool lock(struct client *k, int64_t lease, struct cofre_reply **ret)
{
    Pbl__LockRequest ask = PBL__LOCK_REQUEST__INIT;
    ask.name = (ProtobufCBinaryData){4, (uint8_t *)"lock"};
    ask.lease = lease;
    return cofre_call(k->c, "/v3lockpb.Lock/Lock", &ask.base,
                      &pbl__lock_response__descriptor, ret) == COFRE_OK;
}

static void unlock(struct client *k, const struct cofre_reply *locked)
{
    Pbl__UnlockRequest ask = PBL__UNLOCK_REQUEST__INIT;
    ask.key = ((const Pbl__LockResponse *)cofre_reply_message(locked))->key;
    k->failures +=
        cofre_call(k->c, "/v3lockpb.Lock/Unlock", &ask.base,
                   &pbl__unlock_response__descriptor, NULL) != COFRE_OK;
}

/* Takes the lock for a while. The recorded time ends before the lease can. */
static void hold(struct client *k, int64_t lease, uint64_t until_us)
{
    struct cofre_reply *r = NULL;
    if (!lock(k, lease, &r)) {
        k->failures++;
        return;
    }
    struct call call = {.kind = CALL_LOCK, .start_us = now_us()};
    nap(rng_below(&k->rng, HOLD_MS));
    call.end_us = now_us();
    if (rng_below(&k->rng, 4)) {
        unlock(k, r);
    }
    cofre_reply_free(r);
    call.end_us = call.end_us < until_us ? call.end_us : until_us;
    if (call.start_us < call.end_us) {
        calls_add(&k->calls, call);
    }
}

void *locker(void *ctx)
{
    struct client *k = ctx;
    while (!is_over()) {
        int64_t lease = 0;
        const uint64_t granted_us = now_us();
        if (cofre_lease_grant(k->c, TTL_S, 0, &lease, NULL) != COFRE_OK) {
            k->failures++;
            nap(100);
            continue;
        }
        hold(k, lease, granted_us + TTL_S * 1000000ULL);
        k->failures += cofre_lease_revoke(k->c, lease) != COFRE_OK;
    }
    return NULL;
}
