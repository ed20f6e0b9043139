/*
 * Watches from now on, through a proxy that restarts: now PROXY ENDPOINTS.
 * Until it receives SIGTERM the program begins a watch through the proxy, then
 * puts the key directly, and waits for the event. Another watch through the
 * proxy, which never ends, must receive each version once; the program writes
 * the revision that both have reached to the file $SEEN.
 */
#include <cofre.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { EVENT_S = 60 };

static atomic_bool is_told;
static int failed, events;
static int64_t last_version, last_revision;

static void on_term(int number)
{
    is_told = true;
}

static void on_end(void *ctx, int code, const char *text)
{
    failed++;
    printf("%s has ended: %s\n", (const char *)ctx, text);
}

static void note_seen(int64_t revision)
{
    FILE *f = fopen(getenv("SEEN"), "w");
    fprintf(f, "%lld\n", (long long)revision);
    fclose(f);
}

static void on_each(void *ctx, const struct cofre_watch_news *n)
{
    for (size_t i = 0; i < n->event_count; i++) {
        struct cofre_kv kv = cofre_watch_event(n, i).kv;
        int64_t version = kv.version;
        if (version != last_version + 1) {
            failed++;
            printf("%lld after %lld\n", (long long)version,
                   (long long)last_version);
        }
        last_version = version;
        events++;
        last_revision = kv.mod_revision;
    }
}

static int64_t seen;

static void on_event(void *ctx, const struct cofre_watch_news *n)
{
    if (n->event_count > 0) {
        seen = cofre_watch_event(n, n->event_count - 1).kv.mod_revision;
    }
}

/* Returns the revision of a put after the beginning of the watch. */
static int64_t put(struct cofre *c)
{
    struct cofre_reply *r = NULL;
    while (cofre_put(c, COFRE_STR("n/key"), COFRE_STR("x"), NULL, &r) !=
           COFRE_OK) {
    }
    int64_t revision = cofre_reply_header(r).revision;
    cofre_reply_free(r);
    return revision;
}

int main(int argc, char **argv)
{
    struct cofre *proxy, *direct;
    int watches = 0;
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (cofre_open(&(struct cofre_config){.endpoints = argv[1],
                                          .dial_timeout_ms = EVENT_S * 1000},
                   &proxy) ||
        cofre_open(&(struct cofre_config){.endpoints = argv[2],
                                          .call_timeout_ms = 1000},
                   &direct)) {
        puts(cofre_open_error());
        return 1;
    }
    signal(SIGTERM, on_term);
    struct cofre_watcher *each =
        cofre_watcher_new(proxy, on_each, "the watch of all versions");
    cofre_watcher_on_end(each, on_end);
    cofre_watch_add(each, COFRE_STR("n/key"),
                    &(struct cofre_watch_options){.start_revision = 1});
    while (!is_told && !failed) {
        struct cofre_watcher *w =
            cofre_watcher_new(proxy, on_event, "a watch from now on");
        cofre_watcher_on_end(w, on_end);
        cofre_watch_add(w, COFRE_STR("n/key"), NULL);
        int64_t revision = put(direct);
        time_t end = time(NULL) + EVENT_S;
        while (seen < revision && !failed) {
            cofre_run_for(proxy, 5);
            if (time(NULL) > end) {
                failed++;
                printf("the event of revision %lld is lost\n",
                       (long long)revision);
            }
        }
        cofre_watcher_free(w);
        note_seen(last_revision < seen ? last_revision : seen);
        watches++;
    }
    cofre_watcher_free(each);
    cofre_close(proxy);
    cofre_close(direct);
    printf("%s: %d watches, %d events\n", failed ? "wrong" : "fine", watches,
           events);
    return failed != 0;
}
