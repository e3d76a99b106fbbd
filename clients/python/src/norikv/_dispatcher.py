"""Queues, routes, retries and ends the operations of one session."""

import math
import threading
import zlib
from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator
from itertools import groupby
from operator import attrgetter
from typing import Any

from ._admission import Admission
from ._clock import monotonic
from ._cluster_id import is_successor
from ._errors import NoriError, closed_error, copy_error, error
from ._foreign_errors import contextmanager
from ._frames import FRAME_BYTES, FRAME_ROWS
from ._health import SILENCE, STALL, transfer_time
from ._nodes import Candidate, Node, Nodes, Stream
from ._operations import AMBIGUOUS, DEFINITIVE, REFUSALS, Call, Operation, Outcome, WriteIdentity
from ._overload import SUCCESSES_PER_COPY, TOO_LATE, CopyBudget
from ._transport import Ending

TICK = 0.05
"""The interval of the health checks while the client is in use."""
_TICK_MIN = 0.005
CONNECT_GRACE = 0.5
"""How long connecting waits for the other endpoints after the first, to compare their cluster IDs."""
_LIGHT_READS = 64
"""More stale reads than this, in flight on one stream, can delay its health checks."""


class Dispatcher:
    """The state machine behind both clients. It does no I/O: callers, connections and a timer drive it.

    1. Admit. ``submit`` queues a call's operations, or lets the call wait for room.
    2. Route. Each endpoint has one stream. Whichever is idle and in the best health takes from the shared queue. Any
       node forwards to the leader, but one that reports to lead every group is preferred. Stale reads go
       to the near replicas.
    3. Batch. ``take`` fills one frame, and ``receive`` matches results to operations by ID.
    4. Retry. After a transient error or a lost stream, an operation backs off and is routed to the best node. ``tick``
       also repeats the attempts of frozen and stalled nodes elsewhere; the first definitive response counts. An
       endpoint may lead to other nodes too, so it also asks for a ``Candidate`` to replace such a stream.
    5. End. ``_end`` records the outcome, and the caller is woken when its call has all of them.

    Invariants:

    - One lock guards all state, and nothing blocks under it. ``_end`` judges an operation and withdraws it in one
      step, so an operation that is reported as not applied is never sent.
    - Every attempt of a write carries the same client ID and sequence, so nodes apply it at most once. The floor
      passes the sequence only in ``_end``.
    - A write with a lost or unanswered attempt fails with ``OUTCOME_UNKNOWN``, unless a node returns its definitive
      outcome. A denial is not definitive: it says nothing about another attempt.
    - All open streams belong to one cluster, and a write that one cluster may have applied never reaches another.
    - Queued operations fail before their deadline only if no stream is open, and either a node has rejected the
      token, or every node has failed TLS or belongs to another cluster. Later ones wait for new attempts. The one
      exception is an operation that backpressure has left too little time (``ResponseTime``).
    """

    def __init__(self, nodes: Nodes, admission: Admission, clock: Callable[[], float] = monotonic) -> None:
        self.nodes = nodes
        self.calls: dict[Call, None] = {}
        """All calls that have not ended."""
        self.sessions = [self]
        """The dispatchers of the same client. The first decides which cluster all of them use."""
        self.is_closed = False
        self.wake_timer: Callable[[], None] = lambda: None
        """Asks for an early ``tick``."""
        self._admission = admission
        self._clock = clock
        # Reentrant, so that a signal handler or finalizer that uses the client cannot deadlock.
        self._lock = threading.RLock()
        self._identity = WriteIdentity()
        self._copies = CopyBudget()
        self._queue: OrderedDict[Operation, None] = OrderedDict()
        self._stale_reads: OrderedDict[Operation, None] = OrderedDict()
        """Queued apart, because other streams may take them."""
        self._backoff: dict[Operation, float] = {}
        self._connecting: list[Call] = []
        self._connected_at = math.inf
        self._ended: list[Call] = []
        self._woken: Stream | None = None
        """A sender that has been woken and has not reached the queue yet."""
        self._next_tick = self._next_deadline = self._next_retry = math.inf
        self._last_tick = clock()
        self._awake = 0.0
        """Advances only in ticks, so it stops while this process is paused."""
        self._was_used = False

    @contextmanager
    def _changing(self) -> Iterator[None]:
        """Holds the lock for a change that may end calls, and then wakes their callers."""
        ended: list[Call] = []
        try:
            with self._lock:
                try:
                    yield
                finally:
                    ended = self._settle()
        finally:
            _notify(ended)

    def _settle(self) -> list[Call]:
        """Completes a change, and returns the calls that it has ended."""
        if self._admission.waiting:
            for call in self._admission.admitted():
                self._enqueue(call)
        if self._connecting:
            self._check_connecting()
        self._wake_sender()
        ended, self._ended = self._ended, []
        return ended

    # Callers.

    def submit(self, calls: Iterable[Call]) -> None:
        with self._lock:
            for call in calls:
                call.since = self._clock()
                self.calls[call] = None
                if not call.operations:
                    self._connecting.append(call)
                elif self._admission.enter(call):
                    self._enqueue(call)
                if call.scope.deadline < self._next_deadline:
                    self._next_deadline = call.scope.deadline
                    self._tick_by(self._next_deadline)
            self._was_used = True
            if self._next_tick == math.inf:
                self._tick_by(0)
            if self.is_closed:
                return self.close()
            if len(self.calls) > 1:
                return self._wake_sender()
            sender = self._idle_sender()
        # A sender that woke under the lock would go back to sleep on it. No other call depends on this wake.
        if sender is not None:
            sender.wake()

    def withdraw(self, call: Call) -> bool:
        """Ends a call whose caller was interrupted or has timed out. Returns whether a write may be applied."""
        with self._changing():
            self._time_out(call)
            return any(
                operation.writes and (not isinstance(result, NoriError) or result.code == "OUTCOME_UNKNOWN")
                for operation, result in zip(call.operations, call.results)
            )

    def timed_out(self, timeout: float, where: str) -> NoriError:
        """The error of a wait other than a call's, which names an outage if there is one."""
        with self._lock:
            return self.nodes.timed_out(timeout, where)

    def close(self) -> None:
        with self._changing():
            self.is_closed = True
            self._fail_all(closed_error())

    # Connections.

    def identify(self, cluster_id: str) -> bool:
        """Returns whether a node of this cluster may get operations. Follows a successor of the client's cluster."""
        followed = cluster_id
        for session in self.sessions:
            followed = session._follow(followed)
        return cluster_id == self.nodes.cluster_id

    def _follow(self, cluster_id: str) -> str:
        with self._changing():
            former = self.nodes.cluster_id
            if former is None or is_successor(cluster_id, former):
                self.nodes.cluster_id = cluster_id
                if former is not None:
                    self._leave_cluster(error("UNAVAILABLE", f"Cluster {former} was replaced by {cluster_id}"))
                return cluster_id
            return former

    def opened(self, stream: Stream, cluster_id: str, round_trip: float, candidate: Candidate | None = None) -> bool:
        """Puts a stream to use, unless its cluster has been replaced since ``identify``.

        That of a candidate takes over from the endpoint's stream, unless that has recovered.
        """
        with self._changing():
            node, old = stream.node, stream.node.stream
            if cluster_id != self.nodes.cluster_id or (old is None) != (candidate is None):
                return False
            if old is not None and candidate is not None:
                if candidate is not node.candidate or not (node.health.is_frozen or node.health.is_stalled):
                    return False
                node.candidate, candidate.has_taken_over = None, True
                self.nodes.retire(old)
            self.nodes.add(stream)
            node.health.connected(self._awake, round_trip)
            if old is not None:
                formers = [each for each in self.nodes.replaced if each.node.successor is node]
                waiting = [operation for each in formers for operation in each.current_attempts()]
                for operation in [*waiting, *old.retries, *node.refused]:
                    operation.no_quorum = tuple(each for each in operation.no_quorum if each != node.address)
                    self._route(operation)
                self._tick_by(0)
            self._connected_at = min(self._connected_at, self._clock())
            stream.wake()
            return True

    def lost(self, stream: Stream, reason: str) -> None:
        """Retries the operations of a stream that has ended."""
        with self._changing():
            if stream.node.stream is stream:
                self._drop(stream, reason)

    def candidate_failed(self, node: Node, candidate: Candidate) -> None:
        with self._changing():
            if node.candidate is candidate:
                node.candidate = None
                for operation, failure in list(node.refused.items()):
                    self._end(operation, failure)

    def failed(self, node: Node, ending: Ending) -> None:
        """Records why a node has no stream."""
        with self._changing():
            if node.stream is None and (refusal := self.nodes.failed(node, ending)) is not None:
                self._fail_all(refusal)

    def take(self, stream: Stream) -> bytes | None:
        """Returns the stream's next frame, whose operations count as sent. After ``None``, wait for ``wake``."""
        with self._lock:
            if self._woken is stream:
                self._woken = None
            if stream.node.stream is not stream:
                return None
            now, address = self._clock(), stream.node.address
            queue = stream.retries or self._queue_for(stream)
            taken = _dequeue_frame(queue, now) if queue else []
            stream.is_idle = not taken
            was_behind, stream.is_behind = stream.is_behind, bool(self._queue or self._stale_reads)
            if not taken and self._queue_for(stream):
                return self.take(stream)
            self._wake_sender()
            if not taken:
                return None
            if was_behind:
                taken = self._refuse_late(taken, stream, now)
            if not taken:
                stream.wake()
                return None
            for operation in taken:
                operation.node, operation.attempted_at = address, self._awake + operation.hold
                operation.unanswered += (address,)
            health = stream.node.health
            if not stream.frames.attempts:
                health.expect(self._awake)
            health.needs_quorum = health.needs_quorum or not all(operation.may_be_stale() for operation in taken)
            if queue is self._stale_reads and len(stream.frames.attempts) + len(taken) > _LIGHT_READS:
                stream.distance.is_loaded = True
            return stream.frames.encode(taken, self._identity, now)

    def receive(self, stream: Stream, frame: Any) -> None:
        """Applies a ``ResultFrame``. Raises if it is malformed."""
        # The code below inlines _changing, whose generator costs a lone call several percent.
        ended: list[Call] = []
        try:
            with self._lock:
                try:
                    self._receive(stream, frame)
                finally:
                    ended = self._settle()
        finally:
            _notify(ended)

    def _receive(self, stream: Stream, frame: Any) -> None:
        node = stream.node
        if node.stream is not stream:
            return
        health, is_answered = node.health, False
        health.responded(self._awake)
        if frame.ids:
            health.transferred_at = min(health.transferred_at, self._awake)
        else:
            stream.apply_notice(frame, self._clock(), self._awake)
        successes, sent_at = 0, -1.0
        for operation, outcome in stream.frames.decode(frame):
            is_failure = isinstance(outcome, NoriError)
            if is_failure and outcome.code in REFUSALS:
                health.refused(self._clock())
                if outcome.code == "UNAVAILABLE":
                    health.avoid(self._clock())
                if self.nodes.is_last_resort(node):
                    self._redial(node)
            elif not is_answered and not (health.needs_quorum and operation.may_be_stale()):
                is_answered = True
                health.answered()
            if is_failure:
                self._attempt_failed(operation, node, outcome, outcome.code in AMBIGUOUS)
            else:
                successes += SUCCESSES_PER_COPY if operation.stalls and operation.node == node.address else 1
                if operation.attempted_at > sent_at and not operation.hold:
                    sent_at = operation.attempted_at
                self._end(operation, outcome)
        self._copies.earn(successes)
        if sent_at >= 0:
            stream.response_time.observe(sent_at, self._awake)

    def heard(self, stream: Stream) -> None:
        """Records bytes that complete no frame. They show that the node lives, while a probe may wait behind others."""
        with self._changing():
            if stream.node.stream is stream:
                stream.node.health.responded(self._awake)

    def probed(self, stream: Stream, is_serving: bool | None, round_trip: float) -> None:
        with self._changing():
            if stream.node.stream is stream:
                stream.node.health.probed(self._clock(), self._awake, is_serving, round_trip)

    def measured(self, stream: Stream, is_serving: bool | None, round_trip: float) -> None:
        with self._changing():
            if stream.distance.checked(round_trip if is_serving else None):
                self._tick_by(0)

    # The timer.

    def to_measure(self) -> list[Stream]:
        """The streams whose distance needs a health check now. Its result must go to ``measured``."""
        with self._lock:
            return [stream for stream in self.nodes.streams if stream.distance.take_check()]

    def tick(self) -> tuple[list[Stream], float | None]:
        """Applies all timeouts. Returns the streams to probe, and the seconds to the next tick if one is needed."""
        with self._changing():
            now = self._clock()
            elapsed = min(now - self._last_tick, 2 * TICK)
            self._awake += elapsed
            self._last_tick, self._next_tick = now, 0
            if now >= self._next_deadline:
                for call in [call for call in self.calls if call.scope.deadline <= now]:
                    self._time_out(call)
                self._next_deadline = min((call.scope.deadline for call in self.calls), default=math.inf)
            if now >= self._next_retry:
                for operation in [operation for operation, due in self._backoff.items() if due <= now]:
                    self._route(operation)
                self._next_retry = min(self._backoff.values(), default=math.inf)
            probes = self.nodes.to_probe(now, self._awake, bool(self.calls))
            for stream in self.nodes.streams:
                self._check_progress(stream, elapsed)
                self._fail_over(stream, now)
            for stream in list(self.nodes.replaced):
                self._fail_over(stream, now)
                if all(operation.call is None for operation in stream.frames.attempts.values()):
                    self._drop(stream, "a new connection has replaced it")
            is_idle, self._was_used = not (self.calls or self._was_used), False
            wait = max(_TICK_MIN, min(TICK, self._next_deadline - now, self._next_retry - now))
            self._next_tick = math.inf if is_idle else now + wait
            return probes, None if is_idle else wait

    def _tick_by(self, at: float) -> None:
        if at < self._next_tick:
            self.wake_timer()
            self._next_tick = 0

    def _check_progress(self, stream: Stream, elapsed: float) -> None:
        """Sends copies of what an unready node holds to one that is ready. Redials for a frozen or stalled stream."""
        node, health, awake = stream.node, stream.node.health, self._awake
        is_due = any(health.is_frozen or operation.attempted_at <= awake for operation in stream.current_attempts())
        if is_due:
            health.owe(awake, elapsed, stream.frames.bytes_in_flight)
        for operation in list(stream.current_attempts()) if health.should_be_left(awake) else ():
            if awake - operation.attempted_at + (operation.hold if health.lacks_quorum else 0) < SILENCE:
                continue
            other = stream if (target := self.nodes.for_retry(operation)) is None else target
            if other.node.health.rank < 2 and other.node.address not in operation.no_quorum:
                self._route(operation)
            else:
                health.is_stalled = True
                self._redial(node)
        if is_due and (health.is_frozen or self.nodes.is_last_resort(node)):
            self._redial(node)
        elif health.is_stalled and health.has_owed and not any(stream.current_attempts()):
            health.has_owed = False
            self._redial(node)

    def _redial(self, node: Node) -> None:
        """Asks the timer's thread for a new connection, unless the backoff forbids it."""
        if not node.is_replaced and node.redials.take(self._clock(), node.health.round_trip):
            node.candidate = Candidate()
            self._tick_by(0)

    def _fail_over(self, stream: Stream, now: float) -> None:
        """Repeats the operations of a frozen node, and those that have stalled, on other nodes."""
        node = stream.node
        if self.nodes.streams == [stream]:
            return
        is_frozen = node.health.is_frozen
        for operation in list(stream.retries) if is_frozen else ():
            self._route(operation)
        allowance = transfer_time(stream.frames.bytes_in_flight)
        for operation in stream.frames.attempts.values():
            if operation.node != node.address:
                continue
            waited = self._awake - max(operation.attempted_at + allowance, node.health.transferred_at)
            if not is_frozen and waited < STALL:
                if operation.hold:
                    continue
                break
            target = self.nodes.for_retry(operation) if is_frozen or waited >= STALL * 2**operation.stalls else None
            # Only the current stream can be replaced, so an operation must return to it even if it is not ready.
            if target is not None and (is_frozen or node.is_replaced or not target.node.health.is_unready):
                if not is_frozen:
                    node.health.avoid(now)
                    if not (node.is_replaced or self._copies.take()):
                        break
                    operation.stalls += 1
                self._route(operation)

    # Queues.

    def _enqueue(self, call: Call) -> None:
        queue = self._queue
        if call.operations[0].suits_follower() and len(self.nodes.all) > 1:
            queue = self._stale_reads
            for each in self.nodes.streams:
                if each.distance.refresh(call.since):
                    self._tick_by(0)
        if call.affinity and (streams := [each for each in self.nodes.streams if self.nodes.is_preferred(each)]):
            stream = sorted(streams, key=attrgetter("node.address"))[zlib.crc32(call.affinity) % len(streams)]
            queue = stream.retries
            stream.wake()
        for operation in call.operations:
            operation.queue = queue
            queue[operation] = None

    def _queue_for(self, stream: Stream) -> OrderedDict[Operation, None] | None:
        """The shared queue from which a stream may take operations now. Of two, the one that has waited longer."""
        own = self._queue if self._queue and self.nodes.is_preferred(stream) else None
        if not self._stale_reads or not self.nodes.is_preferred(stream, is_stale=True):
            return own
        return min(own, self._stale_reads, key=_queued_since) if own else self._stale_reads

    def _move(self, operation: Operation, queue: dict[Operation, Any] | None, value: object = None) -> None:
        if operation.queue is not None:
            operation.queue.pop(operation, None)
        operation.queue, operation.node = queue, None
        if queue is not None:
            queue[operation] = value

    def _route(self, operation: Operation) -> None:
        """Queues another attempt. Without a node for it, the operation waits for an earlier attempt or a stream."""
        if (stream := self.nodes.for_retry(operation)) is not None:
            self._move(operation, stream.retries)
            stream.wake()
        elif operation.unanswered:
            self._move(operation, None)
            operation.node = operation.unanswered[-1]
        else:
            self._move(operation, self._queue)

    def _wake_sender(self) -> None:
        """Wakes one sender unless one is already waking, so that concurrent operations share a frame."""
        if (stream := self._idle_sender()) is not None:
            # In this order, a KeyboardInterrupt cannot leave a sleeping sender marked as woken.
            stream.wake()
            self._woken = stream

    def _idle_sender(self) -> Stream | None:
        """The stream to wake for the queued operations, if any. The streams take turns."""
        if (self._queue or self._stale_reads) and self._woken is None:
            streams = self.nodes.streams
            for stream in streams:
                if stream.is_idle and self._queue_for(stream):
                    if stream is not streams[-1]:
                        streams.sort(key=lambda other: other is stream)
                    return stream
        return None

    # Failures.

    def _refuse_late(self, operations: list[Operation], stream: Stream, now: float) -> list[Operation]:
        """Ends the operations that were never sent and cannot complete in time, and returns the others."""
        with self._changing():
            for operation in operations:
                if (call := operation.call) is None or operation.failures or operation.unanswered:
                    continue
                if stream.response_time.is_too_late(now - call.since, call.scope.deadline - now, self._awake):
                    self._end(operation, error("DEADLINE_EXCEEDED", TOO_LATE))
        return [operation for operation in operations if operation.call is not None]

    def _drop(self, stream: Stream, reason: str) -> None:
        node = stream.node
        self.nodes.remove(stream)
        node.candidate = None
        stream.wake()
        if node.is_replaced:
            stream.cancel()
        if self._woken is stream:
            self._woken = None
        for operation in stream.frames.attempts.values():
            self._attempt_failed(operation, node, error("UNAVAILABLE", f"{node.address}: {reason}"), True)
        for operation in [*stream.retries, *node.refused]:
            self._route(operation)

    def _leave_cluster(self, failure: NoriError) -> None:
        for stream in self.nodes.streams + self.nodes.replaced:
            self._drop(stream, failure.message)
        for operation in [operation for call in self.calls for operation in call.operations]:
            if operation.may_be_applied():
                self._end(operation, failure)
            # To the successor, any other write is a first attempt.
            operation.sequence, operation.first_sent, operation.no_quorum = 0, None, ()
        self._identity = WriteIdentity()

    def _attempt_failed(self, operation: Operation, node: Node, failure: NoriError, is_ambiguous: bool) -> None:
        if operation.call is None:
            return
        now = self._clock()
        operation.answered(node.address)
        # INTERNAL from the only attempt reaches the caller unchanged: that code also means "possibly applied".
        if is_ambiguous and (failure.code != "INTERNAL" or operation.node != node.address):
            operation.ambiguous = True
        if failure.code in REFUSALS:
            operation.refused_by = (*(each for each in operation.refused_by if each != node.address), node.address)
        if failure.code == "QUORUM_UNAVAILABLE":
            node.health.avoid(now)
            operation.no_quorum += (node.address,)
        if failure.code == "OUTCOME_UNKNOWN" and (other := self.nodes.responsive_attempt(operation)) is not None:
            # This node has evicted the sequence, but the other attempt may still return a result.
            self._move(operation, None)
            operation.node, operation.ambiguous = other, True
            return
        if operation.node != node.address and failure.code not in DEFINITIVE:
            return  # A later attempt has taken over.
        is_retryable = operation.is_retryable(failure)
        if failure.code == "QUORUM_UNAVAILABLE":
            if self.nodes.may_have_quorum(operation):
                is_retryable = True
            elif self._await_last_resort(operation, node, failure):
                return
            else:
                operation.no_quorum = ()
        deadline = operation.call.scope.deadline
        if is_retryable and (due := now + operation.backoff(failure, deadline - now)) < deadline:
            self._move(operation, self._backoff, due)
            self._next_retry = min(self._next_retry, due)
            self._tick_by(due)
        else:
            self._end(operation, failure)

    def _await_last_resort(self, operation: Operation, node: Node, failure: NoriError) -> bool:
        """Lets an operation without a quorum wait for an earlier attempt, or once for a new connection."""
        if (other := self.nodes.responsive_attempt(operation)) is not None:
            self._move(operation, None)
            operation.node, node.health.is_stalled = other, True
            if self.nodes.is_last_resort(node):
                self._redial(node)
            return True
        if operation.has_redialed or len(operation.no_quorum) > 1 or operation.may_be_applied():
            return False
        operation.has_redialed = node.health.is_stalled = True
        self._redial(node)
        if node.candidate is not None:
            self._move(operation, node.refused, failure)
        return node.candidate is not None

    # Ending.

    def _end(self, operation: Operation, outcome: Outcome) -> None:
        call = operation.call
        if call is None:
            return
        call.results[operation.index] = operation.verdict(outcome) if isinstance(outcome, NoriError) else outcome
        self._move(operation, None)
        operation.call, operation.rows = None, ()
        self._identity.end(operation.sequence)
        self._admission.leave(call, operation)
        call.missing -= 1
        if call.missing == 0:
            self.calls.pop(call, None)
            self._ended.append(call)

    def _end_connecting(self, call: Call, failure: NoriError | None) -> None:
        if call in self._connecting:
            self._connecting.remove(call)
            del self.calls[call]
            call.results[0], call.missing = failure, 0
            self._ended.append(call)

    def _check_connecting(self) -> None:
        nodes = self.nodes
        if not nodes.streams:
            return
        mismatch = nodes.mismatch()
        have_responded = all(node.stream or node.ending for node in nodes.all)
        if mismatch or have_responded or self._clock() >= self._connected_at + CONNECT_GRACE:
            self._end_connecting(self._connecting[0], mismatch)

    def _time_out(self, call: Call) -> None:
        if not call.operations:
            self._end_connecting(call, self.nodes.mismatch() if self.nodes.streams else self.nodes.unreachable())
        for operation in call.operations:
            if operation.call is None:
                continue
            if operation.unanswered:
                where = f"sent to {', '.join(operation.unanswered)}, no response"
            else:
                where = "waiting to be sent" if call.is_admitted else self._admission.describe()
            self._end(operation, self.nodes.timed_out(call.scope.timeout, where))

    def _fail_all(self, failure: NoriError) -> None:
        for call in list(self.calls):
            self._end_connecting(call, copy_error(failure))
            for operation in call.operations:
                self._end(operation, copy_error(failure))


def _notify(ended: list[Call]) -> None:
    if len(ended) == 1:
        return ended[0].notify(ended)
    for notify, calls in groupby(ended, attrgetter("notify")):
        notify(list(calls))


def _queued_since(queue: OrderedDict[Operation, None]) -> float:
    call = next(iter(queue)).call
    return 0 if call is None else call.since


def _dequeue_frame(queue: OrderedDict[Operation, None], now: float) -> list[Operation]:
    """Dequeues one frame's worth of operations. Those past their deadline stay unsent, for the timer to end."""
    taken: list[Operation] = []
    rows = size = 0
    while queue:
        operation, _ = queue.popitem(last=False)
        if operation.call is not None and operation.call.scope.deadline > now:
            rows += len(operation.rows)
            size += operation.size
            if taken and (rows > FRAME_ROWS or size > FRAME_BYTES):
                queue[operation] = None
                queue.move_to_end(operation, last=False)
                break
            taken.append(operation)
        operation.queue = None
    return taken
