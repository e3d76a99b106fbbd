"""The blocking client."""

import contextlib
import os
import threading
import time
from collections.abc import Iterable, Iterator, Sequence
from types import TracebackType
from typing import Any, Optional, Union

import grpc

from ._core import Core, Pages, check_batch, check_keys, check_results
from ._endpoints import Endpoints
from ._errors import NoriError, closed_error
from ._operations import Frames, Operation, settle, take
from ._rows import Delete, Get, Page, Put, scan_request
from ._tls import Tls
from ._tokens import Token
from ._transport import PIPELINE, STATUS_WAIT, Ending, Reconnection, Transport
from ._types import Bytes, Consistency, Deletion, Entry, Seconds, Version, Written


class Client(Core):
    """A thread-safe client for one cluster: ``with norikv.Client("127.0.0.1:7447") as db``.

    Share one per process. Concurrent operations are batched. Each ends within its ``timeout``, in seconds, and
    raises :class:`NoriError` on failure. Retries are idempotent.

    :param endpoints: nodes as ``host:port``, in a list or a comma-separated string. List several for failover.
    :param timeout: the default deadline of an operation in seconds, including queueing and retries
    :param connect_timeout: seconds to wait for the first node
    :param tls: ``True`` for the system's CAs, a :class:`Tls`, or ``False`` for plaintext. By default, the client uses
        TLS if the endpoints start with ``https://`` or ``NORIKV_CERTS_DIR`` is set.
    :param token: a token, or a thread-safe function that returns one for each new stream. The default
        is ``NORIKV_TOKEN``, or the file ``NORIKV_TOKEN_FILE``.
    :raises UnauthenticatedError: a node rejected the token, or requires a token or TLS
    :raises UnavailableError: no node was reachable within ``connect_timeout``, or no certificate was accepted
    """

    def __init__(
        self,
        endpoints: Endpoints,
        *,
        timeout: Seconds = 10.0,
        connect_timeout: Seconds = 3.0,
        tls: Union[bool, Tls, None] = None,
        token: Optional[Token] = None,
    ) -> None:
        super().__init__(Transport(endpoints, tls, token, os.environ), timeout, connect_timeout)
        self._work = threading.Condition()
        """Wakes idle connections. Its lock guards the queue and the connection state."""
        self._woken = False
        """A connection has been woken and has not reached the queue yet."""
        self._decided = threading.Event()
        """A stream has opened, or the client was refused."""
        self._connections = [_Connection(self, address) for address in self._addresses]
        for connection in self._connections:
            connection.start()
        try:
            self._decided.wait(self._connect_timeout)
            with self._work:
                if not self._has_connected:
                    raise self._unreachable()
        except BaseException:
            self.close()
            raise

    def get(
        self,
        key: Bytes,
        *,
        consistency: Consistency = "lease",
        max_staleness: Optional[Seconds] = None,
        timeout: Optional[Seconds] = None,
    ) -> Optional[Entry]:
        """Reads a key. Returns ``None`` if it does not exist."""
        found: Optional[Entry] = self._run(self._operation((Get(key, consistency, max_staleness),), timeout))
        return found

    def get_many(
        self,
        keys: Iterable[Bytes],
        *,
        consistency: Consistency = "lease",
        max_staleness: Optional[Seconds] = None,
        timeout: Optional[Seconds] = None,
    ) -> list[Optional[Entry]]:
        """Reads many keys independently, and returns their entries in the order of ``keys``."""
        rows = [Get(key, consistency, max_staleness) for key in check_keys(keys)]
        return check_results(self._run_all([self._operation((row,), timeout) for row in rows]))

    def put(
        self,
        key: Bytes,
        value: Bytes,
        *,
        ttl: Optional[Seconds] = None,
        if_absent: bool = False,
        if_version: Optional[Version] = None,
        timeout: Optional[Seconds] = None,
    ) -> Version:
        """Writes a value and returns its version. With ``ttl``, the key expires after that many seconds.

        :raises ConditionError: the key exists (``if_absent``), or its version differs from ``if_version``
        :raises OutcomeUnknownError: the write may or may not have been applied
        """
        row = Put(key, value, ttl=ttl, if_absent=if_absent, if_version=if_version)
        version: Version = self._run(self._operation((row,), timeout))
        return version

    def delete(
        self, key: Bytes, *, if_version: Optional[Version] = None, timeout: Optional[Seconds] = None
    ) -> Deletion:
        """Deletes a key. The result is truthy if the key existed. Raises the same errors as :meth:`put`."""
        deletion: Deletion = self._run(self._operation((Delete(key, if_version=if_version),), timeout))
        return deletion

    def batch(
        self, operations: Iterable[Union[Put, Delete]], *, atomic: bool = True, timeout: Optional[Seconds] = None
    ) -> list[Written]:
        """Writes several keys, and returns for each what :meth:`put` or :meth:`delete` would return.

        By default the batch is atomic, and its keys must share a shard: use a hash tag, as in ``{user:42}:name``.
        With ``atomic=False`` the operations are independent. If any fails, the error's ``results`` has the outcome
        of each.
        """
        rows = check_batch(operations, atomic)
        if not rows:
            return []
        if atomic:
            written: list[Written] = self._run(self._operation(rows, timeout, atomic=True))
            return written
        return check_results(self._run_all([self._operation((row,), timeout) for row in rows]))

    def scan(
        self,
        *,
        prefix: Bytes = b"",
        start: Optional[Bytes] = None,
        end: Optional[Bytes] = None,
        limit: Optional[int] = None,
        reverse: bool = False,
        consistency: Consistency = "lease",
        max_staleness: Optional[Seconds] = None,
        timeout: Optional[Seconds] = None,
    ) -> Iterator[Entry]:
        """Iterates in byte order over the keys from ``start`` (inclusive) to ``end`` (exclusive).

        ``timeout`` applies to each page of up to 1,000 entries. A scan is not a snapshot.
        """
        request = scan_request(prefix, start, end, reverse, consistency, max_staleness)
        return self._scan(Pages(self, request, limit, timeout))

    def _scan(self, pages: Pages) -> Iterator[Entry]:
        page: Optional[Page] = None
        while (operation := pages.after(page)) is not None:
            page = self._run(operation)
            yield from page or ()

    def close(self) -> None:
        """Disconnects. Pending operations fail with ``CLIENT_CLOSED``, sent writes with ``OUTCOME_UNKNOWN``."""
        with self._work:
            if self._closed:
                return
            self._closed = True
            waiting = list(self._queue)
            self._queue.clear()
            self._work.notify_all()
        if self._process != os.getpid():
            return
        for connection in self._connections:
            connection.close()
        for operation in waiting:
            _reply(operation, closed_error())

    def __enter__(self) -> "Client":
        return self

    def __exit__(
        self, kind: Optional[type[BaseException]], raised: Optional[BaseException], trace: Optional[TracebackType]
    ) -> None:
        self.close()

    # Operations.

    def _run(self, operation: Operation) -> Any:
        (result,) = self._run_all((operation,))
        if isinstance(result, NoriError):
            raise result
        return result

    def _run_all(self, operations: Sequence[Operation]) -> list[Any]:
        """Sends and retries operations until each has a result or an error, and returns those."""
        attempted = operations
        try:
            while attempted:
                for operation in attempted:
                    self._send(operation)
                failed, delay = [], 0.0
                for operation in attempted:
                    pause = settle(operation, self._wait(operation))
                    if pause is not None:
                        failed.append(operation)
                        delay = max(delay, pause)
                if failed:
                    time.sleep(delay)
                attempted = failed
        finally:
            self._finish(operations)
        return [operation.outcome for operation in operations]

    def _wait(self, operation: Operation) -> Any:
        if operation.waiter.acquire(timeout=max(0, operation.deadline - time.monotonic())):
            return operation.reply
        # Under the queue's lock, a connection has either taken the operation or never will.
        with self._work:
            return self._timed_out(operation)

    def _send(self, operation: Operation) -> None:
        operation.address = None
        # Released when the attempt has a reply.
        operation.waiter = threading.Lock()
        operation.waiter.acquire()
        with self._work:
            if not self._closed:
                self._queue.append(operation)
                self._wake()
                if self._is_refused:
                    for connection in self._connections:
                        connection.hurry.set()
                return
        _reply(operation, closed_error())

    def _wake(self) -> None:
        """Wakes one connection unless one is already waking, so that concurrent operations share a frame."""
        if not self._woken:
            self._woken = True
            self._work.notify()

    def _take(self, frames: Frames) -> list[Operation]:
        """Waits for the operations of the next frame. Returns an empty list when the stream has ended."""
        with self._work:
            while True:
                self._woken = False
                if self._closed or frames.ended:
                    if self._queue:
                        self._wake()
                    return []
                taken = take(self._queue, frames.address)
                if self._queue:
                    self._wake()
                if taken:
                    return taken
                self._work.wait()


def _reply(operation: Operation, outcome: Any) -> None:
    operation.reply = outcome
    operation.waiter.release()


class _Connection(threading.Thread):
    """The stream to one address, reopened whenever it ends."""

    def __init__(self, client: Client, address: str) -> None:
        super().__init__(name=f"norikv {address}", daemon=True)
        self._client = client
        self._address = address
        self._transport = client._transport
        self._channel: Any = None
        self._lock = threading.Lock()
        """Keeps the channel from being replaced after it was closed."""
        self._closed = threading.Event()
        self.hurry = threading.Event()
        """Shortens the wait for the next attempt."""

    def close(self) -> None:
        with self._lock:
            self._closed.set()
        self.hurry.set()
        if self._channel is not None:
            self._channel.close()
        self.join()

    def run(self) -> None:
        client, reconnection = self._client, Reconnection()
        while not self._closed.is_set():
            frames = Frames(client._identity, self._address)
            ending, was_connected = self._exchange(frames)
            if ending.needs_diagnosis and not self._closed.is_set():
                ending = self._transport.diagnose(self._address, ending)
            ending = reconnection.after(ending, was_connected)
            with client._work:
                frames.ended = True
                client._work.notify_all()
                refused = client._ended(self._address, ending)
                if client._is_refused:
                    client._decided.set()
            for operation, failure in refused:
                _reply(operation, failure)
            self._fail_in_flight(frames, ending.reason)
            pause = min(reconnection.delay, Reconnection.HURRIED_DELAY)
            if not self._closed.wait(pause):
                self.hurry.wait(reconnection.delay - pause)
                self.hurry.clear()

    def _fail_in_flight(self, frames: Frames, cause: str) -> None:
        for operation, outcome in frames.fail_in_flight(cause):
            _reply(operation, outcome)

    def _call(self, requests: Iterator[bytes], metadata: Any) -> Any:
        """Starts a stream. Raises ``ValueError`` if the connection is closed."""
        with self._lock:
            if self._closed.is_set():
                raise ValueError("closed")
            if self._channel is None or self._transport.trust is not None:
                if self._channel is not None:
                    self._channel.close()
                self._channel = self._transport.channel(grpc, self._address)
            return self._channel.stream_stream(PIPELINE)(requests, metadata=metadata)

    def _exchange(self, frames: Frames) -> tuple[Ending, bool]:
        """Sends and receives until the stream ends. Returns the reason, and whether it had connected."""
        metadata = None
        if (token := self._transport.token) is not None:
            try:
                metadata = token.metadata(token.fetch())
            except Exception as failure:
                return Ending(token.explain(failure), "UNAUTHENTICATED"), False
        opened = threading.Event()
        try:
            call = self._call(self._requests(frames, opened), metadata)
        except ValueError:
            return Ending("the client was closed"), False
        is_connected = False
        try:
            if not call.initial_metadata():
                with contextlib.suppress(grpc.FutureTimeoutError):
                    call.exception(STATUS_WAIT)
            if call.is_active():
                is_connected = True
                opened.set()
                with self._client._work:
                    self._client._opened(self._address)
                self._client._decided.set()
            for message in call:
                for operation, outcome in frames.decode(message):
                    _reply(operation, outcome)
            return Ending("the node ended the stream"), is_connected
        except grpc.RpcError as failure:
            return self._transport.ending(failure.details(), failure.code()), is_connected
        except Exception as failure:
            # The message was not a valid result frame.
            return Ending(f"malformed result frame: {failure!r}"), is_connected
        finally:
            call.cancel()
            frames.ended = True
            opened.set()

    def _requests(self, frames: Frames, opened: threading.Event) -> Iterator[bytes]:
        opened.wait()
        while operations := self._client._take(frames):
            frame = frames.encode(operations)
            if frames.ended:
                # The stream may have failed its in-flight operations before these were added.
                self._fail_in_flight(frames, "the stream had ended")
            yield frame
