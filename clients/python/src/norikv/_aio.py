"""The client for asyncio."""

import asyncio
import inspect
import math
import os
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Generator, Iterable, Sequence
from types import TracebackType
from typing import Any, Optional, Union

import grpc
import grpc.aio

from ._core import Core, Pages, check_batch, check_keys, check_results
from ._endpoints import Endpoints
from ._errors import NoriError, closed_error
from ._operations import Frames, Operation, abandon, settle, take
from ._rows import Delete, Get, Page, Put, scan_request
from ._tls import Tls
from ._tokens import AsyncToken
from ._transport import PIPELINE, STATUS_WAIT, Ending, Reconnection, Transport
from ._types import Bytes, Consistency, Deletion, Entry, Seconds, Version, Written

_SWEEP_MIN = 0.005


class AsyncClient(Core):
    """An asyncio client for one cluster, created by :func:`connect`. Share one among the tasks of an event loop.

    Concurrent operations are batched. Each ends within its ``timeout``, in seconds, and raises :class:`NoriError` on
    failure. Retries are idempotent. Cancelling a task abandons its operation; a write may still be applied.
    """

    def __init__(
        self,
        endpoints: Endpoints,
        timeout: Seconds,
        connect_timeout: Seconds,
        tls: Union[bool, Tls, None] = None,
        token: Optional[AsyncToken] = None,
    ) -> None:
        super().__init__(Transport(endpoints, tls, token, os.environ), timeout, connect_timeout)
        self._loop = asyncio.get_running_loop()
        self._idle: deque[asyncio.Future[None]] = deque()
        """Connections waiting for operations to send."""
        self._woken = False
        """A connection has been woken and has not reached the queue yet."""
        self._decided = asyncio.Event()
        """A stream has opened, or the client was refused."""
        self._sweeper: Optional[asyncio.TimerHandle] = None
        self._sweep_at = math.inf
        self._connections = [_Connection(self, address) for address in self._addresses]

    async def get(
        self,
        key: Bytes,
        *,
        consistency: Consistency = "lease",
        max_staleness: Optional[Seconds] = None,
        timeout: Optional[Seconds] = None,
    ) -> Optional[Entry]:
        """Reads a key. Returns ``None`` if it does not exist."""
        found: Optional[Entry] = await self._run(self._operation((Get(key, consistency, max_staleness),), timeout))
        return found

    async def get_many(
        self,
        keys: Iterable[Bytes],
        *,
        consistency: Consistency = "lease",
        max_staleness: Optional[Seconds] = None,
        timeout: Optional[Seconds] = None,
    ) -> list[Optional[Entry]]:
        """Reads many keys independently, and returns their entries in the order of ``keys``."""
        rows = [Get(key, consistency, max_staleness) for key in check_keys(keys)]
        return check_results(await self._run_all([self._operation((row,), timeout) for row in rows]))

    async def put(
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
        version: Version = await self._run(self._operation((row,), timeout))
        return version

    async def delete(
        self, key: Bytes, *, if_version: Optional[Version] = None, timeout: Optional[Seconds] = None
    ) -> Deletion:
        """Deletes a key. The result is truthy if the key existed. Raises the same errors as :meth:`put`."""
        deletion: Deletion = await self._run(self._operation((Delete(key, if_version=if_version),), timeout))
        return deletion

    async def batch(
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
            written: list[Written] = await self._run(self._operation(rows, timeout, atomic=True))
            return written
        return check_results(await self._run_all([self._operation((row,), timeout) for row in rows]))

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
    ) -> AsyncIterator[Entry]:
        """Iterates in byte order over the keys from ``start`` (inclusive) to ``end`` (exclusive).

        ``timeout`` applies to each page of up to 1,000 entries. A scan is not a snapshot.
        """
        request = scan_request(prefix, start, end, reverse, consistency, max_staleness)
        return self._scan(Pages(self, request, limit, timeout))

    async def _scan(self, pages: Pages) -> AsyncIterator[Entry]:
        page: Optional[Page] = None
        while (operation := pages.after(page)) is not None:
            page = await self._run(operation)
            for entry in page or ():
                yield entry

    async def close(self) -> None:
        """Disconnects. Pending operations fail with ``CLIENT_CLOSED``, sent writes with ``OUTCOME_UNKNOWN``."""
        if self._closed:
            return
        self._closed = True
        if self._sweeper is not None:
            self._sweeper.cancel()
        for operation in self._pending():
            abandon(operation)
            self._reply(operation, closed_error())
        await asyncio.gather(*(connection.close() for connection in self._connections))

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(
        self, kind: Optional[type[BaseException]], raised: Optional[BaseException], trace: Optional[TracebackType]
    ) -> None:
        await self.close()

    async def _connect(self) -> "AsyncClient":
        try:
            await _wait(self._decided, self._connect_timeout)
            if not self._has_connected:
                raise self._unreachable()
        except BaseException:
            await self.close()
            raise
        return self

    # Operations.

    async def _run(self, operation: Operation) -> Any:
        (result,) = await self._run_all((operation,))
        if isinstance(result, NoriError):
            raise result
        return result

    async def _run_all(self, operations: Sequence[Operation]) -> list[Any]:
        """Sends and retries operations until each has a result or an error, and returns those."""
        attempted = operations
        try:
            while attempted:
                for operation in attempted:
                    self._send(operation)
                failed, delay = [], 0.0
                for operation in attempted:
                    pause = settle(operation, await operation.waiter)
                    if pause is not None:
                        failed.append(operation)
                        delay = max(delay, pause)
                if failed:
                    await asyncio.sleep(delay)
                attempted = failed
        finally:
            self._finish(operations)
        return [operation.outcome for operation in operations]

    def _send(self, operation: Operation) -> None:
        operation.address = None
        operation.waiter = self._loop.create_future()
        if self._closed:
            self._reply(operation, closed_error())
            return
        if operation.deadline < self._sweep_at:
            self._sweep_later(operation.deadline)
        self._queue.append(operation)
        self._wake()
        if self._is_refused:
            for connection in self._connections:
                connection.hurry.set()

    def _wake(self) -> None:
        """Wakes one connection unless one is already waking, so that one loop iteration's operations share a frame."""
        while self._queue and self._idle and not self._woken:
            connection = self._idle.popleft()
            if not connection.done():
                connection.set_result(None)
                self._woken = True

    async def _take(self, address: str) -> list[Operation]:
        """Waits for the operations of the next frame."""
        while True:
            taken = take(self._queue, address)
            if taken:
                self._wake()
                return taken
            connection = self._loop.create_future()
            self._idle.append(connection)
            try:
                await connection
                self._woken = False
            except asyncio.CancelledError:
                if not connection.cancelled():
                    self._woken = False
                    self._wake()
                raise

    def _reply(self, operation: Operation, outcome: Any) -> None:
        if operation.waiter is not None and not operation.waiter.done():
            operation.waiter.set_result(outcome)

    # Deadlines. One timer serves all operations, and fires at the earliest deadline.

    def _pending(self) -> Iterable[Operation]:
        yield from list(self._queue)
        for connection in self._connections:
            for operation, _ in list(connection.frames.in_flight.values()):
                yield operation

    def _sweep_later(self, at: float) -> None:
        if self._sweeper is not None:
            self._sweeper.cancel()
        self._sweep_at = at
        self._sweeper = self._loop.call_later(max(_SWEEP_MIN, at - time.monotonic()), self._sweep)

    def _sweep(self) -> None:
        now = time.monotonic()
        next_at = math.inf
        for operation in self._pending():
            if operation.finished or operation.waiter.done():
                continue
            if operation.deadline <= now:
                self._reply(operation, self._timed_out(operation))
            else:
                next_at = min(next_at, operation.deadline)
        self._sweeper, self._sweep_at = None, math.inf
        if next_at < math.inf:
            self._sweep_later(next_at)


async def _wait(event: asyncio.Event, seconds: float) -> None:
    """Waits until the event is set or the time has passed. ``asyncio.wait_for`` can swallow a cancellation."""
    waiter = asyncio.ensure_future(event.wait())
    try:
        await asyncio.wait((waiter,), timeout=seconds)
    finally:
        waiter.cancel()


class _Connection:
    """The stream to one address, reopened whenever it ends."""

    def __init__(self, client: AsyncClient, address: str) -> None:
        self.frames = Frames(client._identity, address)
        self._client = client
        self._address = address
        self._transport = client._transport
        self._channel = self._transport.channel(grpc.aio, address)
        self.is_connected = False
        self.hurry = asyncio.Event()
        """Shortens the wait for the next attempt."""
        self._task = asyncio.ensure_future(self._run())

    async def close(self) -> None:
        self._task.cancel()
        await asyncio.wait((self._task,))
        await self._channel.close()

    async def _run(self) -> None:
        client, reconnection = self._client, Reconnection()
        while True:
            ending = await self._attempt()
            if ending.needs_diagnosis:
                ending = await asyncio.to_thread(self._transport.diagnose, self._address, ending)
            ending = reconnection.after(ending, self.is_connected)
            self.is_connected = False
            refused = client._ended(self._address, ending)
            if client._is_refused:
                client._decided.set()
            for operation, outcome in (*refused, *self.frames.fail_in_flight(ending.reason)):
                client._reply(operation, outcome)
            pause = min(reconnection.delay, Reconnection.HURRIED_DELAY)
            await asyncio.sleep(pause)
            await _wait(self.hurry, reconnection.delay - pause)
            self.hurry.clear()
            if self._transport.trust is not None:
                await self._channel.close()
                self._channel = self._transport.channel(grpc.aio, self._address)

    async def _attempt(self) -> Ending:
        metadata = None
        if (token := self._transport.token) is not None:
            try:
                fetched = token.fetch()
                metadata = token.metadata(await fetched if inspect.isawaitable(fetched) else fetched)
            except Exception as failure:
                return Ending(token.explain(failure), "UNAUTHENTICATED")
        call = self._channel.stream_stream(PIPELINE)(metadata=metadata)
        try:
            return await self._exchange(call)
        finally:
            call.cancel()

    async def _exchange(self, call: Any) -> Ending:
        """Sends and receives until the stream ends. Returns the reason."""
        sender: Optional[asyncio.Task[None]] = None
        ended = asyncio.Event()
        call.add_done_callback(lambda _: ended.set())
        try:
            if not await call.initial_metadata() and not call.done():
                await _wait(ended, STATUS_WAIT)
            if not call.done():
                self.is_connected = True
                self._client._opened(self._address)
                self._client._decided.set()
                sender = asyncio.ensure_future(self._send(call))
                while (message := await call.read()) is not grpc.aio.EOF:
                    for operation, outcome in self.frames.decode(message):
                        self._client._reply(operation, outcome)
            return self._transport.ending(await call.details(), await call.code())
        except grpc.aio.AioRpcError as failure:
            return self._transport.ending(failure.details(), failure.code())
        except Exception as failure:
            # The message was not a valid result frame.
            return Ending(f"malformed result frame: {failure!r}")
        finally:
            if sender is not None:
                sender.cancel()
                await asyncio.wait((sender,))

    async def _send(self, call: Any) -> None:
        try:
            while True:
                await call.write(self.frames.encode(await self._client._take(self._address)))
        except Exception:
            # The receiver reports why the stream ended. End it here in case it is still open.
            await call.done_writing()


class Connecting:
    """The result of :func:`connect`. Use it with ``async with`` or ``await``."""

    def __init__(self, create: Callable[[], AsyncClient]) -> None:
        self._create = create
        self._client: Optional[AsyncClient] = None

    async def _connect(self) -> AsyncClient:
        self._client = await self._create()._connect()
        return self._client

    def __await__(self) -> Generator[Any, None, AsyncClient]:
        return self._connect().__await__()

    async def __aenter__(self) -> AsyncClient:
        return await self._connect()

    async def __aexit__(
        self, kind: Optional[type[BaseException]], raised: Optional[BaseException], trace: Optional[TracebackType]
    ) -> None:
        if self._client is not None:
            await self._client.close()


def connect(
    endpoints: Endpoints,
    *,
    timeout: Seconds = 10.0,
    connect_timeout: Seconds = 3.0,
    tls: Union[bool, Tls, None] = None,
    token: Optional[AsyncToken] = None,
) -> Connecting:
    """Connects to a cluster from asyncio: ``async with norikv.connect("127.0.0.1:7447") as db``.

    :param endpoints: nodes as ``host:port``, in a list or a comma-separated string. List several for failover.
    :param timeout: the default deadline of an operation in seconds, including queueing and retries
    :param connect_timeout: seconds to wait for the first node
    :param tls: ``True`` for the system's CAs, a :class:`Tls`, or ``False`` for plaintext. By default, the client uses
        TLS if the endpoints start with ``https://`` or ``NORIKV_CERTS_DIR`` is set.
    :param token: a token, or a function or coroutine function that returns one for each new stream. The default
        is ``NORIKV_TOKEN``, or the file ``NORIKV_TOKEN_FILE``.
    :raises UnauthenticatedError: a node rejected the token, or requires a token or TLS
    :raises UnavailableError: no node was reachable within ``connect_timeout``, or no certificate was accepted
    """
    return Connecting(lambda: AsyncClient(endpoints, timeout, connect_timeout, tls, token))
