"""The writes and checks of a callback transaction, and how its reads see them. clients/views.md has the rules."""

import copy
import re
from dataclasses import replace
from typing import Any, cast

from ._clock import wall_time
from ._errors import NoriError, error
from ._rows import Delete, Put, ScanPage
from ._transactions import KEEP_TTL_NEEDS_KEY, TXN_OPERATIONS_MAX, Check, Increment, Touch, Write, check_write_bytes
from ._types import Entry, KeyEntry, Version

UNCOMMITTED = Version(0, 0)
"""The version of a buffered put in a scan. No stored entry has it."""
_COUNTER = re.compile(rb"-?[0-9]{1,20}")


class WriteBuffer:
    """Holds one write per key. A write is never modified once it is here, so readers need no lock.

    The nodes judge checks by the state before all writes, but a function expects each step to follow the earlier ones.
    So the buffer itself judges the checks and increments that depend on its writes.
    """

    def __init__(self) -> None:
        self._is_written_since_check: dict[bytes, bool] = {}
        self.checks: list[Check] = []
        """The function's conditions on the stored state."""
        self.rejection: NoriError | None = None
        """The first check or write that has failed against the function's own writes."""
        self._writes: dict[bytes, Write] = {}
        self._put_bytes = 0
        self.touched: list[bytes] = []
        """The keys whose touch or put with ``keep_ttl`` another write has replaced. They must exist at the commit."""

    def all(self) -> list[Write]:
        return list(self._writes.copy().values())

    def check(self, check: Check) -> None:
        key, write = check.key, self._writes.get(check.key)
        follows_own_write = self._is_written_since_check.get(key)
        self._is_written_since_check[key] = False
        if follows_own_write:
            if self.rejection is None and not (check.absent if isinstance(write, Delete) else check.present):
                kind = type(write).__name__.lower()
                message = f"The check of a key does not hold after the transaction's own {kind}"
                self.rejection = error("ALREADY_EXISTS" if check.absent else "VERSION_MISMATCH", message, key=key)
            return
        # The call reports the first condition that fails.
        if self.rejection is None:
            self.checks.append(check)

    def add(self, write: Write) -> None:
        earlier = self._writes.get(write.key)
        if (merged := write if earlier is None else self._merge(copy.copy(earlier), write)) is None:
            first, second = type(earlier).__name__.lower(), type(write).__name__.lower()
            what = f"The {second} of a key cannot follow its {first} in one transaction"
            why = ", because no 64-bit value is within the bounds of both" if first == second else ""
            raise error("INVALID_ARGUMENT", f"{what}{why}. Read first, and then put the result", key=write.key)
        if _needs_key(earlier) and not _needs_key(merged):
            self.touched.append(write.key)
        self._writes[write.key] = merged
        # The write stays, so that the commit fails too if the function catches the error.
        self._put_bytes += _put_size(merged) - _put_size(earlier)
        check_write_bytes(self._put_bytes)
        if not isinstance(write, Touch) and write.key in self._is_written_since_check:
            self._is_written_since_check[write.key] = True

    def _merge(self, first: Write, second: Write) -> Write | None:
        if isinstance(first, Delete) and isinstance(second, Put) and second.keep_ttl:
            message = f"The transaction has deleted the key, and {KEEP_TTL_NEEDS_KEY}"
            self.rejection = self.rejection or error("VERSION_MISMATCH", message, key=first.key)
            return first
        if not (isinstance(second, Increment) and isinstance(first, (Put, Delete))):
            return _merge(first, second)
        try:
            value = _add_to(first.value if isinstance(first, Put) else None, second, second.min, second.max)
        except NoriError as failure:
            self.rejection = self.rejection or failure
            return first
        put = Put(first.key, value)
        if isinstance(first, Put):
            put.ttl_ms, put.keep_ttl, put.expires_at_ms = first.ttl_ms, first.keep_ttl, first.expires_at_ms
        else:
            put.ttl_ms = second.ttl_ms
        return put

    def get(self, keys: list[bytes], stored: dict[bytes, Entry | None]) -> dict[bytes, Entry | None]:
        """Returns the entries of those keys that were written. ``stored`` has what the run has read."""
        found: dict[bytes, Entry | None] = {}
        for key in keys:
            write = self._writes.get(key)
            if isinstance(write, Put):
                found[key] = Entry(key, write.value, cast(Version, None))
            elif isinstance(write, Delete):
                found[key] = None
            elif isinstance(write, Increment):
                if key not in stored:
                    raise _incremented(key)
                # The commit reports the bounds, because only it knows when the counter expires.
                value = _add_to(None if (entry := stored[key]) is None else entry.value, write, None, None)
                found[key] = Entry(key, value, cast(Version, None))
        return found


class Overlay:
    """Shows a scan the writes that were buffered when it began. The node merges their keys into its pages."""

    def __init__(self, request: Any, buffer: WriteBuffer) -> None:
        """Adds the keys to ``request``."""
        self._with_expiry = request.with_expiry
        self._now = wall_time()
        self._writes = {write.key: write for write in buffer.all() if is_in_scan(request, write.key)}
        if len(self._writes) > TXN_OPERATIONS_MAX:
            message = f"The transaction has {len(self._writes)} writes; the limit is {TXN_OPERATIONS_MAX}"
            raise error("INVALID_ARGUMENT", message)
        for key, write in self._writes.items():
            if isinstance(write, Increment) and (request.with_expiry or not (request.keys_only or request.count_only)):
                raise _incremented(key)
            if not isinstance(write, Touch):
                (request.removed_keys if isinstance(write, Delete) else request.added_keys).append(key)

    def apply(self, page: ScanPage) -> None:
        if self._writes:
            page[:] = map(self._entry_after, page)

    def _entry_after(self, stored: Entry | KeyEntry) -> Entry | KeyEntry:
        if not isinstance(write := self._writes.get(stored.key), (Put, Touch)):
            return stored
        if not self._with_expiry or (isinstance(write, Put) and write.keep_ttl):
            expires_at = stored.expires_at
        elif isinstance(write, Put) and write.expires_at_ms:
            expires_at = write.expires_at_ms / 1000
        else:
            expires_at = self._now + write.ttl_ms / 1000 if write.ttl_ms else None
        if isinstance(write, Put) and isinstance(stored, Entry):
            return Entry(write.key, write.value, UNCOMMITTED, expires_at)
        return replace(stored, expires_at=expires_at)


def is_in_scan(request: Any, key: bytes) -> bool:
    is_after_start = key > request.start if request.start_exclusive else key >= request.start
    is_before_end = not request.HasField("end") or (key <= request.end if request.end_inclusive else key < request.end)
    return key.startswith(request.prefix) and is_after_start and is_before_end


def _put_size(write: Write | None) -> int:
    return write.size if isinstance(write, Put) else 0


def _needs_key(write: Write | None) -> bool:
    return isinstance(write, Touch) or (isinstance(write, Put) and write.keep_ttl)


def _incremented(key: bytes) -> NoriError:
    return error("INVALID_ARGUMENT", "The transaction has incremented the key. Read first, and then increment", key=key)


def _add_to(stored: bytes | None, increment: Increment, low: int | None, high: int | None) -> bytes:
    """Returns the value after an increment, as a node computes it."""
    text = b"0" if stored is None else stored
    if not _COUNTER.fullmatch(text) or not -(2**63) <= int(text) < 2**63:
        raise error("NOT_A_NUMBER", "The incremented key does not hold a 64-bit integer", key=increment.key)
    value = int(text) + increment.by
    if (-(2**63) if low is None else low) <= value <= (2**63 - 1 if high is None else high):
        return b"%d" % value
    raise error("OUT_OF_RANGE", "The increment would leave its bounds", key=increment.key)


def _merge(first: Write, second: Write) -> Write | None:
    """Returns one of the writes, modified to have the effect of both. Returns ``None`` if that is impossible."""
    if isinstance(second, Increment):
        return _add(first, second) if isinstance(first, Increment) else None
    if isinstance(first, Increment) and (first.min, first.max) != (None, None):
        return None
    if isinstance(second, Touch):
        if not isinstance(first, Put):
            return second if isinstance(first, Touch) else None
        first.ttl_ms, first.keep_ttl, first.expires_at_ms = second.ttl_ms, False, 0
        return first
    if isinstance(second, Put) and second.keep_ttl:
        if not isinstance(first, (Put, Touch)):
            return None
        second.ttl_ms = first.ttl_ms
        second.expires_at_ms = first.expires_at_ms if isinstance(first, Put) else 0
        second.keep_ttl = isinstance(first, Put) and first.keep_ttl
    return second


def _add(first: Increment, second: Increment) -> Increment | None:
    """The bounds of the first increment apply to a value that the second then moves."""
    low, high = (None if bound is None else bound + second.by for bound in (first.min, first.max))
    first.by += second.by
    first.min = max((bound for bound in (low, second.min) if bound is not None), default=None)
    first.max = min((bound for bound in (high, second.max) if bound is not None), default=None)
    if first.min is not None and first.max is not None and first.min > first.max:
        return None
    return first if all(-(2**63) <= (number or 0) < 2**63 for number in (first.by, first.min, first.max)) else None
