#include "codec.h"

#include <errno.h>

#include <stdlib.h>
#include <unistd.h>
#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/pace.h"
#include "base/thread.h"
#include "formats.h"

enum {
    BLOCK_SIZE = 256 << 10,
    GROWTH_POLL_US = 5000, /* pause at the end of a file that still grows */
    /* The fastest regular level: a backup should not take longer for it. */
    COMPRESSION_LEVEL = 1,
    REASON_MAX = 1024,
};

/* ---- sinks ---- */

struct codec_file {
    int fd;
    struct pace pace;
    int number; /* errno of a failed write; 0: none */
};

static int codec_write_file(void *ctx, struct slice bytes)
{
    struct codec_file *f = ctx;
    if (pace_write(&f->pace, f->fd, bytes) != 0) {
        f->number = errno;
        return errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO;
    }
    return 0;
}

static int codec_write_buf(void *ctx, struct slice bytes)
{
    return buf_append_slice(ctx, bytes);
}

static int codec_write_age(void *ctx, struct slice bytes)
{
    return age_writer_add(ctx, bytes);
}

/* ---- encoding ---- */

/* Empty `bytes` end the frame. `block` has BLOCK_SIZE bytes. */
static int codec_compress(ZSTD_CCtx *z, struct slice bytes, uint8_t *block,
                          struct byte_sink sink)
{
    ZSTD_inBuffer in = {bytes.data, bytes.size, 0};
    size_t left;
    int err;
    do {
        ZSTD_outBuffer out = {block, BLOCK_SIZE, 0};
        left = ZSTD_compressStream2(z, &out, &in,
                                    bytes.size ? ZSTD_e_continue : ZSTD_e_end);
        if (ZSTD_isError(left)) {
            abort(); /* no memory */
        }
        err = out.pos ? sink.write(sink.ctx, slice_of(block, out.pos)) : 0;
    } while (!err && (bytes.size ? in.pos < in.size : left > 0));
    return err;
}

/* As read(2), but returns 0 only when the input is complete. */
static ssize_t codec_thread_read(struct codec_thread *t, uint8_t *block)
{
    for (;;) {
        bool is_complete = atomic_load(&t->is_input_complete);
        ssize_t size = read(t->in_fd, block, BLOCK_SIZE);
        if (size != 0 || is_complete) {
            return size;
        }
        usleep(GROWTH_POLL_US);
    }
}

static void *codec_thread_run(void *ctx)
{
    struct codec_thread *p = ctx;
    struct codec_file out = {.fd = p->out_fd};
    struct byte_sink sink = {codec_write_file, &out};
    struct age_writer *age = NULL;
    ZSTD_CCtx *z = NULL;
    uint8_t *blocks = mem_alloc(2 * BLOCK_SIZE);
    if (p->codec.recipients) {
        age = age_writer_new(p->codec.recipients, sink);
        sink = (struct byte_sink){codec_write_age, age};
    }
    if (p->codec.compresses) {
        if (!(z = ZSTD_createCCtx())) {
            abort(); /* no memory */
        }
        ZSTD_CCtx_setParameter(z, ZSTD_c_compressionLevel, COMPRESSION_LEVEL);
        ZSTD_CCtx_setParameter(z, ZSTD_c_checksumFlag, 1);
    }
    int err = 0;
    for (ssize_t size = 1; !err && size > 0;) {
        size = codec_thread_read(p, blocks);
        if (size < 0) {
            p->number = errno;
            err = ERR_IO;
            break;
        }
        struct slice bytes = slice_of(blocks, (size_t)size);
        err = z ? codec_compress(z, bytes, blocks + BLOCK_SIZE, sink)
                : sink.write(sink.ctx, bytes);
    }
    if (!err && age) {
        age_writer_end(age);
    }
    p->number = p->number ? p->number : out.number;
    close(p->in_fd);

    ZSTD_freeCCtx(z);
    age_writer_free(age);
    free(blocks);
    return NULL;
}

int codec_thread_start(struct codec_thread *t, const struct codec *c, int in_fd,
                       int out_fd)
{
    *t = (struct codec_thread){.codec = *c, .in_fd = in_fd, .out_fd = out_fd};
    int number = thread_start(&t->thread, "encode", codec_thread_run, t);
    if (number) {
        close(in_fd);
    }
    return number;
}

int codec_thread_end(struct codec_thread *t)
{
    atomic_store(&t->is_input_complete, true);
    pthread_join(t->thread, NULL);
    return t->number;
}

int codec_encrypt(const struct age_keys *recipients, struct slice plain,
                  struct buf *out)
{
    struct age_writer *w =
        age_writer_new(recipients, (struct byte_sink){codec_write_buf, out});
    int err = age_writer_add(w, plain);
    err = err ? err : age_writer_end(w);
    age_writer_free(w);
    return err;
}

/* ---- decoding ---- */

/* Decompresses if the first bytes are those of zstd or gzip, and else passes
 * them on. They arrive in one piece: a block of the file, or a chunk of age. */
struct codec_unpacker {
    struct byte_sink sink;
    struct buf *reason;
    enum { UNPACK_NEW, UNPACK_PLAIN, UNPACK_ZSTD, UNPACK_GZIP } kind;
    ZSTD_DCtx *z;
    z_stream gzip;
    bool in_frame; /* the last frame is incomplete */
    uint8_t *block;
};

/* A file may have several members, as those of bgzip or `cat` have. */
static int codec_unpack_gzip(struct codec_unpacker *u, struct slice bytes)
{
    z_stream *z = &u->gzip;
    int err = 0;
    z->next_in = bytes.data;
    z->avail_in = (uInt)bytes.size;
    for (bool has_more = false; !err && (z->avail_in || has_more);) {
        z->next_out = u->block;
        z->avail_out = BLOCK_SIZE;
        int result = inflate(z, Z_NO_FLUSH);
        if (result != Z_OK && result != Z_STREAM_END && result != Z_BUF_ERROR) {
            buf_printf(u->reason, "gzip: %s", z->msg ? z->msg : zError(result));
            return ERR_CORRUPT;
        }
        u->in_frame = result != Z_STREAM_END;
        has_more = u->in_frame && z->avail_out == 0;
        err = u->sink.write(u->sink.ctx,
                            slice_of(u->block, BLOCK_SIZE - z->avail_out));
        if (!u->in_frame) {
            inflateReset(z);
        }
    }
    return err;
}

static int codec_unpack_zstd(struct codec_unpacker *u, struct slice bytes)
{
    ZSTD_inBuffer in = {bytes.data, bytes.size, 0};
    int err = 0;
    for (bool has_more = false; !err && (in.pos < in.size || has_more);) {
        ZSTD_outBuffer out = {u->block, BLOCK_SIZE, 0};
        size_t left = ZSTD_decompressStream(u->z, &out, &in);
        if (ZSTD_isError(left)) {
            buf_printf(u->reason, "zstd: %s", ZSTD_getErrorName(left));
            return ERR_CORRUPT;
        }
        u->in_frame = left > 0;
        has_more = u->in_frame && out.pos == out.size;
        err = u->sink.write(u->sink.ctx, slice_of(u->block, out.pos));
    }
    return err;
}

static int codec_unpack(void *ctx, struct slice bytes)
{
    enum { GZIP_WINDOW_BITS = MAX_WBITS + 16 };
    struct codec_unpacker *u = ctx;
    if (u->kind == UNPACK_NEW) {
        u->kind = formats_is_zstd(bytes)   ? UNPACK_ZSTD
                  : formats_is_gzip(bytes) ? UNPACK_GZIP
                                           : UNPACK_PLAIN;
        u->block = mem_alloc(BLOCK_SIZE);
        if ((u->kind == UNPACK_ZSTD && !(u->z = ZSTD_createDCtx())) ||
            (u->kind == UNPACK_GZIP &&
             inflateInit2(&u->gzip, GZIP_WINDOW_BITS) != Z_OK)) {
            abort(); /* no memory */
        }
    }
    return u->kind == UNPACK_ZSTD   ? codec_unpack_zstd(u, bytes)
           : u->kind == UNPACK_GZIP ? codec_unpack_gzip(u, bytes)
                                    : u->sink.write(u->sink.ctx, bytes);
}

static struct slice codec_read_head(int fd, uint8_t to[FORMATS_HEAD_BYTES])
{
    ssize_t size = pread(fd, to, FORMATS_HEAD_BYTES, 0);
    return slice_of(to, size > 0 ? (size_t)size : 0);
}

static bool codec_begins_with(int fd, const char *magic)
{
    uint8_t head[FORMATS_HEAD_BYTES];
    return slice_starts(codec_read_head(fd, head), slice_str(magic));
}

bool codec_is_encoded(int fd)
{
    uint8_t bytes[FORMATS_HEAD_BYTES];
    struct slice head = codec_read_head(fd, bytes);
    return codec_begins_with(fd, AGE_MAGIC) ||
           codec_begins_with(fd, AGE_ARMOR_MAGIC) || formats_is_zstd(head) ||
           formats_is_gzip(head);
}

const char *codec_describe_foreign(int fd)
{
    uint8_t head[FORMATS_HEAD_BYTES];
    return formats_describe(codec_read_head(fd, head));
}

int codec_require_key(const struct age_keys *identities, const char *name,
                      struct buf *why)
{
    if (!identities) {
        buf_printf(
            why,
            "%s is encrypted; specify the private key file with --identity",
            name);
    }
    return identities ? 0 : ERR_DENIED;
}

/* Releases `reason`, and returns `err`. */
static int codec_explain(int err, const char *name, struct buf *reason,
                         struct buf *why)
{
    if (err) {
        buf_printf(why, "%s %s: %s", name,
                   err == ERR_CORRUPT ? "is damaged" : "cannot be read",
                   reason->size ? buf_text(reason) : err_text(err));
    }
    buf_release(reason);
    return err;
}

int codec_decode_file(const struct age_keys *identities, const char *name,
                      int in_fd, int out_fd, struct buf *why)
{
    if (codec_begins_with(in_fd, AGE_MAGIC) &&
        codec_require_key(identities, name, why) != 0) {
        return ERR_DENIED;
    }
    struct buf reason = BUF_INIT(REASON_MAX);
    struct codec_file out = {.fd = out_fd};
    struct codec_unpacker u = {.sink = {codec_write_file, &out},
                               .reason = &reason};
    struct age_reader *age = NULL;
    uint8_t *block = mem_alloc(BLOCK_SIZE);
    int err = 0;
    if (codec_begins_with(in_fd, AGE_ARMOR_MAGIC)) {
        buf_append_str(
            &reason,
            "it is ASCII-armored (age -a); decrypt it with age -d first");
        err = ERR_DENIED;
    } else if (codec_begins_with(in_fd, AGE_MAGIC)) {
        age = age_reader_new(identities, (struct byte_sink){codec_unpack, &u},
                             &reason);
    }
    ssize_t size;
    for (off_t at = 0; !err && (size = pread(in_fd, block, BLOCK_SIZE, at));
         at += size) {
        if (size < 0) {
            buf_append_str(&reason, strerror(errno));
            err = ERR_IO;
        } else {
            struct slice bytes = slice_of(block, (size_t)size);
            err = age ? age_reader_add(age, bytes) : codec_unpack(&u, bytes);
        }
    }
    err = err || !age ? err : age_reader_end(age);
    if (!err && u.in_frame) {
        buf_append_str(&reason, "its compressed content is truncated");
        err = ERR_CORRUPT;
    }
    if (out.number) {
        buf_printf(&reason, "cannot write the copy: %s", strerror(out.number));
    }
    age_reader_free(age);
    ZSTD_freeDCtx(u.z);
    if (u.kind == UNPACK_GZIP) {
        inflateEnd(&u.gzip);
    }
    free(u.block);
    free(block);
    return codec_explain(err, name, &reason, why);
}

int codec_decrypt(const struct age_keys *identities, const char *name,
                  struct slice bytes, struct buf *out, struct buf *why)
{
    if (codec_require_key(identities, name, why) != 0) {
        return ERR_DENIED;
    }
    struct buf reason = BUF_INIT(REASON_MAX);
    struct age_reader *age = age_reader_new(
        identities, (struct byte_sink){codec_write_buf, out}, &reason);
    int err = age_reader_add(age, bytes);
    err = err ? err : age_reader_end(age);
    age_reader_free(age);
    return codec_explain(err, name, &reason, why);
}
