"""The state of a client's endpoints: which can take an operation, and what to report if none can."""

import math
from collections import OrderedDict
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from ._cluster_id import is_successor
from ._distance import NEAR, Distance
from ._endpoints import PORT
from ._errors import NoriError, OutageError, error
from ._frames import Frames
from ._health import Health, RedialBackoff
from ._operations import Operation
from ._overload import ResponseTime
from ._transport import Ending

_UNANSWERED_MAX = 4096
"""Beyond this many on a stream, operations stay in the queue, where a timeout means that they were not applied."""
_UNANSWERED_BYTES_MAX = 4 * 1024 * 1024
"""Likewise. A small node reads about 6 MiB of a stream, and can neither run nor refuse what lies behind that."""

LEADER, FOLLOWER, PARTIAL_FOLLOWER = 1, 2, 3
"""The values of ``NodeRole``: the node leads every Raft group, or has a current replica of each, or of some."""


class Candidate:
    """An attempt to replace the stream of an endpoint. See "Replacing a connection" in docs/sdks/failures.md."""

    def __init__(self) -> None:
        self.is_started = False
        self.has_taken_over = False


class Node:
    """One endpoint, or what is left of a stream that has been replaced."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.health = Health()
        self.stream: Stream | None = None
        self.ending: Ending | None = None
        """Why there is no stream. ``None`` while the first attempt is in progress."""
        self.foreign_id: str | None = None
        """The other cluster at this address about which a warning was logged."""
        self.candidate: Candidate | None = None
        self.redials = RedialBackoff()
        self.refused: dict[Operation, NoriError] = {}
        """The operations that no node had a quorum for, while they wait for the candidate."""
        self.replacements = 0
        self.upgrade_due_at = -math.inf
        """Until then, offers to upgrade a stream are ignored. The connections keep this, without the lock."""
        self.successor: Node | None = None
        """For a replaced stream: its endpoint."""

    @property
    def is_replaced(self) -> bool:
        return self.successor is not None


class Stream:
    """One ``Kv.Pipeline`` call. It is open while it is its node's ``stream``."""

    def __init__(self, node: Node, wake: Callable[[], None]) -> None:
        self.node = node
        self.wake = wake
        """Wakes the stream's sender."""
        self.probe: Callable[[], None] = lambda: None
        """Starts a health check on the stream's connection."""
        self.measure: Callable[[], None] = lambda: None
        """Starts one for ``distance``."""
        self.distance = Distance()
        self.cancel: Callable[[], object] = lambda: None
        self.role = 0
        """From the node's latest notice."""
        self.is_idle = False
        self.is_behind = False
        """The last frame has left operations in the queue."""
        self.response_time = ResponseTime()
        self.frames = Frames()
        self.retries: OrderedDict[Operation, None] = OrderedDict()
        """Operations that were routed to this node."""

    def owes_response(self, awake: float) -> bool:
        return any(operation.attempted_at <= awake for operation in self.frames.attempts.values())

    def apply_notice(self, frame: Any, now: float, awake: float) -> None:
        """Takes a ``ResultFrame`` without rows."""
        if frame.HasField("role"):
            self.role = frame.role
        if frame.HasField("no_quorum"):
            self.node.health.note_quorum(now, frame.no_quorum)
        elif not (frame.HasField("role") or frame.HasField("upgrade_offer")):
            self.node.health.expect_download(awake, frame.next_frame_bytes)

    def is_healthy_leader(self) -> bool:
        health, attempts = self.node.health, self.frames.attempts
        if self.role != LEADER or health.rank > 0 or health.is_stalled or len(attempts) >= _UNANSWERED_MAX:
            return False
        # A sender that is blocked without a current attempt has nothing that could become overdue and end the wait.
        return self.is_idle or not attempts or any(self.current_attempts())

    def is_current(self) -> bool:
        """Whether stale reads may wait for this stream: its node is healthy and current, and leads or is measured."""
        health, attempts = self.node.health, self.frames.attempts
        if self.role != LEADER and not (self.role in (FOLLOWER, PARTIAL_FOLLOWER) and self.distance.is_known):
            return False
        if health.rank > 0 or health.is_stalled:
            return False
        return not attempts or (self.is_idle and len(attempts) < _UNANSWERED_MAX) or any(self.current_attempts())

    def current_attempts(self) -> Iterator[Operation]:
        """The operations that wait for this stream, and for no later attempt."""
        return (operation for operation in self.frames.attempts.values() if operation.node == self.node.address)


class Nodes:
    """All endpoints of a client, and the ID of its cluster. The dispatcher's lock guards it."""

    def __init__(self, addresses: Sequence[str], cluster_id: str | None) -> None:
        self.all = [Node(address) for address in addresses]
        self.cluster_id = cluster_id
        self.streams: list[Stream] = []
        """The open streams, least recently woken first."""
        self.replaced: list[Stream] = []
        """The streams that take no more operations, but whose results still count."""
        self.is_refused = False
        """Operations were refused, and no stream has opened since."""
        self._untried = set(self.all)
        """The nodes without an attempt since operations were last refused."""

    def add(self, stream: Stream) -> None:
        stream.node.stream, stream.node.ending = stream, None
        self.streams.append(stream)
        self.is_refused = False

    def remove(self, stream: Stream) -> None:
        stream.node.stream = None
        (self.replaced if stream.node.is_replaced else self.streams).remove(stream)

    def retire(self, old: Stream) -> None:
        """Frees an endpoint for a new stream. Attempts are known by address, so the old one gets a name of its own."""
        node = old.node
        node.replacements += 1
        former = Node(f"{node.address} (former connection {node.replacements})")
        former.stream, former.successor = old, node
        # In this order, the stream's threads always find it open.
        old.node, node.stream = former, None
        self.streams.remove(old)
        former.health, node.health = node.health, former.health
        self.replaced.append(old)
        for operation in old.frames.attempts.values():
            if operation.call is not None:
                operation.answered(node.address)
                operation.unanswered += (former.address,)
                if operation.node == node.address:
                    operation.node = former.address

    def failed(self, node: Node, ending: Ending) -> NoriError | None:
        """Records a failed attempt. Returns the error for all pending operations if that refuses the client."""
        node.ending = ending
        self._untried.discard(node)
        refusal = None if self._untried else self._refusal()
        if refusal is not None:
            self.is_refused = True
            self._untried.update(self.all)
        return refusal

    # Routing.

    def has_leader(self) -> bool:
        """Whether one of several endpoints is healthy and leads every Raft group."""
        return len(self.streams) > 1 and any(map(Stream.is_healthy_leader, self.streams))

    def near(self) -> list[Stream]:
        """The streams that take stale reads. If there are none, those go where all other operations go."""
        current = [stream for stream in self.streams if stream.is_current()]
        # Under load, the times of equally near replicas differ by as much as the times themselves.
        factor = 2 if any(stream.distance.is_loaded for stream in current) else 1
        limit = factor * min((stream.distance.median for stream in current), default=0) + NEAR
        near = [stream for stream in current if stream.distance.fastest <= limit]
        if any(stream.role == LEADER for stream in near):
            # The client does not know which keys the others have. They would forward the rest to that leader.
            return [stream for stream in near if stream.role != PARTIAL_FOLLOWER]
        return near

    def is_preferred(self, stream: Stream, is_stale: bool = False) -> bool:
        """Whether the stream takes new operations, because it has room and no other node is in better health.

        Beside a healthy leader, no other stream does. Stale reads go to the near replicas instead.
        """
        if len(stream.frames.attempts) >= _UNANSWERED_MAX or stream.node.is_replaced:
            return False
        # Without a current attempt, nothing could become overdue and end the wait.
        if stream.frames.bytes_in_flight >= _UNANSWERED_BYTES_MAX and any(stream.current_attempts()):
            return False
        if is_stale and (near := self.near()):
            return stream in near
        if stream.role != LEADER and self.has_leader():
            return False
        rank = stream.node.health.rank
        return rank == 0 or all(other.node.health.rank >= rank for other in self.streams)

    def for_retry(self, operation: Operation) -> Stream | None:
        """Chooses the stream for another attempt. No node gets a second one while its first has no response."""

        def order(stream: Stream) -> tuple[bool, bool, int, int, int]:
            health, address = stream.node.health, stream.node.address
            turn = operation.refused_by.index(address) if address in operation.refused_by else -1
            return health.is_frozen, address in operation.no_quorum, health.rank, turn, len(stream.frames.attempts)

        streams = [stream for stream in self.streams if stream.node.address not in operation.unanswered]
        best = min(streams, key=order, default=None)
        return None if best is None or (best.node.health.is_frozen and operation.unanswered) else best

    def may_have_quorum(self, operation: Operation) -> bool:
        """Whether a node that has not reported ``QUORUM_UNAVAILABLE`` for the operation may be reachable and ready.

        A node that is not ready would hold the operation for seconds, and then report the same.
        """
        return any(
            node.ending is None and not (node.health.is_frozen or node.health.is_unready)
            for node in self.all
            if node.address not in operation.no_quorum
        )

    def is_last_resort(self, node: Node) -> bool:
        """Whether a node is stalled, and no other can take its operations.

        Otherwise they go there first, because a stalled node may accept a new stream too.
        """
        healths = (stream.node.health for stream in self.streams)
        return node.health.is_stalled and all(health.is_stalled or health.rank > 1 for health in healths)

    def to_probe(self, now: float, awake: float, has_calls: bool) -> list[Stream]:
        """Applies the health timeouts. While an unready node holds operations, all nodes that could take over count."""
        is_searching = any(stream.node.health.is_unready and stream.frames.attempts for stream in self.streams)
        return [
            stream
            for stream in self.streams
            if stream.node.health.check(
                now, awake, has_calls and (is_searching or stream.owes_response(awake)), stream.frames.bytes_in_flight
            )
        ]

    def responsive_attempt(self, operation: Operation) -> str | None:
        """The address of an unanswered attempt whose node is not frozen."""
        addresses = [stream.node.address for stream in self.streams + self.replaced if not stream.node.health.is_frozen]
        return next((address for address in operation.unanswered if address in addresses), None)

    # Errors.

    def _refusal(self) -> NoriError | None:
        """The error for the caller if no stream is open and waiting cannot help."""
        if self.streams:
            return None
        for node in self.all:
            if node.ending is not None and node.ending.refusal == "UNAUTHENTICATED":
                return error("UNAUTHENTICATED", f"{node.address}: {node.ending.reason}")
        if all(node.ending is not None and node.ending.refusal is not None for node in self.all):
            if any(node.ending and node.ending.refusal == "CLUSTER_MISMATCH" for node in self.all):
                return self.mismatch() or error("CLUSTER_MISMATCH", self._reasons())
            return error("UNAVAILABLE", f"TLS failed: {self._reasons()}")
        return None

    def mismatch(self) -> NoriError | None:
        """The error that names the nodes of other clusters. Nodes of a replaced cluster count only if none is open."""
        foreign = [
            f"{node.address} belongs to cluster {found}"
            for node in self.all
            if (found := node.ending and node.ending.cluster_id)
            and found != self.cluster_id
            and not (self.streams and is_successor(self.cluster_id or found, found))
        ]
        if not foreign:
            return None
        message = (
            f"This client uses cluster {self.cluster_id}, but {', '.join(foreign)}. No operation was sent there. "
            "List only nodes of one cluster, and check cluster_id; nodes form one cluster only if started with --join"
        )
        return error("CLUSTER_MISMATCH", message)

    def _reasons(self) -> str:
        return "; ".join(f"{node.address}: {node.ending.reason if node.ending else 'no response'}" for node in self.all)

    def timed_out(self, timeout: float, where: str) -> NoriError:
        """The error of an operation whose deadline has passed while it was ``where``."""
        if any(not stream.node.health.is_frozen for stream in self.streams):
            return error("DEADLINE_EXCEEDED", f"Timed out after {timeout:g} s: {where}")
        message = f"Timed out after {timeout:g} s: no node is reachable ({self._reasons()})"
        return self._cause() or OutageError("DEADLINE_EXCEEDED", message)

    def unreachable(self) -> NoriError:
        """The error of a client that could not connect."""
        message = (
            f"No endpoint is reachable ({self._reasons()}). Check that endpoints use the client port, {PORT} by "
            "default. To wait longer for nodes that are starting, set connect_timeout"
        )
        return self._cause() or error("UNAVAILABLE", message)

    def _cause(self) -> NoriError | None:
        return None if self.streams else self._refusal() or self.mismatch()
