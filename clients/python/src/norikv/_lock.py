"""The locks of both clients. They differ only in how the holder waits."""

import asyncio
import logging
import math
import threading
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, Literal

from ._clock import monotonic
from ._errors import ConditionError, NoriError
from ._foreign_errors import contextmanager
from ._lease import Lease
from ._process import this_process
from ._public import public
from ._transactions import Check
from ._waiting import wait, wait_async

_log = logging.getLogger("norikv")


def _is_lost(lease: Lease) -> bool:
    """A forked child does not hold its parent's locks."""
    return lease.engine.process is not this_process() or lease.is_lost()


class _Lost(threading.Event):
    """Reads the clock itself, so it is on time even if no other thread has run since a pause."""

    def __init__(self, lease: Lease) -> None:
        super().__init__()
        self._lease = lease

    def is_set(self) -> bool:
        return _is_lost(self._lease)

    def set(self) -> None:
        self._lease.end()

    def wait(self, timeout: float | None = None) -> bool:
        deadline = math.inf if timeout is None else monotonic() + timeout
        while not wait(self._lease, self.is_set, min(deadline, self._lease.next_check())):
            if monotonic() >= deadline:
                return self.is_set()
        return True


class _AsyncLost(asyncio.Event):
    """The same for asyncio."""

    def __init__(self, lease: Lease) -> None:
        super().__init__()
        self._lease = lease

    def is_set(self) -> bool:
        return _is_lost(self._lease)

    def set(self) -> None:
        self._lease.end()

    async def wait(self) -> Literal[True]:
        while not self.is_set():
            await wait_async(self._lease, self.is_set, self._lease.next_check())
        return True


class _Holder:
    def __init__(self, lease: Lease, delete: Callable[..., Any]) -> None:
        self.key = lease.key
        self.token = lease.token
        """The fencing token. Each holder has a greater one than all before it."""
        self.check = Check(lease.key, version=lease.token)
        """A check for ``txn`` that holds only while this holder has the lock."""
        self._lease = lease
        self._delete = delete
        self._is_released = False

    @contextmanager
    def _releasing(self, is_quiet: bool) -> Iterator[bool]:
        """Stops the renewals, and yields whether to delete the key. Failing to delete a lost lock is no error."""
        is_due = not self._is_released and self._lease.engine.process is this_process()
        self._is_released, was_lost = True, _is_lost(self._lease)
        if is_due:
            self._lease.end()
        try:
            yield is_due
        except NoriError as failure:
            if was_lost or isinstance(failure, ConditionError):
                return
            if not is_quiet:
                raise
            _log.warning("A NoriKV lock may stay blocked until its TTL ends: %s", failure)


@public
class Lock(_Holder):
    """A held lock, which the client renews until it is released or lost. Leaving ``with`` releases it."""

    def __init__(self, lease: Lease, delete: Callable[..., object]) -> None:
        super().__init__(lease, delete)
        self.lost: threading.Event = _Lost(lease)
        """Set when the lock is lost or released."""

    def release(self) -> None:
        """Deletes the key if this holder still has it. Calling it again does nothing."""
        self._release(is_quiet=False)

    def _release(self, is_quiet: bool) -> None:
        with self._releasing(is_quiet) as is_due:
            if is_due:
                self._delete(self.key, if_version=self.token)

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, *_: object) -> None:
        self._release(is_quiet=True)


@public
class AsyncLock(_Holder):
    """A held lock, which the client renews until it is released or lost. Leaving ``async with`` releases it."""

    def __init__(self, lease: Lease, delete: Callable[..., Awaitable[object]]) -> None:
        super().__init__(lease, delete)
        self.lost: asyncio.Event = _AsyncLost(lease)
        """Set when the lock is lost or released."""

    async def release(self) -> None:
        """Deletes the key if this holder still has it. Calling it again does nothing."""
        await self._release(is_quiet=False)

    async def _release(self, is_quiet: bool) -> None:
        with self._releasing(is_quiet) as is_due:
            if is_due:
                await self._delete(self.key, if_version=self.token)

    async def __aenter__(self) -> AsyncLock:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._release(is_quiet=True)
