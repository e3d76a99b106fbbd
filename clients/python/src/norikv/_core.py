"""State and argument checks shared by the blocking and the asyncio client."""

import os
from collections import deque
from collections.abc import Iterable, Sequence
from typing import Any, Optional, Union

from ._endpoints import PORT
from ._errors import NoriError, error
from ._operations import Operation, WriteIdentity, timed_out
from ._rows import Delete, Page, Put, Row, Scan, to_seconds
from ._transport import Ending, Transport
from ._types import Bytes, Seconds

SCAN_PAGE = 1000
BATCH_ROWS_MAX = 4096
ROW_OVERHEAD = 64
"""An upper bound on the encoded size of a row, excluding key and value."""
BATCH_BYTES_MAX = 2 * 1024 * 1024 - 256


class Core:
    """The base of both clients, which differ only in how they wait: with threads or in an event loop.

    1. Admit. ``_operation`` sets the deadline and gives a write its sequence number. The caller queues it.
    2. Route. Each endpoint has one stream, and whichever is idle takes from the shared queue, so a slow or lost node
       gets no work. The client does not track leaders: any node forwards to the leader.
    3. Batch. ``take`` fills one frame from the queue, and ``Frames`` matches results to operations by ID.
    4. Retry. The caller passes each reply to ``settle``, which either returns a backoff delay, after which the
       caller queues the operation again, or records the final outcome.

    Invariants:

    - At its deadline, an operation has either been taken by a stream or is withdrawn and never sent.
    - Every attempt of a write carries the same client ID and sequence, so nodes apply it at most once. The floor
      passes the sequence only in ``_finish``, when the write will never be sent again.
    - A write that may have been applied fails with ``OUTCOME_UNKNOWN``, unless a node returns its definitive
      outcome. A denial is not definitive: it says nothing about an earlier attempt.
    - Queued operations fail before their deadline only if no stream is open, and either a node has rejected the
      token or TLS has failed with every node. Later operations wait for a new attempt at each address.
    """

    def __init__(self, transport: Transport, timeout: Seconds, connect_timeout: Seconds) -> None:
        self._transport = transport
        self._addresses = transport.addresses
        self._timeout = to_seconds("timeout", timeout)
        self._connect_timeout = to_seconds("connect_timeout", connect_timeout)
        self._process = os.getpid()
        self._identity = WriteIdentity()
        self._queue: deque[Operation] = deque()
        self._open: set[str] = set()
        """The addresses that have a stream."""
        self._endings: dict[str, Ending] = {}
        """The last failure of each disconnected address."""
        self._untried = set(self._addresses)
        """The addresses without an attempt since operations were last refused."""
        self._has_connected = False
        self._is_refused = False
        """Operations were refused, and no stream has opened since."""
        self._closed = False

    def _operation(self, rows: Sequence[Row], timeout: Optional[Seconds], atomic: bool = False) -> Operation:
        if self._closed:
            raise error("CLIENT_CLOSED", "The client is closed")
        if self._process != os.getpid():
            # A child would reuse the parent's client id and sequences, and get the results of the parent's writes.
            # gRPC 1.51 needs GRPC_ENABLE_FORK_SUPPORT=1 for a new client to work in the child.
            raise error("CLIENT_CLOSED", "The client belongs to the parent process; create one after the fork")
        seconds = self._timeout if timeout is None else to_seconds("timeout", timeout)
        return Operation(rows, seconds, self._identity.begin() if rows[0].writes else 0, atomic)

    def _finish(self, operations: Iterable[Operation]) -> None:
        """Ends operations whose caller no longer waits, and lets the floor pass their sequences."""
        for operation in operations:
            operation.finished = True
            if operation.sequence:
                self._identity.end(operation.sequence)

    # Connection state. The blocking client calls these methods with its queue locked.

    def _opened(self, address: str) -> None:
        self._open.add(address)
        self._endings.pop(address, None)
        self._has_connected, self._is_refused = True, False

    def _ended(self, address: str, ending: Ending) -> list[tuple[Operation, NoriError]]:
        """Records a failed stream. If that refuses the client, dequeues all operations and returns their errors."""
        self._open.discard(address)
        self._untried.discard(address)
        self._endings[address] = ending
        refusal = None if self._untried else self._refusal()
        if refusal is None:
            return []
        self._is_refused = True
        self._untried.update(self._addresses)
        refused = [operation for operation in self._queue if not operation.finished]
        self._queue.clear()
        for operation in refused:
            operation.refused = True
        return [(operation, error(refusal.code, refusal.message)) for operation in refused]

    def _refusal(self) -> Optional[NoriError]:
        """The error for the caller if no stream is open and waiting cannot help."""
        if self._open:
            return None
        for address, ending in self._endings.items():
            if ending.refusal == "UNAUTHENTICATED":
                return error("UNAUTHENTICATED", f"{address}: {ending.reason}")
        if sum(ending.refusal is not None for ending in self._endings.values()) == len(self._addresses):
            return error("UNAVAILABLE", f"TLS failed: {self._reasons()}")
        return None

    def _reasons(self) -> str:
        return "; ".join(f"{address}: {ending.reason}" for address, ending in self._endings.items())

    def _timed_out(self, operation: Operation) -> NoriError:
        failure = timed_out(operation, self._reasons())
        return (self._refusal() if operation.address is None else None) or failure

    def _unreachable(self) -> NoriError:
        if (refusal := self._refusal()) is not None:
            return refusal
        reasons = self._reasons() or f"no response from {', '.join(self._addresses)}"
        message = (
            f"No endpoint is reachable ({reasons}). Check that endpoints use the client port, {PORT} by default. "
            "To wait longer for nodes that are starting, set connect_timeout"
        )
        return error("UNAVAILABLE", message)


class Pages:
    """The cursor of a scan."""

    def __init__(self, core: Core, request: Any, limit: Optional[int], timeout: Optional[Seconds]) -> None:
        if limit is not None and (not isinstance(limit, int) or limit < 0):
            raise error("INVALID_ARGUMENT", f"limit is {limit!r}; it must be a non-negative integer")
        self._core = core
        self._request = request
        self._left = limit
        self._timeout = timeout

    def after(self, page: Optional[Page]) -> Optional[Operation]:
        """Returns the operation that reads the page after ``page``, or ``None`` at the end of the scan."""
        if page is not None:
            if not page.next_token:
                return None
            self._request.token = page.next_token
            if self._left is not None:
                self._left -= len(page)
        if self._left == 0:
            return None
        self._request.limit = SCAN_PAGE if self._left is None else min(int(self._left), SCAN_PAGE)
        return self._core._operation((Scan(self._request),), self._timeout)


def check_keys(keys: Iterable[Bytes]) -> Iterable[Bytes]:
    """Rejects a single key, which would otherwise be iterated character by character."""
    if isinstance(keys, (str, bytes, bytearray, memoryview)):
        raise TypeError("get_many takes a list of keys; use get for a single key")
    return keys


def check_batch(operations: Iterable[Union[Put, Delete]], atomic: bool) -> list[Union[Put, Delete]]:
    """Checks that all operations are writes, and that an atomic batch fits in one request."""
    rows = list(operations)
    for row in rows:
        if not isinstance(row, (Put, Delete)):
            raise TypeError(f"batch takes norikv.Put and norikv.Delete, not {type(row).__name__}")
    size = sum(row.size + ROW_OVERHEAD for row in rows)
    if atomic and (len(rows) > BATCH_ROWS_MAX or size > BATCH_BYTES_MAX):
        message = (
            f"The batch has {len(rows)} operations and {size} bytes; "
            f"the limits for an atomic batch are {BATCH_ROWS_MAX} and {BATCH_BYTES_MAX}"
        )
        raise error("INVALID_ARGUMENT", message)
    return rows


def check_results(results: Iterable[Any]) -> list[Any]:
    """Returns the results of independent operations. If any failed, raises an error that carries all results."""
    every = list(results)
    failed = [result for result in every if isinstance(result, NoriError)]
    if failed:
        first = failed[0]
        message = f"{len(failed)} of {len(every)} operations failed; the first: {first.message}"
        combined = error(first.code, message, current=first.current, retry_after=first.retry_after)
        combined.results = every
        raise combined
    return every
