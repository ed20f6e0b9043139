/*
 * A Node-API addon whose calls return promises; hello.js uses it. A complete
 * binding would also reject the promises that are pending when a client closes.
 *
 *   cc -shared -fPIC -o cofre.node addon.c -I/usr/include/node \
 *       $(pkg-config --cflags --libs cofre)
 */
#include <cofre.h>
#include <node_api.h>
#include <stdlib.h>
#include <uv.h>

struct client {
    struct cofre *cofre;
    uv_poll_t poll;
    napi_env env;
    napi_async_context context;
};

struct call {
    napi_env env;
    napi_deferred promise;
};

/* Closing the scope runs the handlers of the settled promises. */
static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct client *c = poll->data;
    napi_handle_scope handles;
    napi_callback_scope scope;
    napi_value resource;
    napi_open_handle_scope(c->env, &handles);
    napi_create_object(c->env, &resource);
    napi_open_callback_scope(c->env, resource, c->context, &scope);
    cofre_dispatch(c->cofre);
    napi_close_callback_scope(c->env, scope);
    napi_close_handle_scope(c->env, handles);
}

static void on_done(void *ctx, const struct cofre_result *r)
{
    struct call *call = ctx;
    napi_value value;
    if (r->code != COFRE_OK) {
        napi_create_string_utf8(call->env, r->text, NAPI_AUTO_LENGTH, &value);
        napi_create_error(call->env, NULL, value, &value);
        napi_reject_deferred(call->env, call->promise, value);
    } else {
        napi_get_undefined(call->env, &value);
        if (cofre_reply_kv_count(r->reply) > 0) {
            struct cofre_bytes b = cofre_reply_kv(r->reply, 0).value;
            napi_create_buffer_copy(call->env, b.size, b.data, NULL, &value);
        }
        napi_resolve_deferred(call->env, call->promise, value);
    }
    free(call);
}

static struct cofre_bytes bytes_of(napi_env env, napi_value buffer)
{
    struct cofre_bytes b = {0};
    napi_get_buffer_info(env, buffer, (void **)&b.data, &b.size);
    return b;
}

/* call(client, key) gets, call(client, key, value) puts. */
static napi_value call(napi_env env, napi_callback_info info)
{
    struct client *c;
    struct call *call = malloc(sizeof *call);
    napi_value arguments[3], promise;
    size_t count = 3;
    napi_get_cb_info(env, info, &count, arguments, NULL, NULL);
    napi_get_value_external(env, arguments[0], (void **)&c);
    call->env = env;
    napi_create_promise(env, &call->promise, &promise);
    struct cofre_bytes key = bytes_of(env, arguments[1]);
    if (count == 2) {
        cofre_get_async(c->cofre, key, NULL, on_done, call);
    } else {
        cofre_put_async(c->cofre, key, bytes_of(env, arguments[2]), NULL,
                        on_done, call);
    }
    return promise;
}

static napi_value open_client(napi_env env, napi_callback_info info)
{
    struct client *c = calloc(1, sizeof *c);
    char endpoints[1024];
    napi_value argument, name, external;
    size_t count = 1;
    uv_loop_t *loop;
    napi_get_cb_info(env, info, &count, &argument, NULL, NULL);
    napi_get_value_string_utf8(env, argument, endpoints, sizeof endpoints,
                               NULL);
    if (cofre_open(&(struct cofre_config){.endpoints = endpoints}, &c->cofre)) {
        free(c);
        napi_throw_error(env, NULL, cofre_open_error());
        return NULL;
    }
    c->env = env;
    napi_create_string_utf8(env, "cofre", NAPI_AUTO_LENGTH, &name);
    napi_async_init(env, NULL, name, &c->context);
    napi_get_uv_event_loop(env, &loop);
    uv_poll_init(loop, &c->poll, cofre_fd(c->cofre));
    c->poll.data = c;
    uv_poll_start(&c->poll, UV_READABLE, on_ready);
    napi_create_external(env, c, NULL, NULL, &external);
    return external;
}

static void on_closed(uv_handle_t *poll)
{
    free(poll->data);
}

static napi_value close_client(napi_env env, napi_callback_info info)
{
    struct client *c;
    napi_value argument;
    size_t count = 1;
    napi_get_cb_info(env, info, &count, &argument, NULL, NULL);
    napi_get_value_external(env, argument, (void **)&c);
    uv_close((uv_handle_t *)&c->poll, on_closed);
    napi_async_destroy(env, c->context);
    cofre_close(c->cofre);
    return NULL;
}

NAPI_MODULE_INIT()
{
    const napi_property_descriptor functions[] = {
        {"open", NULL, open_client, NULL, NULL, NULL, napi_enumerable, NULL},
        {"call", NULL, call, NULL, NULL, NULL, napi_enumerable, NULL},
        {"close", NULL, close_client, NULL, NULL, NULL, napi_enumerable, NULL},
    };
    napi_define_properties(env, exports, 3, functions);
    return exports;
}
