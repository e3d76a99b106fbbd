"""Gives a client's ``scan``, ``count`` and ``get_many`` one instant. clients/views.md has the rules."""

import contextlib
from collections.abc import Iterator
from typing import Any

from ._arguments import STALE, to_flag
from ._clock import monotonic
from ._core import Core
from ._errors import NoriError, copy_error, error
from ._operations import Scope
from ._plans import Plan, send
from ._requests import Pages
from ._rows import Scan, ScanPage
from ._snapshots import SnapshotView, adopt_snapshot
from ._types import Entry, KeyEntry, Seconds
from ._views import KEEP_VIEW, LAST_KEYS, ViewTxn, read_in_parts

_RESTARTS_MAX = 8
_FIRST_TIMEOUT_SHARE = 1 / 4
"""The share of its timeout after which a request gives up on the first snapshot."""
_UNRESPONSIVE = ("UNAVAILABLE", "DEADLINE_EXCEEDED")


class _Restarts:
    """Decides when a read that has delivered nothing starts again in a new snapshot.

    A snapshot is lost with the node that holds it, but a client cannot tell a stopped node from a slow one. Retrying
    until the deadline would leave no time for a new snapshot. So requests get only a part of their timeout, until one
    has exceeded that. Later ones get all of it, so that a slow cluster still completes the read.
    """

    def __init__(self) -> None:
        self._count = 0
        self._has_timed_out = False

    def limit(self, scope: Scope) -> Scope:
        """Returns the scope of a request in an open snapshot."""
        if self._has_timed_out:
            return scope
        timeout = (scope.deadline - monotonic()) * _FIRST_TIMEOUT_SHARE
        return scope._replace(timeout=timeout).renewed()

    def allows(self, failure: NoriError, was_open: bool) -> bool:
        """``was_open`` is false for the request that opens the snapshot, which had its whole timeout."""
        if failure.code == "COMPACTED":
            self._count += 1
            return self._count <= _RESTARTS_MAX
        if not was_open or self._has_timed_out or failure.code not in _UNRESPONSIVE:
            return False
        self._has_timed_out = True
        return True


class _InstantPages(Pages):
    """The first page opens a snapshot, which the node keeps only if a further page is needed.

    If the snapshot is lost before any entry was delivered, the scan starts again. Afterwards it fails, because the
    remaining entries would be from another instant.
    """

    def __init__(self, client: Core, request: Any, limit: int | None, scope: Scope) -> None:
        super().__init__(request, limit, scope)
        self._client = client
        self._view: SnapshotView | None = None
        self._restarts = _Restarts()
        self._last_key: bytes | None = None

    def _fetch(self) -> Plan[ScanPage]:
        while True:
            was_open = bool(self._request.token)
            try:
                page = yield from (self._continue() if was_open else self._open())
                break
            except NoriError as failure:
                self.close()
                if self._last_key is not None or not self._restarts.allows(failure, was_open):
                    if failure.code == "COMPACTED" or (was_open and failure.code in _UNRESPONSIVE):
                        raise self._lost(failure) from None
                    raise
            self._request.token, self._key_count = b"", 0
        if not page.response.next_token:
            self.close()
        if page:
            self._last_key = page[-1].key
        return page

    def _open(self) -> Plan[ScanPage]:
        request = self._request
        request.view, request.open_snapshot, request.limit_is_total = b"", True, request.limit == self._limit
        page = yield from super()._fetch()
        request.open_snapshot = request.limit_is_total = False
        view = page.response.view
        self._view = adopt_snapshot(self._client, self._scope, request.prefix, view) if view else None
        return page

    def _continue(self) -> Plan[ScanPage]:
        if self._view is None:
            raise error("INTERNAL", "The node has opened no snapshot")
        self._request.view, scope = self._view.token(), self._scope.renewed()
        return send(Scan(self._request), self._restarts.limit(scope) if self._last_key is None else scope)

    def _lost(self, failure: NoriError) -> NoriError:
        what = "The read lost its snapshot, also after starting again. Read current data"
        if self._last_key is not None:
            what = "The scan lost its snapshot. Scan again, or read current data after the error's last_key"
        lost = copy_error(failure, f"{what} with snapshot=False. Cause: ")
        lost.last_key = self._last_key
        return lost

    def entries(self, page: ScanPage) -> Iterator[Entry | KeyEntry]:
        return iter(page) if self._view is None else self._view.renewing(id(self), page)

    def close(self) -> None:
        if self._view is not None:
            self._view.close_soon()


def shows_one_instant(snapshot: bool | None, consistency: int) -> bool:
    if snapshot is None:
        return consistency != STALE
    if to_flag("snapshot", snapshot) and consistency == STALE:
        raise error("INVALID_ARGUMENT", "A snapshot is never stale; omit consistency")
    return snapshot


def client_pages(
    client: Core, request: Any, limit: int | None, timeout: Seconds | None, snapshot: bool | None
) -> Pages:
    """Returns the pages of a client's scan or count."""
    if shows_one_instant(snapshot, request.consistency):
        return _InstantPages(client, request, limit, client._scope(timeout))
    return Pages(request, limit, client._scope(timeout))


def get_at_one_instant(client: Core, keys: list[bytes], level: int, scope: Scope) -> Plan[list[Entry | None]]:
    """If one response does not hold all values, the node opens a snapshot, and closes it with the last."""
    restarts, view = _Restarts(), b""

    def read(part: list[bytes], is_last: bool) -> Plan[Any]:
        nonlocal view
        row = ViewTxn(reads=part, view=view, consistency=level, get_many=LAST_KEYS if is_last else KEEP_VIEW)
        response = yield from send(row, restarts.limit(scope) if view else scope)
        view = view or response.view
        return response

    while True:
        try:
            return (yield from read_in_parts(keys, read))
        except BaseException as failure:
            if view:
                with contextlib.suppress(NoriError):
                    adopt_snapshot(client, scope, b"", view).close_soon()
            if not (
                isinstance(failure, NoriError) and monotonic() < scope.deadline and restarts.allows(failure, bool(view))
            ):
                raise
            view = b""
