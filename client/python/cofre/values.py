"""Parameters and results of calls."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple, Optional, Union

from ._library import Event as _Event
from ._library import Kv as _Kv
from ._library import copy

Text = Union[str, bytes]


def to_bytes(text: Text) -> bytes:
    """Rejects other types, because bytes(2379) would return 2379 zero bytes."""
    if isinstance(text, str):
        return text.encode()
    if isinstance(text, (bytes, bytearray, memoryview)):
        return bytes(text)
    if isinstance(text, (bool, int, float)):
        hint = f"str({text!r})"
    else:
        hint = "for example json.dumps(...)"
    raise TypeError(
        f"keys and values must be str or bytes, not {type(text).__name__}; use {hint}"
    )


@dataclass(frozen=True)
class Metadata:
    """All fields of a pair except its value."""

    key: bytes
    create_revision: int
    mod_revision: int
    version: int
    lease_id: int


Pair = tuple[bytes, Metadata]
MaybePair = tuple[Optional[bytes], Optional[Metadata]]


def pair_of(kv: _Kv) -> Pair:
    return copy(kv.value), Metadata(
        copy(kv.key), kv.create_revision, kv.mod_revision, kv.version, kv.lease
    )


@dataclass(frozen=True)
class Event:
    """A change that a watch has received. A deletion has no value."""

    key: bytes
    value: bytes
    create_revision: int
    mod_revision: int
    version: int
    lease_id: int
    prev_value: bytes | None


class PutEvent(Event):
    pass


class DeleteEvent(Event):
    pass


def event_of(event: _Event) -> Event:
    kv = event.kv
    return (DeleteEvent if event.is_delete else PutEvent)(
        copy(kv.key),
        copy(kv.value),
        kv.create_revision,
        kv.mod_revision,
        kv.version,
        kv.lease,
        copy(event.previous.value) if event.has_previous else None,
    )


class LeaseInfo(NamedTuple):
    id: int
    ttl: int  # remaining seconds; 0 or less: the lease does not exist
    granted_ttl: int


class Member(NamedTuple):
    id: int
    name: str
    peer_urls: list[str]
    client_urls: list[str]
    is_learner: bool


class Snapshot(NamedTuple):
    size: int  # in bytes
    version: str  # version of the store's format


class WatchResponse(NamedTuple):
    """The argument of a watch's callback. The callback gets an Error instead when the
    watch has ended."""

    events: list[Event]


class News(NamedTuple):
    """Changes of the keys with a prefix, up to a revision."""

    revision: int
    is_anew: bool  # the events are puts of all existing keys
    events: list[Event]


class Failure(NamedTuple):
    """A failed attempt of a call."""

    endpoint: str
    method: str  # "/etcdserverpb.KV/Put"
    code: int
    text: str
    attempt: int  # 0 for the first attempt
    connected: bool  # False: no endpoint could be reached


class Status(NamedTuple):
    """The status of the member that responded."""

    version: str
    db_size: int
    db_size_in_use: int
    member_id: int
    leader_id: int
    raft_term: int
    raft_index: int
    raft_applied_index: int
    is_learner: bool


