"""A handle of the library: starts calls and watches, and passes their results to
Python functions. A handle must be used by one thread at a time, which the clients
ensure."""

from __future__ import annotations

import inspect
import itertools
import os
import re
from collections.abc import Callable, Sequence
from ctypes import byref, c_void_p
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Optional, Protocol, TypeVar, Union

from . import _library as c
from ._library import lib
from ._requests import Request
from .errors import Compacted, DeadlineExceeded, Error, error_of
from .values import Event, Failure, event_of

if TYPE_CHECKING:  # Python 3.9 does not have it
    from typing_extensions import ParamSpec

    P = ParamSpec("P")

T = TypeVar("T")


def _address(host: str, port: int) -> str:
    """Returns an endpoint. `host` may have a scheme and a port."""
    scheme, _, name = host.rpartition("://")
    if re.search(r"^[^:]*:\d+$|\]:\d+$", name):
        return host
    if ":" in name and not name.startswith("["):
        name = f"[{name}]"  # an IPv6 address
    return f"{scheme}://{name}:{port}" if scheme else f"{name}:{port}"


@dataclass(frozen=True)
class Settings:
    """How to reach a cluster; times are in seconds."""

    host: str = "localhost"  # or "host:port"
    port: int = 2379
    # These replace host and port: a list, or a comma-separated string.
    endpoints: Union[str, Sequence[str], None] = None
    timeout: Optional[float] = 10.0  # of a call including its retries; None: no limit
    dial_timeout: float = 2.0
    keepalive_time: float = 0.0  # 0: no PINGs on silent connections
    keepalive_timeout: float = 6.0
    user: Optional[str] = None
    password: Optional[str] = field(default=None, repr=False)
    token: Optional[str] = field(default=None, repr=False)
    ca_cert: Optional[str] = None
    cert_cert: Optional[str] = None
    cert_key: Optional[str] = None
    tls: bool = False
    skip_verify: bool = False
    request_bytes_max: int = 2 << 20
    # Called after each failed attempt, for example to log it. It must not use the
    # client.
    on_failed: Optional[Callable[[Failure], None]] = None

    @staticmethod
    def of(host: str, port: int, settings: dict[str, Any]) -> Settings:
        """The settings for a host and port, unless `settings` has endpoints."""
        fields: dict[str, Any] = {"endpoints": _address(host, port), **settings}
        return Settings(host, port, **fields)

    def _config(self) -> c.Config:
        def text(value: Optional[str]) -> Optional[bytes]:
            return None if value is None else str(value).encode()

        endpoints = self.endpoints
        if endpoints is None:
            endpoints = _address(self.host, self.port)
        if not isinstance(endpoints, str):
            endpoints = ",".join(endpoints)
        return c.Config(
            endpoints=text(endpoints),
            dial_timeout_ms=milliseconds(self.dial_timeout),
            call_timeout_ms=milliseconds(self.timeout),
            keepalive_time_ms=milliseconds(self.keepalive_time),
            keepalive_timeout_ms=milliseconds(self.keepalive_timeout),
            request_bytes_max=self.request_bytes_max,
            user=text(self.user),
            password=text(self.password),
            token=text(self.token),
            ca_file=text(self.ca_cert),
            cert_file=text(self.cert_cert),
            key_file=text(self.cert_key),
            use_tls=self.tls,
            skip_verify=self.skip_verify,
        )


def opens_with_settings(
    settings: Callable[P, Settings], make: Callable[[Settings], T]
) -> Callable[P, T]:
    """Returns the function `client` of a module."""

    def client(*args: P.args, **kwargs: P.kwargs) -> T:
        """Returns a Client. Takes host and port, or `endpoints`, and the other fields of
        Settings, such as timeout, user and ca_cert. cofre.aio.client() must be called
        inside a coroutine."""
        return make(settings(*args, **kwargs))

    setattr(client, "__signature__", inspect.signature(settings))
    return client


def milliseconds(seconds: Optional[float]) -> int:
    """Converts seconds. None becomes 0, which means no limit; all other values become
    at least 1 ms."""
    if not seconds:
        return 0
    if seconds < 0:
        raise ValueError("a duration must not be negative")
    return max(1, round(seconds * 1000))


@dataclass
class _Call:
    request: Request[Any]
    on_result: Callable[[Any, Optional[Exception]], None]
    task: Optional[int] = None


# Objects by the number that the library passes to callbacks as ctx.
_numbers = itertools.count(1)
_calls: dict[int, _Call] = {}
_watchers: dict[int, Watcher] = {}
_loggers: dict[int, Callable[[Failure], None]] = {}


def _done(ctx: int, result: Any) -> None:
    call = _calls.pop(ctx)
    r = result.contents
    if r.code != 0:
        name = lib.cofre_code_name(r.code).decode()
        error = error_of(r.code, name, r.text.decode(errors="replace"))
        call.on_result(None, call.request.failure(error))
        return
    try:
        value = call.request.result(r.reply)
    except Exception as e:
        call.on_result(None, e)
    else:
        call.on_result(value, None)


_on_done = c.OnDone(_done)


def _failed(ctx: int, failure: Any) -> None:
    f = failure.contents
    _loggers[ctx](
        Failure(
            f.target.decode(),
            f.method.decode(),
            f.code,
            f.text.decode(errors="replace"),
            f.attempt,
            f.connected,
        )
    )


_on_failed = c.OnFailed(_failed)


def watch_options(
    prefix: bool, start_revision: int, prev_kv: bool, no_put: bool, no_delete: bool
) -> c.WatchOptions:
    return c.WatchOptions(
        prefix=prefix,
        start_revision=start_revision,
        previous=prev_kv,
        no_put=no_put,
        no_delete=no_delete,
    )


class Watcher:
    """A watch. `on_news` gets events, or the error that has ended the watch."""

    def __init__(
        self,
        handle: Handle,
        key: bytes,
        options: c.WatchOptions,
        on_news: Callable[[list[Event], Optional[Error]], None],
    ) -> None:
        self.handle = handle
        self.on_news = on_news
        self.number = next(_numbers)
        self._pointer: Optional[int] = lib.cofre_watcher_new(
            handle.pointer, _on_news, self.number
        )
        _watchers[self.number] = self
        lib.cofre_watcher_on_end(self._pointer, _on_end)
        if lib.cofre_watch_add(self._pointer, c.borrow(key), byref(options)) != 0:
            self.free()
            raise handle.error()
        handle.watchers.add(self)

    def pause(self, paused: bool) -> None:
        if self._pointer:
            lib.cofre_watcher_pause(self._pointer, paused)

    def free(self) -> None:
        """Ends the watch. `on_news` does not run after this."""
        if self._pointer:
            lib.cofre_watcher_free(self._pointer)
            self._pointer = None
            _watchers.pop(self.number, None)
            self.handle.watchers.discard(self)


def _news(ctx: int, news: Any) -> None:
    watcher = _watchers[ctx]
    n = news.contents
    events = [event_of(lib.cofre_watch_event(news, i)) for i in range(n.event_count)]
    error: Optional[Error] = None
    if n.compact_revision > 0:
        error = Compacted(n.compact_revision)
    elif n.canceled:
        error = Error((n.cancel_reason or b"").decode() or "the watch was canceled")
    if events or error:
        watcher.on_news(events, error)


def _ended(ctx: int, code: int, text: bytes) -> None:
    name = lib.cofre_code_name(code).decode()
    _watchers[ctx].on_news([], error_of(code, name, text.decode(errors="replace")))


_on_news = c.OnNews(_news)
_on_end = c.OnState(_ended)


class Closable(Protocol):
    """An object that must be freed before its handle."""

    def free(self) -> None:
        ...


class Handle:
    def __init__(self, settings: Settings) -> None:
        self._process = os.getpid()
        pointer = c_void_p()
        config = settings._config()
        code = lib.cofre_open(byref(config), byref(pointer))
        if code != 0:
            name = lib.cofre_code_name(code).decode()
            raise error_of(code, name, lib.cofre_open_error().decode())
        self.pointer: Optional[int] = pointer.value
        self.watchers: set[Watcher] = set()
        self.objects: set[Closable] = set()
        self._open: set[int] = set()
        self.timeout = settings.timeout
        self._timeout_ms = config.call_timeout_ms
        self._number = next(_numbers)
        if settings.on_failed:
            _loggers[self._number] = settings.on_failed
            lib.cofre_set_failed(self.pointer, _on_failed, self._number)
        self.fd: int = lib.cofre_fd(self.pointer)
        if self.fd < 0:
            raise self.error()

    def error(self) -> Error:
        """The error of the last call that could not be started."""
        code = lib.cofre_error_code(self.pointer)
        text = lib.cofre_error_text(self.pointer).decode(errors="replace")
        return error_of(code, lib.cofre_code_name(code).decode(), text)

    @property
    def retry_reason(self) -> str:
        """Why calls are failing and being retried, or "" if they are not."""
        text: bytes = lib.cofre_retry_reason(self.pointer) if self.pointer else b""
        return text.decode(errors="replace")

    def late(self) -> DeadlineExceeded:
        """The error of an object that was not ready within the client's timeout."""
        text, reason = "context deadline exceeded", self.retry_reason
        return DeadlineExceeded(f"{text}: {reason}" if reason else text)

    @property
    def is_forked(self) -> bool:
        """True in a child process after fork(), which shares the sockets with its
        parent and therefore must not use them."""
        return os.getpid() != self._process

    def check_open(self) -> None:
        if self.is_forked:
            raise Error(
                "the client belongs to the process that opened it and cannot be used "
                "in a child process after fork(); open a new client",
                9,
                "FailedPrecondition",
            )
        if not self.pointer:
            raise ValueError("the client is closed")

    def start(
        self,
        request: Request[T],
        on_result: Callable[[Optional[T], Optional[Exception]], None],
    ) -> int:
        """Starts a call. `on_result` runs once, inside dispatch(), unless cancel() is
        called first."""
        self.check_open()
        number = next(_numbers)

        def finished(value: Optional[T], error: Optional[Exception]) -> None:
            self._open.discard(number)
            on_result(value, error)

        call = _calls[number] = _Call(request, finished)
        try:
            if not request.is_timed:
                lib.cofre_set_call_timeout(self.pointer, 0)
            call.task = request.start(self.pointer or 0, _on_done, number)
        except BaseException:
            del _calls[number]
            raise
        finally:
            lib.cofre_set_call_timeout(self.pointer, self._timeout_ms)
        self._open.add(number)
        return number

    def cancel(self, number: int) -> None:
        if number in self._open:
            self._open.discard(number)
            call = _calls.pop(number)  # keeps the memory that the library uses
            lib.cofre_cancel(call.task)

    def dispatch(self) -> None:
        lib.cofre_dispatch(self.pointer)

    def wake(self) -> None:
        lib.cofre_interrupt(self.pointer)

    def close(self) -> None:
        """Closes the handle. Pending calls fail with an error."""
        if not self.pointer:
            return
        for thing in list(self.objects):
            thing.free()
        for watcher in list(self.watchers):
            watcher.free()
            watcher.on_news([], Error("the client was closed", 1, "Canceled"))
        waiting = [_calls.pop(number) for number in self._open]
        self._open.clear()
        lib.cofre_close(self.pointer)
        self.pointer = None
        _loggers.pop(self._number, None)
        for call in waiting:
            call.on_result(None, Error("the client was closed", 1, "Canceled"))
