"""The logic of the methods that take several operations or calls, for both clients."""

import contextlib
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from ._arguments import (
    BATCH_BYTES_MAX,
    OMITTED,
    to_expires_at,
    to_json,
    to_keep_ttl,
    to_key,
    to_limit,
    to_ms,
    to_txn_level,
)
from ._clock import monotonic
from ._errors import ConditionError, NoriError, copy_error, error
from ._operations import Scope, jittered
from ._own_client import RunningFunction
from ._plans import Plan, send
from ._reruns import Reruns
from ._rows import Delete, Get, Put, Row, Scan, ScanPage
from ._types import (
    DELETE,
    INTEGER_MAX,
    KEEP,
    Bytes,
    CurrentConsistency,
    Entry,
    KeyEntry,
    Page,
    Seconds,
    UnixTime,
    decode_json,
)

SCAN_PAGE = 1000
KEYS_PAGE = 10_000
_CURSOR_LENGTH_MAX = 4096
BATCH_ROWS_MAX = 4096
ROW_OVERHEAD = 64
"""An upper bound on the encoded size of a row, excluding key and value."""

_NOT_APPLIED = "The update was not applied"
_UPDATE_DELAY_MIN = 0.01
_UPDATE_DELAY_MAX = 0.25


class Pages:
    """The cursor of a scan. Each page has its own deadline, and the trace that was active when the scan began."""

    def __init__(self, request: Any, limit: int | None, scope: Scope) -> None:
        if limit is not None and (not isinstance(limit, int) or limit < 0):
            raise error("INVALID_ARGUMENT", f"limit is {limit!r}; it must be a non-negative integer")
        self._request = request
        self._limit = limit
        self._scope = scope
        self._key_count = 0
        self._has_more = True

    def next(self) -> Plan[ScanPage | None]:
        """Reads the next page. Returns ``None`` at the end of the scan."""
        if not self._has_more:
            return None
        size = KEYS_PAGE if self._request.keys_only else SCAN_PAGE
        if self._request.HasField("cursor"):
            pass  # The limit is that of the whole page, in every request.
        elif self._limit is None:
            # The node chooses the page size of a count.
            self._request.limit = 0 if self._request.count_only else size
        elif self._key_count < self._limit:
            self._request.limit = min(self._limit - self._key_count, size)
        else:
            return None
        page = yield from self._fetch()
        self._key_count += page.response.count + len(page)
        self._request.token, self._has_more = page.response.next_token, bool(page.response.next_token)
        return page

    def entries(self, page: ScanPage) -> Iterable[Entry | KeyEntry]:
        """Passes a page to the application."""
        return page

    def close(self) -> None:
        """Frees what the scan holds on the nodes, without waiting."""

    def count(self) -> Plan[int]:
        self._request.count_only = True
        with contextlib.closing(self):
            while self._has_more:
                yield from self.next()
        return self._key_count

    def page(self, limit: int, cursor: str | None) -> Plan[Page[Entry | KeyEntry]]:
        if to_limit("limit", limit) > KEYS_PAGE:
            raise error("INVALID_ARGUMENT", f"limit is {limit}; a page has at most {KEYS_PAGE} entries")
        self._request.limit, self._request.cursor = limit, _to_cursor(cursor)
        found: list[Entry | KeyEntry] = []
        with contextlib.closing(self):
            while (part := (yield from self.next())) is not None:
                found += part
                last = part.response
        return Page(found[::-1] if last.backward else found, last.cursor or None, last.previous or None)

    def _fetch(self) -> Plan[ScanPage]:
        return send(Scan(self._request), self._scope.renewed())


def _to_cursor(cursor: str | None) -> bytes:
    """A cursor may come from anyone. The node decodes it."""
    if cursor is not None and not isinstance(cursor, str):
        raise TypeError(f"cursor must be the string from another page, not {type(cursor).__name__}")
    if len(cursor or "") > _CURSOR_LENGTH_MAX:
        message = "The cursor is not from a page with this prefix and direction. Omit it for the first page"
        raise error("INVALID_ARGUMENT", message)
    return (cursor or "").encode(errors="replace")


class Update:
    """The steps of a read-modify-write loop. The client calls the function between ``read`` and ``write``."""

    def __init__(
        self,
        client: object,
        key: Bytes,
        function: Callable[..., object],
        ttl: Seconds | None,
        expires_at: UnixTime | None,
        keep_ttl: bool,
        max_attempts: int | None,
        consistency: CurrentConsistency,
        scope: Scope,
        is_json: bool = False,
    ) -> None:
        if not callable(function):
            raise TypeError(f"update takes a function from the entry to the new value, not {type(function).__name__}")
        self._key = to_key(key)
        self._ttl = None if ttl is OMITTED else ttl
        to_ms("ttl", self._ttl, INTEGER_MAX)
        has_default = ttl is OMITTED and expires_at is None
        self._keep_ttl = has_default if keep_ttl in (OMITTED, None) else to_keep_ttl(keep_ttl, self._ttl)
        to_expires_at(expires_at, self._ttl, self._keep_ttl)
        self._expires_at = expires_at
        to_txn_level(consistency)
        self._consistency = consistency
        self._scope = scope
        self._is_json = is_json
        self.entry: Entry | None = None
        """The entry that was last read or written."""
        self._client = client
        self._reruns = Reruns(max_attempts, _NOT_APPLIED)

    def function(self) -> RunningFunction:
        return RunningFunction(self._client, "update", "Return the new value, or use transact and its tx")

    def read(self) -> Plan[Any]:
        """Returns the argument of the function."""
        self.entry = yield from send(Get(self._key, self._consistency, None), self._scope)
        return decode_json(self._key, self.entry.value) if self.entry and self._is_json else self.entry

    def write(self, value: Any) -> Plan[bool]:
        """Stores the result of the function. Returns ``False`` if the key has changed since ``read``."""
        if value is None:
            advice = "return the new value, norikv.KEEP or norikv.DELETE"
            raise error(
                "INVALID_ARGUMENT",
                f"The function passed to update returned None; {advice}. {_NOT_APPLIED}",
                key=self._key,
            )
        version = OMITTED if self.entry is None else self.entry.version
        if value is KEEP or (value is DELETE and self.entry is None):
            return True
        try:
            if value is DELETE:
                yield from send(Delete(self._key, if_version=version), self._scope)
                self.entry = None
            else:
                value = to_json(self._key, value) if self._is_json else value
                put = Put(
                    self._key,
                    value,
                    ttl=self._ttl,
                    expires_at=self._expires_at,
                    keep_ttl=self._keep_ttl and self.entry is not None,
                    if_absent=self.entry is None,
                    if_version=version,
                )
                self.entry = Entry(self._key, put.value, (yield from send(put, self._scope)))
            return True
        except ConditionError:
            pass
        self._reruns.count_conflict(error("CONFLICT", "Another write has changed the key", key=self._key))
        yield self._backoff()
        return False

    def _backoff(self) -> float:
        """Returns the seconds to wait after a conflict."""
        delay = jittered(_UPDATE_DELAY_MIN, _UPDATE_DELAY_MAX, self._reruns.conflicts)
        if monotonic() + delay < self._scope.deadline:
            return delay
        message = (
            f"update could not finish within {self._scope.timeout:g} s: other writes changed the key "
            f"{self._reruns.conflicts} times. {_NOT_APPLIED}"
        )
        raise error("DEADLINE_EXCEEDED", message, key=self._key)


def check_keys(keys: Iterable[Bytes]) -> Iterable[Bytes]:
    """Rejects a single key, which would otherwise be iterated character by character."""
    if isinstance(keys, (str, bytes, bytearray, memoryview)):
        raise TypeError("get_many takes a list of keys; use get for a single key")
    return keys


def check_batch(operations: Iterable[Put | Delete]) -> list[Put | Delete]:
    rows = list(operations)
    for row in rows:
        if not isinstance(row, (Put, Delete)):
            raise TypeError(f"batch takes norikv.Put, PutJson and Delete, not {type(row).__name__}")
    return rows


def check_atomic(rows: Sequence[Row]) -> None:
    """Checks that an atomic batch fits in one request."""
    size = sum(row.size + ROW_OVERHEAD for row in rows)
    if len(rows) > BATCH_ROWS_MAX or size > BATCH_BYTES_MAX:
        message = (
            f"The batch has {len(rows)} operations and {size} bytes; "
            f"the limits for an atomic batch are {BATCH_ROWS_MAX} and {BATCH_BYTES_MAX}"
        )
        raise error("INVALID_ARGUMENT", message)


def check_results(results: Iterable[Any]) -> list[Any]:
    """Returns the results of independent operations. If any failed, raises an error that carries all results."""
    every = list(results)
    failed = [result for result in every if isinstance(result, NoriError)]
    if failed:
        combined = copy_error(failed[0], f"{len(failed)} of {len(every)} operations failed; the first: ")
        combined.results = every
        raise combined
    return every
