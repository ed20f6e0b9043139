"""HTTP/1.1 clients with TLS.

    https_clients.py PORT half_close TARGET
    https_clients.py PORT count
    https_clients.py PORT fill COMMAND...

half_close sends a request and half-closes the connection. It reads until the node closes it,
and prints the status of the response, if there is one.
count opens connections until the node does not keep one alive, and prints their number.
fill does the same, starts a watch on each, and runs the command.
"""
import resource
import socket
import ssl
import subprocess
import sys

HANG_SECONDS = 120
WATCH = b"GET /kv/a/ HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"
CONTEXT = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
CONTEXT.check_hostname = False
CONTEXT.verify_mode = ssl.CERT_NONE


def request(port, target):
    connection = CONTEXT.wrap_socket(socket.create_connection(("127.0.0.1", port), HANG_SECONDS))
    # The cork makes the request and the end of the output arrive together.
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    connection.sendall(f"GET {target} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
    return connection


def half_close(port, target):
    connection = request(port, target)
    # SSLSocket.shutdown() would stop decrypting.
    socket.socket.shutdown(connection, socket.SHUT_WR)
    print(connection.makefile().read()[9:12])


def count(port):
    kept = []
    while True:
        connection = request(port, "/version")
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        if b"Connection: close" in connection.recv(4096):
            break
        kept.append(connection)
    print(len(kept), flush=True)
    return kept


def fill(port, *command):
    kept = count(port)
    for connection in kept:
        connection.sendall(WATCH)
        assert connection.recv(4096).startswith(b"HTTP/1.1 200")
    sys.exit(subprocess.call(command))


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
COMMANDS = {"half_close": half_close, "count": count, "fill": fill}
COMMANDS[sys.argv[2]](int(sys.argv[1]), *sys.argv[3:])
