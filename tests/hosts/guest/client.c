/* The client of the host tests. It uses the HTTP API of a node on loopback,
 * because starting cofrectl for each key is too slow on an emulated processor.
 *
 *   client write FIRST COUNT BYTES  writes numbered keys, and prints a dot on a
 *                                   line for each acknowledgment
 *   client check FIRST COUNT BYTES  fails unless these keys have the values
 *                                   that `write` sends
 *   client health                   fails unless the node is healthy
 *   client list                     reads all keys as JSON, and prints the HTTP
 *                                   status and the size in MB
 *   client watch COUNT              opens watches of all keys, prints COUNT,
 *                                   and never reads their events
 */
#include <err.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define ALL_KEYS "{\"key\":\"AA==\",\"range_end\":\"AA==\"}"

enum { VALUE_BYTES_MAX = 1 << 20, ATTEMPTS_MAX = 120, WATCHES_MAX = 4000 };

static char value[VALUE_BYTES_MAX], received[VALUE_BYTES_MAX + 1];

/* Returns the connection, positioned at the body of the response. */
static FILE *guest_request(const char *method, const char *path,
                           const char *body, size_t size, int *ret_status)
{
    const struct sockaddr_in node = {
        .sin_family = AF_INET,
        .sin_port = htons(2379),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || connect(fd, (const void *)&node, sizeof node) < 0) {
        err(1, "cannot connect");
    }
    FILE *f = fdopen(fd, "r+");
    char line[1000];
    fprintf(f,
            "%s %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
            "Content-Length: %zu\r\n\r\n",
            method, path, size);
    fwrite(body, 1, size, f);
    if (fflush(f) != 0 || !fgets(line, sizeof line, f) ||
        sscanf(line, "HTTP/1.1 %d", ret_status) != 1) {
        errx(1, "no response to %s %s", method, path);
    }
    while (fgets(line, sizeof line, f) && strcmp(line, "\r\n") != 0) {
    }
    return f;
}

/* Repeats the request while the node is overloaded or times out, as it may on a
 * busy machine. Returns the size of the response, which is in `received`. */
static size_t guest_call(const char *method, const char *path, size_t size)
{
    for (int attempt = 1;; attempt++) {
        int status;
        FILE *f = guest_request(method, path, value, size, &status);
        size_t got = fread(received, 1, sizeof received, f);
        fclose(f);
        if (status / 100 == 2) {
            return got;
        }
        bool is_temporary = status == 429 || status == 503 || status == 504;
        if (!is_temporary || attempt == ATTEMPTS_MAX) {
            errx(1, "%s %s: %d %.*s", method, path, status, (int)got, received);
        }
        sleep(1);
    }
}

/* Each key has its own value, which does not compress. */
static void guest_make_value(int key, size_t size)
{
    uint64_t x = ((uint64_t)key + 1) * 0x9e3779b97f4a7c15;
    for (size_t at = 0; at < size; at += sizeof x) {
        x ^= x << 13;
        x ^= x >> 7;
        x ^= x << 17;
        memcpy(value + at, &x, sizeof x);
    }
}

static void guest_visit_keys(bool writes, int first, int count, size_t size)
{
    for (int i = 0; i < count; i++) {
        char path[40];
        snprintf(path, sizeof path, "/kv/test/%d", first + i);
        guest_make_value(first + i, size);
        if (writes) {
            guest_call("PUT", path, size);
            dprintf(STDOUT_FILENO, ".\n");
        } else if (guest_call("GET", path, 0) != size ||
                   memcmp(received, value, size) != 0) {
            errx(1, "%s has another value", path);
        }
    }
}

static void guest_list(void)
{
    int status;
    size_t size = 0, got;
    FILE *f = guest_request("POST", "/v3/kv/range", ALL_KEYS, strlen(ALL_KEYS),
                            &status);
    while ((got = fread(received, 1, sizeof received, f)) > 0) {
        size += got;
    }
    printf("%d %zu\n", status, size / 1000000);
}

static void guest_watch(int count)
{
    static const char create[] = "{\"create_request\":" ALL_KEYS "}";
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){WATCHES_MAX, WATCHES_MAX});
    /* khugepaged counts its scans only while some process has memory that is
     * large enough for a huge page. */
    static volatile char large[8 << 20];
    large[sizeof large / 2] = 1;
    for (int i = 0; i < count; i++) {
        int status;
        guest_request("POST", "/v3/watch", create, strlen(create), &status);
        if (status != 200) {
            errx(1, "watch %d: status %d", i + 1, status);
        }
    }
    dprintf(STDOUT_FILENO, "%d\n", count);
    pause();
}

int main(int argc, char **argv)
{
    bool has_keys = argc == 5 && strtoul(argv[4], NULL, 10) <= VALUE_BYTES_MAX;
    if (has_keys && strcmp(argv[1], "write") == 0) {
        guest_visit_keys(true, atoi(argv[2]), atoi(argv[3]), atoi(argv[4]));
    } else if (has_keys && strcmp(argv[1], "check") == 0) {
        guest_visit_keys(false, atoi(argv[2]), atoi(argv[3]), atoi(argv[4]));
    } else if (argc == 2 && strcmp(argv[1], "health") == 0) {
        int status;
        guest_request("GET", "/health", "", 0, &status);
        return status != 200;
    } else if (argc == 2 && strcmp(argv[1], "list") == 0) {
        guest_list();
    } else if (argc == 3 && strcmp(argv[1], "watch") == 0) {
        guest_watch(atoi(argv[2]));
    } else {
        errx(2, "usage: client write|check|health|list|watch ARGUMENT...");
    }
    return 0;
}
