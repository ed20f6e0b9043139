"""Long-lived objects of a client: watches, leases, locks, views."""

from __future__ import annotations

import dis
import sys
import time
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple, Optional

from . import _library as c
from . import _requests
from ._handle import Watcher
from ._objects import (
    ASK_EVERY,
    HELD,
    WAITING,
    FollowerObject,
    LockObject,
    SessionObject,
    ViewObject,
)
from ._waiting import Waiter
from .errors import Error
from .values import Event, News, Pair, Text, to_bytes

# A watch pauses while this many of its events are waiting to be read.
EVENTS_MAX = 4096


class Lease:
    def __init__(self, client: Waiter, lease_id: int, ttl: int) -> None:
        self._client = client
        self.id = lease_id
        self.ttl = ttl

    def __int__(self) -> int:
        return self.id

    def revoke(self) -> None:
        """Revokes the lease, which deletes its keys."""
        self._client._call(_requests.revoke(self.id))

    def refresh(self) -> int:
        """Renews the lease. Returns its TTL in seconds, or 0 if it is gone."""
        return self._client._call(_requests.refresh(self.id)).ttl

    @property
    def remaining_ttl(self) -> int:
        return self._client._call(_requests.lease_info(self.id)).ttl


def watch(
    client: Waiter,
    key: Text,
    options: c.WatchOptions,
    on_news: Callable[[list[Event], Optional[Error]], None],
) -> Watcher:
    k = to_bytes(key)
    if not options.start_revision:
        # The watch begins at the revision of this call, not at that of its request's
        # arrival.
        options.start_revision = client._call(_requests.revision(k)) + 1
    with client._news:
        client._handle.check_open()
        return Watcher(client._handle, k, options, on_news)


class Events(Iterator[Event]):
    """Iterates over the events of a watch. The watch continues across server restarts
    and leader changes, without missing or repeating an event. Raises
    Compacted if events were compacted before they were received."""

    def __init__(
        self, client: Waiter, key: Text, options: c.WatchOptions
    ) -> None:
        self._client = client
        self._events: deque[Event] = deque()
        self._error: Optional[Error] = None
        self._is_paused = False
        self._is_canceled = False
        self._watcher = watch(client, key, options, self._on_news)

    def _on_news(self, events: list[Event], error: Optional[Error]) -> None:
        self._events.extend(events)
        self._error = self._error or error
        if len(self._events) >= EVENTS_MAX and not self._error:
            self._is_paused = True
            self._watcher.pause(True)

    def wait(self, timeout: Optional[float] = None) -> Optional[Event]:
        """Returns the next event, or None if none arrives within `timeout` seconds."""
        with self._client._news:
            if self._is_paused and not self._events:
                self._is_paused = False
                self._watcher.pause(False)
            self._client._run_until(
                lambda: self._events or self._error or self._is_canceled, timeout
            )
            if self._is_canceled:
                return None
            if self._events:
                return self._events.popleft()
            if self._error:
                raise self._error
            return None

    def __next__(self) -> Event:
        event = self.wait()
        if event is None:
            raise StopIteration
        return event

    def cancel(self) -> None:
        """Ends the iteration, including in other threads."""
        with self._client._news:
            self._is_canceled = True
            self._watcher.free()
            self._client._wake()


class Lock:
    """with client.lock("job") as lock: ..."""

    def __init__(
        self,
        client: Waiter,
        name: Text,
        ttl: int,
        value: Text,
        on_lost: Optional[Callable[[Error], None]],
    ) -> None:
        self._client = client
        self._arguments = (to_bytes(name), to_bytes(value), ttl, on_lost)
        self._lock: Optional[LockObject] = None

    def acquire(self, timeout: Optional[float] = None) -> bool:
        """Waits for the lock. Returns False, and leaves the queue, if it was not
        acquired within `timeout` seconds; a timeout of 0 makes one attempt. Raises
        DeadlineExceeded if it could not join the queue within the client's timeout."""
        client = self._client
        with client._news:
            if self._lock:
                raise RuntimeError("this lock is already in use; create a new one")
            lock = self._lock = LockObject(
                client._handle, client._news.notify_all, *self._arguments
            )
            client._keep_running()
            end = None if timeout is None else time.monotonic() + timeout
            entry = client._handle.timeout
            try:
                if timeout == 0:
                    lock.stop_waiting()
                    client._wait_for(lambda: lock.state != WAITING)
                elif entry is not None and (timeout is None or timeout > entry):
                    client._wait_for(lambda: lock.is_queued)
                left = None if end is None else end - time.monotonic()
                client._run_until(lambda: lock.state != WAITING, left)
            finally:
                if lock.state != HELD:
                    self.release()
            if lock.error:
                raise lock.error
            return self._lock is not None

    def wait_lost(self, timeout: Optional[float] = None) -> bool:
        """Waits until the lock is lost or released. Returns False if it is still held
        after `timeout` seconds."""
        with self._client._news:
            return self._client._run_until(
                lambda: not self._lock or self._lock.state != HELD, timeout
            )

    def release(self) -> None:
        with self._client._news:
            if self._lock:
                self._lock.free()
                self._lock = None
                self._client._wake()

    def is_acquired(self) -> bool:
        return self.left > 0

    @property
    def left(self) -> float:
        """The number of seconds for which no other client can acquire the lock, or 0 if
        it is lost."""
        with self._client._news:
            return self._lock.left if self._lock else 0.0

    @property
    def key(self) -> bytes:
        """The key of this holder, or empty if the lock is not held."""
        with self._client._news:
            return self._lock.key if self._lock else b""

    @property
    def revision(self) -> int:
        """The revision of the lock, which is larger for each later holder."""
        with self._client._news:
            return self._lock.revision if self._lock else 0

    def __enter__(self) -> Lock:
        self.acquire()
        return self

    def __exit__(self, *exception: object) -> None:
        self.release()


class Session:
    """A lease that is renewed until the session is closed. Pass the session as the
    lease of a put, and the key exists as long as the session."""

    def __init__(self, client: Waiter, ttl: int) -> None:
        self._client = client
        with client._news:
            session = self._session = SessionObject(
                client._handle, client._news.notify_all, ttl
            )
            client._keep_running()
            try:
                client._wait_for(lambda: session.lease or session.error)
            finally:
                if not session.lease:
                    session.free()
            if session.error:
                raise session.error

    def __int__(self) -> int:
        with self._client._news:
            if not self._session.lease:
                raise self._session.error or ValueError("the session is closed")
            return self._session.lease

    @property
    def left(self) -> float:
        """The number of seconds for which the lease is guaranteed to exist, or
        0 if it is lost."""
        with self._client._news:
            return self._session.left

    def wait_lost(self, timeout: Optional[float] = None) -> bool:
        with self._client._news:
            return self._client._run_until(lambda: not self._session.lease, timeout)

    def close(self) -> None:
        """Revokes the lease, which deletes its keys."""
        with self._client._news:
            self._session.free()

    def __enter__(self) -> Session:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class View(Mapping[bytes, bytes]):
    """An in-memory copy of all pairs with a prefix, at one revision and in key
    order."""

    def __init__(
        self,
        client: Waiter,
        prefix: Text,
        on_change: Optional[Callable[[list[Event]], None]],
    ) -> None:
        self._client = client
        with client._news:
            self._view = ViewObject(
                client._handle, client._news.notify_all, prefix, on_change
            )
            client._keep_running()
        try:
            while not self.wait(timeout=client._handle.timeout):
                if client._handle.retry_reason:
                    raise client._handle.late()
        except BaseException:
            self.close()
            raise

    def wait(self, revision: int = 1, timeout: Optional[float] = None) -> bool:
        """Waits until the view has reached `revision`, for example that of a put."""
        end = None if timeout is None else time.monotonic() + timeout
        view = self._view
        with self._client._news:
            while view.revision < revision and not view.error:
                left = ASK_EVERY if end is None else end - time.monotonic()
                if left <= 0:
                    return False
                view.ask()
                self._client._run_until(
                    lambda: view.error or view.revision >= revision,
                    min(left, ASK_EVERY),
                )
            if view.error:
                raise view.error
            return True

    @property
    def revision(self) -> int:
        with self._client._news:
            return self._view.revision

    def pairs(self) -> list[Pair]:
        """All pairs, at one revision."""
        with self._client._news:
            return self._view.pairs()

    def oldest(self) -> Optional[Pair]:
        with self._client._news:
            return self._view.oldest()

    def __getitem__(self, key: Text) -> bytes:
        with self._client._news:
            return self._view[key]

    def __contains__(self, key: object) -> bool:
        with self._client._news:
            return key in self._view

    def __iter__(self) -> Iterator[bytes]:
        with self._client._news:
            return iter(self._view)

    def __len__(self) -> int:
        with self._client._news:
            return len(self._view)

    def close(self) -> None:
        with self._client._news:
            self._view.free()

    def __enter__(self) -> View:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class Follower:
    """Runs until it is closed or has an `error`."""

    def __init__(
        self, client: Waiter, prefix: Text, on_news: Callable[[News], None]
    ) -> None:
        self._client = client
        with client._news:
            self._follower = FollowerObject(
                client._handle, client._news.notify_all, prefix, on_news
            )
            client._keep_running()

    @property
    def error(self) -> Optional[Error]:
        return self._follower.error

    def close(self) -> None:
        with self._client._news:
            self._follower.free()

    def __enter__(self) -> Follower:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


if TYPE_CHECKING:

    # For type checkers the items of a tuple are always its fields, so that a loop over
    # a watch would have no events.
    class _Fields:
        events: Events
        cancel: Callable[[], None]

        def __init__(self, events: Events, cancel: Callable[[], None]) -> None:
            ...

        def __iter__(self) -> Iterator[Any]:
            ...

else:

    class _Fields(NamedTuple):
        events: Events
        cancel: Callable[[], None]


class Watch(_Fields):
    """A watch, which can be used in three ways:

    for event in client.watch("a"): ...

    with client.watch("a") as events: ...

    events, cancel = client.watch("a")
    """

    _is_loop = False

    def __iter__(self) -> Iterator[Any]:
        # Python takes the fields of a tuple by the same method as a loop takes the
        # events. Only the instruction that calls it distinguishes them.
        frame = sys._getframe(1)
        instruction = dis.opname[frame.f_code.co_code[frame.f_lasti]]
        if instruction in _UNPACKING:
            return super().__iter__()
        self._is_loop = True
        return self._loop()

    def _loop(self) -> Iterator[Event]:
        yield from self.events

    def __del__(self) -> None:
        if self._is_loop:  # and nothing can iterate any longer
            self.cancel()

    def __enter__(self) -> Events:
        return self.events

    def __exit__(self, *exception: object) -> None:
        self.cancel()


_UNPACKING = {"UNPACK_SEQUENCE", "UNPACK_EX", "LIST_EXTEND", "CALL_FUNCTION_EX"}
