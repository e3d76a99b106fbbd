"""The client for programs without asyncio, which threads may share."""

import os
import threading
import time
from collections.abc import Iterable, Iterator, Sequence
from types import TracebackType
from typing import Any, Optional, Union

import grpc

from ._core import (
    CHANNEL_OPTIONS,
    PIPELINE,
    RECONNECT_DELAY_MAX,
    RECONNECT_DELAY_MIN,
    Core,
    Pages,
    check_batch,
    check_keys,
    check_results,
    reason,
)
from ._endpoints import Endpoints
from ._errors import NoriError, error
from ._operations import Frames, Operation, settle, take, timed_out
from ._rows import Delete, Get, Page, Put, scan_request
from ._types import Bytes, Consistency, Deletion, Entry, Seconds, Version, Written


class Client(Core):
    """A connection to a cluster: ``with norikv.Client("127.0.0.1:7447") as db``. One serves all threads of a process.

    What threads ask for at the same time travels together. Each operation ends by its ``timeout``, in seconds, wherever it is then, with a
    :class:`NoriError` if it could not be done.

    :param endpoints: nodes, as ``host:port``, in a list or with commas between them. Name several, so that one may be lost.
    :param timeout: seconds that an operation may take, with all waiting and repeating
    :param connect_timeout: how long to try until one node answers
    :raises UnavailableError: none did
    """

    def __init__(self, endpoints: Endpoints, *, timeout: Seconds = 10.0, connect_timeout: Seconds = 3.0) -> None:
        super().__init__(endpoints, timeout, connect_timeout)
        self._work = threading.Condition()
        """Told to a connection that has nothing to send. Its lock guards the queue."""
        self._woken = False
        """One of them is on its way to the queue."""
        self._connected = threading.Event()
        self._links = [_Link(self, address) for address in self._addresses]
        for link in self._links:
            link.start()
        try:
            if not self._connected.wait(self._connect_timeout):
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
        """The entry of a key; ``None`` if there is no such key."""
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
        """The entries of many keys, in their order. Each is read for itself."""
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
        """Writes a value, which is gone after ``ttl`` seconds. Returns its version.

        :raises ConditionError: there is such a key (``if_absent``), or it has another version than ``if_version``
        :raises OutcomeUnknownError: the time was up before the answer came
        """
        row = Put(key, value, ttl=ttl, if_absent=if_absent, if_version=if_version)
        version: Version = self._run(self._operation((row,), timeout))
        return version

    def delete(
        self, key: Bytes, *, if_version: Optional[Version] = None, timeout: Optional[Seconds] = None
    ) -> Deletion:
        """Deletes a key. What it returns is true if there was one. Raises as :meth:`put` does."""
        deletion: Deletion = self._run(self._operation((Delete(key, if_version=if_version),), timeout))
        return deletion

    def batch(
        self, operations: Iterable[Union[Put, Delete]], *, atomic: bool = True, timeout: Optional[Seconds] = None
    ) -> list[Written]:
        """Writes several keys. Returns of each what :meth:`put` or :meth:`delete` would.

        All happen together or none does, which needs keys of one shard: give them one hash tag, as in ``{user:42}:name``. With
        ``atomic=False`` each stands for itself, and ``results`` of the error says what became of it.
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
        """Iterates over the keys from ``start`` up to, but without, ``end``, in byte order. ``timeout`` is for each page of about 1,000."""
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
        for link in self._links:
            link.close()
        for operation in waiting:
            _settle(operation, error("CLIENT_CLOSED", "The client was closed"))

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
        """Sends operations until each has a result, or an error, which are returned."""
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
            for operation in operations:
                operation.over = True
                if operation.sequence:
                    self._writer.end(operation.sequence)
        return [operation.outcome for operation in operations]

    def _wait(self, operation: Operation) -> Any:
        if operation.waiter.acquire(timeout=max(0, operation.deadline - time.monotonic())):
            return operation.reply
        # Under the queue's lock, a connection has either taken the operation or never will.
        with self._work:
            return timed_out(operation, self._reasons())

    def _send(self, operation: Operation) -> None:
        operation.where = None
        # Released when there is an outcome.
        operation.waiter = threading.Lock()
        operation.waiter.acquire()
        with self._work:
            if not self._closed:
                self._queue.append(operation)
                self._wake()
                return
        _settle(operation, error("CLIENT_CLOSED", "The client was closed"))

    def _wake(self) -> None:
        """Has one connection take what waits, unless one is about to: what threads ask for meanwhile leaves in the same frame."""
        if not self._woken:
            self._woken = True
            self._work.notify()

    def _take(self, frames: Frames) -> list[Operation]:
        """What the next frame is made of; empty: the stream is over."""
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


def _settle(operation: Operation, outcome: Any) -> None:
    operation.reply = outcome
    operation.waiter.release()


class _Link(threading.Thread):
    """The connection to one address, made again whenever it ends."""

    def __init__(self, client: Client, address: str) -> None:
        super().__init__(name=f"norikv {address}", daemon=True)
        self._client = client
        self._address = address
        self._channel = grpc.insecure_channel(address, options=CHANNEL_OPTIONS)
        self._pipeline = self._channel.stream_stream(PIPELINE)
        self._closed = threading.Event()

    def close(self) -> None:
        self._closed.set()
        self._channel.close()
        self.join()

    def run(self) -> None:
        delay = RECONNECT_DELAY_MIN
        while not self._closed.is_set():
            frames = Frames(self._client._writer, self._address)
            trouble, was_connected = self._exchange(frames)
            with self._client._work:
                frames.ended = True
                self._client._work.notify_all()
            self._client._troubles[self._address] = trouble
            self._lose(frames, trouble)
            delay = RECONNECT_DELAY_MIN if was_connected else min(RECONNECT_DELAY_MAX, delay * 2)
            self._closed.wait(delay)

    def _lose(self, frames: Frames, trouble: str) -> None:
        for operation, outcome in frames.lose(trouble):
            _settle(operation, outcome)

    def _exchange(self, frames: Frames) -> tuple[str, bool]:
        """Sends and receives until the stream ends. Returns why it did, and whether it was ever connected."""
        opened = threading.Event()
        try:
            call = self._pipeline(self._requests(frames, opened))
        except ValueError:
            return "the client was closed", False
        is_connected = False
        try:
            call.initial_metadata()
            if call.is_active():
                is_connected = True
                opened.set()
                self._client._troubles.pop(self._address, None)
                self._client._connected.set()
            for message in call:
                for operation, outcome in frames.decode(message):
                    _settle(operation, outcome)
            return "the node ended the stream", is_connected
        except grpc.RpcError as failure:
            return reason(failure.details(), failure.code()), is_connected
        except Exception as failure:
            # What came was no frame of results.
            return f"the answer makes no sense: {failure!r}", is_connected
        finally:
            call.cancel()
            frames.ended = True
            opened.set()

    def _requests(self, frames: Frames, opened: threading.Event) -> Iterator[bytes]:
        opened.wait()
        while operations := self._client._take(frames):
            frame = frames.encode(operations)
            if frames.ended:
                # It may have ended before these were among those that were lost.
                self._lose(frames, "the stream had ended")
            yield frame
