"""Calls, their operations, idempotency keys and the retry policy. Nothing here blocks or does I/O."""

import os
import random
from collections import OrderedDict
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from ._arguments import STALE
from ._clock import monotonic
from ._errors import NoriError, error, with_key
from ._rows import Row

_DELAY_MIN = 0.01
_DELAY_MAX = 1.0
_OVERLOAD_DELAY = 0.5
"""An overloaded node requests at least this delay."""
_OVERLOAD_DELAY_MAX = 4.0
# UNAUTHENTICATED for one operation means that the stream is about to end. The next one may have a new token.
_RETRYABLE = frozenset(("UNAVAILABLE", "NOT_LEADER", "COMMIT_TIMEOUT", "DEADLINE_EXCEEDED", "UNAUTHENTICATED"))
_RETRYABLE_IF_AMBIGUOUS = frozenset(("QUORUM_UNAVAILABLE", "RESOURCE_EXHAUSTED", "CANCELLED"))

DEFINITIVE = frozenset(
    (
        "INVALID_ARGUMENT",
        "VERSION_MISMATCH",
        "ALREADY_EXISTS",
        "CROSS_SHARD",
        "NOT_A_NUMBER",
        "OUT_OF_RANGE",
        "OUTCOME_UNKNOWN",
    )
)
"""Errors that are the final outcome of a write, even if another attempt was lost."""
AMBIGUOUS = frozenset(("COMMIT_TIMEOUT", "INTERNAL"))
"""Errors after which the attempt may still be applied."""
REFUSALS = frozenset(
    ("UNAVAILABLE", "NOT_LEADER", "QUORUM_UNAVAILABLE", "COMMIT_TIMEOUT", "DEADLINE_EXCEEDED", "CANCELLED")
)
"""Errors that say nothing about an operation, only that this node cannot serve it now."""

Outcome = Any
"""A ``NoriError``, the result of a row, or an atomic batch's list of results."""


class Scope(NamedTuple):
    """The deadline and the trace of a call."""

    timeout: float
    deadline: float
    traceparent: str | None

    def renewed(self) -> Scope:
        """Returns the scope of a further page or batch, which has the full timeout."""
        return self._replace(deadline=monotonic() + self.timeout)


class Call:
    """The operations that a caller submits and waits for together. A call without rows waits for a connection."""

    __slots__ = ("affinity", "is_admitted", "missing", "notify", "operations", "results", "scope", "since", "waiter")

    notify: Callable[[list[Call]], None]
    """Wakes the callers of ended calls. Any thread may call it. The client sets it before it submits the call."""
    since: float
    """When the dispatcher got the call."""
    waiter: Any
    """The lock or future on which the caller waits."""

    def __init__(self, rows: Sequence[Row], scope: Scope, atomic: bool = False) -> None:
        self.scope = scope
        if atomic or len(rows) == 1:
            self.operations = [Operation(self, 0, rows, atomic)]
        else:
            self.operations = [Operation(self, index, (row,), False) for index, row in enumerate(rows)]
        self.missing = len(self.operations) or 1
        """The number of results that are not final yet."""
        self.results: list[Outcome] = [None] * self.missing
        self.is_admitted = False
        self.affinity = b""
        """Calls with the same non-empty value go to the same node first, while it is healthy."""

    def result(self) -> Any:
        """Returns the only result, or raises it."""
        if isinstance(self.results[0], NoriError):
            # A reference from here would form a cycle with the traceback, and keep the caller's arguments alive.
            raise self.results.pop()
        return self.results[0]


class Operation:
    """One row of a frame, or the consecutive rows of an atomic batch."""

    __slots__ = (
        "ambiguous",
        "atomic",
        "attempted_at",
        "call",
        "failures",
        "first_sent",
        "has_redialed",
        "has_value",
        "hold",
        "index",
        "no_quorum",
        "node",
        "overloads",
        "queue",
        "refused_by",
        "rows",
        "sequence",
        "size",
        "stalls",
        "unanswered",
        "writes",
    )

    def __init__(self, call: Call, index: int, rows: Sequence[Row], atomic: bool) -> None:
        self.call: Call | None = call
        """``None`` once the operation has ended."""
        self.index = index
        self.rows = rows
        self.atomic = atomic
        self.writes = rows[0].writes
        self.has_value = rows[0].has_value
        self.size = sum(row.size for row in rows) if atomic else rows[0].size
        self.queue: dict[Operation, Any] | None = None
        """The queue in which it waits to be sent or retried."""
        self.sequence = 0
        """0 for a read, and for a write that has not been sent."""
        self.first_sent: tuple[float, float] | None = None
        """By the monotonic clock, and by the wall clock, which keeps running while the machine is suspended."""
        self.node: str | None = None
        """The address of the current attempt, while that has no response."""
        self.hold = 0.0
        """For a poll of a lock, or the opening of a view: how long a node may hold it."""
        self.attempted_at = 0.0
        """From when the current attempt's response is expected: when it was sent, plus ``hold``."""
        self.unanswered: tuple[str, ...] = ()
        """The addresses of all attempts that may still get a response."""
        self.no_quorum: tuple[str, ...] = ()
        """The addresses that have reported ``QUORUM_UNAVAILABLE``."""
        self.has_redialed = False
        """The operation has waited for a new connection after those reports."""
        self.refused_by: tuple[str, ...] = ()
        """The addresses that have returned one of ``REFUSALS``, least recent first. Retries take them in turn."""
        self.ambiguous = False
        """An attempt that has ended may have been applied."""
        self.failures = self.stalls = self.overloads = 0

    def answered(self, address: str) -> None:
        """Records that an attempt at ``address`` has ended."""
        others = list(self.unanswered)
        others.remove(address)
        self.unanswered = tuple(others)

    def may_be_stale(self) -> bool:
        return bool(self.rows) and getattr(self.rows[0], "consistency", None) == STALE

    def suits_follower(self) -> bool:
        return bool(self.rows) and getattr(self.rows[0], "suits_follower", False)

    def may_be_applied(self) -> bool:
        return self.writes and (self.ambiguous or bool(self.unanswered))

    def is_retryable(self, failure: NoriError) -> bool:
        """Follows the table "Retries" in the README of norikv-protocol."""
        if failure.code in _RETRYABLE or (failure.code == "RESOURCE_EXHAUSTED" and failure.retry_after):
            return True
        # If an earlier attempt may have been applied, only a retry reveals the outcome.
        return failure.code in _RETRYABLE_IF_AMBIGUOUS and self.may_be_applied()

    def verdict(self, failure: NoriError) -> NoriError:
        """Returns the error for the caller if the operation ends with ``failure``."""
        failure = with_key(failure, [key for row in self.rows for key in row.named_keys()])
        if failure.code in DEFINITIVE or not self.may_be_applied():
            return failure
        message = f"The write may or may not have been applied; read the key before you retry. {failure}"
        return error("OUTCOME_UNKNOWN", message, key=failure.key, retry_after=failure.retry_after)

    def backoff(self, failure: NoriError, time_left: float) -> float:
        """Counts a failure, and returns the seconds to wait before a retry."""
        self.failures += 1
        if not failure.retry_after:
            return jittered(_DELAY_MIN, _DELAY_MAX, self.failures)
        requested = failure.retry_after * random.uniform(1, 1.2)
        if failure.code != "RESOURCE_EXHAUSTED" or failure.retry_after < _OVERLOAD_DELAY:
            return requested
        self.overloads += 1
        return max(requested, min(jittered(2 * _OVERLOAD_DELAY, _OVERLOAD_DELAY_MAX, self.overloads), time_left / 2))


def jittered(shortest: float, longest: float, failures: int) -> float:
    """Returns an exponential backoff delay."""
    return min(longest, shortest * 2.0 ** min(failures - 1, 10)) * random.uniform(0.5, 1)


class WriteIdentity:
    """Issues idempotency keys. A node identifies a write by client ID and sequence, and returns the first outcome to a
    retry.

    The floor is the lowest sequence that is neither completed nor abandoned. Nodes discard the outcomes below it,
    and reject delayed copies of those writes.
    """

    def __init__(self) -> None:
        self.client_id = os.urandom(16)
        self._next = 1
        self._open: OrderedDict[int, None] = OrderedDict()

    def begin(self) -> int:
        """Returns the sequence of a new write."""
        sequence = self._next
        self._next += 1
        self._open[sequence] = None
        return sequence

    def end(self, sequence: int) -> None:
        """Marks a write as completed or abandoned. It must not be sent again."""
        self._open.pop(sequence, None)

    def floor(self) -> int:
        return next(iter(self._open), self._next)
