/*
 * Generates values from the objects of a real API server, which objects/make.py
 * has saved as a RangeResponse. OBJECTS in the environment names that file,
 * unpacked.
 *
 * Each value is one of these objects with other names, IDs, addresses and
 * times. Replicas get different ones too, so the values compress no better than
 * real ones.
 */
#include <ctype.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/endian.h"
#include "base/file.h"
#include "base/rng.h"
#include "kubernetes.h"

enum {
    SIZE_AT = 8, /* the time of sending and the size replace the first bytes */
    HEAD_SIZE = 12,
    TIME_SIZE = 8, /* a metav1.Time: seconds of 5 bytes, and no nanoseconds */
};

const char *const kube_prefixes[KUBE_ALL_KINDS] = {
    [KUBE_LEASE] = "/registry/leases/",
    [KUBE_NODE] = "/registry/minions/",
    [KUBE_POD] = "/registry/pods/",
    [KUBE_EVENT] = "/registry/events/",
    [KUBE_DEPLOYMENT] = "/registry/deployments/",
    [KUBE_CONFIG_MAP] = "/registry/configmaps/",
    [KUBE_SECRET] = "/registry/secrets/",
    [KUBE_CUSTOM] = "/registry/example.org/",
};

static struct {
    struct slice *values;
    size_t count, capacity;
} templates[KUBE_ALL_KINDS];

static void read_templates(void)
{
    static struct buf file = BUF_INIT(64 << 20);
    const char *path = getenv("OBJECTS");
    if (path == NULL || file_read(path, &file) != 0) {
        bench_fail("OBJECTS must name the unpacked objects/objects.pb.xz");
    }
    struct proto_field f;
    for (struct slice rest = buf_slice(&file); proto_next(&rest, &f) > 0;) {
        for (int kind = 0; f.number == 2 && kind < KUBE_ALL_KINDS; kind++) {
            if (slice_starts(kube_field(f.bytes, 1),
                             slice_str(kube_prefixes[kind]))) {
                ARRAY_RESERVE(templates[kind].values, templates[kind].capacity,
                              templates[kind].count + 1, 16);
                templates[kind].values[templates[kind].count++] =
                    kube_field(f.bytes, 5);
            }
        }
    }
}

/* Replaces each character by a random one of its class. A word that occurs
 * twice in an object gets the same replacement. */
static void vary_word(uint8_t *word, size_t size, uint64_t seed)
{
    struct rng rng = {seed};
    for (size_t i = 0; i < size; i++) {
        rng.state = rng.state * 31 + word[i];
    }
    for (size_t i = 0; i < size; i++) {
        uint64_t r = rng_next(&rng);
        word[i] = (uint8_t)(isupper(word[i]) ? 'A' + r % 26
                            : isxdigit(word[i])
                                ? (uint64_t) "0123456789abcdef"[r % 16]
                                : 'a' + r % 26);
    }
}

/* Words with a digit and at least four characters are names, IDs and keys. */
static void vary(uint8_t *data, size_t size, uint64_t seed, struct rng *times)
{
    for (size_t at = 0, end; at < size; at = end + 1) {
        bool has_digit = false;
        for (end = at; end < size && isalnum(data[end]); end++) {
            has_digit |= isdigit(data[end]) != 0;
        }
        if (has_digit && end - at >= 4) {
            vary_word(data + at, end - at, seed);
        }
        if (end + TIME_SIZE <= size && data[end] == 0x08 &&
            data[end + 1] >= 0x80 &&
            memcmp(data + end + 5, "\x06\x10", 3) == 0) {
            put_le16(data + end + 1, (uint16_t)(rng_next(times) | 0x8080));
        }
    }
}

ProtobufCBinaryData kube_value(enum kube_kind kind, const char *key,
                               uint64_t now_ns)
{
    static struct buf value = BUF_INIT(2 << 20);
    static struct rng times;
    if (templates[KUBE_POD].count == 0) {
        read_templates();
    }
    if (templates[kind].count == 0) {
        bench_fail("OBJECTS has nothing under %s", kube_prefixes[kind]);
    }
    struct rng object = {0};
    for (; *key; key++) {
        object.state = object.state * 131 + (uint8_t)*key;
    }
    value.size = 0;
    buf_append_slice(
        &value,
        templates[kind].values[rng_below(&object, templates[kind].count)]);
    vary(value.data, value.size, rng_next(&object), &times);
    put_le64(value.data, now_ns);
    put_le32(value.data + SIZE_AT, (uint32_t)value.size);
    return (ProtobufCBinaryData){value.size, value.data};
}

bool kube_is_whole(struct slice value)
{
    return value.size >= HEAD_SIZE &&
           get_le32(value.data + SIZE_AT) == value.size;
}

uint64_t kube_sent_ns(struct slice value)
{
    if (!kube_is_whole(value)) {
        bench_fail("a value of %zu bytes", value.size);
    }
    return get_le64(value.data);
}
