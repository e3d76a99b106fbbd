"""The gRPC side of watches: their own connections, and streams that are read without a thread each."""

import contextlib
import random
import threading
from collections.abc import Callable
from typing import Any

import grpc
from google.protobuf import any_pb2

from ._clock import monotonic
from ._dispatcher import Dispatcher
from ._errors import NoriError, error
from ._frames import read_error
from ._messages import ErrorDetail, RpcStatus
from ._nodes import Node
from ._operations import Call, Scope
from ._process import Process, Signal
from ._scheduler import Scheduler, Steps, Task
from ._tokens import Postponed
from ._transport import Transport

_WATCH = "/norikv.v1.Kv/Watch"
_STREAMS_MAX = 250
"""A node allows 256 on a connection."""
_WINDOW_BYTES = 256 * 1024
"""What gRPC buffers for a stream that is not being read. It reopens the connection's window regardless."""
_WIDE_WINDOW_BYTES = 4 * 1024 * 1024
"""One connection to each node has windows that fill a long link. It takes few streams, which bounds their memory."""
_WIDE_STREAMS_MAX = 16
_IDLE_TIME = 5.0
_SETTLED_TIME = 1.0
"""A younger connection is not retired for a refusal. Many refused watches would otherwise open one each."""
_CONNECT_WAIT = 1.0
_FINAL_STATUSES = ("INVALID_ARGUMENT", "PERMISSION_DENIED", "UNAUTHENTICATED", "UNIMPLEMENTED")
"""Any other gRPC status without an ``ErrorDetail`` is a connection error."""


class Preparation:
    """What the next streams need: a verified node and a fresh token. Watches that connect together share one."""

    def __init__(self) -> None:
        self.waiters: list[Callable[[], None]] = []
        self.is_done = False
        self.metadata: tuple[tuple[str, str], ...] = ()
        self.failure: NoriError | None = None
        self.is_refused = False
        """Operations fail at once with ``failure`` too."""


class WatchStreams:
    """Opens ``Kv.Watch`` streams. Only the scheduler's thread may use it.

    A watch goes only to an endpoint that has a stream for operations, so the dispatcher has verified its certificate
    and cluster. If the address has changed hands since, the node rejects the ``norikv-cluster-id`` header.
    """

    def __init__(self, transport: Transport, dispatcher: Dispatcher, scheduler: Scheduler, process: Process) -> None:
        self.links: list[_Link] = []
        self._dispatcher = dispatcher
        self._transport = transport
        self._scheduler = scheduler
        self._process = process
        self._preparation: Preparation | None = None

    @property
    def cluster_id(self) -> str | None:
        return self._dispatcher.nodes.cluster_id

    def timed_out(self, timeout: float, where: str) -> NoriError:
        return self._dispatcher.timed_out(timeout, where)

    def addresses(self) -> list[str]:
        """The endpoints that can take a watch, best first."""
        nodes = [node for node in self._dispatcher.nodes.all if node.stream is not None]
        return [node.address for node in sorted(nodes, key=lambda node: (node.health.rank, random.random()))]

    def should_leave(self, link: _Link) -> bool:
        """Whether the endpoint's stream has been replaced since, or its node is frozen while another is not."""
        node = link.node
        if link.is_outdated():
            return True
        is_frozen = bool(node.stream) and node.health.is_frozen
        return is_frozen and any(other.stream and not other.health.is_frozen for other in self._dispatcher.nodes.all)

    def wake_frozen(self) -> None:
        """Wakes the watches that should leave their nodes. Any thread may call it."""
        for link in self.links.copy():
            for stream in link.streams.copy() if self.should_leave(link) else ():
                stream.wake()

    def prepare(self, wake: Callable[[], None]) -> Preparation:
        """Starts or joins a preparation. It has a thread of its own, because a token callback may block."""
        preparation = self._preparation
        if preparation is None or preparation.is_done:
            preparation = Preparation()
            if self._transport.token is None and self.addresses():
                preparation.is_done = True
            else:
                threading.Thread(target=self._prepare, args=(preparation,), name="norikv token", daemon=True).start()
            self._preparation = preparation
        preparation.waiters.append(wake)
        return preparation

    def _prepare(self, preparation: Preparation) -> None:
        if not self.addresses():
            call, ended = Call((), Scope(_CONNECT_WAIT, monotonic() + _CONNECT_WAIT, None)), Signal()
            call.notify = lambda _: ended.set()
            self._dispatcher.submit((call,))
            ended.wait()
            if not self.addresses():
                preparation.failure, preparation.is_refused = call.results[0], self._dispatcher.nodes.is_refused
        if preparation.failure is None and (token := self._transport.token) is not None:
            try:
                preparation.metadata = token.metadata(token.fetch())
            except Postponed as failure:
                preparation.failure = error("UNAVAILABLE", str(failure))
            except Exception as failure:
                preparation.failure = error("UNAUTHENTICATED", token.explain(failure))
        preparation.is_done = True
        while preparation.waiters:
            preparation.waiters.pop()()

    def open(self, address: str, request: bytes, preparation: Preparation, wake: Callable[[], None]) -> WatchStream:
        usable = [
            link for link in self.links if link.address == address and not (link.is_retired or link.is_outdated())
        ]
        wide = [link for link in usable if link.is_wide]
        link = next((link for link in wide + usable if link.has_room()), None) if wide else None
        if link is None:
            channel = self._transport.channel(address, _WINDOW_BYTES if wide else _WIDE_WINDOW_BYTES)
            node = next(node for node in self._dispatcher.nodes.all if node.address == address)
            link = _Link(self._scheduler, self.links, node, channel, is_wide=not wide)
            self._process.fit_thread_pool()
            self._scheduler.add(link)
        metadata = (*preparation.metadata, ("norikv-cluster-id", self.cluster_id))
        return WatchStream(link, link.channel.unary_stream(_WATCH)(request, metadata=metadata), self._transport, wake)

    def close(self) -> None:
        """Closes all connections. Their watches reconnect if the scheduler runs again."""
        for link in self.links.copy():
            link.close()


class _Link(Task):
    """One connection. It closes when it has had no stream for a while."""

    def __init__(self, scheduler: Scheduler, links: list[_Link], node: Node, channel: Any, is_wide: bool) -> None:
        super().__init__(scheduler)
        self.node = node
        self.address = node.address
        self.channel = channel
        self.is_wide = is_wide
        self.streams: set[WatchStream] = set()
        self.is_retired = False
        """The link takes no more streams. A new channel has the current CA, and none of gRPC's long backoff."""
        self._replacements = node.replacements
        """How often the endpoint's stream for operations had been replaced when this connection was opened."""
        self.opened_at = scheduler.clock()
        self._links = links
        links.append(self)

    def is_outdated(self) -> bool:
        return self._replacements != self.node.replacements

    def has_room(self) -> bool:
        return len(self.streams) < (_WIDE_STREAMS_MAX if self.is_wide else _STREAMS_MAX)

    def run(self) -> Steps:
        while self.streams or not self.is_retired:
            idle_until = self.scheduler.clock() + _IDLE_TIME
            yield idle_until
            if not self.streams and self.scheduler.clock() >= idle_until:
                break
        self.close()

    def close(self) -> None:
        channel, self.channel = self.channel, None
        if channel is not None:
            self._links.remove(self)
            for stream in self.streams.copy():
                stream.close()
            channel.close()
            self.end()


class WatchStream:
    """One ``Kv.Watch`` call. It receives a response only on request, and calls ``wake`` for that and at its end."""

    def __init__(self, link: _Link, call: Any, transport: Transport, wake: Callable[[], None]) -> None:
        self.link = link
        self._call = call
        self._transport = transport
        self.wake = wake
        self._response: bytes | None = None
        self._is_reading = False
        link.streams.add(self)
        call.add_done_callback(lambda _: wake())

    def read(self) -> bytes | None:
        """Returns the next response if it has arrived, and otherwise requests it."""
        if (response := self._response) is not None:
            self._response, self._is_reading = None, False
        elif not self._is_reading and self._call is not None:
            self._is_reading = True
            _receive(self._call, self._received)
        return response

    def has_response(self) -> bool:
        return self._response is not None

    def retire(self) -> None:
        """Keeps further streams off its connection."""
        self.link.is_retired = True

    def _received(self, response: bytes) -> None:
        self._response = response
        self.wake()

    def failure(self) -> NoriError | None:
        """Returns why the stream has ended, if it has."""
        call, address = self._call, self.link.address
        if call is None:
            return error("UNAVAILABLE", f"{address}: the connection was closed")
        if not call.done():
            return None
        failure, status = _error_detail(call), call.code()
        if failure is not None and failure.code != "UNAUTHENTICATED":
            # Behind a load balancer, a new connection may reach another node.
            is_settled = self.link.scheduler.clock() - self.link.opened_at >= _SETTLED_TIME
            self.link.is_retired |= is_settled and failure.code in ("UNAVAILABLE", "QUORUM_UNAVAILABLE")
            return failure
        code = status.name if status.name in _FINAL_STATUSES else "UNAVAILABLE"
        self.link.is_retired |= code == "UNAVAILABLE"
        reason = self._transport.ending(call.details(), status).reason
        return error(code, f"{address}: {reason}")

    def close(self, retires: bool = False) -> None:
        call, self._call, link = self._call, None, self.link
        if call is not None:
            call.cancel()
            link.streams.remove(self)
            link.is_retired |= retires
            if not link.streams:
                link.wake()


def _error_detail(call: Any) -> NoriError | None:
    for name, value in call.trailing_metadata() or ():
        if name == "grpc-status-details-bin":
            for detail in map(any_pb2.Any.FromString, RpcStatus.FromString(value).details):
                if detail.type_url.endswith("/norikv.v1.ErrorDetail"):
                    return read_error(ErrorDetail.FromString(detail.value))
    return None


def _receive(call: Any, deliver: Callable[[bytes], None]) -> None:
    """Passes the call's next message to ``deliver``, in another thread.

    grpcio's public API can only block, which costs a thread for each watch, and each such thread wakes ten times per
    second. grpc.aio works neither with gevent nor across forks. So this uses grpcio's internals, if they are as known.
    """

    def block() -> None:
        with contextlib.suppress(grpc.RpcError, StopIteration):
            deliver(next(call))

    try:
        _receive_in_channel_thread(call, deliver)
    except AttributeError, ImportError, TypeError:
        threading.Thread(target=block, name="norikv watch", daemon=True).start()


def _receive_in_channel_thread(call: Any, deliver: Callable[[bytes], None]) -> None:
    from grpc._channel import _event_handler, _MultiThreadedRendezvous
    from grpc._cython import cygrpc

    if not isinstance(call, _MultiThreadedRendezvous):
        raise TypeError("no channel thread serves this call")
    state, kind = call._state, cygrpc.OperationType.receive_message
    update_state = _event_handler(state, None)
    # Once the operation has started, it is too late for the fallback, and an error would end the channel's thread.
    if state.response is not None or not isinstance(state.due, set):
        raise TypeError("grpcio keeps the state of a call in an unknown way")

    def handle(event: Any) -> Any:
        is_call_complete = update_state(event)
        message, state.response = state.response, None
        if message is not None:
            deliver(message)
        return is_call_complete

    # The event's handler takes the same lock, so it finds the operation in `due`.
    with state.condition:
        if state.code is None and call._call.operate((cygrpc.ReceiveMessageOperation(0),), handle):
            state.due.add(kind)
