"""The library's locks, auto-renewed leases, and views. The clients add functions
that wait for their changes."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping
from ctypes import byref
from typing import Any, Optional

from . import _library as c
from ._handle import Handle
from ._library import borrow, copy, lib
from .errors import Error, LockLost, error_of
from .values import Event, News, Pair, Text, event_of, pair_of, to_bytes

WAITING, HELD, LOST = range(3)
ALREADY_EXISTS = 6  # the code of a lock that was tried while another client held it

# Callbacks by the number that the library passes as ctx.
_numbers = itertools.count(1)
_states: dict[int, Callable[[int, str], None]] = {}
_views: dict[int, Callable[[News], None]] = {}


# Interval in seconds of these requests while a caller waits for a revision.
ASK_EVERY = 0.2


def _state(ctx: int, state: int, text: bytes) -> None:
    _states[ctx](state, text.decode(errors="replace"))


def _news(ctx: int, news: Any) -> None:
    n = news.contents
    events = [event_of(n.events[i]) for i in range(n.event_count)]
    _views[ctx](News(n.revision, n.is_anew, events))


_on_state = c.OnState(_state)
_on_news = c.OnViewNews(_news)


class _Object:
    """An object of the library that reports changes of its state."""

    def __init__(self, handle: Handle, on_change: Callable[[], None]) -> None:
        handle.check_open()
        self._handle = handle
        self._on_change = on_change
        self._number = next(_numbers)
        self._pointer: Optional[int] = None
        self.error: Optional[Error] = None
        _states[self._number] = self._told
        handle.objects.add(self)

    def _told(self, state: int, text: str) -> None:
        raise NotImplementedError

    def _release(self, pointer: int) -> None:
        raise NotImplementedError

    def free(self) -> None:
        if self._pointer:
            self._release(self._pointer)
        self._pointer = None
        _states.pop(self._number, None)
        _views.pop(self._number, None)
        self._handle.objects.discard(self)


class LockObject(_Object):
    def __init__(
        self,
        handle: Handle,
        on_change: Callable[[], None],
        name: Text,
        value: Text,
        ttl: int,
        on_lost: Optional[Callable[[Error], None]],
    ) -> None:
        super().__init__(handle, on_change)
        self._on_lost = on_lost
        self._was_held = False
        n, v = to_bytes(name), to_bytes(value)
        self._pointer = lib.cofre_lock_new(
            handle.pointer, borrow(n), borrow(v), ttl, _on_state, self._number
        )

    def _told(self, state: int, text: str) -> None:
        if state == HELD:
            self._was_held = True
        elif state == LOST and self._was_held:
            self.error = LockLost(f"the lock is lost: {text}", name="Aborted")
            if self._on_lost:
                self._on_lost(self.error)
        elif state == LOST:
            code = lib.cofre_lock_code(self._pointer)
            if code != ALREADY_EXISTS:
                self.error = error_of(code, lib.cofre_code_name(code).decode(), text)
        self._on_change()

    def _release(self, pointer: int) -> None:
        lib.cofre_lock_free(pointer)

    def stop_waiting(self) -> None:
        lib.cofre_lock_stop_waiting(self._pointer)

    @property
    def state(self) -> int:
        return int(lib.cofre_lock_state(self._pointer)) if self._pointer else LOST

    @property
    def left(self) -> float:
        if not self._pointer:
            return 0.0
        return float(lib.cofre_lock_left_ms(self._pointer)) / 1000

    @property
    def is_queued(self) -> bool:
        return self.revision > 0 or self.state != WAITING

    @property
    def key(self) -> bytes:
        return copy(lib.cofre_lock_key(self._pointer)) if self._pointer else b""

    @property
    def revision(self) -> int:
        return int(lib.cofre_lock_revision(self._pointer)) if self._pointer else 0


class SessionObject(_Object):
    def __init__(
        self, handle: Handle, on_change: Callable[[], None], ttl: int
    ) -> None:
        super().__init__(handle, on_change)
        self._pointer = lib.cofre_session_new(
            handle.pointer, ttl, _on_state, self._number
        )

    def _told(self, code: int, text: str) -> None:
        if code != 0:
            self.error = error_of(code, lib.cofre_code_name(code).decode(), text)
        self._on_change()

    def _release(self, pointer: int) -> None:
        lib.cofre_session_free(pointer)

    @property
    def lease(self) -> int:
        return int(lib.cofre_session_lease(self._pointer)) if self._pointer else 0

    @property
    def left(self) -> float:
        if not self._pointer:
            return 0.0
        return float(lib.cofre_session_left_ms(self._pointer)) / 1000


class FollowerObject(_Object):

    def __init__(
        self,
        handle: Handle,
        on_change: Callable[[], None],
        prefix: Text,
        on_news: Callable[[News], None],
    ) -> None:
        super().__init__(handle, on_change)
        p = to_bytes(prefix)
        _views[self._number] = on_news
        self._pointer = lib.cofre_follower_new(
            handle.pointer, borrow(p), _on_news, _on_state, self._number
        )

    def _told(self, code: int, text: str) -> None:
        self.error = error_of(code, lib.cofre_code_name(code).decode(), text)
        self._on_change()

    def _release(self, pointer: int) -> None:
        lib.cofre_follower_free(pointer)


class ViewObject(_Object, Mapping[bytes, bytes]):
    """All pairs with a prefix at one revision, in the order of their complete
    keys."""

    def __init__(
        self,
        handle: Handle,
        on_change: Callable[[], None],
        prefix: Text,
        on_events: Optional[Callable[[list[Event]], None]],
    ) -> None:
        super().__init__(handle, on_change)
        p = to_bytes(prefix)
        self._on_events = on_events
        _views[self._number] = self._changed
        self._pointer = lib.cofre_view_new(
            handle.pointer, borrow(p), _on_news, _on_state, self._number
        )

    def _changed(self, news: News) -> None:
        if self._on_events and news.events:
            self._on_events(news.events)
        self._on_change()

    def _told(self, code: int, text: str) -> None:
        self.error = error_of(code, lib.cofre_code_name(code).decode(), text)
        self._on_change()

    def _release(self, pointer: int) -> None:
        lib.cofre_view_free(pointer)

    __hash__ = object.__hash__

    def __eq__(self, other: object) -> bool:
        return self is other

    def _open(self) -> int:
        if not self._pointer:
            raise ValueError("the view is closed")
        return self._pointer

    def ask(self) -> None:
        """Requests the store's current revision, which the view then reaches even
        if its keys do not change."""
        lib.cofre_view_progress(self._open())

    @property
    def revision(self) -> int:
        return int(lib.cofre_view_revision(self._open()))

    def pair(self, key: Text) -> Optional[Pair]:
        kv, k = c.Kv(), to_bytes(key)
        found = lib.cofre_view_find(self._open(), borrow(k), byref(kv))
        return pair_of(kv) if found else None

    def oldest(self) -> Optional[Pair]:
        kv = c.Kv()
        found = lib.cofre_view_oldest(self._open(), byref(kv))
        return pair_of(kv) if found else None

    def pairs(self) -> list[Pair]:
        view = self._open()
        count = lib.cofre_view_count(view)
        return [pair_of(lib.cofre_view_at(view, i)) for i in range(count)]

    def __getitem__(self, key: Text) -> bytes:
        pair = self.pair(key)
        if pair is None:
            raise KeyError(key)
        return pair[0]

    def __contains__(self, key: object) -> bool:
        return isinstance(key, (str, bytes)) and self.pair(key) is not None

    def __iter__(self) -> Iterator[bytes]:
        return iter([metadata.key for _, metadata in self.pairs()])

    def __len__(self) -> int:
        return int(lib.cofre_view_count(self._open()))
