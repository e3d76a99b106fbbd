"""Idempotency keys, frame encoding and the retry policy. Nothing here blocks or does I/O."""

import os
import random
import threading
import time
from collections import deque
from collections.abc import Sequence
from itertools import repeat
from typing import Any, Optional

from ._errors import NoriError, error
from ._messages import ERROR_CODES, OperationFrame, ResultFrame
from ._rows import Columns, Row
from ._types import Version

# Larger frames add no throughput and delay the operations behind them.
_FRAME_ROWS = 512
_FRAME_BYTES = 128 * 1024
_ID_WRAP = 0xFFF0_0000
_AGE_MS_MAX = 0xFFFF_FFFF

_FAILED = 2

_DELAY_MIN = 0.01
_DELAY_MAX = 1.0
_RETRYABLE = frozenset(("UNAVAILABLE", "NOT_LEADER", "COMMIT_TIMEOUT"))
_DEFINITIVE = frozenset(("INVALID_ARGUMENT", "VERSION_MISMATCH", "ALREADY_EXISTS", "CROSS_SHARD", "OUTCOME_UNKNOWN"))
"""Errors that are the final outcome of a write, even if an earlier attempt was lost."""


class WriteIdentity:
    """Issues idempotency keys. A node identifies a write by client ID and sequence, and returns the first outcome to a
    retry.

    The floor is the lowest sequence that is neither completed nor abandoned. Nodes discard the outcomes below it,
    and reject delayed copies of those writes.
    """

    def __init__(self) -> None:
        self.client_id = os.urandom(16)
        self._next = 1
        self._open: dict[int, None] = {}
        self._lock = threading.Lock()

    def begin(self) -> int:
        """Returns the sequence of a new write."""
        with self._lock:
            sequence = self._next
            self._next += 1
            self._open[sequence] = None
        return sequence

    def end(self, sequence: int) -> None:
        """Marks a write as completed or abandoned. It must not be sent again."""
        with self._lock:
            self._open.pop(sequence, None)

    def floor(self) -> int:
        with self._lock:
            return next(iter(self._open), self._next)


class Operation:
    """One row of a frame, or the consecutive rows of an atomic batch."""

    __slots__ = (
        "address",
        "ambiguous",
        "atomic",
        "deadline",
        "failures",
        "finished",
        "first_id",
        "missing",
        "outcome",
        "refused",
        "reply",
        "results",
        "rows",
        "sent",
        "sent_wall",
        "sequence",
        "size",
        "timeout",
        "waiter",
    )

    def __init__(self, rows: "Sequence[Row]", timeout: float, sequence: int, atomic: bool = False) -> None:
        self.rows = rows
        self.atomic = atomic
        self.timeout = timeout
        self.deadline = time.monotonic() + timeout
        self.sequence = sequence
        """0 for reads."""
        self.size = rows[0].size if len(rows) == 1 else sum(row.size for row in rows)
        self.first_id = self.missing = 0
        """For an atomic batch: the ID of its first row, and the number of rows without a result."""
        self.waiter: Any = None
        """The lock or future on which the caller waits."""
        self.results: list[Any] = []
        """For an atomic batch: the results of its rows as they arrive."""
        self.reply: Any = None
        """Passed from a connection's thread to the caller's thread. A late reply may still overwrite it."""
        self.outcome: Any = None
        """Final, and set only by the caller: a ``NoriError``, the result, or an atomic batch's list of results."""
        self.finished = False
        """No caller waits for it any more, and no connection may take it."""
        self.sent: Optional[float] = None
        self.sent_wall = 0.0
        """When it was first sent, by both clocks. The wall clock keeps running while the machine is suspended."""
        self.address: Optional[str] = None
        """The node to which the current attempt was sent."""
        self.ambiguous = False
        """An earlier attempt may have been applied."""
        self.failures = 0
        self.refused = False
        """No node accepts the client's token or TLS settings, so a retry cannot help."""


Outcome = Any


def take(queue: "deque[Operation]", address: str) -> "list[Operation]":
    """Dequeues one frame's worth of operations, skipping abandoned ones. From here on they count as sent."""
    taken: list[Operation] = []
    rows = size = 0
    while queue:
        operation = queue[0]
        if not operation.finished:
            rows += len(operation.rows)
            size += operation.size
            if taken and (rows > _FRAME_ROWS or size > _FRAME_BYTES):
                break
            operation.address = address
            taken.append(operation)
        queue.popleft()
    return taken


class Frames:
    """Encodes and decodes the frames of one stream, and tracks its in-flight rows."""

    def __init__(self, identity: WriteIdentity, address: str) -> None:
        self.address = address
        self.in_flight: dict[int, tuple[Operation, Row]] = {}
        self.ended = False
        """The stream has ended, so nothing more can be sent."""
        self._identity = identity
        self._next_id = 1

    def encode(self, operations: "Sequence[Operation]") -> bytes:
        """Encodes one frame and records its rows as in flight."""
        now, wall = time.monotonic(), time.time()
        columns = Columns()
        timeouts: list[int] = []
        sequences: list[int] = []
        ages: list[int] = []
        starts: list[int] = []
        counts: list[int] = []
        first = id_ = self._next_id
        in_flight = self.in_flight
        for operation in operations:
            timeout = max(1, int((operation.deadline - now) * 1000))
            if operation.atomic:
                starts.append(id_ - first)
                counts.append(len(operation.rows))
                operation.first_id, operation.missing = id_, len(operation.rows)
                operation.results = [None] * len(operation.rows)
            if operation.sequence:
                # Age 0 means a first attempt. gRPC's own retries are disabled because they would resend it.
                age = 0
                if operation.sent is None:
                    operation.sent, operation.sent_wall = now, wall
                else:
                    age = max(1, int(max(now - operation.sent, wall - operation.sent_wall) * 1000))
                sequences.extend(repeat(operation.sequence, len(operation.rows)))
                ages.extend(repeat(min(age, _AGE_MS_MAX), len(operation.rows)))
            for row in operation.rows:
                row.add_to(columns)
                timeouts.append(timeout)
                in_flight[id_] = (operation, row)
                id_ += 1
        self._next_id = 1 if id_ >= _ID_WRAP else id_
        shortest = min(timeouts)
        frame = OperationFrame(
            first_id=first,
            kinds=bytes(columns.kinds),
            keys=columns.keys,
            values=columns.values,
            consistencies=bytes(columns.consistencies) if any(columns.consistencies) else b"",
            max_stalenesses_ms=columns.max_stalenesses_ms if any(columns.max_stalenesses_ms) else (),
            # Operations submitted together have nearly equal timeouts, so send only the shortest.
            timeouts_ms=(shortest,) if max(timeouts) - shortest <= shortest >> 5 else timeouts,
            ttl_rows=columns.ttl_rows,
            ttls_ms=columns.ttls_ms,
            if_absent_rows=columns.if_absent_rows,
            if_version_rows=columns.if_version_rows,
            if_version_terms=columns.if_version_terms,
            if_version_indexes=columns.if_version_indexes,
            scans=columns.scans,
        )
        if sequences:
            frame.client_id = self._identity.client_id
            frame.floor = self._identity.floor()
            frame.sequences.extend(sequences)
            if any(ages):
                frame.ages_ms.extend(ages)
            frame.atomic_starts.extend(starts)
            frame.atomic_counts.extend(counts)
        encoded: bytes = frame.SerializeToString()
        return encoded

    def decode(self, message: bytes) -> "list[tuple[Operation, Outcome]]":
        """Decodes a result frame. Returns the operations that it completes, with their outcomes."""
        frame = ResultFrame.FromString(message)
        values, errors = iter(frame.values), iter(frame.errors)
        completed: list[tuple[Operation, Outcome]] = []
        for id_, status, term, index in zip(
            frame.ids, frame.statuses, frame.terms or repeat(frame.term), frame.indexes
        ):
            operation, row = self.in_flight.pop(id_)
            if status == _FAILED:
                outcome: Outcome = _read_error(next(errors))
            else:
                value = next(values) if row.has_value and status == 0 else b""
                outcome = row.read(status == 0, value, Version(int(term), int(index)))
            if operation.atomic:
                operation.results[id_ - operation.first_id] = outcome
                operation.missing -= 1
                if operation.missing > 0:
                    continue
                # The rows of an atomic batch fail together, with the same error.
                outcome = outcome if isinstance(outcome, NoriError) else operation.results
            completed.append((operation, outcome))
        return completed

    def fail_in_flight(self, reason: str) -> list[tuple[Operation, Outcome]]:
        """Fails the in-flight operations after the stream has ended, and returns them with their errors."""
        lost: dict[int, Operation] = {}
        while self.in_flight:
            _, (operation, _) = self.in_flight.popitem()
            lost[id(operation)] = operation
            operation.ambiguous = operation.sequence > 0
        return [(operation, error("UNAVAILABLE", f"{self.address}: {reason}")) for operation in lost.values()]


def _read_error(detail: Any) -> NoriError:
    current = detail.current if detail.HasField("current") else None
    return error(
        ERROR_CODES.get(detail.code, "INTERNAL"),
        detail.message,
        current=None if current is None else Version(current.term, current.index),
        retry_after=detail.retry_after_ms / 1000 or None,
    )


def settle(operation: Operation, outcome: Outcome) -> Optional[float]:
    """Handles the outcome of an attempt.

    Returns the seconds to wait before a retry, or ``None`` after setting the final ``operation.outcome``.
    """
    if isinstance(outcome, NoriError):
        delay = _delay_after(operation, outcome)
        if delay is not None:
            return delay
        outcome = _final(operation, outcome)
    operation.outcome = outcome
    return None


def _delay_after(operation: Operation, failure: NoriError) -> Optional[float]:
    operation.failures += 1
    if failure.code == "COMMIT_TIMEOUT":
        operation.ambiguous = True
    is_retryable = (
        failure.code in _RETRYABLE
        # The stream is about to end because its token was dropped. The next one may have a new token.
        or failure.code == "UNAUTHENTICATED"
        or (failure.code == "RESOURCE_EXHAUSTED" and failure.retry_after)
        # This attempt was not applied, but an earlier one may have been. Only a retry reveals the outcome.
        or (failure.code == "QUORUM_UNAVAILABLE" and operation.ambiguous)
    )
    if not is_retryable or operation.refused:
        return None
    if failure.retry_after:
        delay = failure.retry_after * random.uniform(1, 1.2)
    else:
        delay = min(_DELAY_MAX, _DELAY_MIN * 2 ** min(operation.failures - 1, 10)) * random.uniform(0.5, 1)
    return delay if time.monotonic() + delay < operation.deadline else None


def _final(operation: Operation, failure: NoriError) -> NoriError:
    if not operation.ambiguous or failure.code in _DEFINITIVE:
        return failure
    message = f"The write may or may not have been applied; read the key before you retry. {failure}"
    return error("OUTCOME_UNKNOWN", message, retry_after=failure.retry_after)


def abandon(operation: Operation) -> None:
    """Withdraws an operation that has no reply. Must not run concurrently with :func:`take`."""
    operation.finished = True
    if operation.address is not None and operation.sequence:
        operation.ambiguous = True


def timed_out(operation: Operation, reasons: str) -> NoriError:
    """Abandons an operation whose deadline has passed, and returns the error of this attempt."""
    abandon(operation)
    where = f"sent to {operation.address}, no response" if operation.address else reasons or "waiting to be sent"
    return error("DEADLINE_EXCEEDED", f"Timed out after {operation.timeout:g} s: {where}")
