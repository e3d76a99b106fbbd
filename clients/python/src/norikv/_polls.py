"""Decides which lock waiters of a client poll, so that their polls cannot crowd out its renewals."""

import bisect
from collections.abc import Callable, Iterator

from ._foreign_errors import contextmanager
from ._scheduler import Task

_OPEN_MAX = 512
_BYTES_MAX = 1024 * 1024
_POLLERS_PER_KEY = 2


class Polls:
    """The queued waiters and open polls of one client. Only the scheduler's thread may use it."""

    def __init__(self) -> None:
        self._queues: dict[bytes, list[tuple[int, int, Task]]] = {}
        self._open = self._bytes = 0

    @contextmanager
    def queued(self, key: bytes, ticket: int, waiter: Task) -> Iterator[Callable[[], bool]]:
        """Yields a function that says whether the waiter has to poll. The waiter is woken when that becomes true."""
        queue, place = self._queues.setdefault(key, []), (ticket, id(waiter), waiter)
        bisect.insort(queue, place)
        try:
            yield lambda: place in queue[:_POLLERS_PER_KEY]
        finally:
            del queue[bisect.bisect_left(queue, place)]
            for _, _, other in queue[:_POLLERS_PER_KEY]:
                other.wake()
            if not queue:
                del self._queues[key]

    @contextmanager
    def reserve(self, size: int) -> Iterator[bool]:
        """Yields whether there is room for a poll that the leader may hold."""
        if self._open and (self._open >= _OPEN_MAX or self._bytes + size > _BYTES_MAX):
            yield False
            return
        self._open, self._bytes = self._open + 1, self._bytes + size
        try:
            yield True
        finally:
            self._open, self._bytes = self._open - 1, self._bytes - size
