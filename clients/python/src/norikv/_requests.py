"""The logic of the methods that take several operations or calls, for both clients."""

import time
from collections.abc import Callable, Iterable
from typing import Any, Optional, Union

from ._arguments import BATCH_BYTES_MAX, to_flag, to_keep_ttl, to_key, to_ms
from ._errors import ConditionError, NoriError, copy_error, error
from ._operations import Call, Scope, jittered
from ._rows import Delete, Get, Page, Put, Row, Scan
from ._transactions import to_row
from ._types import INTEGER_MAX, Bytes, Entry, Seconds

SCAN_PAGE = 1000
KEYS_PAGE = 10_000
DELETE_PAGE = 256
"""Also a batch of deletes. A Raft group keeps 1,024 outcomes per client for retries, and other callers need some."""
BATCH_ROWS_MAX = 4096
ROW_OVERHEAD = 64
"""An upper bound on the encoded size of a row, excluding key and value."""

_UPDATE_DELAY_MIN = 0.01
_UPDATE_DELAY_MAX = 0.25


class Pages:
    """The cursor of a scan. Each page has its own deadline, and the trace that was active when the scan began."""

    def __init__(self, request: Any, limit: Optional[int], scope: Scope) -> None:
        if limit is not None and (not isinstance(limit, int) or limit < 0):
            raise error("INVALID_ARGUMENT", f"limit is {limit!r}; it must be a non-negative integer")
        self._request = request
        self._limit = limit
        self._scope = scope
        self.key_count = 0
        """Of the pages that were passed to :meth:`after`."""

    def after(self, page: Optional[Page]) -> Optional[Call]:
        """Returns the call that reads the page after ``page``, or ``None`` at the end of the scan."""
        if page is not None:
            self.key_count += page.key_count
            if not page.next_token:
                return None
            self._request.token = page.next_token
        size = DELETE_PAGE if self._request.for_delete else KEYS_PAGE if self._request.keys_only else SCAN_PAGE
        if self._limit is None:
            # The node chooses the page size of a count.
            self._request.limit = 0 if self._request.count_only else size
        elif self.key_count < self._limit:
            self._request.limit = min(self._limit - self.key_count, size)
        else:
            return None
        return Call((Scan(self._request),), self._scope.renewed())


class Update:
    """The steps of a read-modify-write loop. The client runs the calls and the function, and sleeps."""

    def __init__(
        self, key: Bytes, function: Callable[..., object], ttl: Optional[Seconds], keep_ttl: bool, scope: Scope
    ) -> None:
        if not callable(function):
            raise TypeError(f"update takes a function from the entry to the new value, not {type(function).__name__}")
        to_ms("ttl", ttl, INTEGER_MAX)
        self._key = to_key(key)
        self._ttl = ttl
        self._keep_ttl = to_keep_ttl(keep_ttl, ttl)
        self._scope = scope
        self._value = b""
        self._conflicts = 0

    def read(self) -> Call:
        return Call((Get(self._key, "lease", None),), self._scope)

    def write(self, entry: Optional[Entry], value: Optional[Bytes]) -> Call:
        """Returns the call that stores ``value`` if the key is still as in ``entry``."""
        if value is None:
            message = "The function passed to update returned None; return the new value. Nothing was written"
            raise error("INVALID_ARGUMENT", message)
        version = None if entry is None else entry.version
        put = Put(self._key, value, ttl=self._ttl, keep_ttl=self._keep_ttl, if_absent=entry is None, if_version=version)
        self._value = put.value
        return Call((to_row(put),), self._scope)

    def stored(self, write: Call) -> Optional[Entry]:
        """Returns the entry that ``write`` has stored, or ``None`` after a conflict. Raises any other error."""
        try:
            return Entry(self._key, self._value, write.result())
        except ConditionError:
            self._conflicts += 1
            return None

    def backoff(self) -> float:
        """Returns the seconds to wait after a conflict."""
        delay = jittered(_UPDATE_DELAY_MIN, _UPDATE_DELAY_MAX, self._conflicts)
        if time.monotonic() + delay < self._scope.deadline:
            return delay
        message = (
            f"update could not finish within {self._scope.timeout:g} s: other writers changed the key "
            f"{self._conflicts} times. The update was not applied"
        )
        raise error("DEADLINE_EXCEEDED", message)


def check_keys(keys: Iterable[Bytes]) -> Iterable[Bytes]:
    """Rejects a single key, which would otherwise be iterated character by character."""
    if isinstance(keys, (str, bytes, bytearray, memoryview)):
        raise TypeError("get_many takes a list of keys; use get for a single key")
    return keys


def check_batch(operations: Iterable[Union[Put, Delete]], atomic: bool) -> list[Row]:
    """Checks that all operations are writes, and that an atomic batch fits in one request."""
    rows, atomic = list(operations), to_flag("atomic", atomic)
    for row in rows:
        if not isinstance(row, (Put, Delete)):
            raise TypeError(f"batch takes norikv.Put and norikv.Delete, not {type(row).__name__}")
        if atomic and isinstance(row, Put) and row.keep_ttl:
            raise error("INVALID_ARGUMENT", "An atomic batch does not support keep_ttl; use txn, or atomic=False")
    size = sum(row.size + ROW_OVERHEAD for row in rows)
    if atomic and (len(rows) > BATCH_ROWS_MAX or size > BATCH_BYTES_MAX):
        message = (
            f"The batch has {len(rows)} operations and {size} bytes; "
            f"the limits for an atomic batch are {BATCH_ROWS_MAX} and {BATCH_BYTES_MAX}"
        )
        raise error("INVALID_ARGUMENT", message)
    return [to_row(row) if isinstance(row, Put) else row for row in rows]


def check_results(results: Iterable[Any]) -> list[Any]:
    """Returns the results of independent operations. If any failed, raises an error that carries all results."""
    every = list(results)
    failed = [result for result in every if isinstance(result, NoriError)]
    if failed:
        combined = copy_error(failed[0], f"{len(failed)} of {len(every)} operations failed; the first: ")
        combined.results = every
        raise combined
    return every
