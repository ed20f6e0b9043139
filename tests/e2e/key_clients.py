"""Many HTTP clients at once.

    key_clients.py hold URL COUNT PID FOLDER [HEADER]
    key_clients.py repeat METHOD CLIENTS COUNT URL...

hold requests URL on COUNT connections, and keeps them open after the head of each response. Then it
writes FOLDER/held: the number of responses with status 200, and the KiB by which the process PID
has grown for each. It ends when this file is removed.
repeat lets each of CLIENTS clients make COUNT requests, and prints status and body of each response.
"""
import concurrent.futures
import http.client
import os
import re
import resource
import socket
import sys
import time
import urllib.parse


def resident_kib(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        return int(re.search(r"RssAnon:\s*(\d+)", file.read())[1])


def hold(url, count, pid, folder, header="Accept: */*"):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    url = urllib.parse.urlsplit(url)
    before, held = resident_kib(pid), []
    for _ in range(int(count)):
        connection = socket.create_connection((url.hostname, url.port), 60)
        connection.sendall(f"GET {url.path} HTTP/1.1\r\nHost: h\r\n{header}\r\n\r\n".encode())
        if connection.recv(4096).startswith(b"HTTP/1.1 200"):
            held.append(connection)
        else:
            connection.close()
    path = os.path.join(folder, "held")
    with open(path + ".new", "w", encoding="ascii") as file:
        print(len(held), (resident_kib(pid) - before) // len(held), file=file)
    os.rename(path + ".new", path)
    while os.path.exists(path):
        time.sleep(0.05)


def repeat(method, clients, count, *urls):
    def client(number):
        url = urllib.parse.urlsplit(urls[number % len(urls)])
        connection = http.client.HTTPConnection(url.netloc, timeout=120)
        lines = []
        for _ in range(int(count)):
            connection.request(method, f"{url.path}?{url.query}")
            response = connection.getresponse()
            lines.append(f"{response.status} {response.read().decode().strip()}")
        return "\n".join(lines)

    with concurrent.futures.ThreadPoolExecutor(int(clients)) as pool:
        print("\n".join(pool.map(client, range(int(clients)))))


{"hold": hold, "repeat": repeat}[sys.argv[1]](*sys.argv[2:])
