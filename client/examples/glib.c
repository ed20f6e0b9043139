/* Reads the key "greeting" from a GLib event loop. */
#include <cofre.h>
#include <glib-unix.h>

static void on_get(void *ctx, const struct cofre_result *r)
{
    g_print("%s\n", r->code == COFRE_OK ? "hello" : r->text);
    g_main_loop_quit(ctx);
}

static gboolean on_ready(gint fd, GIOCondition condition, gpointer c)
{
    cofre_dispatch(c);
    return G_SOURCE_CONTINUE;
}

int main(void)
{
    struct cofre *c;
    if (cofre_open(&(struct cofre_config){.endpoints = "localhost:2379"}, &c)) {
        return 1;
    }
    GMainLoop *loop = g_main_loop_new(NULL, FALSE);
    guint source = g_unix_fd_add(cofre_fd(c), G_IO_IN, on_ready, c);
    cofre_get_async(c, COFRE_STR("greeting"), NULL, on_get, loop);
    g_main_loop_run(loop);
    g_source_remove(source);
    cofre_close(c);
    g_main_loop_unref(loop);
}
