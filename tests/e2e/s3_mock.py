"""An S3 store with the failures of real stores.

    s3_mock.py PORT FOLDER SEED [RULE...]     objects are files in FOLDER/objects

It listens on 127.0.0.1, or on the address in the variable S3_ADDRESS.

A rule is NAME=VALUE. The file FOLDER/rules, if it exists, replaces the rules of the command line
from the next request on. These have the share of requests that fail, from 0 to 1:

    busy      503 SlowDown
    internal  500 InternalError
    timeout   400 RequestTimeout, after a part of the body
    reset     the connection is reset, after a part of the body
    lost      the request is executed, and the connection is reset without a response
    cut       the connection is reset in the middle of an object
    late      a multipart upload is completed with status 200, and the body is an error
    faulty    each of the above with an equal share, where it applies

These change the store's behaviour:

    delete=no     requests with the method DELETE get 403 AccessDenied
    put=409:CODE  requests with the method PUT get this status and code
    locked=TEXT   DELETE gets 403 RetentionPolicyNotMet for objects with this text in their names
    listing=v1    list-type=2 is ignored; v1-bare: also encoding-type, and there is no NextMarker;
                  stuck: the marker is ignored
    ignore=NAME   the header If-Match or If-None-Match is ignored
    etags=bare    If-Match fails if its ETag has quotes, as in Ceph
    list=no       a missing object is 403 AccessDenied, as without the permission s3:ListBucket
    conflicts=2   this number of conditional writes in a row get 409 or 503, before one is executed
    clock_s=3600  its clock is ahead by this, and it refuses signatures that are 15 minutes off
    token=FILE    it is an STS, too, for the web identity in FOLDER/FILE, and accepts only the last
                  key that it has issued for it, whose session token has 4 KB
    agent=FILE    like token=FILE, but as the agent of EKS Pod Identity, at /agent
    region=NAME   signatures for another region get 400 AuthorizationHeaderMalformed
    sse=VALUE     new objects need this x-amz-server-side-encryption, and other requests must lack it
    style=host    requests with the bucket in the path get 403 SecondLevelDomainForbidden
    put_s=2       seconds that an object or a part takes
    delete_s=1    seconds that a deletion takes
    parts=1000    the greatest number of a part
    begin=lost    a multipart upload is created without a response, if there is no other one
    end=lost      a multipart upload is completed without a response

All requests get 503 while FOLDER/away exists, and no rule applies while FOLDER/calm exists.
A list that has been read is sent when FOLDER/hold.list does not exist, a backup when
FOLDER/hold.db does not, and an object is deleted when FOLDER/hold.delete does not; meanwhile there
is a file FOLDER/held.list, held.db or held.delete.
FOLDER/requests has a line for each request: method, path with query, bytes of the body, status.
"""
import calendar
import contextlib
import hashlib
import http.server
import json
import os
import random
import re
import shutil
import socket
import struct
import sys
import threading
import time
import urllib.parse
from xml.sax.saxutils import escape

PORT, FOLDER, SEED = int(sys.argv[1]), sys.argv[2], int(sys.argv[3])
OBJECTS = os.path.join(FOLDER, "objects")
UPLOADS = os.path.join(FOLDER, "uploads")
PAGE = 50  # objects per page of a list
BLOCK = 1 << 20
KINDS = ("busy", "internal", "timeout", "reset", "lost", "cut", "late")
drawn = random.Random(SEED)
lock = threading.Lock()
conflicts = []  # times of the conditional writes that were refused in a row


class Reset(Exception):
    """The connection is to be reset."""


def rules():
    words = sys.argv[4:]
    if os.path.exists(os.path.join(FOLDER, "rules")):
        with open(os.path.join(FOLDER, "rules"), encoding="ascii") as file:
            words = file.read().split()
    if os.path.exists(os.path.join(FOLDER, "calm")):
        words = []
    return dict(word.split("=") for word in words)


def hold(what):
    mark = os.path.join(FOLDER, f"held.{what}")
    while os.path.exists(os.path.join(FOLDER, f"hold.{what}")):
        with open(mark, "w", encoding="ascii"):
            time.sleep(0.05)
    with contextlib.suppress(FileNotFoundError):
        os.remove(mark)


def stamp(path):
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(os.path.getmtime(path)))


class Store(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def now(self):
        return time.time() + int(getattr(self, "rules", {}).get("clock_s", 0))

    def date_time_string(self, timestamp=None):
        return super().date_time_string(self.now())

    def note(self, status):
        with lock, open(os.path.join(FOLDER, "requests"), "a", encoding="utf-8") as file:
            file.write(f"{self.command} {self.path} {self.size} {status}\n")

    def answer(self, status, body=b"", headers=()):
        if self.fault == "lost":
            raise Reset
        self.note(status)
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        if status != 204:
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def refuse(self, status, code, message="The store refuses this request."):
        text = f"<Error><Code>{code}</Code><Message>{message}</Message></Error>"
        self.answer(status, text.encode(), [("Retry-After", "1")] if status == 503 else ())

    def read_body(self, path, share=1.0):
        """Writes a share of the body to a file, and returns the MD5."""
        left, digest = int(self.size * share), hashlib.md5()
        with open(path, "wb") as file:
            while left:
                block = self.rfile.read(min(left, BLOCK))
                if not block:
                    raise Reset
                left -= len(block)
                digest.update(block)
                file.write(block)
        return digest.hexdigest()

    def draw(self):
        """Returns the kind of fault that this request gets; None: it succeeds."""
        is_object = self.command == "GET" and not self.query
        is_end = self.command == "POST" and "uploadId" in self.query
        kinds = [k for k in KINDS if (k != "cut" or is_object) and (k != "late" or is_end)]
        if is_end and self.rules.get("end") == "lost" and \
                os.path.isdir(os.path.join(UPLOADS, self.query["uploadId"])):
            return "lost"
        if self.command == "POST" and "uploads" in self.query and \
                self.rules.get("begin") == "lost" and \
                not (os.path.isdir(UPLOADS) and os.listdir(UPLOADS)):
            return "lost"
        with lock:
            for kind in kinds:
                if drawn.random() < float(self.rules.get(kind, 0)):
                    return kind
            if drawn.random() < float(self.rules.get("faulty", 0)):
                return drawn.choice(kinds)
        return None

    def handle_request(self):
        url = urllib.parse.urlsplit(self.path)
        self.query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        self.size = int(self.headers.get("Content-Length", 0))
        self.rules = rules()
        self.fault = self.draw()
        path = urllib.parse.unquote(url.path).strip("/")
        host = self.headers["Host"].split(":")[0].split(".")
        if self.rules.get("style") == "host" and host[0] != "bucket":
            self.close_connection = True
            self.refuse(403, "SecondLevelDomainForbidden",
                        "Please use virtual hosted style to access.")
            return
        self.path_of = os.path.join(OBJECTS, "bucket" if host[0] == "bucket" else "", path)
        with lock:
            self.body = os.path.join(FOLDER, f"body.{drawn.getrandbits(64):x}")
        try:
            self.handle_body()
        except (Reset, ConnectionError):
            self.note(f"0 {self.fault}")
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER,
                                       struct.pack("ii", 1, 0))
            self.close_connection = True
        finally:
            if os.path.exists(self.body):
                os.remove(self.body)

    def handle_body(self):
        if self.fault in ("reset", "timeout"):
            self.read_body(self.body, 0.5)
            self.close_connection = True
            if self.fault == "reset":
                raise Reset
            self.refuse(400, "RequestTimeout")
            return
        md5 = self.read_body(self.body)
        if "token" in self.rules and self.path == "/" and self.command == "POST":
            self.assume_role()
        elif "agent" in self.rules and self.path == "/agent":
            self.act_as_agent()
        elif self.rules.keys() & {"token", "agent"} and \
                self.headers["x-amz-security-token"] != self.session():
            self.refuse(400, "ExpiredToken")
        elif "region" in self.rules and f"/{self.rules['region']}/" not in self.headers["Authorization"]:
            self.answer(400, "<Error><Code>AuthorizationHeaderMalformed</Code>"
                        f"<Region>{self.rules['region']}</Region></Error>".encode())
        elif not self.has_right_encryption():
            self.refuse(403, "AccessDenied")
        elif "clock_s" in self.rules and abs(self.now() - calendar.timegm(
                time.strptime(self.headers["x-amz-date"], "%Y%m%dT%H%M%SZ"))) > 900:
            self.refuse(403, "RequestTimeTooSkewed")
        elif self.command == "PUT" and "put" in self.rules:
            status, code = self.rules["put"].split(":")
            self.refuse(int(status), code)
        elif self.is_conflict():
            self.refuse(*((409, "ConditionalRequestConflict"), (503, "SlowDown"))[len(conflicts) % 2])
        elif self.fault == "busy" or os.path.exists(os.path.join(FOLDER, "away")):
            self.refuse(503, "SlowDown", "Reduce your request rate.")
        elif self.fault == "internal":
            self.refuse(500, "InternalError")
        elif self.command == "DELETE" and self.rules.get("delete") == "no":
            self.refuse(403, "AccessDenied")
        elif self.command == "DELETE" and self.rules.get("locked", "\0") in self.path:
            self.refuse(403, "RetentionPolicyNotMet")
        else:
            getattr(self, f"on_{self.command.lower()}")(md5)

    def has_right_encryption(self):
        creates = (self.command == "PUT" and not self.query) or \
            (self.command == "POST" and "uploads" in self.query)
        return self.headers["x-amz-server-side-encryption"] == (self.rules.get("sse") if creates else None)

    def is_conflict(self):
        """A write that follows a refused one without a pause does not count."""
        if "conflicts" not in self.rules or self.command != "PUT":
            return False
        with lock:
            if conflicts and time.monotonic() - conflicts[-1] < 0.05:
                conflicts[-1] = time.monotonic()
            elif len(conflicts) < int(self.rules["conflicts"]):
                conflicts.append(time.monotonic())
            else:
                conflicts.clear()
            return bool(conflicts)

    # ---- web identities

    def identity(self):
        with open(os.path.join(FOLDER, self.rules.get("token") or self.rules["agent"]),
                  encoding="ascii") as file:
            return file.read().strip()

    def session(self):
        return hashlib.sha256(self.identity().encode()).hexdigest() * 64

    def act_as_agent(self):
        if self.headers["Authorization"] != self.identity():
            self.answer(400, b"Service account token cannot be parsed")
        else:
            self.answer(200, json.dumps({"AccessKeyId": "id", "SecretAccessKey": "secret",
                                         "Token": self.session()}).encode())

    def assume_role(self):
        with open(self.body, encoding="ascii") as file:
            form = dict(urllib.parse.parse_qsl(file.read()))
        if form["Action"] != "AssumeRoleWithWebIdentity" or not form["RoleSessionName"] or \
                form["RoleArn"] != "arn:aws:iam::1:role/cofre":
            self.refuse(403, "AccessDenied", "Not authorized to perform this action.")
        elif form["WebIdentityToken"] != self.identity():
            self.refuse(400, "InvalidIdentityToken")
        else:
            self.answer(200, "<Credentials><AccessKeyId>id</AccessKeyId><SecretAccessKey>secret"
                        f"</SecretAccessKey><SessionToken>{self.session()}</SessionToken>"
                        "</Credentials>".encode())

    # ---- objects

    def list(self):
        folder, start = self.query["prefix"].rpartition("/")[::2]
        at = os.path.join(self.path_of, folder)
        names = sorted(n for n in (os.listdir(at) if os.path.isdir(at) else ())
                       if n.startswith(start) and not n.endswith(".part"))
        listing = self.rules.get("listing")
        if listing in ("v1", "v1-bare"):
            names = [n for n in names if f"{folder}/{n}" > self.query.get("marker", "")]
        first = int(self.query.get("continuation-token", 0))
        is_encoded = self.query.get("encoding-type") == "url" and listing != "v1-bare"
        encode = urllib.parse.quote_plus if is_encoded else escape
        rows = ["<EncodingType>url</EncodingType>"] if is_encoded else []
        for name in names[first:first + PAGE]:
            try:
                path = os.path.join(at, name)
                rows.append(f"<Contents><Key>{encode(f'{folder}/{name}')}</Key><LastModified>"
                            f"{stamp(path)}</LastModified><Size>{os.path.getsize(path)}</Size>"
                            "</Contents>")
            except FileNotFoundError:  # deleted by another request
                continue
        rows.append(f"<IsTruncated>{str(first + PAGE < len(names)).lower()}</IsTruncated>")
        if listing == "v1" and len(names) > PAGE:
            rows.append(f"<NextMarker>{encode(f'{folder}/{names[PAGE - 1]}')}</NextMarker>")
        elif not listing and first + PAGE < len(names):
            rows.append(f"<NextContinuationToken>{first + PAGE}</NextContinuationToken>")
        hold("list")
        self.answer(200, f"<ListBucketResult>{''.join(rows)}</ListBucketResult>".encode())

    def send_object(self):
        size = os.path.getsize(self.path_of)
        part = re.fullmatch(r"bytes=(\d+)-", self.headers.get("Range", ""))
        first = int(part.group(1)) if part else 0
        if part and first >= size:
            self.refuse(416, "InvalidRange")
            return
        if self.fault == "lost":
            raise Reset
        if self.path.endswith(".db"):
            hold("db")
        left = size - first
        self.note(206 if part else 200)
        self.send_response(206 if part else 200)
        self.send_header("Content-Length", str(left))
        if size < BLOCK:
            self.send_header("ETag", self.etag())
        if part:
            self.send_header("Content-Range", f"bytes {first}-{size - 1}/{size}")
        self.end_headers()
        if self.command == "HEAD":
            return
        end = left // 2 if self.fault == "cut" else 0
        with open(self.path_of, "rb") as file:
            file.seek(first)
            while left > end:
                block = file.read(min(left - end, BLOCK))
                left -= len(block)
                self.wfile.write(block)
        if left:
            self.wfile.flush()
            time.sleep(0.1)  # a reset discards what the client has not received yet
            raise Reset

    def on_get(self, _):
        if "list-type" in self.query or "marker" in self.query:
            self.list()
        elif "uploads" in self.query:
            self.list_uploads()
        elif os.path.isfile(self.path_of):
            self.send_object()
        elif self.rules.get("list") == "no":
            self.refuse(403, "AccessDenied")
        else:
            self.refuse(404, "NoSuchKey")

    def on_head(self, _):
        if os.path.isfile(self.path_of):
            self.send_object()
        else:
            self.answer(404)

    def on_put(self, md5):
        time.sleep(float(self.rules.get("put_s", 0)))
        to = self.path_of
        if "uploadId" in self.query:
            number = int(self.query["partNumber"])
            to = os.path.join(UPLOADS, self.query["uploadId"], str(number))
            if not os.path.isdir(os.path.dirname(to)):
                self.refuse(404, "NoSuchUpload")
                return
            if number > int(self.rules.get("parts", 10000)):
                self.refuse(400, "InvalidArgument", "Part number must be an integer between 1 "
                            f"and {self.rules['parts']}, inclusive")
                return
        os.makedirs(os.path.dirname(to), exist_ok=True)
        with lock:
            is_current = self.is_current()
            if is_current:
                os.rename(self.body, to)
        if is_current:
            self.answer(200, headers=[("ETag", f'"{md5}"')])
        else:
            self.refuse(412, "PreconditionFailed")

    def etag(self):
        with open(self.path_of, "rb") as file:
            return f'"{hashlib.md5(file.read()).hexdigest()}"'

    def is_current(self):
        exists = os.path.isfile(self.path_of)
        del self.headers[self.rules.get("ignore", "")]
        if self.headers.get("If-None-Match") == "*" and exists:
            return False
        match = self.headers.get("If-Match")
        if match and self.rules.get("etags") == "bare":
            match = f'"{match}"'
        return match is None or (exists and match == self.etag())

    def on_delete(self, _):
        hold("delete")
        time.sleep(float(self.rules.get("delete_s", 0)))
        if "uploadId" in self.query:
            shutil.rmtree(os.path.join(UPLOADS, self.query["uploadId"]), ignore_errors=True)
        elif os.path.exists(self.path_of):
            os.remove(self.path_of)
        self.answer(204)

    # ---- multipart uploads: a folder each, with a file for each part and the key in "key"

    def on_post(self, _):
        if "uploads" in self.query:
            with lock:
                name = f"{drawn.getrandbits(64):x}"
            os.makedirs(os.path.join(UPLOADS, name))
            with open(os.path.join(UPLOADS, name, "key"), "w", encoding="utf-8") as file:
                file.write(self.path_of)
            self.answer(200, f"<UploadId>{name}</UploadId>".encode())
            return
        at = os.path.join(UPLOADS, self.query["uploadId"])
        if self.fault == "late":
            self.answer(200, b"<Error><Code>InternalError</Code><Message>We encountered an "
                        b"internal error.</Message></Error>")
            return
        if not os.path.isdir(at):
            self.refuse(404, "NoSuchUpload")
            return
        with open(self.body, encoding="ascii") as file:
            numbers = re.findall(r"<PartNumber>(\d+)</PartNumber>", file.read())
        whole = os.path.join(at, "whole")
        with open(whole, "wb") as file:
            for number in numbers:
                with open(os.path.join(at, number), "rb") as part:
                    shutil.copyfileobj(part, file, BLOCK)
        os.makedirs(os.path.dirname(self.path_of), exist_ok=True)
        os.rename(whole, self.path_of)
        shutil.rmtree(at)
        self.answer(200, b"<CompleteMultipartUploadResult></CompleteMultipartUploadResult>")

    def list_uploads(self):
        rows = []
        for name in sorted(os.listdir(UPLOADS) if os.path.isdir(UPLOADS) else ()):
            key = os.path.join(UPLOADS, name, "key")
            with open(key, encoding="utf-8") as file:
                text = os.path.relpath(file.read(), self.path_of)
            if text.startswith(self.query.get("prefix", "")):
                rows.append(f"<Upload><Key>{escape(text)}</Key><UploadId>{name}</UploadId>"
                            f"<Initiated>{stamp(key)}</Initiated></Upload>")
        self.answer(200, "<ListMultipartUploadsResult>"
                    f"{''.join(rows)}</ListMultipartUploadsResult>".encode())

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = handle_request


ADDRESS = os.environ.get("S3_ADDRESS", "127.0.0.1")
http.server.ThreadingHTTPServer((ADDRESS, PORT), Store).serve_forever()
