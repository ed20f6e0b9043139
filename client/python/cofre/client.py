"""The synchronous client. Several threads may share a client.
Ctrl-C interrupts a wait."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import IO, Optional, SupportsInt, Union

from . import _requests, transactions
from ._background import (
    Events,
    Follower,
    Lease,
    Lock,
    Session,
    View,
    Watch,
    watch,
)
from ._handle import watch_options
from ._queue import Queue
from ._waiting import Late, Waiter
from .errors import DeadlineExceeded, Error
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
    WatchResponse,
    to_bytes,
)


class Client(Waiter):
    transactions = transactions

    # ---- keys ----

    def get(
        self, key: Text, *, revision: int = 0, serializable: bool = False
    ) -> MaybePair:
        """Returns the value and its metadata, or (None, None) if the key does not
        exist."""
        return self._call(_requests.get(key, revision, serializable))

    def get_prefix(
        self,
        prefix: Text,
        *,
        limit: int = 0,
        revision: int = 0,
        serializable: bool = False,
        keys_only: bool = False,
    ) -> list[Pair]:
        """Returns all pairs whose keys start with `prefix`, in key order."""
        return self._call(
            _requests.get_prefix(prefix, limit, revision, serializable, keys_only)
        )

    def get_range(
        self,
        range_start: Text,
        range_end: Text,
        *,
        limit: int = 0,
        revision: int = 0,
        serializable: bool = False,
    ) -> list[Pair]:
        """Returns all pairs with keys in the range [`range_start`, `range_end`)."""
        return self._call(
            _requests.get_range(range_start, range_end, limit, revision, serializable)
        )

    def get_all(self) -> list[Pair]:
        return self.get_prefix("")

    def put(
        self,
        key: Text,
        value: Optional[Text],
        lease: SupportsInt = 0,
        *,
        keep_lease: bool = False,
        ttl: Optional[float] = None,
    ) -> int:
        """Returns the revision of the change. The value None keeps the existing
        value, and `keep_lease` the existing lease. With `ttl` the key is deleted after
        that many seconds, using a dedicated lease."""
        if ttl is not None:
            lease = self._call(_requests.lease_for_put(ttl, int(lease), keep_lease)).id
        return self._call(_requests.put(key, value, int(lease), keep_lease))

    def swap(self, key: Text, value: Text, lease: SupportsInt = 0) -> MaybePair:
        """Puts the value and returns the previous pair."""
        return self._call(_requests.swap(key, value, int(lease)))

    def put_if_not_exists(
        self, key: Text, value: Text, lease: SupportsInt = 0
    ) -> bool:
        return self.transaction(
            [transactions.version(key) == 0],
            [transactions.put(key, value, int(lease))],
        )[0]

    def replace(self, key: Text, initial_value: Text, new_value: Text) -> bool:
        """Puts the new value if the current one equals `initial_value`. Returns
        whether it did."""
        return self.transaction(
            [transactions.value(key) == initial_value],
            [transactions.put(key, new_value)],
        )[0]

    def delete(self, key: Text) -> bool:
        """Returns False if the key did not exist."""
        return self._call(_requests.delete(key, False)) > 0

    def take(self, key: Text) -> MaybePair:
        """Deletes the key and returns its pair."""
        return self._call(_requests.take(key))

    def delete_prefix(self, prefix: Text) -> int:
        """Deletes all keys with the prefix and returns how many were deleted."""
        return self._call(_requests.delete(prefix, True))

    def transaction(
        self,
        compare: Sequence[Compare],
        success: Sequence[Operation] = (),
        failure: Sequence[Operation] = (),
    ) -> tuple[bool, list[Pair]]:
        """Returns whether all comparisons succeeded, and the pairs of the gets."""
        return self._call(_requests.transaction(compare, success, failure))

    def compact(self, revision: int, physical: bool = False) -> None:
        """Compacts the key-value history before `revision`."""
        self._call(_requests.compact(revision, physical))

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
    ) -> Watch:
        """Returns events starting now, or starting at `start_revision`:

            for event in client.watch("a"): ...

        To cancel the watch from elsewhere:

            with client.watch("a") as events:
                for event in events: ...

            events, cancel = client.watch("a")
        """
        options = watch_options(prefix, start_revision, prev_kv, no_put, no_delete)
        events = Events(self, key, options)
        return Watch(events, events.cancel)

    def watch_prefix(
        self,
        prefix: Text,
        *,
        start_revision: int = 0,
        prev_kv: bool = False,
        no_put: bool = False,
        no_delete: bool = False,
    ) -> Watch:
        return self.watch(
            prefix,
            prefix=True,
            start_revision=start_revision,
            prev_kv=prev_kv,
            no_put=no_put,
            no_delete=no_delete,
        )

    def watch_once(
        self,
        key: Text,
        timeout: Optional[float] = None,
        *,
        prefix: bool = False,
        start_revision: int = 0,
        prev_kv: bool = False,
        no_put: bool = False,
        no_delete: bool = False,
    ) -> Event:
        """Returns the next event. Raises DeadlineExceeded if none arrives within
        `timeout` seconds."""
        with self.watch(
            key,
            prefix=prefix,
            start_revision=start_revision,
            prev_kv=prev_kv,
            no_put=no_put,
            no_delete=no_delete,
        ) as events:
            event = events.wait(timeout)
        if event is None:
            raise DeadlineExceeded("timed out waiting for an event")
        return event

    def add_watch_callback(
        self,
        key: Text,
        callback: Callable[[Union[WatchResponse, Error]], None],
        *,
        prefix: bool = False,
        start_revision: int = 0,
        prev_kv: bool = False,
        no_put: bool = False,
        no_delete: bool = False,
    ) -> int:
        """`callback` runs on a thread of the client and must not call the client.
        Returns an ID for cancel_watch()."""

        def on_news(events: list[Event], error: Optional[Error]) -> None:
            if events:
                callback(WatchResponse(events))
            if error:
                callback(error)

        options = watch_options(prefix, start_revision, prev_kv, no_put, no_delete)
        watcher = watch(self, key, options, on_news)
        with self._news:
            self._keep_running()
        return watcher.number

    def add_watch_prefix_callback(
        self,
        prefix: Text,
        callback: Callable[[Union[WatchResponse, Error]], None],
        *,
        start_revision: int = 0,
        prev_kv: bool = False,
        no_put: bool = False,
        no_delete: bool = False,
    ) -> int:
        return self.add_watch_callback(
            prefix,
            callback,
            prefix=True,
            start_revision=start_revision,
            prev_kv=prev_kv,
            no_put=no_put,
            no_delete=no_delete,
        )

    def cancel_watch(self, number: int) -> None:
        """Cancels the watch. Its callback does not run after this."""
        with self._news:
            for watcher in list(self._handle.watchers):
                if watcher.number == number:
                    watcher.free()

    def follow(self, prefix: Text, on_news: Callable[[News], None]) -> Follower:
        """Reports all keys with the prefix, and then each change, in complete
        revisions. If changes were compacted before they were received, reports all
        keys again. `on_news` runs on a thread of the client and must not call the
        client."""
        return Follower(self, prefix, on_news)

    # ---- leases ----

    def lease(self, ttl: int, lease_id: int = 0) -> Lease:
        """Grants a lease. Its keys are deleted `ttl` seconds after its last
        refresh()."""
        info = self._call(_requests.grant(ttl, lease_id))
        return Lease(self, info.id, info.granted_ttl)

    def revoke_lease(self, lease_id: SupportsInt) -> None:
        self._call(_requests.revoke(int(lease_id)))

    def refresh_lease(self, lease_id: SupportsInt) -> LeaseInfo:
        return self._call(_requests.refresh(int(lease_id)))

    def get_lease_info(self, lease_id: SupportsInt) -> LeaseInfo:
        return self._call(_requests.lease_info(int(lease_id)))

    # ---- long-lived objects ----

    def session(self, ttl: int = 10) -> Session:
        """Grants a lease that is renewed until the session is closed."""
        return Session(self, ttl)

    def lock(
        self,
        name: Text,
        ttl: int = 10,
        value: Text = "",
        on_lost: Optional[Callable[[Error], None]] = None,
    ) -> Lock:
        """Returns a lock. Another client can acquire it `ttl` seconds after this
        program exits without releasing it. An election is a lock whose value names the
        leader. `on_lost` runs immediately when the lock is lost, on a thread of the
        client, and must not call the client."""
        return Lock(self, name, ttl, value, on_lost)

    def leader(self, name: Text) -> MaybePair:
        """Returns the value of the lock's holder."""
        pairs = self.get_prefix(to_bytes(name) + b"/")
        if not pairs:
            return None, None
        return min(pairs, key=lambda p: p[1].create_revision)

    def view(
        self, prefix: Text, on_change: Optional[Callable[[list[Event]], None]] = None
    ) -> View:
        """Returns an in-memory copy of all pairs with the prefix. `on_change` runs on
        a thread of the client and must not call the client."""
        return View(self, prefix, on_change)

    # ---- changes that depend on the old value ----

    def update(self, key: Text, change: Callable[[Optional[bytes]], Text]) -> bytes:
        """Puts the value that `change` returns for the old one (None: the key does
        not exist). Retries if another client has changed the key in the
        meantime. An exception in `change` aborts the call."""
        return self._call(_requests.update(key, change))

    def add(self, key: Text, summand: int = 1) -> int:
        """Adds to a number that is stored as text, and returns the sum."""
        return self._call(_requests.add(key, summand))

    def push(self, queue: Text, value: Text) -> None:
        self._call(_requests.push(queue, value))

    def pop(self, queue: Text, timeout: Optional[float] = None) -> Optional[bytes]:
        """Removes and returns the oldest element; waits until there is one. Returns
        None if none arrives within the timeout; 0 makes one attempt."""
        if timeout == 0:
            return self._call(_requests.try_take(queue, 0))[0]
        try:
            return self._call(_requests.pop(queue), timeout)
        except Late:
            return None

    def queue(self, name: Text, ttl: int = 10) -> Queue:
        """Returns a queue whose elements survive their workers:

            with client.queue("jobs") as jobs, jobs.take() as job: ...

        Other clients can take the element `ttl` seconds after this program
        exits without finishing it. push() and pop() use the same queue."""
        return Queue(self, name, ttl)

    # ---- cluster ----

    @property
    def members(self) -> list[Member]:
        return self._call(_requests.members())

    def add_member(self, urls: Sequence[str], is_learner: bool = False) -> Member:
        """`urls` are the peer URLs."""
        return self._call(_requests.add_member(urls, is_learner))

    def remove_member(self, member_id: int) -> None:
        self._call(_requests.remove_member(member_id))

    def promote_member(self, member_id: int) -> None:
        """Promotes a learner to a voting member."""
        self._call(_requests.promote_member(member_id))

    def status(self) -> Status:
        return self._call(_requests.status())

    def snapshot(self, file: IO[bytes]) -> Snapshot:
        """Writes a snapshot of the store to `file`, and verifies its checksum."""
        with _requests.descriptor_of(file) as fd:
            return self._call(_requests.snapshot(fd))

    # ---- other calls ----

    def login(self) -> None:
        """Logs in now instead of before the first call."""
        self._call(_requests.login())

    def call(self, method: str, message: bytes) -> bytes:
        """Calls any RPC of etcd's API, with serialized protobuf messages:

            response = client.call(
                "/etcdserverpb.Maintenance/Alarm", request.SerializeToString()
            )
        """
        return self._call(_requests.call(method, message))

    def stream(
        self,
        method: str,
        message: bytes,
        on_message: Callable[[bytes], Optional[bool]],
    ) -> None:
        """Like call(), for RPCs with several responses. The stream ends when the
        callback returns False."""
        self._call(_requests.stream(method, message, on_message))
