"""A non-blocking connection that one thread uses, and how other threads interrupt its waits."""

import contextlib
import errno
import os
import select
import socket
import ssl
import threading
from typing import Any

from ._clock import monotonic

WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)

_GRPC_ONLY_VARIABLES = ("GRPC_ADDRESS_HTTP_PROXY", "GRPC_SSL_CIPHER_SUITES")
"""Settings that a plain socket would bypass. ``https_proxy`` and the like are not: the channels ignore them too."""


def can_replace_grpc() -> bool:
    """Whether a socket would reach a node as gRPC does, and block only its own thread.

    gevent, eventlet, PySocks and truststore replace one of these classes. Windows has no ``poll``.
    """
    parts = (socket.socket, ssl.SSLContext, getattr(select, "poll", None))
    is_native = [getattr(part, "__module__", None) for part in parts] == ["socket", "ssl", "select"]
    return is_native and not any(map(os.environ.get, _GRPC_ONLY_VARIABLES))


class Poller:
    """Lets one thread wait for a socket. Any thread may :meth:`wake` it, even before it is open or after it closed."""

    def __init__(self) -> None:
        self.is_woken = False
        """Only the waiting thread resets it. Until then, :meth:`wait` does not block."""
        self.is_cancelled = False
        self._is_waiting = False
        self._pipe: tuple[int, ...] = ()
        # Reentrant, because a signal handler or finalizer may use the client.
        self._lock = threading.RLock()
        """Keeps a write from reaching a descriptor that was closed and reused."""

    def open(self) -> None:
        self._poll = select.poll()
        self._pipe = os.pipe()
        self._is_pipe_readable = False
        for descriptor in self._pipe:
            os.set_blocking(descriptor, False)
        self._poll.register(self._pipe[0], select.POLLIN)

    def close(self) -> None:
        with self._lock:
            pipe, self._pipe = self._pipe, ()
        for descriptor in pipe:
            os.close(descriptor)

    def wake(self) -> None:
        self.is_woken = True
        if self._is_waiting:
            with self._lock:
                try:
                    if self._pipe:
                        os.write(self._pipe[1], b"\0")
                except BlockingIOError:
                    pass

    def cancel(self) -> None:
        """Makes the current and every later wait raise."""
        self.is_cancelled = True
        self.wake()

    def wait(self, connection: socket.socket, events: int, seconds: float) -> bool:
        """Returns whether the socket has one of the events, or has failed."""
        # Emptied only now, so that the work for which the thread was woken did not wait for this.
        if self._is_pipe_readable:
            os.read(self._pipe[0], 4096)
        self._poll.register(connection, events)
        self._is_waiting = True
        ready = dict(self._poll.poll(0 if self.is_woken or self.is_cancelled else max(0, seconds) * 1000))
        self._is_waiting = False
        self._poll.unregister(connection)
        self._is_pipe_readable = self._pipe[0] in ready
        if self.is_cancelled:
            raise ConnectionAbortedError("the connection was closed")
        return connection.fileno() in ready


def dial(
    family: int, address: Any, tls: tuple[ssl.SSLContext, str] | None, poller: Poller, deadline: float
) -> socket.socket:
    """Connects to one result of ``getaddrinfo``. ``tls`` has the name that the certificate must contain."""

    def wait(events: int) -> None:
        while True:
            poller.is_woken = False
            if (left := deadline - monotonic()) <= 0:
                raise TimeoutError("no response")
            if poller.wait(connection, events, left):
                return

    connection = socket.socket(family, socket.SOCK_STREAM)
    try:
        connection.setblocking(False)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if (code := connection.connect_ex(address)) == errno.EINPROGRESS:
            wait(select.POLLOUT)
            code = connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code:
            raise OSError(code, os.strerror(code))
        if tls is None:
            return connection
        connection = secure = tls[0].wrap_socket(connection, server_hostname=tls[1], do_handshake_on_connect=False)
        while True:
            try:
                secure.do_handshake()
                return secure
            except WOULD_BLOCK as blocked:
                wait(select.POLLOUT if isinstance(blocked, ssl.SSLWantWriteError) else select.POLLIN)
    except BaseException:
        connection.close()
        raise


def hang_up(connection: socket.socket) -> None:
    """Ends the connection even if a child, forked without Python's hooks, has a copy of its descriptor."""
    with contextlib.suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
    connection.close()
