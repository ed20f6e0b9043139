"""Lets several threads share a handle of the library, and wait for its results."""

from __future__ import annotations

import os
import select
import threading
import time
import weakref
from collections.abc import Callable
from types import TracebackType
from typing import Any, Optional, TypeVar

from ._handle import Handle, Settings
from ._requests import Request

T = TypeVar("T")


class Late(Exception):
    """The caller's timeout has expired, not the call's."""


Self = TypeVar("Self", bound="Waiter")

_waiters: weakref.WeakSet[Waiter] = weakref.WeakSet()


def _after_fork() -> None:
    """In a child process the threads of the clients do not exist, so nothing would
    release their locks."""
    for waiter in list(_waiters):
        waiter._reset()


os.register_at_fork(after_in_child=_after_fork)


class Waiter:
    """Runs a handle for all threads that wait for one of its results."""

    def __init__(self, settings: Settings) -> None:
        self._handle = Handle(settings)
        self._poll = select.poll()
        self._poll.register(self._handle.fd, select.POLLIN)
        self._is_closing = False
        self._reset()
        _waiters.add(self)

    def _reset(self) -> None:
        # Protects the handle, and notifies threads after another one has run callbacks.
        self._news = threading.Condition(threading.RLock())
        self._is_polling = False
        self._dispatcher = 0  # the thread that currently runs callbacks
        self._runner: Optional[threading.Thread] = None

    # ---- waiting ----

    def _run_until(self, is_done: Callable[[], Any], timeout: Optional[float]) -> bool:
        """Waits until the condition is true. One of the waiting threads polls for
        all. Even with the timeout 0, what has arrived is processed. The caller holds
        self._news."""
        if self._dispatcher == threading.get_ident():
            raise RuntimeError("a callback must not wait for its own client")
        end = None if timeout is None else time.monotonic() + timeout
        left: Optional[float] = None
        while not is_done():
            if left == 0:
                return False
            left = None if end is None else max(0.0, end - time.monotonic())
            self._handle.check_open()
            if self._is_polling or self._is_closing:
                self._news.wait(left)
                continue
            self._is_polling = True
            try:
                self._news.release()
                try:
                    self._poll.poll(None if left is None else left * 1000)
                finally:
                    self._news.acquire()
                self._dispatcher = threading.get_ident()
                self._handle.dispatch()
            finally:
                self._dispatcher = 0
                self._is_polling = False
                self._news.notify_all()
        return True

    def _wait_for(self, is_ready: Callable[[], Any]) -> None:
        """Waits for an object's first state, for at most the client's timeout.
        The caller holds self._news."""
        if not self._run_until(is_ready, self._handle.timeout):
            raise self._handle.late()

    def _wake(self) -> None:
        """Lets all waiting threads check their conditions. The caller holds
        self._news."""
        self._news.notify_all()
        if self._is_polling:
            self._handle.wake()

    def _keep_running(self) -> None:
        """Keeps one thread polling, because leases must be renewed and views updated
        even while no other thread waits. The caller holds self._news."""

        def run() -> None:
            with self._news:
                self._run_until(lambda: self._is_closing, None)

        if not self._runner:
            self._runner = threading.Thread(target=run, name="cofre", daemon=True)
            self._runner.start()

    def _call(self, request: Request[T], timeout: Optional[float] = None) -> T:
        results: list[tuple[Any, Optional[Exception]]] = []
        with self._news:
            number = self._handle.start(request, lambda value, error: results.append((value, error)))
            try:
                self._run_until(lambda: results, timeout)
            finally:
                self._handle.cancel(number)
        if not results:
            raise Late
        value, error = results[0]
        if error is not None:
            raise error
        return value  # type: ignore[no-any-return]

    def close(self) -> None:
        with self._news:
            if self._is_closing:
                return
            self._is_closing = True
            while self._is_polling:
                self._handle.wake()
                self._news.wait()
            self._handle.close()
            self._news.notify_all()

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(
        self,
        kind: Optional[type[BaseException]],
        error: Optional[BaseException],
        trace: Optional[TracebackType],
    ) -> None:
        self.close()
