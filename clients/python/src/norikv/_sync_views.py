# Generated from _aio_views.py and blocking/_sync_views.py by `sh tasks.sh generate`. DO NOT EDIT.
"""The snapshots and transactions of the blocking client."""

from collections.abc import Callable, Iterable, Iterator
from typing import Any, Literal, Protocol, overload

from ._arguments import OMITTED, to_flag, to_key
from ._plans import Plan
from ._public import public
from ._requests import Pages, check_keys
from ._rows import scan_request
from ._snapshots import SnapshotView
from ._transact import Run, Transact
from ._tx_writes import TxWrites
from ._types import Bytes, Entry, KeyEntry, Page, Seconds, decode_json
from ._views import View


class _Client(Protocol):
    def _drive[Result](self, plan: Plan[Result]) -> Result: ...

    def _scan(self, pages: Pages) -> Iterator[Entry | KeyEntry]: ...


class _Reader:
    def __init__(self, client: _Client, view: View) -> None:
        self._client = client
        self._view = view

    def get(self, key: Bytes, *, timeout: Seconds | None = None) -> Entry | None:
        """Reads a key. Returns ``None`` if it does not exist."""
        (entry,) = self.get_many([key], timeout=timeout)
        return entry

    def get_json(self, key: Bytes, default: Any = None, *, timeout: Seconds | None = None) -> Any:
        """Reads and parses a JSON value. Returns ``default`` if the key does not exist."""
        entry = self.get(key, timeout=timeout)
        return default if entry is None else decode_json(entry.key, entry.value)

    def get_many(self, keys: Iterable[Bytes], *, timeout: Seconds | None = None) -> list[Entry | None]:
        """Reads many keys, and returns their entries in the order of ``keys``."""
        return self._client._drive(self._view.get([to_key(key) for key in check_keys(keys)], timeout))

    @overload
    def scan(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int | None = ...,
        reverse: bool = ...,
        keys_only: Literal[False] = ...,
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> Iterator[Entry]: ...

    @overload
    def scan(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int | None = ...,
        reverse: bool = ...,
        keys_only: Literal[True],
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> Iterator[KeyEntry]: ...

    @overload
    def scan(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int | None = ...,
        reverse: bool = ...,
        keys_only: bool,
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> Iterator[Entry | KeyEntry]: ...

    def scan(
        self,
        *,
        prefix: Bytes = OMITTED,
        start: Bytes | None = OMITTED,
        start_after: Bytes | None = OMITTED,
        end: Bytes | None = OMITTED,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        with_expiry: bool = False,
        timeout: Seconds | None = None,
    ) -> Iterator[Entry | KeyEntry]:
        """Iterates over keys in byte order, like the client's ``scan``."""
        request = scan_request(prefix, start, start_after, end, reverse, keys_only, with_expiry)
        return self._client._scan(self._view.pages(request, limit, timeout))

    @overload
    def page(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int = ...,
        cursor: str | None = ...,
        reverse: bool = ...,
        keys_only: Literal[False] = ...,
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> Page[Entry]: ...

    @overload
    def page(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int = ...,
        cursor: str | None = ...,
        reverse: bool = ...,
        keys_only: Literal[True],
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> Page[KeyEntry]: ...

    @overload
    def page(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int = ...,
        cursor: str | None = ...,
        reverse: bool = ...,
        keys_only: bool,
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> Page[Entry | KeyEntry]: ...

    def page(
        self,
        *,
        prefix: Bytes = OMITTED,
        start: Bytes | None = OMITTED,
        start_after: Bytes | None = OMITTED,
        end: Bytes | None = OMITTED,
        limit: int = 100,
        cursor: str | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        with_expiry: bool = False,
        timeout: Seconds | None = None,
    ) -> Page[Any]:
        """Returns entries and cursors, like the client's ``page``."""
        request = scan_request(prefix, start, start_after, end, reverse, keys_only, with_expiry)
        return self._client._drive(self._view.pages(request, None, timeout).page(limit, cursor))

    def count(
        self,
        *,
        prefix: Bytes = OMITTED,
        start: Bytes | None = OMITTED,
        start_after: Bytes | None = OMITTED,
        end: Bytes | None = OMITTED,
        timeout: Seconds | None = None,
    ) -> int:
        """Counts the keys that :meth:`scan` would return."""
        request = scan_request(prefix, start, start_after, end)
        return self._client._drive(self._view.pages(request, None, timeout).count())


@public
class Snapshot(_Reader):
    """All keys at one instant. It ends when it is closed or dropped, or a minute after its last read.

    Reads raise :class:`CompactedError` if the cluster has ended or lost it.
    """

    _view: SnapshotView

    def close(self) -> None:
        """Lets the nodes free the snapshot's space. It is idempotent, and never fails."""
        self._client._drive(self._view.close())

    def __enter__(self) -> Snapshot:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


@public
class Transaction(_Reader, TxWrites[None]):
    """The argument of a ``transact`` function. Writes are buffered until the function returns.

    Reads see the puts and deletes that were made before they began. They take no ``timeout`` of their own.
    """

    _view: Run
    _buffered = None
    _touched = True  # type: ignore[assignment]

    def get(self, key: Bytes, *, with_expiry: bool = False, timeout: Seconds | None = None) -> Entry | None:
        """Reads a key. Only with ``with_expiry`` does the entry have ``expires_at``; a touch is then a conflict too."""
        if to_flag("with_expiry", with_expiry):
            return self._client._drive(self._view.get_with_expiry(to_key(key), timeout))
        return super().get(key, timeout=timeout)


def call_function(function: Callable[[Transaction], Any], client: _Client, transact: Transact, run: Run) -> Any:
    with run.function.entered():
        result = function(Transaction(client, run))
        run.end()
        run.check_finished(result)
    return result
