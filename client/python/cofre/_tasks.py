"""The objects of cofre.aio: waiting tasks, watches, locks, views."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable
from typing import Any, Optional, TypeVar

from . import _library as c
from . import _requests
from ._background import EVENTS_MAX
from ._handle import Handle, Settings, Watcher
from ._objects import (
    ASK_EVERY,
    HELD,
    WAITING,
    LockObject,
    SessionObject,
    ViewObject,
)
from ._requests import Request
from .errors import Error, NotFound
from .values import Event, Text, to_bytes

T = TypeVar("T")
Self = TypeVar("Self", bound="Waiter")


class Waiter:
    """Runs a handle on the event loop for all tasks that wait for one of its
    results."""

    def __init__(self, settings: Settings) -> None:
        self._loop = asyncio.get_running_loop()
        self._handle = Handle(settings)
        self._loop.add_reader(self._handle.fd, self._handle.dispatch)

    async def _call(self, request: Request[T]) -> T:
        future: asyncio.Future[T] = self._loop.create_future()

        def on_result(value: Optional[T], error: Optional[Exception]) -> None:
            if future.done():
                return
            if error is not None:
                future.set_exception(error)
            else:
                future.set_result(value)  # type: ignore[arg-type]

        number = self._handle.start(request, on_result)
        try:
            return await future
        finally:
            self._handle.cancel(number)

    async def close(self) -> None:
        if self._handle.pointer and not self._handle.is_forked:
            self._loop.remove_reader(self._handle.fd)
            self._handle.close()

    async def __aenter__(self: Self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class Events(AsyncIterator[Event]):
    """Iterates over the events of a watch; see cofre.Events."""

    def __init__(
        self, client: Waiter, key: Text, options: c.WatchOptions
    ) -> None:
        self._client = client
        self._key = to_bytes(key)
        self._options = options
        self._events: deque[Event] = deque()
        self._error: Optional[Error] = None
        self._watcher: Optional[Watcher] = None
        self._has_news = asyncio.Event()
        self._is_paused = False
        self._is_canceled = False

    async def __aenter__(self) -> Events:
        if not self._options.start_revision:
            now = await self._client._call(_requests.revision(self._key))
            self._options.start_revision = now + 1
        self._client._handle.check_open()
        self._watcher = Watcher(
            self._client._handle, self._key, self._options, self._on_news
        )
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.cancel()

    def _on_news(self, events: list[Event], error: Optional[Error]) -> None:
        self._events.extend(events)
        self._error = self._error or error
        self._has_news.set()
        if len(self._events) >= EVENTS_MAX and not self._error and self._watcher:
            self._is_paused = True
            self._watcher.pause(True)

    async def __anext__(self) -> Event:
        if not self._watcher and not self._is_canceled:
            await self.__aenter__()
        while not self._events and not self._error and not self._is_canceled:
            if self._is_paused and self._watcher:
                self._is_paused = False
                self._watcher.pause(False)
            self._has_news.clear()
            await self._has_news.wait()
        if self._is_canceled:
            raise StopAsyncIteration
        if self._events:
            return self._events.popleft()
        assert self._error
        raise self._error

    def cancel(self) -> None:
        """Ends the iteration, including in other tasks."""
        self._is_canceled = True
        self._has_news.set()
        if self._watcher:
            self._watcher.free()


class _Changes:
    """Lets tasks wait until a condition is true after a change of an object."""

    def __init__(self) -> None:
        self._waiting: set[asyncio.Future[None]] = set()

    def tell(self) -> None:
        for future in self._waiting:
            if not future.done():
                future.set_result(None)

    async def until(
        self, is_done: Callable[[], Any], timeout: Optional[float] = None
    ) -> bool:
        loop = asyncio.get_running_loop()
        end = None if timeout is None else loop.time() + timeout
        while not is_done():
            left = None if end is None else end - loop.time()
            if left is not None and left <= 0:
                return False
            future: asyncio.Future[None] = loop.create_future()
            self._waiting.add(future)
            try:
                await asyncio.wait({future}, timeout=left)
            finally:
                self._waiting.discard(future)
        return True


    async def ready(self, client: Waiter, is_ready: Callable[[], Any]) -> None:
        """Waits for an object's first state, for at most the client's timeout."""
        if not await self.until(is_ready, client._handle.timeout):
            raise client._handle.late()


class Lock:
    """async with client.lock("job") as lock: ..."""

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
        self._changes = _Changes()
        self._lock: Optional[LockObject] = None

    async def acquire(self, timeout: Optional[float] = None) -> bool:
        if self._lock:
            raise RuntimeError("this lock is already in use; create a new one")
        lock = self._lock = LockObject(
            self._client._handle, self._changes.tell, *self._arguments
        )
        loop = asyncio.get_running_loop()
        end = None if timeout is None else loop.time() + timeout
        entry = self._client._handle.timeout
        try:
            if timeout == 0:
                lock.stop_waiting()
                await self._changes.ready(self._client, lambda: lock.state != WAITING)
            elif entry is not None and (timeout is None or timeout > entry):
                await self._changes.ready(self._client, lambda: lock.is_queued)
            left = None if end is None else end - loop.time()
            await self._changes.until(lambda: lock.state != WAITING, left)
        finally:
            if lock.state != HELD:
                self.release()
        if lock.error:
            raise lock.error
        return self._lock is not None

    async def wait_lost(self, timeout: Optional[float] = None) -> bool:
        """Waits until the lock is lost or released. Returns False if it is still held
        after `timeout` seconds."""
        return await self._changes.until(
            lambda: not self._lock or self._lock.state != HELD, timeout
        )

    def release(self) -> None:
        if self._lock:
            self._lock.free()
            self._lock = None
            self._changes.tell()

    def is_acquired(self) -> bool:
        return self.left > 0

    @property
    def left(self) -> float:
        return self._lock.left if self._lock else 0.0

    @property
    def key(self) -> bytes:
        return self._lock.key if self._lock else b""

    @property
    def revision(self) -> int:
        return self._lock.revision if self._lock else 0

    async def __aenter__(self) -> Lock:
        await self.acquire()
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.release()


class Session:
    """async with client.session() as session: a lease that is renewed."""

    def __init__(self, client: Waiter, ttl: int) -> None:
        self._client = client
        self._ttl = ttl
        self._changes = _Changes()
        self._session: Optional[SessionObject] = None

    async def __aenter__(self) -> Session:
        session = self._session = SessionObject(
            self._client._handle, self._changes.tell, self._ttl
        )
        try:
            await self._changes.ready(
                self._client, lambda: session.lease or session.error
            )
        finally:
            if not session.lease:
                session.free()
        if session.error:
            raise session.error
        return self

    async def __aexit__(self, *exception: object) -> None:
        if self._session:
            self._session.free()
            self._changes.tell()

    def __int__(self) -> int:
        if not self._session or not self._session.lease:
            raise ValueError("the session has no lease")
        return self._session.lease

    @property
    def left(self) -> float:
        return self._session.left if self._session else 0.0

    async def wait_lost(self) -> None:
        await self._changes.until(
            lambda: not self._session or not self._session.lease
        )


class View(ViewObject):
    """async with client.view("app/") as view: view["app/a"]"""

    def __init__(
        self,
        client: Waiter,
        prefix: Text,
        on_change: Optional[Callable[[list[Event]], None]],
    ) -> None:
        self._changes = _Changes()
        super().__init__(client._handle, self._changes.tell, prefix, on_change)

    async def wait(self, revision: int = 1, timeout: Optional[float] = None) -> bool:
        """Waits until the view has reached `revision`, for example that of a put."""
        loop = asyncio.get_running_loop()
        end = None if timeout is None else loop.time() + timeout
        while self.revision < revision and not self.error:
            left = ASK_EVERY if end is None else end - loop.time()
            if left <= 0:
                return False
            self.ask()
            await self._changes.until(
                lambda: self.error or self.revision >= revision, min(left, ASK_EVERY)
            )
        if self.error:
            raise self.error
        return True

    async def __aenter__(self) -> View:
        try:
            while not await self.wait(timeout=self._handle.timeout):
                if self._handle.retry_reason:
                    raise self._handle.late()
        except BaseException:
            self.free()
            raise
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.free()


class Taken(_requests.Element[Waiter]):
    """An element that this client works on; see cofre.Taken."""

    async def done(self) -> None:
        await self._finish(True)

    async def give_back(self) -> None:
        await self._finish(False)

    async def _finish(self, is_done: bool) -> None:
        await self._client._call(self._ending(is_done))

    async def __aenter__(self) -> Taken:
        return self

    async def __aexit__(self, kind: object, *exception: object) -> None:
        await self._finish(kind is None)


class Queue:
    """async with client.queue("jobs") as jobs: ..."""

    def __init__(self, client: Waiter, name: Text, ttl: int) -> None:
        self._client = client
        self._name = to_bytes(name)
        self._ttl = ttl
        self._session: Optional[Session] = None
        self._making_session = asyncio.Lock()

    async def push(self, value: Text) -> None:
        await self._client._call(_requests.push(self._name, value))

    async def take(self) -> Taken:
        """Takes the oldest element that no other client has taken; waits until there
        is one."""
        while True:
            lease = await self._lease()
            try:
                element = await self._client._call(
                    _requests.take_element(self._name, lease)
                )
                return Taken(self._client, self._name, *element, lease)
            except NotFound:
                await self.close()  # the lease expired during an outage

    async def _lease(self) -> int:
        async with self._making_session:
            if not self._session or self._session.left == 0:
                self._session = await Session(self._client, self._ttl).__aenter__()
            return int(self._session)

    async def close(self) -> None:
        """Returns all elements that are still taken to the queue."""
        async with self._making_session:
            if self._session:
                await self._session.__aexit__()
            self._session = None

    async def __aenter__(self) -> Queue:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()
