"""Connects asyncio's event loops to the engine's threads."""

import asyncio
import concurrent.futures
import contextlib
import functools
import inspect
from collections.abc import Callable
from typing import Any

from ._engine import Engine
from ._operations import Call
from ._tokens import Postponed

_POLL = 0.1


class LoopBridge:
    """Submits the calls of one loop iteration together, and wakes the loop once for each frame of results."""

    def __init__(self, loop: asyncio.AbstractEventLoop, engine: Engine) -> None:
        self.loop = loop
        self.engine = engine
        self._calls: list[Call] = []
        self._notify = functools.partial(_notify, loop)

    def submit(self, call: Call) -> asyncio.Future[None]:
        future: asyncio.Future[None] = self.loop.create_future()
        call.notify, call.waiter = self._notify, future
        if not self._calls:
            self.loop.call_soon(self._flush)
        self._calls.append(call)
        return future

    def _flush(self) -> None:
        # By now, a task that was cancelled before its call has cancelled the future.
        calls, self._calls = [call for call in self._calls if call.missing and not call.waiter.done()], []
        try:
            self.engine.submit(calls)
        except Exception as failure:
            # No thread could be started, so no timer would end these calls.
            for call in calls:
                call.waiter.set_exception(failure)


def _notify(loop: asyncio.AbstractEventLoop, calls: list[Call]) -> None:
    # The loop may have been closed.
    with contextlib.suppress(RuntimeError):
        loop.call_soon_threadsafe(_resolve, calls)


def _resolve(calls: list[Call]) -> None:
    for call in calls:
        if not call.waiter.done():
            call.waiter.set_result(None)


class LoopToken:
    """Lets a connection's thread run a token callback in the event loop that last used the client."""

    def __init__(self, callback: Callable[[], Any]) -> None:
        self.loop: asyncio.AbstractEventLoop | None = None
        self._callback = callback

    def __reduce__(self) -> tuple[Any, ...]:
        return LoopToken, (self._callback,)

    def __call__(self) -> Any:
        loop = self.loop
        if loop is not None and loop.is_running():
            future = asyncio.run_coroutine_threadsafe(self._fetch(), loop)
            while not future.done() and loop.is_running():
                concurrent.futures.wait((future,), _POLL)
            if future.done() and not future.cancelled():
                return future.result()
        raise Postponed("the token callback needs a running event loop")

    async def _fetch(self) -> Any:
        token = self._callback()
        return await token if inspect.isawaitable(token) else token
