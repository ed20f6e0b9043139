/*
 * `cofre grpc-proxy start`: a gRPC proxy in front of a cluster. It passes calls
 * to the endpoints in turn, as bytes where it need not read them. Watches of
 * the same keys share one watch at the members, responses to serializable
 * ranges are cached, and keep-alives of the same lease are sent once. With a
 * namespace, clients see only the keys under a prefix. It is a program of its
 * own, not part of a member, with one loop thread (and libmicrohttpd's for
 * HTTP/1.1).
 *
 * On the path of a Put through it: grpc -> kv.c (namespace, cache) ->
 * upstream.c -> grpc as client -> a member -> back the same way.
 */
#ifndef PROXY_PROXY_H
#define PROXY_PROXY_H

/* argv[0] is "grpc-proxy". Runs until it is told to stop, and returns the exit
 * status. */
int proxy_main(int argc, char **argv);

#endif
