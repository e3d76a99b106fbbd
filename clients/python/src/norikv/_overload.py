"""Keeps the client from adding useless work to an overloaded node."""

import math

_COPIES_MAX = 1000
SUCCESSES_PER_COPY = 10
"""A copy that returns first was useful and counts as so many, so all operations can leave a stalled node."""

_PERIOD = 0.1
"""The estimate is the least response time within about this long, so that one slow operation does not raise it."""
_VALID = 2.0
"""After so long without a result, the estimate says nothing about the present."""
_MARGIN = 1.25
_NODE_MARGIN = 0.25
"""A node refuses an operation that has waited, and has less than this left."""

TOO_LATE = (
    "Not sent: the operation waited so long behind others that it could not have completed in time. Send less at once"
)


class CopyBudget:
    """Keeps an overloaded leader from getting all its overdue operations a second time."""

    def __init__(self) -> None:
        self._owed_successes = 0

    def take(self) -> bool:
        if self._owed_successes > (_COPIES_MAX - 1) * SUCCESSES_PER_COPY:
            return False
        self._owed_successes += SUCCESSES_PER_COPY
        return True

    def earn(self, successes: int) -> None:
        self._owed_successes = max(0, self._owed_successes - successes)


class ResponseTime:
    """Keeps a stream under backpressure from sending operations that would only time out.

    If callers submit more than a node completes, the queue grows until each operation leaves it just before its
    deadline. The node would then spend its time on requests that no caller awaits.
    """

    def __init__(self) -> None:
        self._estimate, self._least = 0.0, math.inf
        self._period_start = self._last = self._resumed_at = -math.inf

    def observe(self, sent_at: float, awake: float) -> None:
        """Records a success."""
        if awake - self._last >= _VALID:
            self._estimate, self._resumed_at = 0.0, awake
        self._last = awake
        # What has waited out a stall or an election does not show how long the next operation takes.
        if sent_at < self._resumed_at:
            return
        self._least = min(self._least, awake - sent_at)
        if awake - self._period_start >= _PERIOD:
            self._estimate, self._least, self._period_start = self._least, math.inf, awake

    def is_too_late(self, waited: float, left: float, awake: float) -> bool:
        """An operation with three quarters of its time left is always sent, which keeps the estimate current."""
        if left >= 3 * waited:
            return False
        needed = _MARGIN * self._estimate if awake - self._last < _VALID else 0
        return left < needed + min(waited / 2, _NODE_MARGIN)
