"""Encodes operation frames, and matches result frames to their operations."""

from collections.abc import Iterator, Sequence
from itertools import repeat
from typing import Any

from ._arguments import UINT32_MAX
from ._clock import wall_time
from ._errors import NoriError, error
from ._messages import ERROR_CODES, OperationFrame
from ._operations import Operation, Outcome, WriteIdentity
from ._rows import Columns
from ._types import Version

# Larger frames add no throughput and delay the operations behind them.
FRAME_ROWS = 512
FRAME_BYTES = 128 * 1024

_ID_WRAP = 0xFFF0_0000
_FAILED = 2


class _Batch:
    """The results of one attempt of an atomic batch, as they arrive."""

    def __init__(self, first_id: int, rows: int) -> None:
        self.first_id = first_id
        self.missing = rows
        self.results: list[Outcome] = [None] * rows


class Frames:
    """Encodes and decodes the frames of one stream, and tracks its attempts in flight."""

    def __init__(self) -> None:
        self.attempts: dict[int, Operation] = {}
        """By the ID of their first row, oldest first."""
        self.bytes_in_flight = 0
        self._batches: dict[int, _Batch] = {}
        """By the ID of each row without a result."""
        self._next_id = 1

    def encode(self, operations: Sequence[Operation], identity: WriteIdentity, now: float) -> bytes:
        """Encodes one frame and records its operations as in flight. A write gets its sequence here."""
        wall = wall_time()
        columns = Columns()
        timeouts: list[int] = []
        sequences: list[int] = []
        ages: list[int] = []
        starts: list[int] = []
        counts: list[int] = []
        traces: dict[int, str] = {}
        first = id_ = self._next_id
        for operation in operations:
            assert operation.call is not None
            _, deadline, traceparent = operation.call.scope
            timeout = max(1, int((deadline - now) * 1000))
            rows = len(operation.rows)
            self.attempts[id_] = operation
            self.bytes_in_flight += operation.size
            if traceparent is not None:
                traces[id_ - first] = traceparent
            if operation.atomic:
                starts.append(id_ - first)
                counts.append(rows)
                self._batches.update(dict.fromkeys(range(id_, id_ + rows), _Batch(id_, rows)))
            if operation.writes:
                # Age 0 means a first attempt. gRPC's own retries are disabled because they would resend it.
                age = 0
                if operation.first_sent is None:
                    operation.sequence, operation.first_sent = identity.begin(), (now, wall)
                else:
                    seconds = max(now - operation.first_sent[0], wall - operation.first_sent[1])
                    age = min(max(1, int(seconds * 1000)), UINT32_MAX)
                sequences.extend(repeat(operation.sequence, rows))
                ages.extend(repeat(age, rows))
            for row in operation.rows:
                row.add_to(columns)
                timeouts.append(timeout)
            id_ += rows
        self._next_id = 1 if id_ >= _ID_WRAP else id_
        shortest = min(timeouts)
        frame = OperationFrame(
            first_id=first,
            kinds=bytes(columns.kinds),
            keys=columns.keys,
            # Operations submitted together have nearly equal timeouts, so send only the shortest.
            timeouts_ms=(shortest,) if max(timeouts) - shortest <= shortest >> 5 else timeouts,
        )
        # Even an empty column takes time to set, and most are empty.
        if columns.consistencies:
            frame.consistencies = bytes(columns.consistencies)
        if any(columns.max_stalenesses_ms):
            frame.max_stalenesses_ms.extend(columns.max_stalenesses_ms)
        if columns.values:
            frame.values.extend(columns.values)
        if columns.ttl_rows:
            frame.ttl_rows.extend(columns.ttl_rows)
            frame.ttls_ms.extend(columns.ttls_ms)
        if columns.if_absent_rows:
            frame.if_absent_rows.extend(columns.if_absent_rows)
        if columns.if_version_rows:
            frame.if_version_rows.extend(columns.if_version_rows)
            frame.if_version_terms.extend(columns.if_version_terms)
            frame.if_version_indexes.extend(columns.if_version_indexes)
        if columns.scans:
            frame.scans.extend(columns.scans)
        if columns.txns:
            frame.txns.extend(columns.txns)
        if traces:
            frame.trace_rows.extend(traces)
            frame.traceparents.extend(traces.values())
        if sequences:
            frame.client_id = identity.client_id
            frame.floor = identity.floor()
            frame.sequences.extend(sequences)
            if any(ages):
                frame.ages_ms.extend(ages)
            if starts:
                frame.atomic_starts.extend(starts)
                frame.atomic_counts.extend(counts)
        encoded: bytes = frame.SerializeToString()
        return encoded

    def decode(self, frame: Any) -> Iterator[tuple[Operation, Outcome]]:
        """Yields the attempts that a ``ResultFrame`` completes, with their outcomes. Raises if it is malformed."""
        # Iterating over a repeated field ends with an exception, which costs more than a slice.
        values, errors = iter(frame.values[:]), iter(frame.errors[:])
        expiries_ms = dict(zip(frame.expiry_rows, frame.expiries_ms)) if frame.expiry_rows else {}
        columns = zip(frame.ids[:], frame.statuses, frame.terms or repeat(frame.term), frame.indexes)
        for row, (id_, status, term, index) in enumerate(columns):
            batch: _Batch | None = self._batches.pop(id_, None)
            first_id = id_ if batch is None else batch.first_id
            operation = self.attempts[first_id]
            outcome: Outcome = None
            if status == _FAILED:
                outcome = read_error(next(errors))
            else:
                value = next(values) if operation.has_value and status == 0 else b""
                # An operation that has ended has released its rows.
                if operation.rows:
                    version = Version(int(term), int(index))
                    outcome = operation.rows[id_ - first_id].read(status == 0, value, version, expiries_ms.get(row, 0))
            if batch is not None:
                batch.results[id_ - first_id] = outcome
                batch.missing -= 1
                if batch.missing > 0:
                    continue
                # The rows of an atomic batch fail together, with the same error.
                outcome = outcome if isinstance(outcome, NoriError) else batch.results
            del self.attempts[first_id]
            self.bytes_in_flight -= operation.size
            yield operation, outcome


def read_error(detail: Any) -> NoriError:
    current = detail.current if detail.HasField("current") else None
    failure = error(
        ERROR_CODES.get(detail.code, "INTERNAL"),
        detail.message,
        current=None if current is None else Version(current.term, current.index),
        retry_after=detail.retry_after_ms / 1000 or None,
    )
    if detail.HasField("write_index"):
        failure._write_index = detail.write_index
    return failure
