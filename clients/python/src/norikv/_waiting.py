"""How a thread or an asyncio task waits for a watch, lock or view. Being interrupted here changes nothing."""

import asyncio
import contextlib
import math
import time
from collections.abc import Callable, Coroutine, Generator
from typing import Any, Optional, TypeVar

from ._arguments import to_seconds
from ._process import Signal
from ._scheduler import Notifier
from ._types import Seconds

Resource = TypeVar("Resource", bound=contextlib.AbstractAsyncContextManager[Any])


def deadline_after(timeout: Optional[Seconds]) -> float:
    return math.inf if timeout is None else time.monotonic() + to_seconds("timeout", timeout)


def wait(notifier: Notifier, condition: Callable[[], bool], deadline: float = math.inf) -> bool:
    """Returns whether the condition became true before the deadline."""
    signal = Signal()
    try:
        notifier.listeners.add(signal.set)
        while not condition():
            if (left := deadline - time.monotonic()) <= 0:
                return False
            # Python misses a Ctrl-C that arrives just before a thread blocks on a lock, until the thread wakes.
            signal.wait(min(left, 1))
        return True
    finally:
        notifier.listeners.discard(signal.set)


async def wait_async(notifier: Notifier, condition: Callable[[], bool], deadline: float = math.inf) -> bool:
    """Returns whether the condition became true before the deadline."""
    loop, event = asyncio.get_running_loop(), asyncio.Event()

    def listener() -> None:
        # The loop may have been closed.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(event.set)

    notifier.listeners.add(listener)
    try:
        while not condition():
            if (left := deadline - time.monotonic()) <= 0:
                return False
            timer = None if left == math.inf else loop.call_later(left, event.set)
            try:
                await event.wait()
            finally:
                if timer is not None:
                    timer.cancel()
            event.clear()
        return True
    finally:
        notifier.listeners.discard(listener)


class Acquiring(Coroutine[Any, Any, Resource]):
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
