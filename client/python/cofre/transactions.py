"""The parts of transactions:

    client.transaction(
        compare=[transactions.version("a") == 0],
        success=[transactions.put("a", "mine")],
        failure=[transactions.get("a")],
    )
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Callable, Union

from ._library import Bytes, borrow, lib
from .values import Text, to_bytes

_EQUAL, _GREATER, _LESS, _NOT_EQUAL = range(4)
_VERSION, _CREATE, _MOD, _VALUE, _LEASE = range(5)


@dataclass(frozen=True)
class Compare:
    key: bytes
    target: int
    op: int
    operand: Union[int, bytes]

    def add_to(self, txn: int) -> None:
        if isinstance(self.operand, bytes):
            lib.cofre_txn_if_value(
                txn, borrow(self.key), self.op, borrow(self.operand)
            )
        else:
            lib.cofre_txn_if_number(
                txn, borrow(self.key), self.target, self.op, self.operand
            )


class Target:
    """One side of a comparison. Python's comparison operators return a Compare."""

    def __init__(self, key: Text, target: int) -> None:
        self._key = to_bytes(key)
        self._target = target

    def _compare(self, op: int, operand: Any) -> Compare:
        if self._target == _VALUE:
            operand = to_bytes(operand)
        elif not isinstance(operand, int):
            raise TypeError("this field can only be compared with a number")
        return Compare(self._key, self._target, op, operand)

    def __eq__(self, other: object) -> Compare:  # type: ignore[override]
        return self._compare(_EQUAL, other)

    def __ne__(self, other: object) -> Compare:  # type: ignore[override]
        return self._compare(_NOT_EQUAL, other)

    def __lt__(self, other: Union[int, Text]) -> Compare:
        return self._compare(_LESS, other)

    def __gt__(self, other: Union[int, Text]) -> Compare:
        return self._compare(_GREATER, other)

    __hash__ = None  # type: ignore[assignment]


def version(key: Text) -> Target:
    """The number of puts since the key was created, or 0 if it does not exist."""
    return Target(key, _VERSION)


def create(key: Text) -> Target:
    return Target(key, _CREATE)


def mod(key: Text) -> Target:
    return Target(key, _MOD)


def value(key: Text) -> Target:
    return Target(key, _VALUE)


def lease(key: Text) -> Target:
    return Target(key, _LEASE)


Operation = Callable[[int, bool], None]


def put(key: Text, value: Text, lease: int = 0) -> Operation:
    k, v = to_bytes(key), to_bytes(value)

    def add(txn: int, on_success: bool) -> None:
        lib.cofre_txn_put(txn, on_success, borrow(k), borrow(v), int(lease))

    return add


def get(key: Text) -> Operation:
    k = to_bytes(key)

    def add(txn: int, on_success: bool) -> None:
        lib.cofre_txn_get(txn, on_success, borrow(k), Bytes())

    return add


def delete(key: Text) -> Operation:
    k = to_bytes(key)

    def add(txn: int, on_success: bool) -> None:
        lib.cofre_txn_delete(txn, on_success, borrow(k), Bytes())

    return add
