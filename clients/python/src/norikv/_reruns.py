"""Decides whether ``transact`` or an update may run its function again, and tracks what that does through its client.

clients/views.md has the rules.
"""

import contextlib
import itertools
from collections.abc import Callable, Iterable, Iterator
from contextvars import ContextVar
from typing import Any, NamedTuple

from ._arguments import STALE, to_limit
from ._clock import monotonic
from ._errors import NoriError, error
from ._foreign_errors import contextmanager
from ._messages import TxnResponse
from ._operations import Call
from ._rows import Delete, Get, Scan, ScanPage
from ._transactions import Touch, Txn, TxnResult, Write
from ._types import Deletion, Entry, Version, quoted

ENCLOSING: ContextVar[tuple[Reruns, ...]] = ContextVar("norikv_enclosing", default=())
"""The calls whose functions run this code. A task inherits them from the code that has started it."""
_CONFLICT_NAMED = 2.0
"""For so long after a conflict, the first runs of a client's calls name it."""


class LatestConflict:
    """The key or range on which any ``transact`` call of a client has last conflicted."""

    def __init__(self) -> None:
        self._hint, self._at = b"", 0.0

    def get(self) -> bytes:
        return self._hint if monotonic() - self._at < _CONFLICT_NAMED else b""

    def set(self, hint: bytes) -> None:
        self._hint, self._at = hint, monotonic()


class _Key(NamedTuple):
    key: bytes
    is_touch: bool


tick = itertools.count(1).__next__
"""Orders the starts of reads and the ends of writes that functions make through a client."""


class _Read(NamedTuple):
    version: Version | None
    """``None`` if the key was absent."""
    started_at: int


class ClientReads:
    """What one run of a ``transact`` function has read through the client.

    A read no longer counts once the function has written its key through the client. Its check would fail in every run,
    and each would apply that write again.
    """

    __slots__ = ("_first", "_is_missed", "checked", "written_at")

    def __init__(self) -> None:
        self._first: dict[bytes, _Read] = {}
        self._is_missed: dict[bytes, bool] = {}
        """For each key that ``tx`` has changed: whether a read through the client has followed."""
        self.checked: dict[bytes, _Read] = {}
        """The reads of the keys that the function has then put or deleted through ``tx``."""
        self.written_at: dict[bytes, int] = {}

    def counts(self, key: bytes, read: _Read) -> bool:
        return read.started_at > self.written_at.get(key, 0)

    def add(self, key: bytes, read: _Read) -> None:
        if key in self._is_missed:
            self._is_missed[key] = True
        if not self.counts(key, self._first.setdefault(key, read)):
            self._first[key] = read

    def on_buffered(self, key: bytes, replaces: bool) -> bool:
        """Notes a change through ``tx``. Returns whether it replaces one that a read has not seen."""
        if replaces and key in self._first:
            self.checked[key] = self._first[key]
        return self._is_missed.setdefault(key, False) and replaces


def runs_of(client: object) -> list[ClientReads]:
    """Returns the reads of each ``transact`` function of the client that runs this code."""
    return [reads for each in ENCLOSING.get() if each.client is client and (reads := each.reads) is not None]


def record(runs: list[ClientReads], found: Iterable[tuple[bytes, Entry | None]], started_at: int) -> None:
    for key, entry in found if runs else ():
        for reads in runs:
            reads.add(key, _Read(None if entry is None else entry.version, started_at))


def record_lock(client: object, key: bytes) -> None:
    """Notes an acquired lock as a write. Its claims are sent from the engine's thread, which belongs to no function."""
    for reads in runs_of(client):
        reads.written_at[key] = tick()


def _found_by(row: Any, result: Any) -> Iterable[tuple[bytes, Entry | None]]:
    """Returns what a row has read for the application, unless that is stale, from a view, or has no versions."""
    if type(row) is Get and row.consistency != STALE and not isinstance(result, NoriError):
        return [(row.key, result)]
    if isinstance(result, ScanPage) and isinstance(row, Scan) and row.is_current:
        return [(entry.key, entry) for entry in result if isinstance(entry, Entry)]
    if isinstance(result, TxnResult):
        return [(key, entry) for key, entry in zip(row.read_keys, result.reads) if key not in row.written]
    return ()


class OwnWrite:
    """A call with writes that a function has made through its client."""

    def __init__(self, call: Call, owners: list[Reruns]) -> None:
        self._writes = [_writes_of(operation.rows) for operation in call.operations]
        self.keys = [_Key(write.key, isinstance(write, Touch)) for writes in self._writes for write in writes]
        """What it has changed, or may have."""
        self.is_pending = True
        self._call = call
        self._owners = owners
        for owner in owners:
            owner.writes[self] = None

    def changed_keys(self) -> list[bytes]:
        """A touch keeps the version."""
        return [key for key, is_touch in self.keys if not is_touch]

    def end(self) -> None:
        outcomes = self._call.results
        self.keys = [
            _Key(write.key, isinstance(write, Touch))
            for writes, outcome in zip(self._writes, outcomes)
            for at, write in enumerate(writes)
            if _may_have_changed(write, at, outcome)
        ]
        for owner in self._owners:
            if self.keys:
                owner.has_written = True
                if (reads := owner.reads) is not None:
                    reads.written_at.update(dict.fromkeys(self.changed_keys(), tick()))
                owner.is_certain &= not any(map(_is_unknown, outcomes))
            else:
                owner.writes.pop(self, None)
        self.is_pending = False
        # Do not keep the values alive.
        del self._writes, self._call, self._owners


def _writes_of(rows: Any) -> list[Write]:
    return list(rows[0].written.values() if isinstance(rows[0], Txn) else rows)


def _is_unknown(outcome: Any) -> bool:
    return outcome is None or (isinstance(outcome, NoriError) and outcome.code in ("OUTCOME_UNKNOWN", "INTERNAL"))


def _may_have_changed(write: Write, at: int, outcome: Any) -> bool:
    if outcome is None or isinstance(outcome, NoriError):
        return _is_unknown(outcome)
    if isinstance(outcome, TxnResponse):
        return not outcome.HasField("failure") and (not isinstance(write, Delete) or outcome.writes[at].deleted)
    if isinstance(outcome, TxnResult):
        return outcome.ok and outcome.writes[at].deleted is not False
    result = outcome[at] if isinstance(outcome, list) else outcome
    return not isinstance(result, Deletion) or result.deleted


class Tracked:
    """Attributes a call that is about to start to the functions that make it."""

    def __init__(self, client: object, call: Call) -> None:
        owners = [each for each in ENCLOSING.get() if each.client is client]
        self._write = OwnWrite(call, owners) if owners and call.operations and call.operations[0].writes else None
        self._runs = runs_of(client)
        self._started_at = tick()
        self._call = call
        # An operation releases its rows when it ends.
        self._rows = [operation.rows[0] for operation in call.operations] if self._runs else []

    def end(self) -> None:
        if self._write is not None:
            self._write.end()
        for row, result in zip(self._rows, self._call.results) if self._call.missing == 0 else ():
            record(self._runs, _found_by(row, result), self._started_at)


def track(client: object, call: Call) -> Tracked | None:
    """Returns ``None`` for the most frequent call inside a function, which is a get of ``tx``."""
    row = call.operations[0].rows[0] if call.operations else None
    is_in_view = isinstance(row, Txn) and type(row) is not Txn and not row.writes
    return None if is_in_view else Tracked(client, call)


class Reruns:
    """Counts the conflicts of one call, and finds those that its function has caused through the client.

    Such a function would conflict in every run, and apply its write each time.
    """

    def __init__(self, client: object, max_attempts: int | None, subject: str, remedy: str) -> None:
        self.client: object | None = client
        """``None`` once the call has ended."""
        self.writes: dict[OwnWrite, None] = {}
        """The function's writes through the client that the current run may have missed."""
        self.reads: ClientReads | None = None
        """The reads through the client in the current run of a ``transact`` function."""
        self.has_written = False
        self.is_certain = True
        self.conflicts = 0
        self._max_attempts = None if max_attempts is None else to_limit("max_attempts", max_attempts)
        self._subject = subject
        self._remedy = remedy
        self._has_own_conflict = False

    def __enter__(self) -> Reruns:
        return self

    def __exit__(self, *_: object) -> None:
        self.client = self.reads = None

    @contextmanager
    def in_function(self) -> Iterator[None]:
        token = ENCLOSING.set((*(each for each in ENCLOSING.get() if each.client is not None), self))
        try:
            yield
        finally:
            # The garbage collector closes an abandoned coroutine in any context.
            with contextlib.suppress(ValueError):
                ENCLOSING.reset(token)

    def checked_reads(self) -> list[tuple[bytes, Version | None]]:
        """The reads through the client that the commit checks. A write that is still in flight may overtake it."""
        pending = {key for write in self.writes.copy() if write.is_pending for key in write.changed_keys()}
        reads = self.reads or ClientReads()
        checked = reads.checked.items()
        return [(key, read.version) for key, read in checked if key not in pending and reads.counts(key, read)]

    def start_reading(self) -> None:
        """A run begins to read, and will see the writes that have ended."""
        for write in self.writes.copy():
            if not write.is_pending:
                self.writes.pop(write, None)

    def count_conflict(self, conflict: str, has_read: Callable[[bytes, bool], bool]) -> None:
        """Raises if the call must end. ``has_read`` says whether a write or touch of a key affects the run."""
        self.conflicts += 1
        own = next((each.key for write in self.writes.copy() for each in write.keys if has_read(*each)), None)
        if own is not None:
            if self._has_own_conflict:
                message = (
                    f"The {self._subject} has twice conflicted with its function's own write of key {quoted(own)} "
                    f"through the client. Those writes {self._applied()}, but the {self._subject} was not. "
                )
                raise error("INVALID_ARGUMENT", message + self._remedy)
            self.is_certain &= not self._is_pending()
            self._has_own_conflict = self.has_written = True
            # A slow write must not count again for the next run.
            self.writes.clear()
        if self.conflicts == self._max_attempts:
            raise error("CONFLICT", f"{conflict}, and max_attempts is {self.conflicts}. {self.outcome()}")

    def outcome(self) -> str:
        """Says what a failed call has written. Another thread or client may have written for it unnoticed."""
        outcome = f"The {self._subject} was not applied"
        if self.has_written or self._is_pending():
            return f"{outcome}, but its function's writes through the client {self._applied()}"
        return f"{outcome}; any writes of its function through the client were" if self.conflicts else outcome

    def _is_pending(self) -> bool:
        return any(write.is_pending for write in self.writes.copy())

    def _applied(self) -> str:
        return "were applied" if self.is_certain and not self._is_pending() else "were applied, or may have been"
