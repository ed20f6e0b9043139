"""A member whose hash differs, and that never responds to a request for its repair.

differing_mock.py PORT FILE: creates FILE at such a request, and has no hash while FILE exists.
"""
import http.server
import json
import os
import sys

PORT, FILE = int(sys.argv[1]), sys.argv[2]


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path != "/members/hashkv" or os.path.exists(FILE):
            print("refused", self.path, flush=True)
            self.send_error(503)
            return
        revision = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["revision"]
        body = json.dumps({"header": {"revision": revision}, "hash": 1,
                           "compact_revision": -1, "hash_revision": revision}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        if self.path == "/cofre/differs":
            open(FILE, "w").close()

    def log_message(self, *arguments):
        pass


http.server.ThreadingHTTPServer(("127.0.0.1", PORT), Handler).serve_forever()
