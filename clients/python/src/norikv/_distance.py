"""How far away a node is. The README of norikv-protocol has the rule, under "Stale gets"."""

import math
from collections import deque

NEAR = 0.005
"""A node is near if it can respond within this time of the nearest one."""

_SAMPLES = 7
_SAMPLES_MIN = 3
_INTERVAL = 1.0
_LOADED_RISE = 0.002


class Distance:
    """The round trip time of one stream's connection, from its latest health checks. Only stale reads ask for those."""

    def __init__(self) -> None:
        self.fastest = 0.0
        """The fastest of the latest checks. 0 until there are enough."""
        self.median = math.inf
        """The median of those checks. Infinite until there are enough."""
        self.is_loaded = False
        """The current checks may be waiting behind a heavy load, which says nothing about distance."""
        self._samples: deque[float] = deque(maxlen=_SAMPLES)
        self._refreshed_at = -math.inf
        self._checks = 0
        self._is_checking = False

    @property
    def is_known(self) -> bool:
        return len(self._samples) >= _SAMPLES_MIN

    def refresh(self, now: float) -> bool:
        """Asks for one check for each second since the last time. Returns whether there are any."""
        elapsed = now - self._refreshed_at
        if elapsed < _INTERVAL or self._checks:
            return False
        self._refreshed_at, self.is_loaded, self._checks = now, False, int(min(_SAMPLES, elapsed / _INTERVAL))
        return True

    def take_check(self) -> bool:
        """Returns whether to send a check, whose result must go to :meth:`checked`."""
        is_due = self._checks > 0 and not self._is_checking
        self._is_checking |= is_due
        return is_due

    def checked(self, round_trip: float | None) -> bool:
        """Records the end of a check, with ``None`` if the node was not ready. Returns whether another is due."""
        samples, self._is_checking = self._samples, False
        if round_trip is None:
            self._checks = 0
            return False
        samples.append(min(round_trip, samples[-1] + _LOADED_RISE) if self.is_loaded and samples else round_trip)
        if self.is_known:
            self.fastest, self.median = min(samples), sorted(samples)[len(samples) // 2]
        self._checks -= 1
        return self._checks > 0
