"""What both clients are made of: from the arguments of a method to operations, and the queue from which connections take them.

Each node that is named has a connection. Whichever has nothing to send takes what waits, so nodes share the work, and one that is lost or slow
gets none. Every node serves every key.
"""

import os
import re
from collections import deque
from collections.abc import Iterable, Sequence
from typing import Any, Optional, Union

from ._endpoints import PORT, Endpoints, parse_endpoints
from ._errors import NoriError, error
from ._operations import Operation, Writer
from ._rows import Delete, Page, Put, Row, Scan, to_seconds
from ._types import Bytes, Seconds

PIPELINE = "/norikv.v1.Kv/Pipeline"
SCAN_PAGE = 1000
BATCH_ROWS_MAX = 4096
ROW_OVERHEAD = 64
"""What a row takes in a frame besides key and value, at most."""
BATCH_BYTES_MAX = 2 * 1024 * 1024 - 256
RECONNECT_DELAY_MIN = 0.05
RECONNECT_DELAY_MAX = 1.0

CHANNEL_OPTIONS = (
    # Nodes are neighbours: a proxy for the way out does not lead to them.
    ("grpc.enable_http_proxy", 0),
    # An address may be a name with several nodes behind it.
    ("grpc.lb_policy_name", "round_robin"),
    # They would repeat a write as if it had not been sent before.
    ("grpc.enable_retries", 0),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 1000),
    # A node that is frozen is left after 8 seconds. Newer versions of gRPC go by the last of these, older ones by the one before.
    ("grpc.keepalive_time_ms", 5000),
    ("grpc.keepalive_timeout_ms", 3000),
    ("grpc.http2.ping_timeout_ms", 3000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.max_receive_message_length", -1),
)


def reason(details: Optional[str], code: Any) -> str:
    """Why a stream has ended, of what gRPC says."""
    text = re.sub(r"^[A-Z_]+: (ipv[46]:\S+: )?", "", (details or "").rpartition("last error: ")[2])
    return text or f"the stream ended with {code.name}"


class Core:
    """What a client knows and keeps."""

    def __init__(self, endpoints: Endpoints, timeout: Seconds, connect_timeout: Seconds) -> None:
        self._addresses = parse_endpoints(endpoints)
        self._timeout = to_seconds("timeout", timeout)
        self._connect_timeout = to_seconds("connect_timeout", connect_timeout)
        self._process = os.getpid()
        self._writer = Writer()
        self._queue: deque[Operation] = deque()
        self._troubles: dict[str, str] = {}
        """Why nodes cannot be reached."""
        self._closed = False

    def _operation(self, rows: Sequence[Row], timeout: Optional[Seconds], atomic: bool = False) -> Operation:
        if self._closed:
            raise error("CLIENT_CLOSED", "The client is closed")
        if self._process != os.getpid():
            # A child would reuse the parent's client id and sequences, and get the results of the parent's writes.
            # gRPC 1.51 needs GRPC_ENABLE_FORK_SUPPORT=1 for a new client to work in the child.
            raise error("CLIENT_CLOSED", "The client belongs to the parent process: make one after the fork")
        seconds = self._timeout if timeout is None else to_seconds("timeout", timeout)
        return Operation(rows, seconds, self._writer.begin() if rows[0].writes else 0, atomic)

    def _reasons(self) -> str:
        return "; ".join(f"{address}: {trouble}" for address, trouble in self._troubles.copy().items())

    def _unreachable(self) -> NoriError:
        reasons = self._reasons() or f"no answer from {', '.join(self._addresses)}"
        message = (
            f"No node can be reached ({reasons}). Endpoints are the addresses of nodes for clients, port {PORT} by default. "
            "To wait longer for nodes that start, give connect_timeout"
        )
        return error("UNAVAILABLE", message)


class Pages:
    """The pages of a scan: each names the one after it."""

    def __init__(self, core: Core, request: Any, limit: Optional[int], timeout: Optional[Seconds]) -> None:
        if limit is not None and (not isinstance(limit, int) or limit < 0):
            raise error("INVALID_ARGUMENT", f"limit is {limit!r}; it must be a whole number from 0")
        self._core = core
        self._request = request
        self._left = limit
        self._timeout = timeout

    def after(self, page: Optional[Page]) -> Optional[Operation]:
        """The operation that reads the page after this one; ``None``: there is none."""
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
    """Refuses a single key, whose letters would be taken for keys."""
    if isinstance(keys, (str, bytes, bytearray, memoryview)):
        raise TypeError("get_many takes a list of keys; for one there is get")
    return keys


def check_batch(operations: Iterable[Union[Put, Delete]], atomic: bool) -> list[Union[Put, Delete]]:
    """The operations, if all are writes, and fit into one request if they must."""
    rows = list(operations)
    for row in rows:
        if not isinstance(row, (Put, Delete)):
            raise TypeError(f"batch takes norikv.Put and norikv.Delete, not {type(row).__name__}")
    size = sum(row.size + ROW_OVERHEAD for row in rows)
    if atomic and (len(rows) > BATCH_ROWS_MAX or size > BATCH_BYTES_MAX):
        message = f"The batch has {len(rows)} operations and {size} bytes; an atomic one may have {BATCH_ROWS_MAX} and {BATCH_BYTES_MAX}"
        raise error("INVALID_ARGUMENT", message)
    return rows


def check_results(results: Iterable[Any]) -> list[Any]:
    """What became of operations that stand for themselves. If one has failed, all is said in its error."""
    every = list(results)
    failed = [result for result in every if isinstance(result, NoriError)]
    if failed:
        first = failed[0]
        message = f"{len(failed)} of {len(every)} operations failed; the first: {first.message}"
        combined = error(first.code, message, current=first.current, retry_after=first.retry_after)
        combined.results = every
        raise combined
    return every
