"""The watches on a lock's key: a holder's, and that of a waiter in a cluster without lock queues."""

import contextlib
import math
from collections.abc import Callable, Generator
from typing import Any, Optional

from ._changes import watch_request
from ._engine import Engine
from ._errors import NoriError
from ._feed import Feed
from ._scheduler import Steps
from ._types import Entry, Version

_GET_INTERVAL_MIN = 0.1
_PROGRESS_INTERVAL = 1.0
_HOLDER_DELAY = 0.25
"""A lock that is released sooner needs no watch."""
_RESTART_DELAY_MAX = 10.0
_EXPIRIES_RETRY = 30.0


class KeyWatch:
    """Has at most one feed at a time. A lock is safe without it, so its errors only cause it to be replaced."""

    def __init__(self, engine: Engine, key: bytes, ttl: float, timeout: float, wake: Callable[[], None]) -> None:
        self._engine = engine
        self._clock = engine.scheduler.clock
        self._key = key
        self._ttl = ttl
        self._timeout = timeout
        self._wake = wake
        self._feed: Optional[Feed] = None

    def close(self) -> None:
        if self._feed is not None:
            self._feed.close()
            self._feed = None

    def _open(self, **options: Any) -> Feed:
        self.close()
        request = watch_request(self._key, progress_interval=_PROGRESS_INTERVAL, **options)
        self._feed = Feed(self._engine.scheduler, self._engine.watch_streams, request, self._timeout)
        self._feed.listeners.add(self._wake)
        self._engine.scheduler.add(self._feed)
        return self._feed

    def until_lost(self, token: Version) -> Steps:
        """Returns when the key no longer has the holder's version."""
        start_at, expiries = self._clock() + _HOLDER_DELAY, True
        while True:
            while self._clock() < start_at:
                yield start_at
            feed, has_key = self._open(initial=True, expiries=expiries), False
            end_at = math.inf if expiries else self._clock() + _EXPIRIES_RETRY
            try:
                while self._clock() < end_at:
                    for batch in iter(feed.take, None):
                        has_key &= not batch.reset
                        for change in batch.changes:
                            if change.version > token or (change.version == token and change.kind == "expire"):
                                return
                            has_key |= change.version == token
                        if batch.cursor is not None and not has_key:
                            return
                    yield end_at
                expiries = True
            except NoriError as failure:
                expiries = not (expiries and failure.code == "UNIMPLEMENTED")
                if expiries:
                    start_at = self._clock() + min(self._ttl / 3, _RESTART_DELAY_MAX)

    def until_released(
        self, held: Optional[Version], get: Callable[[], Generator[float, None, Optional[Entry]]]
    ) -> Steps:
        """Returns when the key may no longer have the version ``held``."""
        clock, wall_clock = self._clock, self._engine.scheduler.wall_clock
        while True:
            feed = self._open() if self._feed is None or self._feed.is_ended else self._feed
            # A deletion before the watch's first batch causes no change, so that batch calls for another get.
            has_started = feed.has_started
            if (entry := (yield from get())) is None or entry.version != held:
                return
            # The expiry is in cluster time, from which the local clock may differ.
            left = self._ttl if entry.expires_at is None else min(self._ttl, entry.expires_at - wall_clock())
            earliest = clock() + _GET_INTERVAL_MIN
            due = max(earliest, clock() + left)
            while clock() < due:
                with contextlib.suppress(NoriError):
                    for batch in iter(feed.take, None):
                        for change in batch.changes:
                            if change.kind == "delete":
                                return
                            if change.expires_at is not None:
                                due = min(due, max(earliest, clock() + change.expires_at - wall_clock()))
                if feed.is_ended or feed.has_started != has_started:
                    due = earliest
                yield due
