/*
 * `cofre gateway start`: a TCP forwarder in front of a cluster. It connects
 * each client to one endpoint, in turn, and copies bytes both ways without
 * reading them. An endpoint that cannot be dialled is left out until it can. It
 * is a program of its own with one loop thread.
 */
#ifndef TCPPROXY_TCPPROXY_H
#define TCPPROXY_TCPPROXY_H

/* argv[0] is "gateway". Runs until it is told to stop, and returns the exit
 * status. */
int tcpproxy_main(int argc, char **argv);

#endif
