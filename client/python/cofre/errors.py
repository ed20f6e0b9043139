"""Exceptions of the client."""

from __future__ import annotations


class Error(Exception):
    """A call failed. `code` is the number of the gRPC code, `name` its name."""

    code = 2

    def __init__(self, text: str, code: int | None = None, name: str = "") -> None:
        super().__init__(text)
        if code is not None:
            self.code = code
        self.name = name or type(self).__name__


class InvalidArgument(Error, ValueError):
    code = 3


class DeadlineExceeded(Error, TimeoutError):
    code = 4


class NotFound(Error, LookupError):
    """Something does not exist, for example an expired lease."""

    code = 5


class PermissionDenied(Error, PermissionError):
    code = 7


class Unavailable(Error, ConnectionError):
    """No server could be reached, or it is unknown whether the call was executed."""

    code = 14


class Unauthenticated(Error, PermissionError):
    code = 16


class LockLost(Error):
    """The lock was held, and another client may have it now: its lease is gone, or
    its key was deleted. Also raised for a taken queue element."""

    code = 10


class Compacted(Error):
    """The requested revision or events were compacted."""

    code = 11

    def __init__(self, compacted_revision: int) -> None:
        super().__init__(
            f"the history up to revision {compacted_revision} has been compacted"
        )
        self.compacted_revision = compacted_revision


_CLASSES = {
    c.code: c
    for c in (
        InvalidArgument,
        DeadlineExceeded,
        NotFound,
        PermissionDenied,
        Unavailable,
        Unauthenticated,
    )
}


def error_of(code: int, name: str, text: str) -> Error:
    return _CLASSES.get(code, Error)(text, code, name)
