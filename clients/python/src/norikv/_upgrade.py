"""Moves a stream from gRPC to an upgraded connection, and carries it there."""

import math
import select
import signal
import socket
import threading
from collections import deque
from collections.abc import Callable
from urllib.parse import unquote

import grpc

from ._clock import monotonic
from ._dispatcher import Dispatcher
from ._endpoints import split_address
from ._messages import ResultFrame
from ._nodes import Node, Stream
from ._process import Signal
from ._sockets import WOULD_BLOCK, Poller, dial, hang_up
from ._transport import KEEPALIVE_TIME, KEEPALIVE_TIMEOUT, Ending, Transport
from ._upgrade_wire import END, FRAME, PING, PONG, Wire, WireError, parse_headers

REFUSAL_TIME = 600.0
"""How long an endpoint's offers are ignored after an upgrade that has delivered no result."""
_HOLD = 0.05
"""How long the sender holds back operations, to move with nothing in flight."""
_SIGN_OF_LIFE = 5.0
"""The node's ping may be far behind large results. So a client that receives and sends nothing says that it lives."""
_READ_BYTES = 256 * 1024
"""More than a TLS record, so that no decrypted bytes stay behind where ``poll`` cannot see them."""
_CODES = {str(code.value[0]): code for code in grpc.StatusCode}

OnChecked = Callable[[Stream, bool | None, float], None]


class Upgrade(threading.Thread):
    """The second connection of a stream. No call waits for it, and until the move, its failure fails none.

    1. Connect. gRPC does not say which address of a host name it uses, so this thread tries each. Only the process
       that made the offer accepts it. Its first pong opens the connection.
    2. Move. gRPC's sender calls :meth:`move` when nothing is in flight. So no write overtakes another, and nothing
       depends on the gRPC connection afterwards.
    3. Carry. The thread takes frames as far as the node's credit reaches, and delivers the results. Pings replace the
       health checks and gRPC's keepalive. The end of the connection is the end of the stream.

    Only this thread touches the socket. So TLS needs no lock, no interrupt or cancellation of a caller can fall within
    a frame, and a forked child, which lacks the thread, never uses its parent's connection.
    """

    def __init__(
        self,
        node: Node,
        stream: Stream,
        headers: tuple[tuple[str, str], ...],
        transport: Transport,
        dispatcher: Dispatcher,
    ) -> None:
        super().__init__(name=f"norikv {node.address} upgrade", daemon=True)
        self.stream = stream
        self.has_moved = self.is_finished = False
        self._node = node
        self._headers = (("host", node.address), *headers)
        self._transport = transport
        self._dispatcher = dispatcher
        self._poller = Poller()
        self._lock = threading.Lock()
        """Decides between the move and the end of either connection."""
        self._is_open = self._has_result = False
        self._next_hold, self._hold_pause = 0.0, 1.0
        self._is_carrying = False
        """This thread has noticed the move."""
        self._ending = Ending("the connection was closed")
        self._finished = Signal()
        self._notices = ResultFrame()
        """The notices before the move, merged. Until then, the gRPC stream has the same."""
        self._wanted_checks: deque[OnChecked] = deque()
        self._checks: list[OnChecked] = []
        """The health checks that wait for the ping in flight."""
        self._pinged_at: float | None = None
        self._sent_at = 0.0
        self._has_work = False
        """The stream was woken, and ``take`` has not run dry since."""

    # Other threads.

    def move(self, work: Signal) -> bool:
        """Takes the stream over, if the connection is open and nothing is in flight. The caller is its sender.

        A busy stream is held back briefly, so that its operations in flight can end.
        """
        frames = self.stream.frames
        if self._is_open and frames.attempts and (now := monotonic()) >= self._next_hold:
            while frames.attempts and monotonic() < now + _HOLD:
                work.wait(0.001)
            self._next_hold, self._hold_pause = now + self._hold_pause, 2 * self._hold_pause
        with self._lock:
            if frames.attempts or not self._is_open or self._poller.is_cancelled or self.stream.node.is_replaced:
                return False
            stream, dispatcher = self.stream, self._dispatcher
            stream.wake = self._poller.wake
            stream.probe = lambda: self._check(dispatcher.probed)
            stream.measure = lambda: self._check(dispatcher.measured)
            self.has_moved = True
        # A health check that is still on gRPC must not decide about this connection.
        self._check(dispatcher.probed)
        return True

    def outlast_grpc(self) -> Ending | None:
        """Call when the gRPC stream has ended. If the stream has moved, waits for its end and returns the reason."""
        with self._lock:
            if not self.has_moved:
                self.close()
                return None
        self._finished.wait()
        return self._ending

    def close(self) -> None:
        self._poller.cancel()

    def _check(self, on_checked: OnChecked) -> None:
        self._wanted_checks.append(on_checked)
        self._poller.wake()

    # This thread.

    def run(self) -> None:
        try:
            # A write to a closed connection must not end a program that has restored the default action.
            signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGPIPE,))
            self._poller.open()
            self._try_addresses()
        except OSError as failure:
            self._ending = Ending(failure.strerror or str(failure))
        except Exception as failure:
            self._ending = Ending(f"invalid response: {failure!r}")
        finally:
            with self._lock:
                was_open, self._is_open = self._is_open, False
            is_unwanted = self._poller.is_cancelled or self.stream.node.stream is not self.stream
            if was_open and not self._has_result and (self.has_moved or not is_unwanted):
                self._node.upgrade_due_at = monotonic() + REFUSAL_TIME
            self._poller.close()
            if self.has_moved:
                # The connection's thread may still be reading a gRPC stream that has gone silent.
                self.stream.cancel()
            self.is_finished = True
            self._finished.set()

    def _try_addresses(self) -> None:
        host, port = split_address(self._node.address)
        trust = self._transport.trust
        tls = None if trust is None else (trust.context("http/1.1"), trust.name_of(host))
        for family, _, _, _, address in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM):
            if self._poller.is_cancelled:
                return
            deadline = monotonic() + self._transport.upgrade_timeout
            try:
                self._socket = dial(family, address, tls, self._poller, deadline)
                try:
                    self._serve(deadline)
                finally:
                    hang_up(self._socket)
            except OSError, WireError:
                if self._is_open:
                    raise
            if self._is_open:
                return

    def _serve(self, deadline: float) -> None:
        """Runs one connection until it or the stream ends. It must open before the deadline."""
        stream, poller, buffer = self.stream, self._poller, memoryview(bytearray(_READ_BYTES))
        self._wire = Wire(self._headers)
        self._notices.Clear()
        self._ping()
        is_overdue = False
        while stream.node.stream is stream:
            if poller.is_woken:
                poller.is_woken, self._has_work = False, True
            if self.has_moved and not self._is_carrying:
                self._is_carrying = self._has_work = True
                if self._notices.ListFields():
                    self._dispatcher.receive(stream, self._notices)
            if self._wanted_checks and self._pinged_at is None:
                self._ping()
            events = select.POLLIN if self._send() else select.POLLIN | select.POLLOUT
            # Taken before the wait, so that a pause of this process is not mistaken for the node's silence.
            now = monotonic()
            if poller.wait(self._socket, events, deadline - now) and (count := self._receive(buffer)):
                if not self._read(buffer[:count]):
                    return
                if self._is_open:
                    deadline, is_overdue = monotonic() + KEEPALIVE_TIME, False
            if now >= deadline:
                if is_overdue or not self._is_open:
                    raise TimeoutError("no response")
                deadline, is_overdue = monotonic() + KEEPALIVE_TIMEOUT, True
                if self._pinged_at is None:
                    self._ping()

    def _ping(self) -> None:
        """Only one is in flight, so that each check is timed by the pong of its own ping."""
        self._pinged_at = monotonic()
        while self._wanted_checks:
            self._checks.append(self._wanted_checks.popleft())
        self._wire.write(PING)

    def _send(self) -> bool:
        """Sends until the work or the credit runs out. Returns false if the socket is full."""
        wire, stream = self._wire, self.stream
        while True:
            # An idle stream must take even behind an unsent ping, because the dispatcher wakes no other meanwhile.
            if self._has_work and self._is_carrying and (stream.is_idle or not wire.unsent):
                if (frame := self._dispatcher.take(stream)) is None:
                    self._has_work = False
                else:
                    wire.write(FRAME, frame)
            if not (wire.unsent and (data := wire.sendable())):
                return True
            try:
                wire.sent(self._socket.send(data))
            except WOULD_BLOCK:
                return False
            except OSError:
                # Results and the node's reason may have arrived before the failure. Reading will find it too.
                return True
            self._sent_at = monotonic()

    def _receive(self, buffer: memoryview) -> int:
        try:
            if count := self._socket.recv_into(buffer):
                return count
        except WOULD_BLOCK:
            return 0
        raise ConnectionError("the connection was closed")

    def _read(self, chunk: memoryview) -> bool:
        """Returns false after the node's last message."""
        wire, has_frame, owes_pong = self._wire, False, False
        for kind, body in wire.read(chunk):
            if kind == FRAME:
                has_frame = True
                self._read_frame(body)
            elif kind == PONG:
                self._read_pong(body == b"\1")
            elif kind == END:
                self._ending = self._ending_of(parse_headers(body))
                return False
            else:
                owes_pong = True
        if self._is_carrying and not has_frame:
            self._dispatcher.heard(self.stream)
        # What waits for credit will say the same.
        if not wire.unsent and (owes_pong or monotonic() - self._sent_at >= _SIGN_OF_LIFE):
            wire.write(PONG)
        return True

    def _read_frame(self, body: bytes) -> None:
        frame = ResultFrame.FromString(body)
        if self._is_carrying:
            self._has_result = self._has_result or bool(frame.ids)
            self._dispatcher.receive(self.stream, frame)
        elif frame.ids:
            raise WireError("a result before any operation")
        else:
            self._notices.MergeFrom(frame)

    def _read_pong(self, is_ready: bool) -> None:
        if self._pinged_at is None:
            return
        if not self._is_open:
            # If the stream is replaced before it can move, the next must not ignore its only offer.
            self._node.upgrade_due_at = -math.inf
        round_trip, checks = monotonic() - self._pinged_at, self._checks
        self._is_open, self._pinged_at, self._checks = True, None, []
        for on_checked in checks:
            on_checked(self.stream, is_ready, round_trip)

    def _ending_of(self, trailers: dict[str, str]) -> Ending:
        code = _CODES.get(trailers.get("grpc-status", ""), grpc.StatusCode.UNKNOWN)
        if code == grpc.StatusCode.OK:
            return Ending("the node ended the stream")
        return self._transport.ending(unquote(trailers.get("grpc-message", "")), code)
