"""The writes of a callback transaction. clients/views.md has the rules for two writes of one key."""

import threading
from typing import Any, Optional, cast

from ._errors import error
from ._rows import Delete, Put
from ._transactions import Increment, Touch, Write
from ._types import Entry, Version, quoted


class WriteBuffer:
    """Holds one write per key."""

    def __init__(self) -> None:
        self._writes: dict[bytes, Write] = {}
        self._lock = threading.Lock()

    def all(self) -> list[Write]:
        with self._lock:
            return list(self._writes.values())

    def add(self, write: Write) -> None:
        with self._lock:
            earlier = self._writes.get(write.key)
            if (merged := write if earlier is None else _merge(earlier, write)) is None:
                first, second = type(earlier).__name__.lower(), type(write).__name__.lower()
                what = f"The {second} of key {quoted(write.key)} cannot follow its {first} in one transaction"
                raise error("INVALID_ARGUMENT", f"{what}. Read first, and then put the result")
            self._writes[write.key] = merged

    def get(self, keys: list[bytes]) -> dict[bytes, Optional[Entry]]:
        """Returns the entries of those keys that were put or deleted."""
        found: dict[bytes, Optional[Entry]] = {}
        for key in keys:
            write = self._writes.get(key)
            if isinstance(write, Put):
                found[key] = Entry(key, write.value, cast(Version, None))
            elif isinstance(write, Delete):
                found[key] = None
            elif isinstance(write, Increment):
                message = f"The transaction has incremented key {quoted(key)}. Read first, and then increment"
                raise error("INVALID_ARGUMENT", message)
        return found

    def check_outside(self, request: Any) -> None:
        """Raises if a ``ScanRequest`` covers a written key."""
        for write in self.all():
            if not isinstance(write, Touch) and _covers(request, write.key):
                what = f"The transaction has written key {quoted(write.key)}, which this scan or count would miss"
                raise error("INVALID_ARGUMENT", f"{what}. Read first, and then write")


def _covers(request: Any, key: bytes) -> bool:
    is_after_start = key > request.start if request.start_exclusive else key >= request.start
    return key.startswith(request.prefix) and is_after_start and (not request.HasField("end") or key < request.end)


def _merge(first: Write, second: Write) -> Optional[Write]:
    """Returns one of the writes, modified to have the effect of both. Returns ``None`` if that is impossible."""
    if any(isinstance(each, Increment) and (each.min, each.max) != (None, None) for each in (first, second)):
        return None
    if isinstance(second, Increment):
        if not isinstance(first, Increment) or not -(2**63) <= first.by + second.by < 2**63:
            return None
        first.by += second.by
        return first
    if isinstance(second, Touch):
        if not isinstance(first, Put):
            return second if isinstance(first, Touch) else None
        first.ttl_ms, first.keep_ttl = second.ttl_ms, False
        return first
    if isinstance(second, Put) and second.keep_ttl:
        if isinstance(first, Increment):
            return None
        second.ttl_ms = 0 if isinstance(first, Delete) else first.ttl_ms
        second.keep_ttl = isinstance(first, Put) and first.keep_ttl
    return second
