"""The calls: how each is started, and how its response is converted. The clients
differ only in how they wait."""

from __future__ import annotations

import contextlib
import ctypes
import io
import math
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from ctypes import byref
from dataclasses import dataclass
from typing import IO, Any, Generic, Optional, TypeVar

from . import _library as c
from ._library import borrow, lib
from .errors import Error, LockLost
from .transactions import Compare, Operation
from .values import (
    LeaseInfo,
    MaybePair,
    Member,
    Pair,
    Snapshot,
    Status,
    Text,
    pair_of,
    to_bytes,
)

T = TypeVar("T")
ABORTED = 10


@dataclass(frozen=True)
class Request(Generic[T]):
    # Takes the handle, the callback and its ctx; returns the task.
    start: Callable[[int, Any, int], Any]
    result: Callable[[int], T]  # converts the response
    failure: Callable[[Exception], Exception] = lambda error: error
    is_timed: bool = True


def _pairs(reply: int) -> list[Pair]:
    return [
        pair_of(lib.cofre_reply_kv(reply, i))
        for i in range(lib.cofre_reply_kv_count(reply))
    ]


def _first(reply: int) -> MaybePair:
    return next(iter(_pairs(reply)), (None, None))


def _nothing(reply: int) -> None:
    return None


def _revision(reply: int) -> int:
    return int(lib.cofre_reply_header(reply).revision)


def revision(key: bytes) -> Request[int]:
    """Returns the store's current revision, by reading a key that the user may
    read."""
    k = key or b"\0"  # the smallest possible key
    options = c.GetOptions(keys_only=True)
    return Request(
        lambda h, f, ctx: lib.cofre_get_async(h, borrow(k), byref(options), f, ctx),
        _revision,
    )


def get(key: Text, revision: int, serializable: bool) -> Request[MaybePair]:
    k = to_bytes(key)
    options = c.GetOptions(revision=revision, serializable=serializable)
    return Request(
        lambda h, f, ctx: lib.cofre_get_async(h, borrow(k), byref(options), f, ctx),
        _first,
    )


def get_prefix(
    prefix: Text, limit: int, revision: int, serializable: bool, keys_only: bool
) -> Request[list[Pair]]:
    k = to_bytes(prefix)
    options = c.GetOptions(
        prefix=True,
        limit=limit,
        revision=revision,
        serializable=serializable,
        keys_only=keys_only,
    )
    return Request(
        lambda h, f, ctx: lib.cofre_get_async(h, borrow(k), byref(options), f, ctx),
        _pairs,
    )


def get_range(
    start: Text, end: Text, limit: int, revision: int, serializable: bool
) -> Request[list[Pair]]:
    k, e = to_bytes(start), to_bytes(end)
    options = c.GetOptions(
        range_end=borrow(e), limit=limit, revision=revision, serializable=serializable
    )
    return Request(
        lambda h, f, ctx: lib.cofre_get_async(h, borrow(k), byref(options), f, ctx),
        lambda reply: _pairs(reply) if e else [],
    )


def _put(
    key: Text, value: Optional[Text], result: Callable[[int], T], **options: Any
) -> Request[T]:
    k, v = to_bytes(key), b"" if value is None else to_bytes(value)
    o = c.PutOptions(ignore_value=value is None, **options)
    return Request(
        lambda h, f, ctx: lib.cofre_put_async(
            h, borrow(k), borrow(v), byref(o), f, ctx
        ),
        result,
    )


def put(
    key: Text, value: Optional[Text], lease: int, keep_lease: bool
) -> Request[int]:
    return _put(key, value, _revision, lease=lease, ignore_lease=keep_lease)


def lease_for_put(ttl: float, lease: int, keep_lease: bool) -> Request[LeaseInfo]:
    """Grants the lease of a put with `ttl` seconds, which are rounded up."""
    if ttl <= 0 or lease or keep_lease:
        raise ValueError(
            "ttl must be positive, and cannot be combined with lease or keep_lease"
        )
    return grant(math.ceil(ttl), 0)


def swap(key: Text, value: Text, lease: int) -> Request[MaybePair]:
    return _put(key, value, _first, lease=lease, previous=True)


def _delete(key: Text, result: Callable[[int], T], **options: Any) -> Request[T]:
    k = to_bytes(key)
    o = c.DeleteOptions(**options)
    return Request(
        lambda h, f, ctx: lib.cofre_delete_async(h, borrow(k), byref(o), f, ctx),
        result,
    )


def delete(key: Text, prefix: bool) -> Request[int]:
    return _delete(key, _deleted, prefix=prefix)


def _deleted(reply: int) -> int:
    return int(lib.cofre_reply_deleted(reply))


def take(key: Text) -> Request[MaybePair]:
    return _delete(key, _first, previous=True)


def compact(revision: int, physical: bool) -> Request[None]:
    return Request(
        lambda h, f, ctx: lib.cofre_compact_async(h, revision, physical, f, ctx),
        _nothing,
    )


def transaction(
    compare: Sequence[Compare],
    success: Sequence[Operation],
    failure: Sequence[Operation],
) -> Request[tuple[bool, list[Pair]]]:
    def start(handle: int, on_done: Any, ctx: int) -> Any:
        txn = lib.cofre_txn_new()
        try:
            for comparison in compare:
                comparison.add_to(txn)
            for operation in success:
                operation(txn, True)
            for operation in failure:
                operation(txn, False)
            return lib.cofre_txn_commit_async(handle, txn, on_done, ctx)
        finally:
            lib.cofre_txn_free(txn)

    return Request(
        start,
        lambda reply: (bool(lib.cofre_reply_succeeded(reply)), _pairs(reply)),
    )


def _lease(reply: int) -> LeaseInfo:
    lease = lib.cofre_reply_lease(reply)
    return LeaseInfo(lease.id, lease.ttl_s, lease.granted_ttl_s)


def grant(ttl: int, lease_id: int) -> Request[LeaseInfo]:
    return Request(
        lambda h, f, ctx: lib.cofre_lease_grant_async(h, ttl, lease_id, f, ctx),
        _lease,
    )


def revoke(lease_id: int) -> Request[None]:
    return Request(
        lambda h, f, ctx: lib.cofre_lease_revoke_async(h, lease_id, f, ctx),
        _nothing,
    )


def refresh(lease_id: int) -> Request[LeaseInfo]:
    return Request(
        lambda h, f, ctx: lib.cofre_lease_keep_alive_async(h, lease_id, f, ctx),
        _lease,
    )


def lease_info(lease_id: int) -> Request[LeaseInfo]:
    return Request(
        lambda h, f, ctx: lib.cofre_lease_time_to_live_async(h, lease_id, f, ctx),
        _lease,
    )


def update(
    key: Text, change: Callable[[Optional[bytes]], Text]
) -> Request[bytes]:
    k = to_bytes(key)
    errors: list[Exception] = []
    values: list[bytes] = []

    def call(ctx: int, old: Any, ret_value: Any) -> int:
        try:
            value = to_bytes(change(c.copy(old.contents.value) if old else None))
        except Exception as e:
            errors.append(e)
            return ABORTED
        values[:] = [value]  # must exist until the library has copied it
        ret_value[0] = borrow(value)
        return 0

    callback = c.Change(call)

    def failure(error: Exception) -> Exception:
        return errors[0] if errors else error

    return Request(
        lambda h, f, ctx: lib.cofre_update_async(h, borrow(k), callback, None, f, ctx),
        lambda reply: c.copy(lib.cofre_reply_kv(reply, 0).value),
        failure,
    )


def add(key: Text, summand: int) -> Request[int]:
    k = to_bytes(key)
    return Request(
        lambda h, f, ctx: lib.cofre_add_async(h, borrow(k), summand, f, ctx),
        lambda reply: int(lib.cofre_reply_number(reply)),
    )


def push(queue: Text, value: Text) -> Request[None]:
    q, v = to_bytes(queue), to_bytes(value)
    return Request(
        lambda h, f, ctx: lib.cofre_push_async(h, borrow(q), borrow(v), f, ctx),
        _nothing,
    )


def pop(queue: Text) -> Request[bytes]:
    q = to_bytes(queue)
    return Request(
        lambda h, f, ctx: lib.cofre_pop_async(h, borrow(q), f, ctx),
        lambda reply: c.copy(lib.cofre_reply_kv(reply, 0).value),
    )


def take_element(queue: bytes, lease: int) -> Request[tuple[bytes, bytes]]:
    """Returns key and value of the element."""

    def element(reply: int) -> tuple[bytes, bytes]:
        kv = lib.cofre_reply_kv(reply, 0)
        return c.copy(kv.key), c.copy(kv.value)

    return Request(
        lambda h, f, ctx: lib.cofre_take_async(h, borrow(queue), lease, f, ctx),
        element,
    )


def try_take(queue: Text, lease: int) -> Request[MaybePair]:
    """Takes an element if one is free. With the lease 0 it is removed."""
    q = to_bytes(queue)
    return Request(
        lambda h, f, ctx: lib.cofre_try_take_async(h, borrow(q), lease, f, ctx),
        _first,
    )


def finish(queue: bytes, key: bytes, lease: int, is_done: bool) -> Request[None]:
    def failure(error: Exception) -> Exception:
        is_lost = isinstance(error, Error) and error.code == ABORTED
        return LockLost(str(error), name="Aborted") if is_lost else error

    return Request(
        lambda h, f, ctx: lib.cofre_finish_async(
            h, borrow(queue), borrow(key), lease, is_done, f, ctx
        ),
        _nothing,
        failure,
    )


class Element(Generic[T]):
    """An element that a client has taken, for both kinds of clients."""

    def __init__(
        self, client: T, queue: bytes, key: bytes, value: bytes, lease: int
    ) -> None:
        self._client = client
        self._queue = queue
        self._lease = lease
        self.key = key
        self.value = value

    def _ending(self, is_done: bool) -> Request[None]:
        return finish(self._queue, self.key, self._lease, is_done)


def _members(reply: int) -> list[Member]:
    members = []
    for i in range(lib.cofre_reply_member_count(reply)):
        m = lib.cofre_reply_member(reply, i)
        peers = [m.peer_urls[k].decode() for k in range(m.peer_url_count)]
        clients = [m.client_urls[k].decode() for k in range(m.client_url_count)]
        members.append(
            Member(m.id, m.name.decode(), peers, clients, bool(m.is_learner))
        )
    return members


def members() -> Request[list[Member]]:
    return Request(lib.cofre_member_list_async, _members)


def add_member(urls: Sequence[str], is_learner: bool) -> Request[Member]:
    array = (ctypes.c_char_p * len(urls))(*(url.encode() for url in urls))
    return Request(
        lambda h, f, ctx: lib.cofre_member_add_async(
            h, array, len(urls), is_learner, f, ctx
        ),
        lambda reply: Member(
            lib.cofre_reply_member_id(reply), "", list(urls), [], is_learner
        ),
    )


def remove_member(member_id: int) -> Request[None]:
    return Request(
        lambda h, f, ctx: lib.cofre_member_remove_async(h, member_id, f, ctx),
        _nothing,
    )


def promote_member(member_id: int) -> Request[None]:
    return Request(
        lambda h, f, ctx: lib.cofre_member_promote_async(h, member_id, f, ctx),
        _nothing,
    )


def _status(reply: int) -> Status:
    s = c.Status()
    lib.cofre_reply_status(reply, byref(s))
    return Status(
        s.version.decode(),
        s.db_size,
        s.db_size_in_use,
        s.member_id,
        s.leader,
        s.raft_term,
        s.raft_index,
        s.raft_applied_index,
        bool(s.is_learner),
    )


def status() -> Request[Status]:
    return Request(lib.cofre_status_async, _status)


def login() -> Request[None]:
    return Request(lib.cofre_login_async, _nothing)


def _snapshot(reply: int) -> Snapshot:
    s = lib.cofre_reply_snapshot(reply)
    return Snapshot(s.size, s.version.decode())


@contextlib.contextmanager
def descriptor_of(file: IO[bytes]) -> Iterator[int]:
    """Returns a file descriptor to which the library can write. An object that is not
    a plain file gets the data at the end, because it may transform it, for example by
    compression."""
    if isinstance(file, (io.FileIO, io.BufferedWriter, io.BufferedRandom)):
        file.flush()
        yield file.fileno()
        return
    with tempfile.TemporaryFile() as whole:
        yield whole.fileno()
        whole.seek(0)
        shutil.copyfileobj(whole, file)


def snapshot(fd: int) -> Request[Snapshot]:
    return Request(
        lambda h, f, ctx: lib.cofre_snapshot_async(h, fd, f, ctx),
        _snapshot,
        is_timed=False,
    )


def call(method: str, message: bytes) -> Request[bytes]:
    path = method.encode()
    return Request(
        lambda h, f, ctx: lib.cofre_call_bytes_async(h, path, borrow(message), f, ctx),
        lambda reply: c.copy(lib.cofre_reply_bytes(reply)),
    )


def stream(
    method: str, message: bytes, on_message: Callable[[bytes], Optional[bool]]
) -> Request[None]:
    path = method.encode()
    errors: list[Exception] = []

    def tell(ctx: int, answer: c.Bytes) -> bool:
        try:
            return on_message(c.copy(answer)) is not False
        except Exception as e:
            errors.append(e)
            return False

    callback = c.OnMessage(tell)

    def end(reply: int) -> None:
        if errors:
            raise errors[0]

    return Request(
        lambda h, f, ctx: lib.cofre_stream_bytes_async(
            h, path, borrow(message), callback, f, ctx
        ),
        end,
        is_timed=False,
    )
