"""A holder's watch on the key of its lock."""

import math
from collections.abc import Callable

from ._changes import watch_request
from ._engine import Engine
from ._errors import NoriError
from ._feed import Feed
from ._scheduler import Steps
from ._types import Version

_PROGRESS_INTERVAL = 1.0
_HOLDER_DELAY = 0.25
"""A lock that is released sooner needs no watch."""
_RESTART_DELAY_MAX = 10.0


class KeyWatch:
    """Has at most one feed at a time. A lock is safe without it, so its errors only cause it to be replaced."""

    def __init__(self, engine: Engine, key: bytes, ttl: float, timeout: float, wake: Callable[[], None]) -> None:
        self._engine = engine
        self._clock = engine.scheduler.clock
        self._key = key
        self._ttl = ttl
        self._timeout = timeout
        self._wake = wake
        self._feed: Feed | None = None

    def close(self) -> None:
        if self._feed is not None:
            self._feed.close()
            self._feed = None

    def _open(self) -> Feed:
        self.close()
        request = watch_request(self._key, progress_interval=_PROGRESS_INTERVAL, initial=True)
        self._feed = Feed(self._engine.scheduler, self._engine.watch_streams, request, self._timeout)
        self._feed.listeners.add(self._wake)
        self._engine.scheduler.add(self._feed)
        return self._feed

    def until_lost(self, token: Version) -> Steps:
        """Returns when the key no longer has the holder's version."""
        start_at = self._clock() + _HOLDER_DELAY
        while True:
            while self._clock() < start_at:
                yield start_at
            feed, has_key = self._open(), False
            try:
                while True:
                    for batch in iter(feed.take, None):
                        has_key &= not batch.reset
                        for change in batch.changes:
                            if change.version > token or (change.version == token and change.expired):
                                return
                            has_key |= change.version == token
                        if batch.cursor is not None and not has_key:
                            return
                    yield math.inf
            except NoriError:
                start_at = self._clock() + min(self._ttl / 3, _RESTART_DELAY_MAX)
