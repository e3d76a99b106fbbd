"""The snapshots and transactions of the asyncio client, from which those of the blocking client are generated."""

import asyncio
import contextlib
import functools
import inspect
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterable
from typing import Any, Literal, Protocol, overload

from ._arguments import OMITTED, to_flag, to_key
from ._plans import Plan
from ._public import public
from ._requests import Pages, check_keys
from ._rows import scan_request
from ._snapshots import SnapshotView
from ._transact import Run, Transact, is_unseen, items_of
from ._tx_writes import TxWrites
from ._types import Bytes, Entry, KeyEntry, Page, Seconds, decode_json
from ._views import View


class _Client(Protocol):
    async def _drive[Result](self, plan: Plan[Result]) -> Result: ...

    def _scan(self, pages: Pages) -> AsyncIterator[Entry | KeyEntry]: ...


class _Reader:
    def __init__(self, client: _Client, view: View) -> None:
        self._client = client
        self._view = view

    async def get(self, key: Bytes, *, timeout: Seconds | None = None) -> Entry | None:
        """Reads a key. Returns ``None`` if it does not exist."""
        (entry,) = await self.get_many([key], timeout=timeout)
        return entry

    async def get_json(self, key: Bytes, default: Any = None, *, timeout: Seconds | None = None) -> Any:
        """Reads and parses a JSON value. Returns ``default`` if the key does not exist."""
        entry = await self.get(key, timeout=timeout)
        return default if entry is None else decode_json(entry.key, entry.value)

    async def get_many(self, keys: Iterable[Bytes], *, timeout: Seconds | None = None) -> list[Entry | None]:
        """Reads many keys, and returns their entries in the order of ``keys``."""
        return await self._client._drive(self._view.get([to_key(key) for key in check_keys(keys)], timeout))

    @overload
    def scan(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int | None = ...,
        reverse: bool = ...,
        keys_only: Literal[False] = ...,
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> AsyncIterator[Entry]: ...

    @overload
    def scan(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int | None = ...,
        reverse: bool = ...,
        keys_only: Literal[True],
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> AsyncIterator[KeyEntry]: ...

    @overload
    def scan(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int | None = ...,
        reverse: bool = ...,
        keys_only: bool,
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> AsyncIterator[Entry | KeyEntry]: ...

    def scan(
        self,
        *,
        prefix: Bytes = OMITTED,
        start: Bytes | None = OMITTED,
        start_after: Bytes | None = OMITTED,
        end: Bytes | None = OMITTED,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        with_expiry: bool = False,
        timeout: Seconds | None = None,
    ) -> AsyncIterator[Entry | KeyEntry]:
        """Iterates over keys in byte order, like the client's ``scan``."""
        request = scan_request(prefix, start, start_after, end, reverse, keys_only, with_expiry)
        return self._client._scan(self._view.pages(request, limit, timeout))

    @overload
    async def page(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int = ...,
        cursor: str | None = ...,
        reverse: bool = ...,
        keys_only: Literal[False] = ...,
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> Page[Entry]: ...

    @overload
    async def page(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int = ...,
        cursor: str | None = ...,
        reverse: bool = ...,
        keys_only: Literal[True],
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> Page[KeyEntry]: ...

    @overload
    async def page(
        self,
        *,
        prefix: Bytes = ...,
        start: Bytes | None = ...,
        start_after: Bytes | None = ...,
        end: Bytes | None = ...,
        limit: int = ...,
        cursor: str | None = ...,
        reverse: bool = ...,
        keys_only: bool,
        with_expiry: bool = ...,
        timeout: Seconds | None = ...,
    ) -> Page[Entry | KeyEntry]: ...

    async def page(
        self,
        *,
        prefix: Bytes = OMITTED,
        start: Bytes | None = OMITTED,
        start_after: Bytes | None = OMITTED,
        end: Bytes | None = OMITTED,
        limit: int = 100,
        cursor: str | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        with_expiry: bool = False,
        timeout: Seconds | None = None,
    ) -> Page[Any]:
        """Returns entries and cursors, like the client's ``page``."""
        request = scan_request(prefix, start, start_after, end, reverse, keys_only, with_expiry)
        return await self._client._drive(self._view.pages(request, None, timeout).page(limit, cursor))

    async def count(
        self,
        *,
        prefix: Bytes = OMITTED,
        start: Bytes | None = OMITTED,
        start_after: Bytes | None = OMITTED,
        end: Bytes | None = OMITTED,
        timeout: Seconds | None = None,
    ) -> int:
        """Counts the keys that :meth:`scan` would return."""
        request = scan_request(prefix, start, start_after, end)
        return await self._client._drive(self._view.pages(request, None, timeout).count())


@public
class AsyncSnapshot(_Reader):
    """All keys at one instant. It ends when it is closed or dropped, or a minute after its last read.

    Reads raise :class:`CompactedError` if the cluster has ended or lost it.
    """

    _view: SnapshotView

    async def close(self) -> None:
        """Lets the nodes free the snapshot's space. It is idempotent, and never fails."""
        await self._client._drive(self._view.close())

    async def __aenter__(self) -> AsyncSnapshot:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Buffered:  # asyncio only
    """The result of a write of ``tx``. Awaiting it is allowed, as for the client's writes, and does nothing."""

    def __init__(self, result: bool | None = None) -> None:
        self._result = result

    def __await__(self) -> Generator[Any, None, bool | None]:
        yield from ()
        return self._result


@public
class AsyncTransaction(_Reader, TxWrites[Buffered]):
    """The argument of a ``transact`` function. Writes are buffered until the function returns.

    Reads see the puts and deletes that were made before they began. They take no ``timeout`` of their own.
    """

    _view: Run
    _buffered = Buffered()
    _touched = Buffered(True)

    async def get(self, key: Bytes, *, with_expiry: bool = False, timeout: Seconds | None = None) -> Entry | None:
        """Reads a key. Only with ``with_expiry`` does the entry have ``expires_at``; a touch is then a conflict too."""
        if to_flag("with_expiry", with_expiry):
            return await self._client._drive(self._view.get_with_expiry(to_key(key), timeout))
        return await super().get(key, timeout=timeout)


def _watched(read: Callable[..., Coroutine[Any, Any, Any]]) -> Any:  # asyncio only
    @functools.wraps(read)
    def call(tx: _WatchedTransaction, *args: Any, **kwargs: Any) -> Any:
        coroutine = read(tx, *args, **kwargs)
        if not tx._view.has_ended:
            tx._reads.add(coroutine)
        tx._note_task()
        return coroutine

    return call


class _WatchedTransaction(AsyncTransaction):  # asyncio only
    """Notes the tasks that use it, so that the run does not commit without the writes of one, or after its failure."""

    get = _watched(AsyncTransaction.get)
    get_json = _watched(AsyncTransaction.get_json)
    get_many = _watched(AsyncTransaction.get_many)
    page = _watched(AsyncTransaction.page)
    count = _watched(AsyncTransaction.count)

    def __init__(self, client: _Client, run: Run) -> None:
        super().__init__(client, run)
        self._reads: set[Coroutine[Any, Any, Any]] = set()
        self._tasks: dict[asyncio.Task[Any], None] = {}
        run.on_use = self._note_task

    def _note_task(self) -> None:
        # A task that existed before the function, such as a worker, need not end with it.
        if self._view.function.encloses_caller():
            # The function may also use tx in another thread, which has no event loop.
            with contextlib.suppress(RuntimeError):
                if (task := asyncio.current_task()) is not None:
                    self._tasks[task] = None

    def _raise_unseen(self) -> None:
        """Raises the exception of a task that nobody has awaited. A task that is only a read cannot have written."""
        for task in self._tasks:
            if self._view.failure is None and task.done() and not task.cancelled() and is_unseen(task):
                if task.get_coro() in self._reads:
                    task.exception()
                else:
                    task.result()


async def call_function(
    function: Callable[[AsyncTransaction], Any], client: _Client, transact: Transact, run: Run
) -> Any:
    """Calls the function of ``transact`` in a task of its own, so that it cannot suppress the caller's cancellation."""
    tx = _WatchedTransaction(client, run)

    async def call() -> Any:
        try:
            with run.function.entered():
                result = function(tx)
                while inspect.isawaitable(result):
                    result = await result
                if returned := [each for each in items_of(result) if asyncio.isfuture(each) and not each.done()]:
                    await asyncio.gather(*returned)
            run.end()
            run.check_finished(result)
            return result
        finally:
            run.end()

    task = asyncio.create_task(call())
    try:
        await asyncio.wait((task,), timeout=transact.time_left())
        if not task.done() and run.pending:
            # The read is about to time out too, and its error names the cause.
            await client._drive(run.settle())
        if not task.done():
            raise transact.timed_out(run)
    except BaseException:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        raise
    result = task.result()
    # The function's tasks may read on. A write fails the run.
    while run.failure is None and (running := [each for each in tx._tasks if not each.done()]):
        if (await asyncio.wait(running, timeout=transact.time_left()))[1]:
            run.fail_unfinished("returned before one of its tasks that use tx", "Await or cancel that task")
    tx._raise_unseen()
    return result
