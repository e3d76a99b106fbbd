"""Keeps one watch connected, for both clients."""

import math
from collections import deque
from collections.abc import Generator
from dataclasses import replace
from typing import Any, NamedTuple

from ._changes import WatchBatch, read_batch
from ._errors import NoriError, copy_error, error
from ._messages import WatchResponse
from ._operations import jittered
from ._scheduler import Scheduler, Steps, Task
from ._watch_streams import WatchStream, WatchStreams

RETRYABLE = frozenset(
    ("UNAVAILABLE", "NOT_LEADER", "QUORUM_UNAVAILABLE", "RESOURCE_EXHAUSTED", "DEADLINE_EXCEEDED", "CANCELLED")
)
_DELAY_MIN = 0.05
_DELAY_MAX = 1.0
_SILENCE_DOUBLINGS_MAX = 6
_QUICK_MOVES_MAX = 3
"""How often a watch leaves a node without a quorum at once, until it is synced again. Perhaps none has one."""
_QUEUE_BYTES = 64 * 1024
_LAG_MAX = 0.5
MISMATCH_TIME = 15.0
"""A running watch or a wait for a lock ends when only other clusters have responded for this long."""


class _Queued(NamedTuple):
    batch: WatchBatch
    arrived_at: float
    offset: int
    """The bytes of all responses that were queued before it."""
    interruptions: int
    """The number of interruptions before it."""


class _Slow(NamedTuple):
    """A stream that stays open although its first response is late."""

    stream: WatchStream
    address: str
    cluster_id: str | None


class Feed(Task):
    """Supplies the batches of one watch.

    1. Connect to a node other than the last one, with the ``cursor`` or ``resume`` of the last batch.
    2. Read a response whenever the queue has room, and queue it unless it says nothing new.
    3. If the stream ends or is silent, queue one batch that is not synced, back off, and connect again.

    A watch that nobody reads yet closes its stream after the first response, and resumes at the first read.

    Before the first batch, a silent node may be frozen or only busy, and the deadline leaves no time to start over. So
    the first silent stream stays open beside the later ones, and the feed continues with whichever responds first.

    Invariants:

    - A queued batch is never withdrawn, so resuming from its cursor neither skips nor repeats a change.
    - The queue exceeds ``_QUEUE_BYTES`` by at most one response. Flow control makes the node wait for a slow consumer.
    - ``synced`` must still hold when the consumer takes a batch. It is cleared if the stream has been interrupted
      since, or if the next batch has waited for ``_LAG_MAX``. A later batch then restores it.
    - Silence counts only while a response is requested. Only the first batch has a deadline.
    """

    def __init__(self, scheduler: Scheduler, streams: WatchStreams, request: Any, timeout: float) -> None:
        super().__init__(scheduler)
        self.is_closed = False
        """The consumer has closed the watch."""
        self.is_read = True
        """False for a watch that starts at its call, until its consumer first asks for a batch."""
        self._streams = streams
        self._request = request
        self._timeout = timeout
        self._deadline = math.inf
        self._batches: deque[_Queued] = deque()
        self._offset = self._interruptions = 0
        self._awaits_room = False
        self._mismatch_since = math.inf
        self._last: WatchBatch | None = None
        """The latest batch, without its changes and ``reset``."""
        self._last_failure: NoriError | None = None
        self._slow: _Slow | None = None
        self._tried: list[str] = []
        """The address of the last response, and those tried since."""
        self._failures = self._silences = self._quick_moves = 0

    # The consumer.

    def is_ready(self) -> bool:
        return bool(self._batches) or self.is_ended

    def has_started(self) -> bool:
        return self._last is not None or self.is_ended

    def note_reader(self) -> None:
        if not self.is_read:
            self.is_read = True
            self.wake()

    def check(self) -> None:
        """Raises the error of the watch, once the consumer has taken the batches before it."""
        if self.failure is None or self.is_closed:
            return
        if not self._batches or self.failure.code == "CLIENT_CLOSED":
            raise copy_error(self.failure)

    def take(self) -> WatchBatch | None:
        """Returns the next batch if there is one."""
        self.check()
        if self.is_closed:
            return None
        try:
            is_outdated = self._is_outdated(self._batches[0])
            batch = self._batches.popleft().batch
            return replace(batch, synced=False) if is_outdated else batch
        except IndexError:
            return None
        finally:
            if self._awaits_room:
                self.wake()

    def _is_outdated(self, first: _Queued) -> bool:
        if self.is_ended or first.interruptions != self._interruptions:
            return True
        return len(self._batches) > 1 and self.scheduler.clock() - self._batches[1].arrived_at > _LAG_MAX

    def close(self) -> None:
        self.is_closed = True
        self.end()
        self._batches.clear()

    # The scheduler.

    def run(self) -> Steps:
        self._deadline = self.scheduler.clock() + self._timeout
        attempts = self._attempts()
        try:
            while True:
                if (slow := self._poll_slow()) is not None:
                    attempts.close()
                    attempts, self._slow = self._attempts(slow), None
                due = next(attempts)
                if self.scheduler.clock() >= self._deadline:
                    cause = "" if self._last_failure is None else f" ({self._last_failure})"
                    raise self._streams.timed_out(self._timeout, f"the watch has not started{cause}")
                yield min(due, self._deadline)
        finally:
            attempts.close()
            self._close_slow()

    def _poll_slow(self) -> _Slow | None:
        """Returns the slow stream once it has a response or a permanent error. Closes it if it is lost."""
        slow = self._slow
        if slow is None or slow.stream.has_response():
            return slow
        if (failure := slow.stream.failure()) is None:
            return None
        if failure.code in RETRYABLE:
            self._close_slow()
        return self._slow

    def _close_slow(self) -> None:
        if self._slow is not None:
            self._slow.stream.close()
            self._slow = None

    def _attempts(self, slow: _Slow | None = None) -> Steps:
        while True:
            failure = yield from (self._attempt() if slow is None else self._use(*slow))
            slow = None
            if failure is None:
                while not self.is_read:
                    yield math.inf
                self._tried = []
                continue
            if self._is_final(failure):
                raise copy_error(failure)
            if self._failures == 0:
                self._interrupt()
            self._last_failure = failure
            self._failures += 1
            yield from self.sleep(max(failure.retry_after or 0, jittered(_DELAY_MIN, _DELAY_MAX, self._failures)))

    def _is_final(self, failure: NoriError) -> bool:
        if failure.code == "CLUSTER_MISMATCH":
            self._mismatch_since = min(self._mismatch_since, self.scheduler.clock())
            return self._last is None or self.scheduler.clock() - self._mismatch_since >= MISMATCH_TIME
        self._mismatch_since = math.inf
        if failure.code == "UNAUTHENTICATED":
            # As for operations, a rejected token is fetched once more.
            return self._last_failure is not None and self._last_failure.code == failure.code
        return failure.code not in RETRYABLE

    def _attempt(self) -> Generator[float, None, NoriError | None]:
        preparation = self._streams.prepare(self.wake)
        while not preparation.is_done:
            yield math.inf
        if preparation.failure is not None:
            if preparation.is_refused and self._last is None:
                raise copy_error(preparation.failure)
            return preparation.failure
        if not (addresses := self._streams.addresses()):
            return error("UNAVAILABLE", "no node is reachable")
        # An endpoint that has not been tried, or else the one that was tried longest ago.
        address = min(addresses, key=lambda each: self._tried.index(each) if each in self._tried else -1)
        stream = self._streams.open(address, self._request.SerializeToString(), preparation, self.wake)
        return (yield from self._use(stream, address, self._streams.cluster_id))

    def _use(
        self, stream: WatchStream, address: str, cluster_id: str | None
    ) -> Generator[float, None, NoriError | None]:
        self._tried = [*(each for each in self._tried if each != address), address]
        try:
            return (yield from self._read(stream, cluster_id))
        finally:
            if self._slow is None or self._slow.stream is not stream:
                stream.close()

    def _note_silence(self, stream: WatchStream, cluster_id: str | None) -> None:
        self._silences += 1
        stream.retire()
        if self._last is None and self._slow is None:
            self._slow = _Slow(stream, self._tried[-1], cluster_id)

    def _read(self, stream: WatchStream, cluster_id: str | None) -> Generator[float, None, NoriError | None]:
        """Returns why the stream was left, or ``None`` if nobody reads the watch yet."""
        # After reading has stalled, gRPC and the node hold responses of unknown age. Their `synced` does not count
        # until reading has continued for a while.
        trusted_at: float | None = None
        is_synced = was_synced = False
        partial_since = math.inf
        while True:
            if (yield from self._wait_for_room()):
                trusted_at = self.scheduler.clock() + _LAG_MAX
            if cluster_id != self._streams.cluster_id:
                return error("UNAVAILABLE", f"Cluster {cluster_id} was replaced")
            silence = 3 * self._request.progress_interval_ms / 1000
            if self._last is None:
                # A frozen node must leave another one time for the first batch.
                silence = min(silence, self._timeout / 2)
            silence *= 2 ** min(self._silences, _SILENCE_DOUBLINGS_MAX)
            lost_at = self.scheduler.clock() + silence
            while (response := stream.read()) is None:
                if (failure := stream.failure()) is not None:
                    return failure
                # Before it is synced, the stream may only be slow, and its initial state may have to start over.
                if was_synced and self._streams.should_leave(stream.link):
                    stream.close(retires=True)
                    return error("UNAVAILABLE", f"{self._tried[-1]}: the node is frozen, or returns no results")
                if self.scheduler.clock() >= lost_at:
                    self._note_silence(stream, cluster_id)
                    return error("UNAVAILABLE", f"{self._tried[-1]}: no response for {silence:g} s")
                if trusted_at is not None and self.scheduler.clock() >= trusted_at:
                    trusted_at = None
                    if is_synced and self._last is not None:
                        self._queue(replace(self._last, changes=[], synced=True))
                yield lost_at if trusted_at is None else min(lost_at, trusted_at)
            message = WatchResponse.FromString(response)
            batch, no_quorum = read_batch(message), message.no_quorum
            if not self.is_read and batch.cursor:
                # Writes may be acknowledged before the consumer takes this batch.
                self._accept(replace(batch, synced=False), len(response))
                return None
            is_synced = batch.synced
            was_synced |= is_synced
            self._accept(batch if trusted_at is None else replace(batch, synced=False), len(response))
            now = self.scheduler.clock()
            partial_since = min(partial_since, now) if batch.unreachable_groups and batch.cursor else math.inf
            if no_quorum or batch.synced:
                self._quick_moves = self._quick_moves + 1 if no_quorum else 0
            # The node may be isolated, while another one reaches all groups.
            if (no_quorum and self._quick_moves <= _QUICK_MOVES_MAX) or now - partial_since > silence:
                stream.close(retires=True)
                return error("UNAVAILABLE", f"{self._tried[-1]} cannot reach the watched groups")

    def _wait_for_room(self) -> Generator[float, None, bool]:
        """Returns whether the wait was long enough to count as a stall."""
        stalled_at = self.scheduler.clock() + _LAG_MAX
        # Set before the test, so that a consumer that makes room after it wakes the feed.
        self._awaits_room = True
        while self._is_full():
            if self.scheduler.clock() >= stalled_at:
                stalled_at = math.inf
                if self._last is not None and self._last.synced:
                    self._interrupt()
            yield stalled_at
        self._awaits_room = False
        return stalled_at == math.inf

    def _is_full(self) -> bool:
        try:
            return self._offset - self._batches[0].offset >= _QUEUE_BYTES
        except IndexError:
            return False

    def _accept(self, batch: WatchBatch, size: int) -> None:
        self._close_slow()
        self._deadline, self._failures, self._last_failure, self._tried = math.inf, 0, None, self._tried[-1:]
        self._mismatch_since = math.inf
        if batch.synced:
            # Until then, a response may precede a larger one that the link is too slow for.
            self._silences = 0
        if batch.cursor or batch.resume or batch.reset:
            self._request.cursor = batch.cursor or batch.resume or ""
        if batch.cursor is None:
            # A consumer that has passed a `resume` need not have asked for `initial`.
            self._request.initial = True
        if batch != self._last:
            self._queue(batch, size)

    def _interrupt(self) -> None:
        self._interruptions += 1
        if self._last is not None:
            self._queue(replace(self._last, changes=[], synced=False))

    def _queue(self, batch: WatchBatch, size: int = 0) -> None:
        self._last = replace(batch, changes=[], reset=False)
        self._batches.append(_Queued(batch, self.scheduler.clock(), self._offset, self._interruptions))
        self._offset += size
        self.notify()
