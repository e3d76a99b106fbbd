"""The connection to one endpoint: handshake, stream and probes."""

import contextlib
import logging
import threading
from collections.abc import Iterator
from functools import partial
from typing import Any

import grpc

from ._clock import cancelled_after, monotonic
from ._dispatcher import Dispatcher
from ._hedge import hedged
from ._messages import HealthCheckResponse, ResultFrame, WatchClusterResponse
from ._nodes import Candidate, Node, Stream
from ._process import Process, Signal, wait_until
from ._tokens import Postponed
from ._transport import Ending, Reconnection, Transport
from ._upgrade import REFUSAL_TIME, OnChecked, Upgrade
from ._upgrade_wire import PIPELINE

_WATCH_CLUSTER = "/norikv.v1.Meta/WatchCluster"
_HEALTH_CHECK = "/grpc.health.v1.Health/Check"

_NOTICES = (("norikv-quorum-notices", "1"), ("norikv-size-notices", "1"), ("norikv-role-notices", "1"))

_REVISION = 5
"""A node of an earlier protocol revision would ignore fields of this client's requests."""

_HANDSHAKE_TIMEOUT = 5.0
_HANDSHAKE_TIMEOUT_MAX = 60.0
_PROBE_DEADLINE = 10.0
_STATUS_WAIT = 0.25
"""How long a stream without response headers waits for its status before it counts as open.

A node refuses a stream with trailers alone. gRPC reports that as empty headers, and the status a moment later. A write
sent in between would have an unknown outcome. A node that accepts a stream sends at least a ``date`` header.
"""

_log = logging.getLogger("norikv")


class Connection(threading.Thread):
    """Keeps a stream open to one endpoint. Each attempt has its own channel, and checks the cluster ID on it.

    This thread receives. gRPC sends from a thread of its own, which iterates over ``_requests``. If the node
    offers it, an ``Upgrade`` takes over from both.

    The connection of a ``candidate`` makes one attempt. If that takes over, the endpoint's former connection ends with
    its stream.
    """

    def __init__(
        self,
        node: Node,
        transport: Transport,
        dispatcher: Dispatcher,
        process: Process,
        candidate: Candidate | None = None,
    ) -> None:
        super().__init__(name=f"norikv {node.address}", daemon=True)
        self.is_finished = False
        self.is_running = False
        """Replaces ``is_alive``, which under gevent stays true during a fork."""
        self.candidate = candidate
        """``None`` once the connection serves the endpoint."""
        self._node = node
        self._transport = transport
        self._dispatcher = dispatcher
        self._process = process
        self._handshake_timeout = _HANDSHAKE_TIMEOUT
        self._channel: Any = None
        self._upgrades: list[Upgrade] = []
        """The upgrade of the current stream, and earlier ones that still wait for a name server."""
        self._lock = threading.Lock()
        """Keeps the channel from being replaced, and an upgrade from starting, after the connection was closed."""
        self._is_closed = self._is_replaced = False
        self._closing = Signal()
        self.hurry = Signal()
        """Shortens the wait for the next attempt."""

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            channel, self._channel = self._channel, None
        self._closing.set()
        self.hurry.set()
        for upgrade in self._upgrades:
            upgrade.close()
        if channel is not None:
            channel.close()

    def run(self) -> None:
        self.is_running = True
        try:
            self._reconnect()
        finally:
            if self.candidate is not None:
                self._dispatcher.candidate_failed(self._node, self.candidate)
            self.close()
            wait_until(lambda: all(upgrade.is_finished for upgrade in self._upgrades))
            self.is_running, self.is_finished = False, True

    def _reconnect(self) -> None:
        node, reconnection = self._node, Reconnection()
        # After gevent has patched the process, gRPC cannot be used from this thread any more.
        while not self._is_closed and self._process.is_prepared():
            ending, was_connected = self._attempt()
            if self._is_closed or self.candidate is not None or self._is_replaced:
                return
            if ending.needs_diagnosis:
                ending = self._transport.diagnose(node.address, ending)
            if ending.cluster_id not in (None, node.foreign_id):
                node.foreign_id = ending.cluster_id
                _log.warning("NoriKV endpoint %s is skipped: %s", node.address, ending.reason)
            self._dispatcher.failed(node, reconnection.after(self._process.explain(ending), was_connected))
            pause = min(reconnection.delay, Reconnection.HURRIED_DELAY)
            if not self._closing.wait(pause):
                self.hurry.wait(reconnection.delay - pause)

    def _probe(self, stream: Stream, on_result: OnChecked) -> None:
        started = monotonic()

        def report(call: Any) -> None:
            on_result(stream, _is_serving(call), monotonic() - started)

        # The channel may have been closed. Then the stream has ended too.
        with contextlib.suppress(ValueError):
            if (channel := self._channel) is not None:
                check = channel.unary_unary(_HEALTH_CHECK)
                cancelled_after(_PROBE_DEADLINE, check.future(b"")).add_done_callback(report)

    def _attempt(self) -> tuple[Ending, bool]:
        """Connects, and serves one stream until it ends. Returns the reason, and whether the stream had opened."""
        metadata: tuple[tuple[str, str], ...] = ()
        if (token := self._transport.token) is not None:
            try:
                metadata = token.metadata(token.fetch())
            except Postponed as failure:
                return Ending(str(failure)), False
            except Exception as failure:
                return Ending(token.explain(failure), "UNAUTHENTICATED"), False
        try:
            channel = self._replace_channel()
            view = _handshake(channel, metadata, self._handshake_timeout)
            if view.protocol_revision < _REVISION:
                problem = f"it has protocol revision {view.protocol_revision}, and this client needs {_REVISION}"
                return Ending(f"{problem}. Upgrade the nodes first", "CLUSTER_MISMATCH"), False
            cluster_id = view.cluster_id.hex()
            if self._dispatcher.identify(cluster_id):
                return self._exchange(channel, cluster_id, metadata)
            reason = f"it belongs to cluster {cluster_id}, not {self._dispatcher.nodes.cluster_id}"
            return Ending(reason, "CLUSTER_MISMATCH", cluster_id=cluster_id), False
        except Exception as failure:
            return self._ending(failure), False

    def _replace_channel(self) -> Any:
        with self._lock:
            if self._is_closed:
                raise ValueError("the client was closed")
            # Open before closing, because gRPC shuts its threads down with its last channel.
            channel = self._transport.channel(self._node.address)
            former, self._channel = self._channel, channel
            if former is not None:
                former.close()
            return channel

    def _exchange(self, channel: Any, cluster_id: str, metadata: tuple[tuple[str, str], ...]) -> tuple[Ending, bool]:
        headers = (*metadata, *_NOTICES, ("norikv-cluster-id", cluster_id))
        may_upgrade = self._transport.may_upgrade()
        asking = (("norikv-upgrade-notices", "1"),) if may_upgrade else ()
        call, stream, started = self._open_stream(channel, headers + asking)
        upgrade: Upgrade | None = None
        stream.probe = partial(self._probe, stream, self._dispatcher.probed)
        stream.measure = partial(self._probe, stream, self._dispatcher.measured)
        ending, is_open = Ending("the node ended the stream"), False
        try:
            response = dict(call.initial_metadata() or ())
            round_trip = monotonic() - started
            if not response:
                with contextlib.suppress(grpc.FutureTimeoutError):
                    call.exception(_STATUS_WAIT)
            if call.is_active():
                if self.candidate is not None and not self._is_better(response):
                    return Ending("it is not ready"), False
                is_open = self._dispatcher.opened(stream, cluster_id, round_trip, self.candidate)
                if not is_open:
                    return Ending("its cluster was replaced"), False
                self.candidate = None
            for message in call:
                if upgrade is not None and upgrade.has_moved:
                    continue
                frame = ResultFrame.FromString(message)
                self._dispatcher.receive(stream, frame)
                if stream.node.stream is not stream:
                    break
                if may_upgrade and upgrade is None and frame.HasField("upgrade_offer"):
                    upgrade = self._start_upgrade(stream, headers, frame.upgrade_offer)
        except Exception as failure:
            ending = self._ending(failure)
        finally:
            if upgrade is not None:
                ending = upgrade.outlast_grpc() or ending
            self._dispatcher.lost(stream, ending.reason)
            self._is_replaced = stream.node.is_replaced
            # These references would form cycles that keep gRPC running.
            stream.probe = stream.measure = stream.cancel = lambda: None
            call.cancel()
            stream.wake()
        return ending, is_open

    def _start_upgrade(self, stream: Stream, headers: tuple[tuple[str, str], ...], offer: int) -> Upgrade | None:
        node, now = self._node, monotonic()
        with self._lock:
            if self._is_closed or now < node.upgrade_due_at:
                return None
            node.upgrade_due_at = now + REFUSAL_TIME
            headers += (("norikv-upgrade-offer", str(offer)),)
            upgrade = Upgrade(node, stream, headers, self._transport, self._dispatcher)
            try:
                upgrade.start()
            except RuntimeError:
                return None  # The process is out of threads.
            self._upgrades = [*(each for each in self._upgrades if not each.is_finished), upgrade]
            return upgrade

    def _open_stream(self, channel: Any, headers: tuple[tuple[str, str], ...]) -> tuple[Any, Stream, float]:
        """Returns the first call that a node has responded to, its stream, and when it began."""
        opened: list[tuple[Any, Stream, float]] = []

        def start() -> Any:
            work, started = Signal(), monotonic()
            stream = Stream(self._node, work.set)
            call = channel.stream_stream(PIPELINE)(self._requests(stream, work), metadata=headers)
            stream.cancel = call.cancel
            opened.append((call, stream, started))
            return call

        chosen = None
        try:
            chosen = hedged(start)
            return next(each for each in opened if each[0] is chosen)
        finally:
            for call, stream, _ in opened:
                if call is not chosen:
                    stream.cancel = lambda: None
                    stream.wake()

    def _is_better(self, response: dict[str, str]) -> bool:
        """Whether a candidate's node is ready. Any node that responds is better than a frozen one."""
        return self._node.health.is_frozen or response.get("norikv-ready") != "false"

    def _requests(self, stream: Stream, work: Signal) -> Iterator[bytes]:
        # A proxy may have sent the stream to a frozen node, which never accepts it.
        if not work.wait(self._handshake_timeout):
            stream.cancel()
        while stream.node.stream is stream:
            if any(each.stream is stream and each.move(work) for each in self._upgrades):
                return
            if (frame := self._dispatcher.take(stream)) is not None:
                yield frame
                del frame
            elif stream.node.stream is stream:
                work.wait()

    def _ending(self, failure: Exception) -> Ending:
        # An RpcError is also the call, so its traceback is a cycle that would keep gRPC running.
        failure.__traceback__ = None
        if isinstance(failure, TimeoutError):
            # The node or the link may only be slow.
            self._handshake_timeout = min(2 * self._handshake_timeout, _HANDSHAKE_TIMEOUT_MAX)
            return self._transport.ending("Deadline Exceeded", grpc.StatusCode.DEADLINE_EXCEEDED)
        if isinstance(failure, grpc.RpcError):
            return self._transport.ending(failure.details(), failure.code())
        return Ending(f"invalid response: {failure!r}")


def _handshake(channel: Any, metadata: tuple[tuple[str, str], ...], timeout: float) -> Any:
    """Returns the node's first ``ClusterView``."""
    watch, deadline = channel.unary_stream(_WATCH_CLUSTER), monotonic() + timeout
    views = hedged(lambda: cancelled_after(timeout, watch(b"", metadata=metadata)))
    try:
        view = WatchClusterResponse.FromString(next(views)).view
    except grpc.RpcError as failure:
        if monotonic() < deadline:
            raise
        failure.__traceback__ = None
        raise TimeoutError from None
    finally:
        views.cancel()
    if len(view.cluster_id) != 16:
        raise ValueError("the node reported no cluster ID")
    return view


def _is_serving(probe: Any) -> bool | None:
    code = probe.code()
    if code == grpc.StatusCode.OK:
        has_quorum = "norikv-quorum" not in dict(probe.initial_metadata() or ())
        return has_quorum and HealthCheckResponse.FromString(probe.result()).status == HealthCheckResponse.SERVING
    if code in (grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED):
        return None
    # A proxy that does not route health checks must not cause permanent avoidance.
    return bool(code == grpc.StatusCode.UNIMPLEMENTED)
