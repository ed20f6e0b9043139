"""The client for asyncio:

    async with cofre.aio.client() as client:
        await client.put("a", "1")
        async with client.watch("a") as events:
            async for event in events: ...

A client belongs to the event loop in which it was created. Canceling a task also
cancels its call.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import IO, Optional, SupportsInt

from . import _requests, transactions
from ._handle import Settings, opens_with_settings, watch_options
from ._objects import FollowerObject
from ._tasks import Events, Lock, Queue, Session, View, Waiter
from .errors import Error
from .transactions import Compare, Operation
from .values import (
    Event,
    LeaseInfo,
    MaybePair,
    Member,
    News,
    Pair,
    Snapshot,
    Status,
    Text,
    to_bytes,
)


class Client(Waiter):
    transactions = transactions

    # ---- keys; as in cofre.Client ----

    async def get(
        self, key: Text, *, revision: int = 0, serializable: bool = False
    ) -> MaybePair:
        return await self._call(_requests.get(key, revision, serializable))

    async def get_prefix(
        self,
        prefix: Text,
        *,
        limit: int = 0,
        revision: int = 0,
        serializable: bool = False,
        keys_only: bool = False,
    ) -> list[Pair]:
        return await self._call(
            _requests.get_prefix(prefix, limit, revision, serializable, keys_only)
        )

    async def get_range(
        self,
        range_start: Text,
        range_end: Text,
        *,
        limit: int = 0,
        revision: int = 0,
        serializable: bool = False,
    ) -> list[Pair]:
        return await self._call(
            _requests.get_range(range_start, range_end, limit, revision, serializable)
        )

    async def get_all(self) -> list[Pair]:
        return await self.get_prefix("")

    async def put(
        self,
        key: Text,
        value: Optional[Text],
        lease: SupportsInt = 0,
        *,
        keep_lease: bool = False,
        ttl: Optional[float] = None,
    ) -> int:
        if ttl is not None:
            request = _requests.lease_for_put(ttl, int(lease), keep_lease)
            lease = (await self._call(request)).id
        return await self._call(_requests.put(key, value, int(lease), keep_lease))

    async def swap(self, key: Text, value: Text, lease: SupportsInt = 0) -> MaybePair:
        return await self._call(_requests.swap(key, value, int(lease)))

    async def put_if_not_exists(
        self, key: Text, value: Text, lease: SupportsInt = 0
    ) -> bool:
        done = await self.transaction(
            [transactions.version(key) == 0],
            [transactions.put(key, value, int(lease))],
        )
        return done[0]

    async def replace(self, key: Text, initial_value: Text, new_value: Text) -> bool:
        done = await self.transaction(
            [transactions.value(key) == initial_value],
            [transactions.put(key, new_value)],
        )
        return done[0]

    async def delete(self, key: Text) -> bool:
        return await self._call(_requests.delete(key, False)) > 0

    async def take(self, key: Text) -> MaybePair:
        return await self._call(_requests.take(key))

    async def delete_prefix(self, prefix: Text) -> int:
        return await self._call(_requests.delete(prefix, True))

    async def transaction(
        self,
        compare: Sequence[Compare],
        success: Sequence[Operation] = (),
        failure: Sequence[Operation] = (),
    ) -> tuple[bool, list[Pair]]:
        return await self._call(_requests.transaction(compare, success, failure))

    async def compact(self, revision: int, physical: bool = False) -> None:
        await self._call(_requests.compact(revision, physical))

    # ---- watches ----

    def watch(
        self,
        key: Text,
        *,
        prefix: bool = False,
        start_revision: int = 0,
        prev_kv: bool = False,
        no_put: bool = False,
        no_delete: bool = False,
    ) -> Events:
        """Returns events starting when the watch is entered or first iterated, or
        starting at `start_revision`."""
        options = watch_options(prefix, start_revision, prev_kv, no_put, no_delete)
        return Events(self, key, options)

    def watch_prefix(
        self,
        prefix: Text,
        *,
        start_revision: int = 0,
        prev_kv: bool = False,
        no_put: bool = False,
        no_delete: bool = False,
    ) -> Events:
        return self.watch(
            prefix,
            prefix=True,
            start_revision=start_revision,
            prev_kv=prev_kv,
            no_put=no_put,
            no_delete=no_delete,
        )

    # ---- long-lived objects; as in cofre.Client ----

    def session(self, ttl: int = 10) -> Session:
        return Session(self, ttl)

    def lock(
        self,
        name: Text,
        ttl: int = 10,
        value: Text = "",
        on_lost: Optional[Callable[[Error], None]] = None,
    ) -> Lock:
        return Lock(self, name, ttl, value, on_lost)

    async def leader(self, name: Text) -> MaybePair:
        pairs = await self.get_prefix(to_bytes(name) + b"/")
        if not pairs:
            return None, None
        return min(pairs, key=lambda p: p[1].create_revision)

    def view(
        self, prefix: Text, on_change: Optional[Callable[[list[Event]], None]] = None
    ) -> View:
        """The view can be read once it has been entered, or after wait()."""
        return View(self, prefix, on_change)

    def follow(
        self, prefix: Text, on_news: Callable[[News], None]
    ) -> FollowerObject:
        """`on_news` runs on the event loop, until free() is called."""
        return FollowerObject(self._handle, lambda: None, prefix, on_news)

    async def update(
        self, key: Text, change: Callable[[Optional[bytes]], Text]
    ) -> bytes:
        return await self._call(_requests.update(key, change))

    async def add(self, key: Text, summand: int = 1) -> int:
        return await self._call(_requests.add(key, summand))

    async def push(self, queue: Text, value: Text) -> None:
        await self._call(_requests.push(queue, value))

    async def pop(self, queue: Text) -> bytes:
        return await self._call(_requests.pop(queue))

    def queue(self, name: Text, ttl: int = 10) -> Queue:
        return Queue(self, name, ttl)

    # ---- leases and the cluster ----

    async def lease(self, ttl: int, lease_id: int = 0) -> LeaseInfo:
        return await self._call(_requests.grant(ttl, lease_id))

    async def revoke_lease(self, lease_id: SupportsInt) -> None:
        await self._call(_requests.revoke(int(lease_id)))

    async def refresh_lease(self, lease_id: SupportsInt) -> LeaseInfo:
        return await self._call(_requests.refresh(int(lease_id)))

    async def get_lease_info(self, lease_id: SupportsInt) -> LeaseInfo:
        return await self._call(_requests.lease_info(int(lease_id)))

    async def members(self) -> list[Member]:
        return await self._call(_requests.members())

    async def add_member(
        self, urls: Sequence[str], is_learner: bool = False
    ) -> Member:
        return await self._call(_requests.add_member(urls, is_learner))

    async def remove_member(self, member_id: int) -> None:
        await self._call(_requests.remove_member(member_id))

    async def promote_member(self, member_id: int) -> None:
        await self._call(_requests.promote_member(member_id))

    async def status(self) -> Status:
        return await self._call(_requests.status())

    async def snapshot(self, file: IO[bytes]) -> Snapshot:
        with _requests.descriptor_of(file) as fd:
            return await self._call(_requests.snapshot(fd))

    # ---- other calls; as in cofre.Client ----

    async def login(self) -> None:
        await self._call(_requests.login())

    async def call(self, method: str, message: bytes) -> bytes:
        return await self._call(_requests.call(method, message))

    async def stream(
        self,
        method: str,
        message: bytes,
        on_message: Callable[[bytes], Optional[bool]],
    ) -> None:
        await self._call(_requests.stream(method, message, on_message))


client = opens_with_settings(Settings, Client)
