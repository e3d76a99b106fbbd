"""The lock protocol of clients/locks.md, for both clients."""

import contextlib
import math
import os
from collections.abc import Generator
from typing import Any, NamedTuple

from ._arguments import to_seconds
from ._engine import Engine
from ._errors import NoriError, closed_error, copy_error, error
from ._feed import MISMATCH_TIME, RETRYABLE
from ._lock_watches import KeyWatch
from ._operations import Call, Scope, jittered
from ._rows import Delete, Put, Row
from ._scheduler import Steps, Task
from ._transactions import Claim, Claimed, touching
from ._types import Bytes, Seconds, Version

_TTL_MIN = 1.0
_VALID_SHARE = 0.9
_DELAY_MIN = 0.1
_RENEWAL_DELAY_MAX = 1.0
_CLAIM_DELAY_MAX = 0.25
_POLL_MAX = 2.0
_CLOCK_INTERVAL = 0.25
"""Timers stop while the machine is suspended, so a holder reads the clocks this often."""


class _Instant(NamedTuple):
    monotonic: float
    wall: float


class Lease(Task):
    """Acquires one lock, and renews it until it is lost or released. It runs in the client's lock session.

    Invariants:

    - The lock is held from ``is_acquired`` until the task ends or the lease runs out on either clock. Whichever thread
      sees it run out ends the task, so a late renewal cannot revive a lock that was reported as lost.
    - A caller that stops waiting only sets a flag. A claim in flight completes, and is then undone.
    """

    is_urgent = True

    def __init__(self, engine: Engine, key: Bytes, ttl: Seconds, value: Bytes, scope: Scope, waits: bool) -> None:
        """With ``waits``, each request has the timeout of ``scope``. Otherwise its deadline covers all of them."""
        super().__init__(engine.scheduler)
        self._ttl = to_seconds("ttl", ttl)
        if self._ttl < _TTL_MIN:
            raise error("INVALID_ARGUMENT", f"ttl is {ttl}; a lock needs at least {_TTL_MIN:g} second")
        self._put = Put(key, value, ttl=ttl)
        self.engine = engine
        self.key = self._put.key
        self.token = Version(0, 0)
        self.is_acquired = False
        self._scope = scope
        self._waits = waits
        self._waiter = b""
        self._ticket = 0
        self._is_uncertain = False
        """A claim had an unknown outcome."""
        self._call: Call | None = None
        """The latest request, until its result has been read."""
        self._sent_at = self._confirmed_at = self._now()
        """When the latest request was submitted, and the latest that extended the lease."""
        self._is_abandoned = self._is_client_closed = False
        self._has_response = False
        self._obstacle = "no node has responded"
        self._watch = KeyWatch(engine, self.key, self._ttl, scope.timeout, self.wake)

    # The caller.

    def is_ready(self) -> bool:
        return self.is_acquired or self.is_ended

    def outcome(self) -> bool:
        """Returns whether the lock was acquired, after the caller's wait. Raises if that has failed or timed out."""
        if self._is_client_closed:
            raise closed_error()
        if self.failure is not None:
            raise copy_error(self.failure)
        if not self.is_ready():
            raise error("DEADLINE_EXCEEDED", f"Timed out waiting for the lock: {self._obstacle}", key=self.key)
        return self.is_acquired

    def abandon(self) -> None:
        self._is_abandoned = True
        self.wake()

    def shut_down(self) -> None:
        """A waiter leaves the queue first. Otherwise it could still be given the lock, and block it for a TTL."""
        if self.is_acquired and not self._is_abandoned:
            super().shut_down()
        else:
            self._is_client_closed = True
            self.abandon()

    def is_lost(self) -> bool:
        if self._time_left() <= 0:
            self.end()
        return self.is_ended

    def next_check(self) -> float:
        """When ``is_lost`` must be called again."""
        return self.scheduler.clock() + min(_CLOCK_INTERVAL, self._time_left())

    def _now(self) -> _Instant:
        return _Instant(self.scheduler.clock(), self.scheduler.wall_clock())

    def _age(self) -> float:
        """The monotonic clock stops during a suspend, and the wall clock can step back."""
        then, now = self._confirmed_at, self._now()
        return max(now.monotonic - then.monotonic, now.wall - then.wall)

    def _time_left(self) -> float:
        return _VALID_SHARE * self._ttl - self._age()

    # The scheduler.

    def run(self) -> Steps:
        try:
            with contextlib.closing(self._watch), contextlib.closing(self._acquire_and_hold()) as steps:
                while not self._is_abandoned and (due := next(steps, None)) is not None:
                    yield due
            if self._is_abandoned:
                yield from self._give_up()
        finally:
            if self._call is not None and self._call.missing:
                self.engine.dispatcher.withdraw(self._call)

    def _acquire_and_hold(self) -> Steps:
        while not ((yield from self._acquire()) and (yield from self._confirm())):
            if not self._waits:
                return
        self.is_acquired = True
        self.notify()
        for dues in zip(self._watch.until_lost(self.token), self._renew()):
            yield min(*dues, self.next_check())
            if self.is_lost():
                return

    def _acquire(self) -> Generator[float, None, bool]:
        """Claims the lock as a new waiter. Returns whether a claim has succeeded."""
        self._waiter, self._ticket, self.token = os.urandom(16) if self._waits else b"", 0, Version(0, 0)
        while True:
            claimed: Claimed = yield from self._poll() if self._ticket else self._request(self._claim())
            self._ticket = claimed.ticket
            if claimed.token is not None:
                self.token, self._confirmed_at = claimed.token, self._sent_at
                return True
            if not self._waits:
                return False

    def _poll(self) -> Generator[float, None, Claimed]:
        """Claims the lock for as long as the response has the same ticket."""
        with self.engine.polls.queued(self.key, self._ticket, self) as has_to_poll:
            while True:
                while not has_to_poll():
                    yield math.inf
                with self.engine.polls.reserve(len(self._put.value)) as has_room:
                    hold = min(self._ttl / 4, _POLL_MAX) if has_room else 0
                    claimed: Claimed = yield from self._request(self._claim(wait_ms=round(hold * 1000)), hold)
                if claimed.ticket != self._ticket:
                    return claimed
                if not has_room:
                    yield from self.sleep(_CLAIM_DELAY_MAX)

    def _claim(self, **fields: Any) -> Claim:
        return Claim(self._put, {"waiter": self._waiter, "ticket": self._ticket, **fields})

    def _confirm(self) -> Generator[float, None, bool]:
        """Renews a lock whose claim was slow. Returns whether it is still held."""
        age_max = self._ttl / 3
        while self._age() > age_max:
            if not (yield from self._request(touching(self.key, self._ttl, self.token))):
                return False
            self._confirmed_at, age_max = self._sent_at, _VALID_SHARE * self._ttl
        return True

    def _renew(self) -> Steps:
        """Returns when the lock is lost."""
        clock, renewal, failures = self.scheduler.clock, touching(self.key, self._ttl, self.token), 0
        while True:
            while (pause := self._ttl / 3 - self._age()) > 0:
                yield clock() + pause
            result = yield from self._send(renewal, clock() + self._time_left())
            if isinstance(result, NoriError):
                failures += 1
                yield from self.sleep(jittered(_DELAY_MIN, min(_RENEWAL_DELAY_MAX, self._ttl / 10), failures))
            elif result and not self.is_lost():
                self._confirmed_at, failures = self._sent_at, 0
            else:
                return

    def _give_up(self) -> Steps:
        """Leaves the queue, which also ends an open poll, and releases the lock if any claim has succeeded."""
        call = self._call
        if not self.token.index:
            if self._ticket or self._is_uncertain:
                yield from self._leave()
            if call is not None:
                result = yield from self._result(call)
                if isinstance(result, Claimed):
                    self.token, self._ticket = result.token or self.token, result.ticket
                if (isinstance(result, Claimed) and result.ticket) or _is_unknown(result):
                    yield from self._leave()
        if self.token.index:
            yield from self._send(Delete(self.key, if_version=self.token), self.scheduler.clock() + self._scope.timeout)

    def _leave(self) -> Steps:
        if self._waiter:
            yield from self._send(self._claim(leave=True), self.scheduler.clock() + self._scope.timeout)

    def _request(self, row: Row, hold: float = 0) -> Generator[float, None, Any]:
        """Returns the result of a row. A waiter retries through outages."""
        failures, gone_at = 0, math.inf
        while True:
            deadline = self.scheduler.clock() + self._scope.timeout + hold if self._waits else self._scope.deadline
            result = yield from self._send(row, deadline, hold)
            if not isinstance(result, NoriError):
                self._obstacle, self._has_response = "it is held", True
                return result
            self._obstacle = f"the last request failed ({result})"
            self._is_uncertain |= _is_unknown(result)
            if result.code == "CLUSTER_MISMATCH" and self._has_response:
                gone_at = min(gone_at, self.scheduler.clock() + MISMATCH_TIME)
                is_transient = self.scheduler.clock() < gone_at
            else:
                gone_at, is_transient = math.inf, result.code in RETRYABLE or _is_unknown(result)
            if not (self._waits and is_transient):
                raise result
            failures += 1
            yield from self.sleep(jittered(_DELAY_MIN, _CLAIM_DELAY_MAX, failures))

    def _send(self, row: Row, deadline: float, hold: float = 0) -> Generator[float, None, Any]:
        """Returns the result or the error of a row."""
        call = Call((row,), Scope(self._scope.timeout, deadline, None if self.is_acquired else self._scope.traceparent))
        call.notify = lambda _: self.wake()
        call.operations[0].hold = hold
        self._call, self._sent_at = call, self._now()
        self.engine.dispatcher.submit((call,))
        return (yield from self._result(call))

    def _result(self, call: Call) -> Generator[float, None, Any]:
        while call.missing:
            yield math.inf
        self._call = None
        return call.results[0]


def _is_unknown(result: Any) -> bool:
    return isinstance(result, NoriError) and result.code == "OUTCOME_UNKNOWN"
