"""The watches of both clients. They differ only in how the consumer waits."""

import math
import sys
from typing import Any

from ._changes import WatchBatch
from ._core import Core
from ._errors import error
from ._feed import Feed
from ._options import explained
from ._process import this_process
from ._types import Seconds
from ._waiting import deadline_after, wait, wait_async


class _Consumer:
    """Owns a feed. The scheduler refers only to the feed, so a dropped watch is collected, and then closes it."""

    _feed: Feed | None = None

    def __init__(self, client: Core, request: Any, timeout: Seconds | None) -> None:
        self._client = client
        self._engine = engine = client._ready_engine()
        self._feed = Feed(engine.scheduler, engine.watch_streams, request, client._scope(timeout).timeout)

    def __del__(self, is_finalizing: Any = sys.is_finalizing) -> None:
        if not is_finalizing():
            self._close()

    def _close(self) -> None:
        if self._feed is not None and self._engine.process is this_process():
            self._feed.close()

    def _started(self) -> Feed:
        assert self._feed is not None
        if self._engine.process is not this_process():
            message = "The watch belongs to the parent process. Open another one here, with the last cursor"
            raise error("CLIENT_CLOSED", message)
        if not self._feed.is_ended:
            self._client._start(self._feed)
        return self._feed


class Watch(_Consumer):
    """An iterator over the batches of a watch. Entering ``with`` waits until the watch has started."""

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> WatchBatch:
        if (batch := self._next(math.inf)) is None:
            raise StopIteration
        return batch

    @explained
    def poll(self, timeout: Seconds) -> WatchBatch | None:
        """Returns the next batch, or ``None`` if there is none within ``timeout`` or the watch is closed."""
        return self._next(deadline_after(timeout))

    def _next(self, deadline: float) -> WatchBatch | None:
        feed = self._started()
        while wait(feed, feed.is_ready, deadline):
            if (batch := feed.take()) is not None or feed.is_closed:
                return batch
        return None

    def close(self) -> None:
        """Ends the iteration, also in another thread."""
        self._close()

    def __enter__(self) -> Watch:
        try:
            feed = self._started()
            wait(feed, feed.is_ready)
            feed.check()
        except BaseException:
            self._close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._close()


class AsyncWatch(_Consumer):
    """An iterator over the batches of a watch. Entering ``async with`` waits until the watch has started.

    Cancelling a task that waits for a batch loses none, and leaves the watch open.
    """

    def __aiter__(self) -> AsyncWatch:
        return self

    async def __anext__(self) -> WatchBatch:
        if (batch := await self._next(math.inf)) is None:
            raise StopAsyncIteration
        return batch

    @explained
    async def poll(self, timeout: Seconds) -> WatchBatch | None:
        """Returns the next batch, or ``None`` if there is none within ``timeout`` or the watch is closed."""
        return await self._next(deadline_after(timeout))

    async def _next(self, deadline: float) -> WatchBatch | None:
        feed = self._started()
        while await wait_async(feed, feed.is_ready, deadline):
            if (batch := feed.take()) is not None or feed.is_closed:
                return batch
        return None

    async def close(self) -> None:
        """Ends the iteration, also in another task."""
        self._close()

    async def __aenter__(self) -> AsyncWatch:
        try:
            feed = self._started()
            await wait_async(feed, feed.is_ready)
            feed.check()
        except BaseException:
            self._close()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        self._close()
