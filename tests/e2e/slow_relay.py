"""Relays TLS connections, and pauses after each record, as a slow network may.

    slow_relay.py FROM-PORT TO-PORT
"""
import contextlib
import socket
import sys
import threading
import time


def relay(source: socket.socket, target: socket.socket) -> None:
    """Copies records until either side closes."""
    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with contextlib.suppress(OSError):
        while head := source.recv(5, socket.MSG_WAITALL):
            size = int.from_bytes(head[3:], "big")
            target.sendall(head + source.recv(size, socket.MSG_WAITALL))
            time.sleep(0.05)
        target.shutdown(socket.SHUT_WR)


def main() -> None:
    """Serves until no client has come for two minutes."""
    server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
    server.settimeout(120)
    while True:
        client = server.accept()[0]
        node = socket.create_connection(("127.0.0.1", int(sys.argv[2])))
        for ends in (client, node), (node, client):
            threading.Thread(target=relay, args=ends, daemon=True).start()


main()
