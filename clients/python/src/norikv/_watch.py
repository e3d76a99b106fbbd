"""The watches of both clients. They differ only in how the consumer waits."""

import math
import sys
from typing import Any

from ._changes import WatchBatch
from ._clock import monotonic
from ._core import Core
from ._engine import Engine
from ._errors import error
from ._feed import Feed
from ._process import this_process
from ._public import public
from ._types import Seconds
from ._waiting import poll_deadline, wait, wait_async


class _Consumer:
    """Owns a feed. The scheduler refers only to the feed, so a dropped watch is collected, and then closes it."""

    _feed: Feed | None = None

    def __init__(self, client: Core, request: Any, timeout: Seconds | None) -> None:
        self._client = client
        self._engine = engine = client._ready_engine()
        self._feed = Feed(engine.scheduler, engine.watch_streams, request, client._scope(timeout).timeout)
        if not (request.initial or request.cursor):
            self._feed.is_read = False
            client._start(self._feed)
            self._order_writes_after(self._feed)

    def _order_writes_after(self, feed: Feed) -> None:
        """Makes the writes that follow the call of ``watch`` come after the feed's first response."""
        raise NotImplementedError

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
            self._feed.note_reader()
            self._client._start(self._feed)
        return self._feed


@public
class Watch(_Consumer):
    """An iterator over the batches of a watch. Entering ``with`` waits until the watch has started."""

    def _order_writes_after(self, feed: Feed) -> None:
        try:
            wait(feed, feed.is_ready)
        except BaseException:
            self._close()
            raise

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> WatchBatch:
        if (batch := self._next(math.inf)) is None:
            raise StopIteration
        return batch

    def poll(self, timeout: Seconds) -> WatchBatch | None:
        """Returns the next batch, or ``None`` if there is none within ``timeout`` or the watch is closed."""
        return self._next(poll_deadline(timeout))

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


@public
class AsyncWatch(_Consumer):
    """An iterator over the batches of a watch. Entering ``async with`` waits until the watch has started.

    Cancelling a task that waits for a batch loses none, and leaves the watch open.
    """

    def _order_writes_after(self, feed: Feed) -> None:
        starting = self._engine.starting_watches

        def forget() -> None:
            starting.discard(feed)
            feed.listeners.discard(forget)

        starting.add(feed)
        # A feed first notifies when it has a batch or has ended.
        feed.listeners.add(forget)
        if feed.has_started():
            forget()

    def __aiter__(self) -> AsyncWatch:
        return self

    async def __anext__(self) -> WatchBatch:
        if (batch := await self._next(math.inf)) is None:
            raise StopAsyncIteration
        return batch

    async def poll(self, timeout: Seconds) -> WatchBatch | None:
        """Returns the next batch, or ``None`` if there is none within ``timeout`` or the watch is closed."""
        return await self._next(poll_deadline(timeout))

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


async def until_watches_start(engine: Engine, deadline: float) -> None:
    """Holds back a write for half of its time at most. A watch that has not started by then would miss it, so fails."""
    patience = (monotonic() + deadline) / 2
    for feed in engine.starting_watches.copy():
        if not await wait_async(feed, feed.has_started, patience):
            message = "The watch had not started when a later write of its client could wait no longer. Watch again"
            feed.end(error("DEADLINE_EXCEEDED", message))
