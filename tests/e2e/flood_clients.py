"""Thousands of HTTP clients whose small requests could each take much memory in the node.

    flood_clients.py pings PORT COUNT
    flood_clients.py events PORT COUNT COMMAND...
    flood_clients.py heads PORT COUNT
    flood_clients.py cancels PORT COUNT TARGET FIELDS
    flood_clients.py pages PORT COUNT TARGET
    flood_clients.py increments PORT COUNT
    flood_clients.py unread PORT COUNT TARGET
    flood_clients.py uploads PORT COUNT
    flood_clients.py upgrades PORT COUNT
    flood_clients.py logins PORT COUNT
    flood_clients.py waits PORT COUNT COMMAND...
    flood_clients.py repeats PORT COUNT METHOD TARGET
    flood_clients.py streams PORT COUNT COMMAND...
    flood_clients.py tails PORT COUNT

pings sends 1 MB of pings on each websocket, and reads nothing.
events opens event streams for /kv/a/, runs the command, and reads until each stream has had an
event or is closed. It prints the number of streams with an event.
heads begins HTTP/2 requests with long URLs over TLS, and never sends their bodies.
cancels sends GET requests with FIELDS headers of 3 kB over HTTP/2 and TLS, and resets each.
pages sends GET requests over HTTP/2 and TLS, and grants no window for their responses.
increments sends them all at once over HTTP/2 and TLS, and prints how many were rejected.
unread sends 12 GET requests on each HTTP/1.1 connection over TLS, and reads one byte.
uploads leaves bodies unfinished, and checks that an idle websocket still works afterwards.
logins sends wrong passwords for root, and prints the first status other than 401.
upgrades opens websockets with long URLs, and prints how many were accepted.
waits waits for a key with requests that have large bodies, and then runs the command.
repeats sends one request on each connection, and prints the status of each response.
streams opens 50 RangeStreams for the prefix a/ on each connection, grants no window, and then
runs the command.
tails reads the prefix a/ over websockets, and leaves the last bytes of each response in the node.
"""
import base64
import contextlib
import resource
import selectors
import socket
import ssl
import subprocess
import sys
import time

HANG_SECONDS = 120
WEBSOCKET = (
    "GET /v3/watch HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
)


def connect(port, request):
    connection = socket.socket()
    # Small buffers leave the unread data in the node instead of the kernel.
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    connection.settimeout(HANG_SECONDS)
    connection.connect(("127.0.0.1", int(port)))
    connection.sendall(request.encode())
    return connection


def pings(port, count):
    connections = [connect(port, WEBSOCKET) for _ in range(int(count))]
    for connection in connections:
        assert connection.recv(4096).startswith(b"HTTP/1.1 101")
        connection.sendall((b"\x89\xfd\0\0\0\0" + b"p" * 125) * 8000)


def events(port, count, *command):
    request = "GET /kv/a/ HTTP/1.1\r\nHost: h\r\nAccept: text/event-stream\r\n\r\n"
    connections = [connect(port, request) for _ in range(int(count))]
    selector = selectors.DefaultSelector()
    for connection in connections:
        connection.recv(1, socket.MSG_PEEK)
        selector.register(connection, selectors.EVENT_READ)
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    served = 0
    while selector.get_map():
        ready = selector.select(HANG_SECONDS)
        assert ready, "the streams hang"
        for key, _ in ready:
            data = b""
            with contextlib.suppress(ConnectionError):
                data = key.fileobj.recv(1 << 16)
            if not data or b"\\u0001" in data:
                served += bool(data)
                selector.unregister(key.fileobj)
                key.fileobj.close()
    print(served)


def frame(kind, flags, stream, data):
    return len(data).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + data


def tls_context(protocol):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    tls.set_alpn_protocols([protocol])
    return tls


def connect_http2(port, settings):
    connection = tls_context("h2").wrap_socket(socket.create_connection(("127.0.0.1", int(port)), HANG_SECONDS))
    connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, settings))
    return connection


def ping(connection):
    """The node has read all requests when it answers. False: it has closed the connection."""
    connection.sendall(frame(6, 0, 0, b"finished"))
    received = b""
    while b"finished" not in received:
        data = connection.recv(1 << 16)
        if not data:
            return False
        received = received[-8:] + data
    return True


def heads(port, count):
    # HPACK: PUT, https, an authority, and a path of 127 + 250 * 128 bytes.
    path = b"/kv/".ljust(127 + 250 * 128, b"k")
    head = b"\x02\x03PUT\x87\x01\x01h\x04\x7f\x80\xfa\x01" + path
    connections = []
    for _ in range(int(count) // 100):
        connection = connect_http2(port, b"")
        connections.append(connection)
        for stream in range(1, 200, 2):
            connection.sendall(frame(1, 0, stream, head[:16384]) + frame(9, 4, stream, head[16384:]))
        assert ping(connection), "the node has closed the connection"


def cancels(port, count, target, fields):
    # HPACK: GET, https and an authority. The first request adds the path and a header of
    # 127 + 23 * 128 bytes to the table, so the others take a few bytes.
    start = b"\x82\x87\x01\x01h"
    first = start + b"\x44" + bytes([len(target)]) + target.encode()
    first += b"\x40\x01x\x7f\x80\x17" + b"x" * (127 + 23 * 128)
    head = start + b"\xbf" + b"\xbe" * int(fields)
    burst = b"".join(
        frame(1, 5, stream, first if stream == 1 else head) + frame(3, 0, stream, b"\0\0\0\x08")
        for stream in range(1, 1800, 2)
    )
    connections = [connect_http2(port, b"") for _ in range(int(count) // 900)]
    for connection in connections:
        connection.sendall(burst)
    for connection in connections:
        assert ping(connection), "the node has closed the connection"


def streams(port, count, *command):
    # HPACK: POST, http, an authority, the path, and the content type.
    path, kind = b"/etcdserverpb.KV/RangeStream", b"application/grpc"
    head = b"\x83\x86\x01\x01h\x04" + bytes([len(path)]) + path + b"\x0f\x10" + bytes([len(kind)]) + kind
    message = b"\0\0\0\0\x08\n\x02a/\x12\x02a0"
    opening = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"\0\x04\0\0\0\0")
    calls = b"".join(frame(1, 4, stream, head) + frame(0, 1, stream, message) for stream in range(1, 100, 2))
    connections = [connect(port, "") for _ in range(int(count))]
    for connection in connections:
        connection.sendall(opening + calls)
        ping(connection)
    subprocess.run(command, check=True)


def pages(port, count, target):
    # HPACK: GET, https, an authority, the path, and a header of 127 + 26 * 128 bytes.
    head = b"\x82\x87\x01\x01h\x04" + bytes([len(target)]) + target.encode()
    head += b"\0\x01x\x7f\x80\x1a" + b"x" * (127 + 26 * 128)
    connection = connect_http2(port, b"\0\x04\0\0\0\0")
    with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
        for first in range(1, 2 * int(count), 2000):
            connection.sendall(b"".join(frame(1, 5, stream, head) for stream in range(first, first + 2000, 2)))
            if not ping(connection):
                break


def increments(port, count):
    # HPACK: POST, https, an authority and the path.
    head = b"\x83\x87\x01\x01h\x04\x0f/kv/n?increment"
    connection = connect_http2(port, b"")
    connection.sendall(b"".join(frame(1, 5, 2 * i + 1, head) for i in range(int(count))))
    responses, ended, rejected = connection.makefile("rb"), 0, 0
    while ended < int(count):
        prefix = responses.read(9)
        rejected += b"too many requests" in responses.read(int.from_bytes(prefix[:3], "big"))
        ended += prefix[3] in (0, 1) and prefix[4] & 1
    print(rejected)


def unread(port, count, target):
    tls, connections = tls_context("http/1.1"), []
    for _ in range(int(count)):
        connections.append(tls.wrap_socket(connect(port, "")))
        with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
            connections[-1].sendall(f"GET {target} HTTP/1.1\r\nHost: h\r\n\r\n".encode() * 12)
            connections[-1].recv(1)


def uploads(port, count):
    def watch():
        message = b'{"create_request": {"key": "YQ=="}}'
        websocket.sendall(bytes([0x81, 0x80 | len(message), 0, 0, 0, 0]) + message)
        response = websocket.recv(4096)
        assert b'"created":true' in response, response

    websocket = connect(port, WEBSOCKET)
    assert websocket.recv(4096).startswith(b"HTTP/1.1 101")
    watch()
    request = "POST /v3/kv/put HTTP/1.1\r\nHost: h\r\nContent-Length: 60000\r\n\r\n" + " " * 59000
    connections = [connect(port, request) for _ in range(int(count))]
    connections[-1].sendall(b" " * 1000)
    connections[-1].recv(1)
    watch()


def logins(port, count):
    selector = selectors.DefaultSelector()
    for number in range(int(count)):
        credentials = base64.b64encode(f"root:wrong{number}".encode()).decode()
        request = f"GET /kv/a HTTP/1.1\r\nHost: h\r\nAuthorization: Basic {credentials}\r\n\r\n"
        selector.register(connect(port, request), selectors.EVENT_READ)
    while selector.get_map():
        ready = selector.select(HANG_SECONDS)
        assert ready, "the logins hang"
        for key, _ in ready:
            selector.unregister(key.fileobj)
            status = key.fileobj.recv(4096).split()[1].decode()
            if status != "401":
                print(status)
                return


def upgrades(port, count):
    request = WEBSOCKET.replace("/v3/watch", "/v3/watch?" + "x" * 30000)
    accepted = []
    for _ in range(int(count)):
        connection = connect(port, request)
        if connection.recv(4096).startswith(b"HTTP/1.1 101"):
            accepted.append(connection)
    print(len(accepted))


def queued_in_kernel(connection):
    ends = {f":{port:04X}" for _, port in (connection.getsockname(), connection.getpeername())}
    with open("/proc/net/tcp") as table:
        rows = [row for row in map(str.split, table) if {row[1][-5:], row[2][-5:]} == ends]
    return sum(int(size, 16) for row in rows for size in row[4].split(":"))


def tails(port, count):
    message = b'{"key": "YS8=", "range_end": "YTA="}'
    connections = [connect(port, WEBSOCKET.replace("watch", "kv/range")) for _ in range(int(count))]
    for connection in connections:
        assert connection.recv(4096).startswith(b"HTTP/1.1 101")
        connection.sendall(bytes([0x81, 0x80 | len(message), 0, 0, 0, 0]) + message)
        response = connection.makefile("rb")
        left = int.from_bytes(response.read(10)[2:], "big")
        while (in_node := left - queued_in_kernel(connection)) > 240000:
            left -= len(response.read(max(in_node // 2 - 500000, 32768)))
            time.sleep(0.002)  # lets the node refill its socket


def waits(port, count, *command):
    request = "GET /kv/a?wait HTTP/1.1\r\nHost: h\r\nContent-Length: 1000000\r\n\r\n" + "x" * 1000000
    connections = [connect(port, request) for _ in range(int(count))]
    subprocess.run(command, check=True)
    for connection in connections:
        connection.close()


def repeats(port, count, method, target):
    request = f"{method} {target} HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n"
    for connection in [connect(port, request) for _ in range(int(count))]:
        print(connection.recv(4096).split()[1].decode())


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
KINDS = (pings, events, heads, cancels, pages, increments, unread, uploads, upgrades, logins, waits, repeats,
         streams, tails)
{kind.__name__: kind for kind in KINDS}[sys.argv[1]](*sys.argv[2:])
