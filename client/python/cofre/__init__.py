"""Client for cofre and etcd clusters.

    import cofre

    with cofre.client() as client:
        client.put("greeting", "hello")
        value, metadata = client.get("greeting")

cofre.aio provides the same API for asyncio.
"""

from __future__ import annotations

from . import transactions
from ._background import (
    Events,
    Follower,
    Lease,
    Lock,
    Session,
    View,
    Watch,
)
from ._handle import Settings, opens_with_settings
from ._queue import Queue, Taken
from .client import Client
from .errors import (
    Compacted,
    DeadlineExceeded,
    Error,
    InvalidArgument,
    LockLost,
    NotFound,
    PermissionDenied,
    Unauthenticated,
    Unavailable,
)
from .values import (
    DeleteEvent,
    Event,
    Failure,
    LeaseInfo,
    Member,
    Metadata,
    News,
    PutEvent,
    Snapshot,
    Status,
    WatchResponse,
)


client = opens_with_settings(Settings, Client)


__all__ = [
    "Client",
    "Compacted",
    "DeadlineExceeded",
    "DeleteEvent",
    "Error",
    "Event",
    "Events",
    "Failure",
    "Follower",
    "InvalidArgument",
    "Lease",
    "LeaseInfo",
    "Lock",
    "LockLost",
    "Member",
    "Metadata",
    "News",
    "NotFound",
    "PermissionDenied",
    "PutEvent",
    "Queue",
    "Session",
    "Settings",
    "Snapshot",
    "Status",
    "Taken",
    "Unauthenticated",
    "Unavailable",
    "View",
    "Watch",
    "WatchResponse",
    "client",
    "transactions",
]
