/* Functions that all fuzz targets share; see fuzz.h. */
#include <fcntl.h>
#include <ftw.h>
#include <sys/mman.h>

#include "base/crc32c.h"
#include "fuzz.h"

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t room);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t room,
                               unsigned seed);
/* A function of AddressSanitizer, for which gcc has no header. */
int __sanitizer_install_malloc_and_free_hooks(
    void (*on_malloc)(const volatile void *, size_t),
    void (*on_free)(const volatile void *));

static size_t edges;
static size_t heap;
static uint32_t cuts; /* state of fuzz_cut() */

#ifdef __clang__
/* Code that is compiled with trace-pc calls this at each edge. libFuzzer's own
 * function, which it replaces, does nothing. gcc builds the targets without
 * counting edges. */
void __wrap___sanitizer_cov_trace_pc(void);
__attribute__((no_sanitize("coverage"))) void
__wrap___sanitizer_cov_trace_pc(void)
{
    edges++;
}
#endif

static void on_malloc(const volatile void *p, size_t size)
{
    heap += size;
}

static void on_free(const volatile void *p)
{
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    __sanitizer_install_malloc_and_free_hooks(on_malloc, on_free);
    if (getenv("FUZZ_SEEDS")) {
        if (fuzz_target.seeds) {
            fuzz_target.seeds();
        }
        exit(0);
    }
    return 0;
}

static void check_cost(const char *what, size_t used, size_t per_byte,
                       size_t size)
{
    if (per_byte && used > FUZZ_FIXED + per_byte * size) {
        fprintf(stderr, "an input of %zu bytes costs %zu %s\n", size, used,
                what);
        abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cuts = crc32c(1, data, size) | 1;
    edges = heap = 0;
    fuzz_target.run(slice_of(data, size));
    check_cost("edges", edges, fuzz_target.edges_per_byte, size);
    check_cost("bytes of memory", heap, fuzz_target.heap_per_byte, size);
    return 0;
}

/* One input in eight keeps its wrong checksums, because parsers must refuse
 * those, too. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t room,
                               unsigned seed)
{
    size = LLVMFuzzerMutate(data, size, room);
    return fuzz_target.repair && seed % 8 ? fuzz_target.repair(data, size, room)
                                          : size;
}

void fuzz_seed(const char *name, struct slice bytes)
{
    char path[512];
    snprintf(path, sizeof(path), "%s/%s", getenv("FUZZ_SEEDS"), name);
    fuzz_write(path, bytes);
}

struct slice fuzz_cut(struct slice *rest, size_t max)
{
    cuts ^= cuts << 13; /* xorshift */
    cuts ^= cuts >> 17;
    cuts ^= cuts << 5;
    size_t size = 1 + cuts % max;
    if (size > rest->size) {
        size = rest->size;
    }
    struct slice piece = slice_of(rest->data, size);
    *rest = slice_from(*rest, size);
    return piece;
}

int fuzz_file(struct slice bytes, char ret_path[64])
{
    int fd = memfd_create("fuzz", MFD_CLOEXEC);
    CHECK(fd >= 0);
    CHECK(write(fd, bytes.data, bytes.size) == (ssize_t)bytes.size);
    CHECK(lseek(fd, 0, SEEK_SET) == 0);
    snprintf(ret_path, 64, "/proc/self/fd/%d", fd);
    return fd;
}

/* ---- files ---- */

static char directory[200];

static int remove_one(const char *path, const struct stat *st, int kind,
                      struct FTW *at)
{
    return at->level ? remove(path) : 0;
}

static void empty_directory(void)
{
    nftw(directory, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void remove_directory(void)
{
    empty_directory();
    rmdir(directory);
}

/* fuzz.sh sets TMPDIR, and removes the files that an aborted run leaves
 * there. */
const char *fuzz_directory(void)
{
    if (directory[0]) {
        empty_directory();
        return directory;
    }
    const char *place = getenv("TMPDIR");
    snprintf(directory, sizeof directory, "%s/fuzz.XXXXXX",
             place ? place : "/dev/shm");
    CHECK(mkdtemp(directory));
    atexit(remove_directory);
    return directory;
}

void fuzz_write(const char *path, struct slice bytes)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    CHECK(fd >= 0);
    CHECK(write(fd, bytes.data, bytes.size) == (ssize_t)bytes.size);
    close(fd);
}

void fuzz_read(const char *path, struct buf *ret_bytes)
{
    enum { ROOM = 1 << 20 };
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    CHECK(fd >= 0);
    CHECK(buf_reserve(ret_bytes, ROOM) == 0);
    ssize_t size = read(fd, ret_bytes->data, ROOM);
    CHECK(size >= 0 && size < ROOM);
    ret_bytes->size = (size_t)size;
    close(fd);
}

void fuzz_silence(void)
{
    static bool is_done;
    if (!is_done) {
        stderr = fopen("/dev/null", "we");
        is_done = true;
    }
}
