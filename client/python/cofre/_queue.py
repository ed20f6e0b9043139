"""Queues whose elements survive their workers."""

from __future__ import annotations

import threading
import time
from typing import Optional

from . import _requests
from ._background import Session
from ._waiting import Late, Waiter
from .errors import DeadlineExceeded, NotFound
from .values import Text, to_bytes


class Taken(_requests.Element[Waiter]):
    """An element that this client works on. After a `with` block it is removed from
    the queue, or returned to it if the block has raised an exception."""

    def done(self) -> None:
        """Removes the element. Raises LockLost if the session has ended, in which
        case another client may have taken the element."""
        self._finish(True)

    def give_back(self) -> None:
        """Returns the element to its place in the queue."""
        self._finish(False)

    def _finish(self, is_done: bool) -> None:
        self._client._call(self._ending(is_done))

    def __enter__(self) -> Taken:
        return self

    def __exit__(self, kind: object, *exception: object) -> None:
        self._finish(kind is None)


class Queue:
    """with client.queue("jobs") as jobs: ..."""

    def __init__(self, client: Waiter, name: Text, ttl: int) -> None:
        self._client = client
        self._name = to_bytes(name)
        self._ttl = ttl
        self._session: Optional[Session] = None
        self._making_session = threading.Lock()

    def push(self, value: Text) -> None:
        self._client._call(_requests.push(self._name, value))

    def take(self, timeout: Optional[float] = None) -> Taken:
        """Takes the oldest element that no other client has taken; waits until there
        is one. Raises DeadlineExceeded if none is available within `timeout` seconds;
        0 makes one attempt."""
        end = None if timeout is None else time.monotonic() + timeout
        while True:
            lease = self._lease()
            left = None if end is None else max(0.0, end - time.monotonic())
            try:
                if timeout == 0:
                    return self._take_once(lease)
                element = self._client._call(
                    _requests.take_element(self._name, lease), left
                )
                return Taken(self._client, self._name, *element, lease)
            except NotFound:
                self._end_session()  # its lease expired during an outage
            except Late:
                raise DeadlineExceeded("timed out waiting for an element") from None

    def _take_once(self, lease: int) -> Taken:
        value, metadata = self._client._call(
            _requests.try_take(self._name, lease), self._client._handle.timeout
        )
        if value is None or metadata is None:
            raise Late
        return Taken(self._client, self._name, metadata.key, value, lease)

    def _lease(self) -> int:
        with self._making_session:
            if not self._session or self._session.left == 0:
                self._session = Session(self._client, self._ttl)
            return int(self._session)

    def _end_session(self) -> None:
        with self._making_session:
            if self._session:
                self._session.close()
            self._session = None

    def close(self) -> None:
        """Returns all elements that are still taken to the queue."""
        self._end_session()

    def __enter__(self) -> Queue:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
