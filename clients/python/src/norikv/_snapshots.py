"""Opens, renews and closes the snapshots of both clients."""

import contextlib
import math
import sys
from collections.abc import Generator, Iterator
from operator import length_hint
from typing import Any

from ._clock import monotonic
from ._core import Core
from ._engine import Engine
from ._errors import NoriError, closed_error, copy_error, error
from ._operations import Call, Scope
from ._plans import Plan, Until, send
from ._process import this_process
from ._requests import Pages
from ._rows import ScanPage
from ._scheduler import Steps, Task
from ._types import Entry, KeyEntry, Seconds
from ._views import KEEP_VIEW, ViewTxn, opened_view, read_in_parts

_RENEW_INTERVAL = 15.0
_IDLE_RENEWALS_MAX = 86_400 / _RENEW_INTERVAL
"""A scan whose consumer takes no entry for a day counts as abandoned, even if its iterator is still referenced."""
_CLOSE_TIMEOUT = 1.0
"""A snapshot that cannot be closed ends by itself, so nobody waits long for that."""


class _Lifetime(Task):
    """Sends the requests that open, renew and close one snapshot.

    Callers only set a flag to close it. So a finalizer or a cancelled task can do that, even before the view arrives.
    """

    def __init__(self, engine: Engine, scope: Scope, prefix: bytes, level: int = 0, view: bytes = b"") -> None:
        super().__init__(engine.scheduler)
        self.view = view
        self.prefix = prefix
        """The client refuses a read outside it without a request."""
        self.closed: NoriError | None = None
        """What reads raise from now on."""
        self.scans: dict[int, Iterator[Entry | KeyEntry]] = {}
        """The rest of the page of each unfinished scan, by its ID. A reference would keep a dropped scan alive."""
        self.idle_renewals = 0
        self._engine = engine
        self._level = level
        self._scope = scope

    @property
    def is_inherited(self) -> bool:
        return self._engine.process is not this_process()

    def close(self, reason: NoriError) -> None:
        self.closed = self.closed or reason
        if not self.is_inherited:
            self.wake()

    def shut_down(self) -> None:
        self.close(closed_error())

    def run(self) -> Steps:
        if not self.view:
            fields = {"consistency": self._level, "snapshot_prefix": self.prefix}
            opening = self._send(self._scope.timeout, open_view="VIEW_KIND_SNAPSHOT", **fields)
            self.view = opened_view((yield from opening))
            self.notify()
        due, unread = self.scheduler.clock() + _RENEW_INTERVAL, 0
        while self.closed is None:
            if self.scheduler.clock() >= due:
                due = self.scheduler.clock() + _RENEW_INTERVAL
                before, unread = unread, sum(map(length_hint, self.scans.copy().values()))
                if unread < before:
                    self.idle_renewals = 0
                if self.scans and self.idle_renewals < _IDLE_RENEWALS_MAX:
                    self.idle_renewals += 1
                    # The next read reports a lost snapshot.
                    self._submit(_RENEW_INTERVAL)
            yield due
        with contextlib.suppress(NoriError):
            yield from self._send(_CLOSE_TIMEOUT, close_view=True)

    def _submit(self, timeout: float, **fields: Any) -> Call:
        call = Call((ViewTxn(view=self.view, **fields),), self._scope._replace(timeout=timeout).renewed())
        call.notify = lambda _: self.wake()
        self._engine.dispatcher.submit((call,))
        return call

    def _send(self, timeout: float, **fields: Any) -> Generator[float, None, Any]:
        call = self._submit(timeout, **fields)
        while call.missing:
            yield math.inf
        return call.result()


class SnapshotView:
    """Owns a snapshot. The scheduler refers only to its lifetime, so a dropped snapshot is collected and closed.

    A forked child can read it, but only the parent renews it or closes it on the nodes.
    """

    def __init__(self, client: Core, lifetime: _Lifetime) -> None:
        self._client = client
        self.lifetime = lifetime

    def __del__(self, is_finalizing: Any = sys.is_finalizing) -> None:
        if not is_finalizing():
            self.close_soon()

    def token(self) -> bytes:
        """Returns the view for a request. Raises if the snapshot is closed."""
        if self.lifetime.closed is not None:
            raise copy_error(self.lifetime.closed)
        return self.lifetime.view

    def get(self, keys: list[bytes], timeout: Seconds | None) -> Plan[list[Entry | None]]:
        view, scope = self.token(), self._client._scope(timeout)
        if not all(key.startswith(self.lifetime.prefix) for key in keys):
            advice = "To read it, open a snapshot with a shorter prefix, or none"
            raise error("INVALID_ARGUMENT", f"A key is outside the snapshot's prefix. {advice}")
        return (
            yield from read_in_parts(
                keys, lambda part, _: send(ViewTxn(reads=part, view=view, get_many=KEEP_VIEW), scope)
            )
        )

    def pages(self, request: Any, limit: int | None, timeout: Seconds | None) -> Pages:
        own = self.lifetime.prefix
        if not request.prefix.startswith(own) and not (request.start.startswith(own) and request.end.startswith(own)):
            advice = "Give the scan that prefix, or open a snapshot with a shorter one"
            raise error("INVALID_ARGUMENT", f"The range reaches outside the snapshot's prefix. {advice}")
        return _SnapshotPages(request, limit, self._client._scope(timeout), self)

    def renewing(self, scan: int, page: ScanPage) -> Iterator[Entry | KeyEntry]:
        """Passes a page to the application, and renews the snapshot until the scan with this ID is closed."""
        self.lifetime.scans[scan], self.lifetime.idle_renewals = (entries := iter(page)), 0
        return entries

    def close_soon(self) -> None:
        self.lifetime.close(error("INVALID_ARGUMENT", "The snapshot is closed. Finish its reads before you close it"))

    def close(self) -> Plan[None]:
        self.close_soon()
        if not self.lifetime.is_inherited:
            yield Until(self.lifetime, lambda: self.lifetime.is_ended, monotonic() + _CLOSE_TIMEOUT)


def open_snapshot(client: Core, scope: Scope, prefix: bytes, level: int) -> Plan[SnapshotView]:
    engine = client._ready_engine()
    lifetime = _Lifetime(engine, scope, prefix, level)
    snapshot = SnapshotView(client, lifetime)
    try:
        client._start(lifetime)
        yield Until(lifetime, lambda: bool(lifetime.view) or lifetime.is_ended, scope.renewed().deadline)
        if not lifetime.view:
            raise copy_error(lifetime.failure or engine.dispatcher.timed_out(scope.timeout, "opening a snapshot"))
        return snapshot
    except BaseException:
        snapshot.close_soon()
        raise


def adopt_snapshot(client: Core, scope: Scope, prefix: bytes, view: bytes) -> SnapshotView:
    """Takes over the snapshot that a scan or ``get_many`` has opened."""
    lifetime = _Lifetime(client._ready_engine(), scope, prefix, view=view)
    snapshot = SnapshotView(client, lifetime)
    client._start(lifetime)
    return snapshot


class _SnapshotPages(Pages):
    """A scan in a snapshot that the application has opened."""

    def __init__(self, request: Any, limit: int | None, scope: Scope, view: SnapshotView) -> None:
        super().__init__(request, limit, scope)
        self._view = view

    def _fetch(self) -> Plan[ScanPage]:
        self._request.view = self._view.token()
        return super()._fetch()

    def entries(self, page: ScanPage) -> Iterator[Entry | KeyEntry]:
        return self._view.renewing(id(self), page)

    def close(self) -> None:
        self._view.lifetime.scans.pop(id(self), None)
