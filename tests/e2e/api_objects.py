"""An API server of Kubernetes for the `lookup` of `helm template --dry-run=server`.

    api_objects.py PORT FOLDER     the object KIND/NAME is the file FOLDER/NAME.json
"""
import http.server
import json
import os
import sys

KINDS = {"/api/v1": ["PersistentVolumeClaim", "Pod", "ServiceAccount"],
         "/apis/apps/v1": ["StatefulSet"]}


class Server(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        path = self.path.partition("?")[0]
        file = os.path.join(sys.argv[2], os.path.basename(path) + ".json")
        status = 200
        if path in KINDS:
            body = {"kind": "APIResourceList", "groupVersion": path.split("/", 2)[2],
                    "resources": [{"name": kind.lower() + "s", "kind": kind, "namespaced": True}
                                  for kind in KINDS[path]]}
        elif path.endswith("/statefulsets"):
            body = {"kind": "StatefulSetList", "apiVersion": "apps/v1", "items": []}
        elif os.path.exists(file):
            with open(file, encoding="utf-8") as text:
                body = json.load(text)
        else:
            status = 404
            body = {"kind": "Status", "apiVersion": "v1", "status": "Failure",
                    "reason": "NotFound", "code": 404}
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Server).serve_forever()
