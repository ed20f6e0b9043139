#include "lib/frames.h"

#include "fuzz.h"

enum { LENGTH_MAX = 1 << 14, TYPE_AT = 3, TYPE_GOAWAY = 7 };

static size_t length_at(const uint8_t *p)
{
    return (size_t)p[0] << 16 | (size_t)p[1] << 8 | p[2];
}

void frames_check(struct slice bytes)
{
    while (bytes.size) {
        CHECK(bytes.size >= FRAMES_HEAD_SIZE);
        size_t length = length_at(bytes.data);
        CHECK(length <= LENGTH_MAX);
        CHECK(length <= bytes.size - FRAMES_HEAD_SIZE);
        bytes = slice_from(bytes, FRAMES_HEAD_SIZE + length);
    }
}

struct slice frames_to_goaway(struct slice bytes)
{
    struct slice rest = bytes;
    while (rest.size >= FRAMES_HEAD_SIZE) {
        bool is_last = rest.data[TYPE_AT] == TYPE_GOAWAY;
        size_t size = FRAMES_HEAD_SIZE + length_at(rest.data);
        rest = slice_from(rest, size < rest.size ? size : rest.size);
        if (is_last) {
            return slice_of(bytes.data, bytes.size - rest.size);
        }
    }
    return bytes;
}

void frames_repair(uint8_t *data, size_t size)
{
    while (size >= FRAMES_HEAD_SIZE) {
        size_t length = length_at(data), rest = size - FRAMES_HEAD_SIZE;
        if (length > rest) {
            length = rest;
            data[0] = (uint8_t)(length >> 16);
            data[1] = (uint8_t)(length >> 8);
            data[2] = (uint8_t)length;
        }
        data += FRAMES_HEAD_SIZE + length;
        size -= FRAMES_HEAD_SIZE + length;
    }
}
