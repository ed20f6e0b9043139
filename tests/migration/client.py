"""A client of the JSON API, which etcd and cofre serve alike."""

import base64
import http.client
import json
import ssl
import time
from typing import Any, Callable, Optional, TypeVar

Json = dict[str, Any]
T = TypeVar("T")

PASSWORDS = {"root": "root-secret", "app": "app-secret"}
# A busy machine can stall a member for a long time.
PATIENCE_S = 120
REQUEST_TIMEOUT_S = 15


class Failure(Exception):
    """The cluster has done something wrong."""


class Unanswered(Exception):
    """A request has failed. Unless its text says otherwise, it may still take effect."""


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def decode(text: str) -> str:
    return base64.b64decode(text).decode()


def prefix(text: str) -> Json:
    """The range of the keys under a prefix that ends with a slash."""
    return {"key": encode(text), "range_end": encode(text[:-1] + "0")}


def retry(what: str, attempt: Callable[[], T]) -> T:
    """Repeats the attempt until it is answered."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return attempt()
        except Unanswered as error:
            if time.monotonic() > deadline:
                raise Failure(f"{what}: {error}") from error
            time.sleep(0.1)


class Client:
    """One connection to one member. After an error it connects and logs in again."""

    def __init__(self, port: int, tls: ssl.SSLContext, user: Optional[str]) -> None:
        self.port, self.tls, self.user = port, tls, user
        self.link: Optional[http.client.HTTPSConnection] = None
        self.token = ""

    def close(self) -> None:
        if self.link:
            self.link.close()
        self.link, self.token = None, ""

    def send(self, path: str, body: Json) -> http.client.HTTPResponse:
        """Posts to a path under /v3/, or gets an absolute one."""
        try:
            if self.link is None:
                self.link = http.client.HTTPSConnection(
                    "127.0.0.1", self.port, timeout=REQUEST_TIMEOUT_S, context=self.tls
                )
            headers = {"Authorization": self.token} if self.token else {}
            if path.startswith("/"):
                self.link.request("GET", path, json.dumps(body))
            else:
                self.link.request("POST", "/v3/" + path, json.dumps(body), headers)
            response = self.link.getresponse()
            if response.status != 200:
                raise OSError(response.read().decode()[:300])
            return response
        except (OSError, http.client.HTTPException) as error:
            self.close()
            raise Unanswered(str(error)) from error

    def exchange(self, path: str, body: Json) -> Json:
        response = self.send(path, body)
        try:
            answer: Json = json.loads(response.read())
        except (OSError, http.client.HTTPException, ValueError) as error:
            self.close()
            raise Unanswered(str(error)) from error
        return answer

    def log_in(self) -> None:
        if self.user and not self.token:
            login = {"name": self.user, "password": PASSWORDS[self.user]}
            self.token = self.exchange("auth/authenticate", login)["token"]

    def call(self, path: str, body: Json) -> Json:
        self.log_in()
        return self.exchange(path, body)

    def insist(self, path: str, body: Json, done: str = "") -> Json:
        """Repeats a call until it succeeds, or fails with the text `done`, which shows that an
        earlier attempt has taken effect."""

        def attempt() -> Json:
            try:
                return self.call(path, body)
            except Unanswered as error:
                if done and done in str(error):
                    return {}
                raise

        return retry(f"{path} on port {self.port}", attempt)
