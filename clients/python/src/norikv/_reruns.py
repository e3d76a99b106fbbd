"""Decides whether ``transact`` or an update may run its function again. clients/views.md has the rules."""

from ._arguments import to_limit
from ._clock import monotonic
from ._errors import NoriError, error

_CONFLICT_NAMED = 2.0
"""For so long after a conflict, the first runs of a client's calls name it."""


class LatestConflict:
    """The key or range on which any ``transact`` call of a client has last conflicted."""

    def __init__(self) -> None:
        self._hint, self._at = b"", 0.0

    def get(self) -> bytes:
        return self._hint if monotonic() - self._at < _CONFLICT_NAMED else b""

    def set(self, hint: bytes) -> None:
        self._hint, self._at = hint, monotonic()


class Reruns:
    """Counts the conflicts of one call."""

    def __init__(self, max_attempts: int | None, outcome: str) -> None:
        self.conflicts = 0
        self._max_attempts = None if max_attempts is None else to_limit("max_attempts", max_attempts)
        self._outcome = outcome

    def count_conflict(self, conflict: NoriError) -> None:
        """Raises if the call must end."""
        self.conflicts += 1
        if self.conflicts == self._max_attempts:
            message = f"{conflict.message}, and max_attempts is {self.conflicts}. {self._outcome}"
            raise error("CONFLICT", message, key=conflict.key)
