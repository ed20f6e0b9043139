"""The target of a webhook.

    [HOOK_ADDRESS=127.0.0.1] hook_mock.py PORT FOLDER

FOLDER/posts has a line for each accepted POST: its path and the body. FOLDER/refused has one for
each other POST. The file FOLDER/status has the status of the responses, by default 200; while the
file FOLDER/silent exists, there are none. With the file FOLDER/secret only POSTs are accepted whose
signature belongs to this secret, with FOLDER/authorization only those with this header. A body above
100 KB gets 413, the path /moved a redirect, and a 429 has a date in two hours as Retry-After.

It is also a proxy that serves each CONNECT itself, with the certificate FOLDER/target.pem, and
writes the requested hosts to FOLDER/tunnels.
"""
import base64
import hashlib
import hmac
import http.server
import os
import ssl
import sys
import time

PORT, FOLDER = int(sys.argv[1]), sys.argv[2]


def read(name, default):
    try:
        with open(os.path.join(FOLDER, name), encoding="utf-8") as file:
            return file.read().strip()
    except FileNotFoundError:
        return default


class Target(http.server.BaseHTTPRequestHandler):
    def is_signed(self, body):
        secret = read("secret", "")
        key = base64.b64decode(secret.removeprefix("whsec_"))
        name, moment = self.headers["webhook-id"], self.headers["webhook-timestamp"]
        digest = hmac.new(key, f"{name}.{moment}.".encode() + body, hashlib.sha256).digest()
        wanted = "v1," + base64.b64encode(digest).decode()
        return not secret or wanted in self.headers.get("webhook-signature", "").split()

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        while os.path.exists(os.path.join(FOLDER, "silent")):
            time.sleep(0.05)
        status = int(read("status", "200")) if self.is_signed(body) else 403
        if self.headers.get("Authorization", "") != read("authorization", ""):
            status = 401
        status = 308 if self.path == "/moved" else 413 if len(body) > 102400 else status
        with open(os.path.join(FOLDER, "posts" if status == 200 else "refused"), "ab") as log:
            log.write(self.path.encode() + b" " + body + b"\n")
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.send_header("Location", "/here")
        if status == 429:
            self.send_header("Retry-After", self.date_time_string(time.time() + 7200))
        self.end_headers()

    def do_CONNECT(self):
        with open(os.path.join(FOLDER, "tunnels"), "a", encoding="utf-8") as log:
            print(self.path, self.headers["Proxy-Authorization"], file=log)
        self.send_response(200)
        self.end_headers()
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(os.path.join(FOLDER, "target.pem"), os.path.join(FOLDER, "target.key"))
        with tls.wrap_socket(self.connection, server_side=True) as inner:
            Target(inner, self.client_address, self.server)

    def log_message(self, *_):
        pass


http.server.ThreadingHTTPServer((os.environ.get("HOOK_ADDRESS", "127.0.0.1"), PORT), Target).serve_forever()
