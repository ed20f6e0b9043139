"""The structures and functions of libcofre.so.0 for ctypes. tests/library/layout.py
compares the structures with those of a C compiler."""

from __future__ import annotations

import ctypes
import os
from ctypes import (
    CFUNCTYPE,
    POINTER,
    Structure,
    c_bool,
    c_char_p,
    c_int,
    c_int64,
    c_size_t,
    c_uint,
    c_uint64,
    c_void_p,
)
from pathlib import Path
from typing import Any


SONAME = "libcofre.so.0"


class Bytes(Structure):
    _fields_ = [("data", c_void_p), ("size", c_size_t)]


class Config(Structure):
    _fields_ = [
        ("endpoints", c_char_p),
        ("dial_timeout_ms", c_uint64),
        ("call_timeout_ms", c_uint64),
        ("keepalive_time_ms", c_uint64),
        ("keepalive_timeout_ms", c_uint64),
        ("user", c_char_p),
        ("password", c_char_p),
        ("token", c_char_p),
        ("request_bytes_max", c_size_t),
        ("ca_file", c_char_p),
        ("cert_file", c_char_p),
        ("key_file", c_char_p),
        ("use_tls", c_bool),
        ("skip_verify", c_bool),
        ("on_failed", c_void_p),
        ("ctx", c_void_p),
    ]


class Failure(Structure):
    _fields_ = [
        ("target", c_char_p),
        ("method", c_char_p),
        ("code", c_int),
        ("text", c_char_p),
        ("attempt", c_uint),
        ("connected", c_bool),
    ]


class Result(Structure):
    _fields_ = [("code", c_int), ("text", c_char_p), ("reply", c_void_p)]


class Kv(Structure):
    _fields_ = [
        ("key", Bytes),
        ("value", Bytes),
        ("create_revision", c_int64),
        ("mod_revision", c_int64),
        ("version", c_int64),
        ("lease", c_int64),
    ]


class Header(Structure):
    _fields_ = [
        ("cluster_id", c_uint64),
        ("member_id", c_uint64),
        ("revision", c_int64),
        ("raft_term", c_uint64),
    ]


class GetOptions(Structure):
    _fields_ = [
        ("range_end", Bytes),
        ("prefix", c_bool),
        ("limit", c_int64),
        ("revision", c_int64),
        ("serializable", c_bool),
        ("keys_only", c_bool),
    ]


class PutOptions(Structure):
    _fields_ = [
        ("lease", c_int64),
        ("previous", c_bool),
        ("ignore_value", c_bool),
        ("ignore_lease", c_bool),
    ]


class DeleteOptions(Structure):
    _fields_ = [("range_end", Bytes), ("prefix", c_bool), ("previous", c_bool)]


class Event(Structure):
    _fields_ = [
        ("is_delete", c_bool),
        ("kv", Kv),
        ("has_previous", c_bool),
        ("previous", Kv),
    ]


class WatchNews(Structure):
    _fields_ = [
        ("watch_id", c_int64),
        ("watch_ctx", c_void_p),
        ("header", Header),
        ("progress", c_bool),
        ("canceled", c_bool),
        ("compact_revision", c_int64),
        ("cancel_reason", c_char_p),
        ("event_count", c_size_t),
        ("message", c_void_p),
    ]


class WatchOptions(Structure):
    _fields_ = [
        ("range_end", Bytes),
        ("prefix", c_bool),
        ("start_revision", c_int64),
        ("previous", c_bool),
        ("progress_notify", c_bool),
        ("no_put", c_bool),
        ("no_delete", c_bool),
        ("ctx", c_void_p),
    ]


class News(Structure):
    _fields_ = [
        ("revision", c_int64),
        ("is_anew", c_bool),
        ("event_count", c_size_t),
        ("events", POINTER(Event)),
    ]


class Lease(Structure):
    _fields_ = [("id", c_int64), ("ttl_s", c_int64), ("granted_ttl_s", c_int64)]


class Member(Structure):
    _fields_ = [
        ("id", c_uint64),
        ("name", c_char_p),
        ("peer_url_count", c_size_t),
        ("peer_urls", POINTER(c_char_p)),
        ("client_url_count", c_size_t),
        ("client_urls", POINTER(c_char_p)),
        ("is_learner", c_bool),
    ]


class Status(Structure):
    _fields_ = [
        ("version", ctypes.c_char * 32),
        ("db_size", c_int64),
        ("db_size_in_use", c_int64),
        ("member_id", c_uint64),
        ("leader", c_uint64),
        ("raft_term", c_uint64),
        ("raft_index", c_uint64),
        ("raft_applied_index", c_uint64),
        ("is_learner", c_bool),
        ("error_count", c_size_t),
    ]


class Snapshot(Structure):
    _fields_ = [("size", c_uint64), ("version", ctypes.c_char * 32)]


OnDone = CFUNCTYPE(None, c_void_p, POINTER(Result))
OnMessage = CFUNCTYPE(c_bool, c_void_p, Bytes)
OnFailed = CFUNCTYPE(None, c_void_p, POINTER(Failure))
OnNews = CFUNCTYPE(None, c_void_p, POINTER(WatchNews))
OnViewNews = CFUNCTYPE(None, c_void_p, POINTER(News))
OnState = CFUNCTYPE(None, c_void_p, c_int, c_char_p)
Change = CFUNCTYPE(c_int, c_void_p, POINTER(Kv), POINTER(Bytes))

_P = c_void_p  # a handle of the library
# Name: type of the result, types of the parameters. Functions whose names end in _async
# have two further parameters, OnDone and a ctx, and return a task.
_FUNCTIONS: dict[str, tuple[Any, list[Any]]] = {
    "cofre_open": (c_int, [POINTER(Config), POINTER(_P)]),
    "cofre_open_error": (c_char_p, []),
    "cofre_close": (None, [_P]),
    "cofre_code_name": (c_char_p, [c_int]),
    "cofre_error_code": (c_int, [_P]),
    "cofre_error_text": (c_char_p, [_P]),
    "cofre_retry_reason": (c_char_p, [_P]),
    "cofre_fd": (c_int, [_P]),
    "cofre_dispatch": (c_int, [_P]),
    "cofre_interrupt": (None, [_P]),
    "cofre_cancel": (None, [_P]),
    "cofre_set_call_timeout": (None, [_P, c_uint64]),
    "cofre_set_failed": (None, [_P, OnFailed, _P]),
    "cofre_login_async": (_P, [_P]),
    "cofre_reply_header": (Header, [_P]),
    "cofre_reply_kv_count": (c_size_t, [_P]),
    "cofre_reply_kv": (Kv, [_P, c_size_t]),
    "cofre_reply_deleted": (c_int64, [_P]),
    "cofre_reply_succeeded": (c_bool, [_P]),
    "cofre_reply_lease": (Lease, [_P]),
    "cofre_reply_member_count": (c_size_t, [_P]),
    "cofre_reply_member": (Member, [_P, c_size_t]),
    "cofre_reply_member_id": (c_uint64, [_P]),
    "cofre_reply_status": (None, [_P, POINTER(Status)]),
    "cofre_get_async": (_P, [_P, Bytes, POINTER(GetOptions)]),
    "cofre_put_async": (_P, [_P, Bytes, Bytes, POINTER(PutOptions)]),
    "cofre_delete_async": (_P, [_P, Bytes, POINTER(DeleteOptions)]),
    "cofre_compact_async": (_P, [_P, c_int64, c_bool]),
    "cofre_txn_new": (_P, []),
    "cofre_txn_free": (None, [_P]),
    "cofre_txn_if_number": (None, [_P, Bytes, c_int, c_int, c_int64]),
    "cofre_txn_if_value": (None, [_P, Bytes, c_int, Bytes]),
    "cofre_txn_put": (None, [_P, c_bool, Bytes, Bytes, c_int64]),
    "cofre_txn_delete": (None, [_P, c_bool, Bytes, Bytes]),
    "cofre_txn_get": (None, [_P, c_bool, Bytes, Bytes]),
    "cofre_txn_commit_async": (_P, [_P, _P]),
    "cofre_lease_grant_async": (_P, [_P, c_int64, c_int64]),
    "cofre_lease_revoke_async": (_P, [_P, c_int64]),
    "cofre_lease_keep_alive_async": (_P, [_P, c_int64]),
    "cofre_lease_time_to_live_async": (_P, [_P, c_int64]),
    "cofre_member_list_async": (_P, [_P]),
    "cofre_member_add_async": (_P, [_P, POINTER(c_char_p), c_size_t, c_bool]),
    "cofre_member_remove_async": (_P, [_P, c_uint64]),
    "cofre_member_promote_async": (_P, [_P, c_uint64]),
    "cofre_status_async": (_P, [_P]),
    "cofre_snapshot_async": (_P, [_P, c_int]),
    "cofre_reply_snapshot": (Snapshot, [_P]),
    "cofre_call_bytes_async": (_P, [_P, c_char_p, Bytes]),
    "cofre_reply_bytes": (Bytes, [_P]),
    "cofre_stream_bytes_async": (_P, [_P, c_char_p, Bytes, OnMessage]),
    "cofre_watcher_new": (_P, [_P, OnNews, _P]),
    "cofre_watcher_on_end": (None, [_P, OnState]),
    "cofre_watcher_pause": (None, [_P, c_bool]),
    "cofre_watcher_free": (None, [_P]),
    "cofre_watch_add": (c_int, [_P, Bytes, POINTER(WatchOptions)]),
    "cofre_watch_event": (Event, [POINTER(WatchNews), c_size_t]),
    "cofre_follower_new": (_P, [_P, Bytes, OnViewNews, OnState, _P]),
    "cofre_follower_free": (None, [_P]),
    "cofre_view_new": (_P, [_P, Bytes, OnViewNews, OnState, _P]),
    "cofre_view_free": (None, [_P]),
    "cofre_view_revision": (c_int64, [_P]),
    "cofre_view_count": (c_size_t, [_P]),
    "cofre_view_at": (Kv, [_P, c_size_t]),
    "cofre_view_find": (c_bool, [_P, Bytes, POINTER(Kv)]),
    "cofre_view_oldest": (c_bool, [_P, POINTER(Kv)]),
    "cofre_view_progress": (c_int, [_P]),
    "cofre_session_new": (_P, [_P, c_int64, OnState, _P]),
    "cofre_session_free": (None, [_P]),
    "cofre_session_lease": (c_int64, [_P]),
    "cofre_session_left_ms": (c_uint64, [_P]),
    "cofre_lock_new": (_P, [_P, Bytes, Bytes, c_int64, OnState, _P]),
    "cofre_lock_free": (None, [_P]),
    "cofre_lock_stop_waiting": (None, [_P]),
    "cofre_lock_state": (c_int, [_P]),
    "cofre_lock_code": (c_int, [_P]),
    "cofre_lock_left_ms": (c_uint64, [_P]),
    "cofre_lock_key": (Bytes, [_P]),
    "cofre_lock_revision": (c_int64, [_P]),
    "cofre_update_async": (_P, [_P, Bytes, Change, _P]),
    "cofre_add_async": (_P, [_P, Bytes, c_int64]),
    "cofre_reply_number": (c_int64, [_P]),
    "cofre_push_async": (_P, [_P, Bytes, Bytes]),
    "cofre_pop_async": (_P, [_P, Bytes]),
    "cofre_try_take_async": (_P, [_P, Bytes, c_int64]),
    "cofre_take_async": (_P, [_P, Bytes, c_int64]),
    "cofre_finish_async": (_P, [_P, Bytes, Bytes, c_int64, c_bool]),
}


def _find() -> list[str]:
    """Where the library may be: $COFRE_LIBRARY; inside this package (a wheel), in the
    same prefix (PREFIX/lib/python3/dist-packages/cofre), known to the system, or where
    `make install` puts it."""
    named = os.environ.get("COFRE_LIBRARY")
    if named:
        return [named]
    here = Path(__file__).resolve()
    beside = [here.parents[0], here.parents[min(3, len(here.parents) - 1)]]
    found = [str(p / SONAME) for p in beside if (p / SONAME).exists()]
    return [*found, SONAME, f"/usr/local/lib/{SONAME}"]


def _load() -> ctypes.CDLL:
    errors = []
    for name in _find():
        try:
            library = ctypes.CDLL(name)
            for function, (returns, takes) in _FUNCTIONS.items():
                f = getattr(library, function)
                f.restype = returns
                f.argtypes = takes + (
                    [OnDone, _P] if function.endswith("_async") else []
                )
            return library
        except AttributeError as e:
            errors.append(f"{name} is older than this package: {e}")
        except OSError as e:
            errors.append(str(e))
    raise ImportError(
        f"{errors[0]}. The cofre package needs the shared library of the same version: "
        "in a checkout of cofre, `make install` installs it, and `make package` writes "
        "the Debian package libcofre0 and a wheel that includes it. COFRE_LIBRARY may "
        "be set to the path of the library."
    )


lib = _load()


def borrow(data: bytes) -> Bytes:
    """Returns a structure that points to `data`, which must exist as long as the
    result."""
    return Bytes(ctypes.cast(ctypes.c_char_p(data), c_void_p), len(data))


def copy(data: Bytes) -> bytes:
    return ctypes.string_at(data.data, data.size) if data.size else b""
