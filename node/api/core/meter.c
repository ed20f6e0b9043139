/* Measures the time that the loop works for a call. */
#include "internal.h"

static uint64_t api_meter_now_ns(const struct api *a)
{
    return a->config.loop ? loop_now_ns(a->config.loop) : 0;
}

bool api_meter_begin(struct api *a, struct grpc_call *call)
{
    struct api_meter *m = grpc_call_meter(call);
    if (m == NULL || a->metered) {
        return false;
    }
    a->metered = m;
    a->metered_ns = api_meter_now_ns(a);
    return true;
}

void api_meter_end(struct api *a, bool has_begun)
{
    /* The end of the call has already stopped the measurement. */
    if (has_begun && a->metered) {
        a->metered->busy_ns += api_meter_now_ns(a) - a->metered_ns;
        a->metered = NULL;
    }
}
