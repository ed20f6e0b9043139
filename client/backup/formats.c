#include "formats.h"

static bool formats_has(struct slice head, size_t at, const char *magic)
{
    return head.size > at &&
           slice_starts(slice_from(head, at), slice_str(magic));
}

bool formats_is_zstd(struct slice head)
{
    /* pzstd begins with a skippable frame: RFC 8878, section 3.1.2. */
    return formats_has(head, 0, "\x28\xb5\x2f\xfd") ||
           (formats_has(head, 1, "\x2a\x4d\x18") && head.data[0] >> 4 == 5);
}

bool formats_is_gzip(struct slice head)
{
    return formats_has(head, 0, "\x1f\x8b\x08");
}

const char *formats_describe(struct slice head)
{
    static const struct {
        size_t at;
        const char *magic, *text;
    } formats[] = {
        {257, "ustar", "a tar archive; extract the snapshot with tar -xf"},
        {0, "PK\x03\x04", "a zip archive; extract the snapshot with unzip"},
        {0, "7z\xbc\xaf", "a 7z archive; extract the snapshot with 7z x"},
        {0, "\3757zXZ", "compressed with xz; decompress it with xz -d"},
        {0, "BZh", "compressed with bzip2; decompress it with bzip2 -d"},
        {0, "\x04\x22\x4d\x18",
         "compressed with lz4; decompress it with lz4 -d"},
        {0, "Salted__", "encrypted with openssl enc; decrypt it first"},
        {0, "-----BEGIN PGP", "encrypted with gpg; decrypt it first"},
    };
    if (formats_is_gzip(head) || formats_is_zstd(head)) {
        return "compressed twice; decompress it first";
    }
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++) {
        if (formats_has(head, formats[i].at, formats[i].magic)) {
            return formats[i].text;
        }
    }
    return NULL;
}
