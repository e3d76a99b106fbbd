"""How a thread or an asyncio task waits for a watch, lock or view. Being interrupted here changes nothing."""

import asyncio
import contextlib
import functools
import math
import weakref
from collections import deque
from collections.abc import Callable, Coroutine, Generator
from datetime import timedelta
from typing import Any

from ._arguments import to_timeout
from ._clock import call_later, monotonic
from ._process import Signal
from ._scheduler import Notifier
from ._types import Seconds

_MANY_WAITING = 64
_BURST_INTERVAL = 0.002


def deadline_after(timeout: Seconds | None) -> float:
    return math.inf if timeout is None else monotonic() + to_timeout("timeout", timeout)


def poll_deadline(timeout: Seconds) -> float:
    """A poll without time left returns only what has already arrived."""
    seconds = timeout.total_seconds() if isinstance(timeout, timedelta) else timeout
    return monotonic() if isinstance(seconds, (int, float)) and seconds <= 0 else deadline_after(timeout)


def wait(notifier: Notifier, condition: Callable[[], bool], deadline: float = math.inf) -> bool:
    """Returns whether the condition became true before the deadline."""
    signal = Signal()
    try:
        notifier.listeners.add(signal.set)
        while not condition():
            if (left := deadline - monotonic()) <= 0:
                return False
            # Python misses a Ctrl-C that arrives just before a thread blocks on a lock, until the thread wakes.
            signal.wait(min(left, 1))
        return True
    finally:
        notifier.listeners.discard(signal.set)


def _resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)


class _Waker:
    """Resolves futures of one event loop from any thread. A burst shares one wake-up, which costs a system call.

    That call also hands the GIL to the loop, which then finds only the first futures of the burst. So while many tasks
    wait, the loop collects the rest at short intervals, and needs no further wake-up.
    """

    def __init__(self) -> None:
        self.waiting = 0
        self._futures: deque[asyncio.Future[None]] = deque()
        self._is_scheduled = False

    def wake(self, future: asyncio.Future[None]) -> None:
        self._futures.append(future)
        if not self._is_scheduled:
            self._is_scheduled = True
            try:
                future.get_loop().call_soon_threadsafe(self._run)
            except BaseException as failure:
                self._is_scheduled = False
                # The loop may have been closed.
                if not isinstance(failure, RuntimeError):
                    raise

    def _run(self) -> None:
        if self.waiting >= _MANY_WAITING and self._futures:
            asyncio.get_running_loop().call_later(_BURST_INTERVAL, self._run)
        else:
            self._is_scheduled = False
        while self._futures:
            _resolve(self._futures.popleft())


_WAKERS: weakref.WeakValueDictionary[asyncio.AbstractEventLoop, _Waker] = weakref.WeakValueDictionary()
"""A waker lasts while a task waits, so that it keeps no loop alive."""


async def wait_async(notifier: Notifier, condition: Callable[[], bool], deadline: float = math.inf) -> bool:
    """Returns whether the condition became true before the deadline."""
    loop = asyncio.get_running_loop()
    if (waker := _WAKERS.get(loop)) is None:
        waker = _WAKERS[loop] = _Waker()
    while True:
        future: asyncio.Future[None] = loop.create_future()
        listener, timer = functools.partial(waker.wake, future), None
        notifier.listeners.add(listener)
        waker.waiting += 1
        try:
            if condition():
                return True
            if (left := deadline - monotonic()) <= 0:
                return False
            if left != math.inf:
                timer = call_later(loop, left, functools.partial(_resolve, future))
            await future
            if condition():
                return True
        finally:
            waker.waiting -= 1
            notifier.listeners.discard(listener)
            if timer is not None:
                timer.cancel()


async def sleep_async(seconds: float) -> None:
    """0 only lets other tasks run."""
    await (wait_async(Notifier(), lambda: False, monotonic() + seconds) if seconds else asyncio.sleep(0))


class Acquiring[Resource: contextlib.AbstractAsyncContextManager[Any]](Coroutine[Any, Any, Resource]):
    """A coroutine that acquires a lock or a snapshot, and also works with ``async with``."""

    def __init__(self, acquire: Coroutine[Any, Any, Resource]) -> None:
        self._acquire = acquire

    def __await__(self) -> Generator[Any, None, Resource]:
        return self._acquire.__await__()

    def send(self, value: Any) -> Any:
        return self._acquire.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._acquire.throw(*exception)

    def close(self) -> None:
        self._acquire.close()

    async def __aenter__(self) -> Resource:
        self._resource = await self._acquire
        return self._resource

    async def __aexit__(self, *_: object) -> None:
        await self._resource.__aexit__(None, None, None)
