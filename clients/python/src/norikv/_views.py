"""The requests that snapshots and callback transactions share. clients/views.md has the protocol."""

from collections.abc import Callable, Iterable
from typing import Any, Protocol

from ._errors import error
from ._messages import TxnResponse
from ._plans import Plan
from ._requests import Pages
from ._rows import read_gets
from ._transactions import TXN_OPERATIONS_MAX, Check, Txn, Write
from ._types import Entry, Seconds, Version

KEEP_VIEW, LAST_KEYS = "GET_MANY_KEEP", "GET_MANY_LAST"


class View(Protocol):
    """The source of the reads of a snapshot or a transaction."""

    def get(self, keys: list[bytes], timeout: Seconds | None) -> Plan[list[Entry | None]]: ...

    def pages(self, request: Any, limit: int | None, timeout: Seconds | None) -> Pages: ...


class ViewTxn(Txn):
    """A transaction row that opens, uses or closes a view. Its result is the ``TxnResponse``."""

    def __init__(
        self, checks: Iterable[Check] = (), reads: Iterable[bytes] = (), writes: Iterable[Write] = (), **fields: Any
    ) -> None:
        super().__init__(checks, reads, writes, **fields)
        self.key = self.key or fields.get("scan_prefix") or b"\0"

    def read(self, _found: bool, value: bytes, _version: Version, _expiry_ms: float) -> Any:
        return TxnResponse.FromString(value)


def opened_view(response: Any) -> bytes:
    """Returns the view that a request has opened."""
    if not response.view:
        raise error("INTERNAL", "The node has opened no view")
    return bytes(response.view)


def read_in_parts(keys: list[bytes], read: Callable[[list[bytes], bool], Plan[Any]]) -> Plan[list[Entry | None]]:
    """Reads any number of keys. ``read`` is told whether its keys are the last, and returns the results that fit."""
    found: list[Entry | None] = []
    size = TXN_OPERATIONS_MAX
    while part := keys[len(found) : len(found) + size]:
        reads = (yield from read(part, len(found) + size >= len(keys))).reads
        if not 0 < (count := len(reads)) <= len(part):
            raise error("INTERNAL", "A node did not return the results of the first keys")
        found += read_gets(part[:count], reads[:])
        size = count if count < size else min(2 * size, TXN_OPERATIONS_MAX)
    return found
