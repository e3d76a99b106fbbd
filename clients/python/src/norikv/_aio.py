"""The client for asyncio. The blocking client is generated from it: run ``sh tasks.sh generate`` after a change."""

import asyncio
import contextlib
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterable, Sequence
from types import TracebackType
from typing import Any, Literal, cast, overload

from ._admission import BYTES_MAX, OPERATIONS_MAX
from ._aio_views import AsyncSnapshot, AsyncTransaction, call_function
from ._arguments import OMITTED, to_condition, to_consistency, to_flag, to_key, to_prefix, to_txn_level
from ._changes import watch_request
from ._core import Core
from ._endpoints import Endpoints
from ._engine import join
from ._instant_reads import client_pages, get_at_one_instant, shows_one_instant
from ._lock import AsyncLock
from ._loops import LoopBridge, LoopToken
from ._operations import Call
from ._own_client import guarded
from ._plans import Plan, Until
from ._prefix_delete import PrefixDelete, prefix_to_delete, range_to_delete
from ._public import public
from ._requests import Pages, Update, check_atomic, check_batch, check_keys, check_results
from ._rows import Delete, Get, Put, PutJson, Row, scan_request
from ._scheduler import Task
from ._snapshots import open_snapshot
from ._tls import Tls
from ._tokens import AsyncToken
from ._transact import Transact
from ._transactions import Check, Increment, Txn, TxnResult, Write, incremented, touched, touching
from ._types import (
    Bytes,
    Committed,
    Consistency,
    CounterEntry,
    CurrentConsistency,
    Deletion,
    Entry,
    KeyEntry,
    Page,
    Seconds,
    UnixTime,
    UpdateAction,
    Version,
    VersionLike,
    Written,
    decode_json,
)
from ._waiting import Acquiring, deadline_after, sleep_async, wait_async
from ._watch import AsyncWatch, until_watches_start


@public
class AsyncClient(Core):
    """An asyncio client for one cluster. Share one among all tasks; it works in any event loop and child process.

    The arguments are those of :func:`connect`, which also waits for a connection. A client that is created directly
    connects in ``async with`` or at its first call.

    Concurrent operations are batched. Each ends within its ``timeout``, in seconds, and raises :class:`NoriError` on
    failure. Retries are idempotent. Cancelling a task withdraws its operation; a sent write may still be applied.
    """

    _bridge: LoopBridge | None = None  # asyncio only
    _should_connect = True  # asyncio only

    def __init__(
        self,
        endpoints: Endpoints,
        timeout: Seconds = 10.0,
        connect_timeout: Seconds = 3.0,
        tls: bool | Tls | None = None,
        token: AsyncToken | None = None,
        *,
        cluster_id: str | None = None,
        pending_operations_max: int = OPERATIONS_MAX,
        pending_bytes_max: int = BYTES_MAX,
        lazy: bool = False,
        pipeline_upgrade: bool = True,
    ) -> None:
        self._should_connect = not to_flag("lazy", lazy)
        token = LoopToken(token) if callable(token) else token
        super().__init__(
            endpoints,
            timeout,
            connect_timeout,
            tls,
            token,
            cluster_id,
            pending_operations_max,
            pending_bytes_max,
            pipeline_upgrade,
        )

    @guarded
    async def get(
        self,
        key: Bytes,
        *,
        consistency: Consistency = "linearizable",
        max_staleness: Seconds | None = None,
        timeout: Seconds | None = None,
    ) -> Entry | None:
        """Reads a key. Returns ``None`` if it does not exist."""
        found: Entry | None = (
            await self._run(Call((Get(key, consistency, max_staleness),), self._scope(timeout)))
        ).result()
        return found

    @guarded
    async def get_json(
        self,
        key: Bytes,
        default: Any = None,
        *,
        consistency: Consistency = "linearizable",
        max_staleness: Seconds | None = None,
        timeout: Seconds | None = None,
    ) -> Any:
        """Reads and parses a JSON value. Returns ``default`` if the key does not exist."""
        entry = (await self._run(Call((Get(key, consistency, max_staleness),), self._scope(timeout)))).result()
        return default if entry is None else decode_json(entry.key, entry.value)

    @guarded
    async def get_many(
        self,
        keys: Iterable[Bytes],
        *,
        snapshot: bool | None = None,
        consistency: Consistency = "linearizable",
        max_staleness: Seconds | None = None,
        timeout: Seconds | None = None,
    ) -> list[Entry | None]:
        """Reads many keys at one instant, and returns their entries in the order of ``keys``.

        With ``snapshot=False`` or a stale level, each key is read separately.
        """
        given = [to_key(key) for key in check_keys(keys)]
        if shows_one_instant(snapshot, to_consistency(consistency, max_staleness)[0]) and len(given) > 1:
            return await self._drive(get_at_one_instant(self, given, to_txn_level(consistency), self._scope(timeout)))
        return await self._each([Get(key, consistency, max_staleness) for key in given], timeout)

    @guarded
    async def put(
        self,
        key: Bytes,
        value: Bytes,
        *,
        ttl: Seconds | None = None,
        expires_at: UnixTime | None = None,
        keep_ttl: bool = False,
        if_absent: bool = False,
        if_version: VersionLike | None = OMITTED,
        timeout: Seconds | None = None,
    ) -> Version:
        """Writes a value and returns its version. With ``ttl``, the key expires after that many seconds.

        With ``expires_at``, it expires at that time, even if that has passed. With ``keep_ttl``, the key must exist,
        and keeps its expiry. With none of these, the key no longer expires.

        :raises ConditionError: the key exists (``if_absent``), is absent (``keep_ttl``), or lacks ``if_version``
        :raises OutcomeUnknownError: the write may or may not have been applied
        """
        row = Put(
            key, value, ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl, if_absent=if_absent, if_version=if_version
        )
        version: Version = (await self._run(Call((row,), self._scope(timeout)))).result()
        return version

    @guarded
    async def put_json(
        self,
        key: Bytes,
        value: object,
        *,
        ttl: Seconds | None = None,
        expires_at: UnixTime | None = None,
        keep_ttl: bool = False,
        if_absent: bool = False,
        if_version: VersionLike | None = OMITTED,
        timeout: Seconds | None = None,
    ) -> Version:
        """Like :meth:`put`, but stores the value as JSON.

        :raises InvalidArgumentError: the value has a part without a JSON form, such as NaN or a set
        """
        row = PutJson(
            key, value, ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl, if_absent=if_absent, if_version=if_version
        )
        version: Version = (await self._run(Call((row,), self._scope(timeout)))).result()
        return version

    @overload
    async def update(
        self,
        key: Bytes,
        function: Callable[[Entry | None], Bytes | Awaitable[Bytes]],
        *,
        ttl: Seconds | None = ...,
        expires_at: UnixTime | None = ...,
        keep_ttl: bool = ...,
        max_attempts: int | None = ...,
        consistency: CurrentConsistency = ...,
        timeout: Seconds | None = ...,
    ) -> Entry: ...

    @overload
    async def update(
        self,
        key: Bytes,
        function: Callable[[Entry | None], Bytes | UpdateAction | Awaitable[Bytes | UpdateAction]],
        *,
        ttl: Seconds | None = ...,
        expires_at: UnixTime | None = ...,
        keep_ttl: bool = ...,
        max_attempts: int | None = ...,
        consistency: CurrentConsistency = ...,
        timeout: Seconds | None = ...,
    ) -> Entry | None: ...

    @guarded
    async def update(
        self,
        key: Bytes,
        function: Callable[[Entry | None], Bytes | UpdateAction | Awaitable[Bytes | UpdateAction]],
        *,
        ttl: Seconds | None = OMITTED,
        expires_at: UnixTime | None = None,
        keep_ttl: bool = OMITTED,
        max_attempts: int | None = None,
        consistency: CurrentConsistency = "linearizable",
        timeout: Seconds | None = None,
    ) -> Entry | None:
        """Replaces a value with ``function(entry)`` atomically, and returns the stored entry.

        ``function`` gets ``None`` if the key does not exist, and may be a coroutine function.
        It runs again if another writer has changed the key. An exception from it propagates, and nothing is written.
        The key keeps its expiry, unless ``ttl`` or ``expires_at`` replaces it, or ``ttl=None`` or ``keep_ttl=False``
        removes it. ``timeout`` covers all attempts.

        ``function`` may return ``norikv.DELETE`` or ``norikv.KEEP``. The result is ``None`` if the key is then absent.
        Its calls of this client are refused, except in :meth:`outside`.

        :raises ConflictError: ``function`` has run ``max_attempts`` times, and the key has changed each time
        """
        update = Update(self, key, function, ttl, expires_at, keep_ttl, max_attempts, consistency, self._scope(timeout))
        return await self._update(update, function)

    @guarded
    async def update_json(
        self,
        key: Bytes,
        function: Callable[[Any], object],
        *,
        ttl: Seconds | None = OMITTED,
        expires_at: UnixTime | None = None,
        keep_ttl: bool = OMITTED,
        max_attempts: int | None = None,
        consistency: CurrentConsistency = "linearizable",
        timeout: Seconds | None = None,
    ) -> Entry | None:
        """Like :meth:`update`, but ``function`` gets the parsed value or ``None``, and its result is stored as JSON."""
        update = Update(
            self,
            key,
            function,
            ttl,
            expires_at,
            keep_ttl,
            max_attempts,
            consistency,
            self._scope(timeout),
            is_json=True,
        )
        return await self._update(update, function)

    async def _update(self, update: Update, function: Callable[[Any], object]) -> Entry | None:
        while True:
            current = await self._drive(update.read())
            with update.function().entered():
                value = function(current)
                value = await value if inspect.isawaitable(value) else value
            if await self._drive(update.write(value)):
                return update.entry

    @guarded
    async def delete(
        self, key: Bytes, *, if_version: VersionLike = OMITTED, timeout: Seconds | None = None
    ) -> Deletion:
        """Deletes a key. The result is truthy if the key existed. Raises the same errors as :meth:`put`."""
        return await self._delete(key, if_version, timeout)

    async def _delete(self, key: Bytes, if_version: VersionLike, timeout: Seconds | None = None) -> Deletion:
        deletion: Deletion = (
            await self._run(Call((Delete(key, if_version=if_version),), self._scope(timeout)))
        ).result()
        return deletion

    @guarded
    async def delete_prefix(self, prefix: Bytes, *, all: bool = False, timeout: Seconds | None = None) -> int:
        """Deletes the keys with a prefix, and returns how many it has deleted. The empty prefix needs ``all=True``.

        It deletes exactly the keys that existed at one instant, so a key that is written later stays. Up to 1,000 keys
        are deleted atomically, and more in steps. ``timeout`` applies to each step. After an error, its ``deleted`` has
        the count so far, and another call deletes the remaining keys.
        """
        return await self._delete_keys("delete_prefix", prefix_to_delete(prefix, all), timeout)

    @guarded
    async def delete_range(
        self,
        *,
        prefix: Bytes = OMITTED,
        start: Bytes | None = OMITTED,
        start_after: Bytes | None = OMITTED,
        end: Bytes | None = OMITTED,
        timeout: Seconds | None = None,
    ) -> int:
        """Like :meth:`delete_prefix`, for the keys of a :meth:`scan`. It refuses a bound that is ``None`` or empty.

        It also refuses a key format's range that has neither a prefix nor both bounds.
        """
        return await self._delete_keys("delete_range", range_to_delete(prefix, start, start_after, end), timeout)

    async def _delete_keys(self, method: str, request: Any, timeout: Seconds | None) -> int:
        with PrefixDelete(method, request, self._scope(timeout)) as deletion:
            await self._drive(deletion.run())
        return deletion.deleted

    @guarded
    async def batch(
        self, operations: Iterable[Put | Delete], *, atomic: bool = True, timeout: Seconds | None = None
    ) -> list[Written]:
        """Writes several keys, and returns for each what :meth:`put` or :meth:`delete` would return.

        By default the batch is atomic. With ``atomic=False`` the operations are independent. If any fails, the error's
        ``results`` has the outcome of each.
        """
        rows = check_batch(operations)
        if not to_condition("atomic", atomic) or not rows:
            return await self._each(rows, timeout)
        check_atomic(rows)
        written: list[Written] = (await self._run(Call(rows, self._scope(timeout), atomic=True))).result()
        return written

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
        snapshot: bool | None = ...,
        consistency: Consistency = ...,
        max_staleness: Seconds | None = ...,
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
        snapshot: bool | None = ...,
        consistency: Consistency = ...,
        max_staleness: Seconds | None = ...,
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
        snapshot: bool | None = ...,
        consistency: Consistency = ...,
        max_staleness: Seconds | None = ...,
        timeout: Seconds | None = ...,
    ) -> AsyncIterator[Entry | KeyEntry]: ...

    @guarded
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
        snapshot: bool | None = None,
        consistency: Consistency = "linearizable",
        max_staleness: Seconds | None = None,
        timeout: Seconds | None = None,
    ) -> AsyncIterator[Entry | KeyEntry]:
        """Iterates in byte order over the keys from ``start``, or after ``start_after``, to ``end`` (exclusive).

        ``timeout`` applies to each page of up to 1,000 entries. With ``with_expiry``, the entries have ``expires_at``.
        With ``keys_only``, no values are read: each entry is a :class:`KeyEntry`, and a page has up to 10,000.

        All keys are read at one instant, in a snapshot that ends when the iterator ends or is dropped. If that is lost
        after the first entry, the error has the ``last_key`` that was delivered. With ``snapshot=False`` or a stale
        level, each page has current data instead.
        """
        request = scan_request(
            prefix, start, start_after, end, reverse, keys_only, with_expiry, consistency, max_staleness
        )
        return self._scan(client_pages(self, request, limit, timeout, snapshot))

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
        snapshot: bool = ...,
        consistency: Consistency = ...,
        max_staleness: Seconds | None = ...,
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
        snapshot: bool = ...,
        consistency: Consistency = ...,
        max_staleness: Seconds | None = ...,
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
        snapshot: bool = ...,
        consistency: Consistency = ...,
        max_staleness: Seconds | None = ...,
        timeout: Seconds | None = ...,
    ) -> Page[Entry | KeyEntry]: ...

    @guarded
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
        snapshot: bool = False,
        consistency: Consistency = "linearizable",
        max_staleness: Seconds | None = None,
        timeout: Seconds | None = None,
    ) -> Page[Any]:
        """Reads up to ``limit`` entries of a :meth:`scan`, at most 10,000, with the cursors of its neighbours.

        A cursor does not expire, and cannot leave the prefix and bounds, so it may come from an untrusted caller.
        It reads at one instant only with ``snapshot=True``.

        :raises InvalidArgumentError: the cursor is damaged, or from another prefix or direction
        """
        request = scan_request(
            prefix, start, start_after, end, reverse, keys_only, with_expiry, consistency, max_staleness
        )
        return await self._drive(
            client_pages(self, request, None, timeout, to_flag("snapshot", snapshot)).page(limit, cursor)
        )

    @guarded
    async def count(
        self,
        *,
        prefix: Bytes = OMITTED,
        start: Bytes | None = OMITTED,
        start_after: Bytes | None = OMITTED,
        end: Bytes | None = OMITTED,
        snapshot: bool | None = None,
        consistency: Consistency = "linearizable",
        max_staleness: Seconds | None = None,
        timeout: Seconds | None = None,
    ) -> int:
        """Counts the keys that :meth:`scan` would return, without reading values.

        ``timeout`` applies to each page. All keys are counted at one instant, unless ``snapshot`` is false
        or the level is stale.
        """
        request = scan_request(prefix, start, start_after, end, consistency=consistency, max_staleness=max_staleness)
        return await self._drive(client_pages(self, request, None, timeout, snapshot).count())

    async def _scan(self, pages: Pages) -> AsyncIterator[Entry | KeyEntry]:
        with contextlib.closing(pages):
            while (page := await self._drive(pages.next())) is not None:
                for entry in pages.entries(page):
                    yield entry

    @guarded
    def snapshot(
        self,
        *,
        prefix: Bytes = OMITTED,
        consistency: CurrentConsistency = "linearizable",
        timeout: Seconds | None = None,
    ) -> Acquiring[AsyncSnapshot]:
        """Opens a snapshot, which has every write acknowledged so far: ``async with db.snapshot() as snapshot``.

        Close it soon, because the nodes keep overwritten values for it. ``timeout`` applies only to opening it.
        With ``prefix``, it has only those keys, and other reads raise ``InvalidArgumentError``. If the prefix contains
        a whole hash tag, the snapshot needs only that tag's Raft group.
        """
        return Acquiring(self._snapshot(to_prefix(prefix), to_txn_level(consistency), timeout))

    async def _snapshot(self, prefix: bytes, level: int, timeout: Seconds | None) -> AsyncSnapshot:
        return AsyncSnapshot(self, await self._drive(open_snapshot(self, self._scope(timeout), prefix, level)))

    @overload
    async def transact[Result](
        self,
        function: Callable[[AsyncTransaction], Awaitable[Result]],  # asyncio only
        *,
        max_attempts: int | None = ...,
        consistency: CurrentConsistency = ...,
        with_versions: Literal[False] = ...,
        timeout: Seconds | None = ...,
    ) -> Result: ...

    @overload
    async def transact[Result](
        self,
        function: Callable[[AsyncTransaction], Result],
        *,
        max_attempts: int | None = ...,
        consistency: CurrentConsistency = ...,
        with_versions: Literal[False] = ...,
        timeout: Seconds | None = ...,
    ) -> Result: ...

    @overload
    async def transact[Result](
        self,
        function: Callable[[AsyncTransaction], Awaitable[Result]],  # asyncio only
        *,
        max_attempts: int | None = ...,
        consistency: CurrentConsistency = ...,
        with_versions: Literal[True],
        timeout: Seconds | None = ...,
    ) -> Committed[Result]: ...

    @overload
    async def transact[Result](
        self,
        function: Callable[[AsyncTransaction], Result],
        *,
        max_attempts: int | None = ...,
        consistency: CurrentConsistency = ...,
        with_versions: Literal[True],
        timeout: Seconds | None = ...,
    ) -> Committed[Result]: ...

    @overload
    async def transact[Result](
        self,
        function: Callable[[AsyncTransaction], Awaitable[Result]],  # asyncio only
        *,
        max_attempts: int | None = ...,
        consistency: CurrentConsistency = ...,
        with_versions: bool,
        timeout: Seconds | None = ...,
    ) -> Result | Committed[Result]: ...

    @overload
    async def transact[Result](
        self,
        function: Callable[[AsyncTransaction], Result],
        *,
        max_attempts: int | None = ...,
        consistency: CurrentConsistency = ...,
        with_versions: bool,
        timeout: Seconds | None = ...,
    ) -> Result | Committed[Result]: ...

    @guarded
    async def transact(
        self,
        function: Callable[[AsyncTransaction], Any],
        *,
        max_attempts: int | None = None,
        consistency: CurrentConsistency = "linearizable",
        with_versions: bool = False,
        timeout: Seconds | None = None,
    ) -> Any:
        """Runs ``function(tx)`` as one strictly serializable transaction, and returns its result.

        ``function`` runs again if something that it has read changes before the commit, so it should have no other
        effects. An exception from it propagates, and nothing is written. ``timeout`` covers all runs,
        and cancels the function.

        ``function`` reads and writes through ``tx``. Its calls of this client are refused, except in :meth:`outside`.

        With ``with_versions``, the result is a :class:`Committed`, which also has the version of each written key.

        :raises ConditionError: a ``tx.check`` does not hold
        :raises ConflictError: each of ``max_attempts`` runs had a conflict
        :raises DeadlineExceededError: the transaction did not commit in time
        :raises InvalidArgumentError: ``function`` left work unfinished
        :raises OutcomeUnknownError: the transaction may or may not have been applied
        """
        level, scope = to_txn_level(consistency), self._scope(timeout)
        transact = Transact(self, self._latest_conflict, function, max_attempts, with_versions, level, scope)
        while True:
            self._ready_engine()
            with transact.running() as run:
                result = await call_function(function, self, transact, run)
            if await self._drive(transact.finish(run)):
                return transact.result(run, result)

    @guarded
    async def txn(
        self,
        *,
        checks: Iterable[Check] = (),
        reads: Iterable[Bytes] = (),
        writes: Iterable[Write] = (),
        consistency: CurrentConsistency = "linearizable",
        timeout: Seconds | None = None,
    ) -> TxnResult:
        """Checks, reads and writes any keys atomically. Checks and reads see the state before the writes.

        If a condition does not hold, nothing is written, and the result is falsy and names it in ``failed``.
        """
        return await self._txn(Txn(checks, reads, writes, consistency=to_txn_level(consistency)), timeout)

    @overload
    async def increment(
        self,
        key: Bytes,
        by: int = ...,
        *,
        min: int = ...,
        max: int = ...,
        ttl: Seconds | None = ...,
        with_expiry: Literal[False] = ...,
        timeout: Seconds | None = ...,
    ) -> int: ...

    @overload
    async def increment(
        self,
        key: Bytes,
        by: int = ...,
        *,
        min: int = ...,
        max: int = ...,
        ttl: Seconds | None = ...,
        with_expiry: Literal[True],
        timeout: Seconds | None = ...,
    ) -> CounterEntry: ...

    @overload
    async def increment(
        self,
        key: Bytes,
        by: int = ...,
        *,
        min: int = ...,
        max: int = ...,
        ttl: Seconds | None = ...,
        with_expiry: bool,
        timeout: Seconds | None = ...,
    ) -> int | CounterEntry: ...

    @guarded
    async def increment(
        self,
        key: Bytes,
        by: int = 1,
        *,
        min: int = OMITTED,
        max: int = OMITTED,
        ttl: Seconds | None = None,
        with_expiry: bool = False,
        timeout: Seconds | None = None,
    ) -> int | CounterEntry:
        """Adds to a 64-bit counter, and returns its new value. An absent key counts as 0, and only it gets ``ttl``.

        With ``with_expiry``, the result is a :class:`CounterEntry`. An ``OutOfRangeError`` always has the expiry.

        :raises OutOfRangeError: the result would overflow, or be below ``min`` or above ``max``
        :raises NotANumberError: the value is not a decimal integer
        """
        write, with_expiry = Increment(key, by, min=min, max=max, ttl=ttl), to_flag("with_expiry", with_expiry)
        return incremented(await self._txn(Txn(writes=[write]), timeout), write, with_expiry)

    @guarded
    async def touch(
        self,
        key: Bytes,
        *,
        ttl: Seconds | None,
        if_version: VersionLike = OMITTED,
        timeout: Seconds | None = None,
    ) -> bool:
        """Replaces a key's expiry, or removes it with ``ttl=None``. Returns whether the key exists.

        :raises ConditionError: the key does not have the version ``if_version``
        """
        return touched(await self._txn(touching(key, ttl, if_version), timeout))

    @guarded
    def watch(
        self,
        key: Bytes = OMITTED,
        *,
        keys: Iterable[Bytes] = OMITTED,
        prefix: Bytes = OMITTED,
        prefixes: Iterable[Bytes] = OMITTED,
        initial: bool = False,
        partial: bool = False,
        cursor: str | None = None,
        progress_interval: Seconds = 5.0,
        timeout: Seconds | None = None,
    ) -> AsyncWatch:
        """Streams the changes of keys and prefixes, or of all keys if it names none, in whole transactions.

        Without ``initial`` and ``cursor``, it starts at this call, so it has every later write of this client.
        A key's expiry is a delete with ``expired``. The watch reconnects by itself, and raises :class:`CompactedError`
        if it cannot continue without a gap.

        :param initial: deliver the existing keys first, as puts
        :param partial: no Raft group waits for another, so a transaction may arrive in parts
        :param cursor: continue after the batch that had this ``cursor`` or ``resume``
        :param progress_interval: how often an idle stream proves that it is alive
        :param timeout: the deadline of the first batch
        """
        request = watch_request(key, keys, prefix, prefixes, initial, cursor, progress_interval, partial)
        return AsyncWatch(self, request, timeout)

    @guarded
    def lock(
        self, key: Bytes, *, ttl: Seconds = 10.0, value: Bytes = b"", timeout: Seconds | None = None
    ) -> Acquiring[AsyncLock]:
        """Waits for a lock: ``async with db.lock("{report}:lock") as lock``. Protect writes with ``lock.check``.

        Waiters get the lock in the order of their arrival.

        :param ttl: how long the lock outlives a holder that has stopped; at least 1 second
        :param value: stored in the key, so that others can see who holds the lock
        :param timeout: how long to wait. By default there is no limit, not even in an outage.
        """
        return Acquiring(self._lock(key, ttl, value, timeout))

    async def _lock(self, key: Bytes, ttl: Seconds, value: Bytes, timeout: Seconds | None) -> AsyncLock:
        deadline = deadline_after(timeout)
        await until_watches_start(self._ready_engine(), self._scope(timeout).deadline)
        with self._acquiring(key, ttl, value, self._scope(None), waits=True) as lease:
            await wait_async(lease, lease.is_ready, deadline)
            lease.outcome()
            return AsyncLock(lease, self._delete)

    @guarded
    async def try_lock(
        self, key: Bytes, *, ttl: Seconds = 10.0, value: Bytes = b"", timeout: Seconds | None = None
    ) -> AsyncLock | None:
        """Acquires a lock as :meth:`lock` does, but returns ``None`` if it is held or has waiters."""
        scope, deadline = self._trying(timeout)
        await until_watches_start(self._ready_engine(), min(scope.deadline, deadline))
        with self._acquiring(key, ttl, value, scope, waits=False) as lease:
            await wait_async(lease, lease.is_ready, deadline)
            return AsyncLock(lease, self._delete) if lease.outcome() else None

    async def close(self) -> None:
        """Disconnects. Pending operations fail with ``CLIENT_CLOSED``, sent writes with ``OUTCOME_UNKNOWN``."""
        if threads := self._close():
            await asyncio.to_thread(join, threads)

    async def __aenter__(self) -> AsyncClient:
        return await self._connect()

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.close()

    async def _connect(self) -> AsyncClient:  # asyncio only
        try:
            if self._should_connect:
                (await self._run(self._connecting())).result()
        except BaseException:
            await self.close()
            raise
        self._should_connect = False
        return self

    async def _txn(self, row: Txn, timeout: Seconds | None) -> TxnResult:
        call = Call((row,), self._scope(timeout))
        result: TxnResult = (await self._run(call)).result() if row.key else TxnResult([], [])
        return result

    async def _each(self, rows: Sequence[Row], timeout: Seconds | None) -> list[Any]:
        call = Call(rows, self._scope(timeout))
        if not rows:
            return []
        await self._run(call)
        return check_results(call.results)

    def _start(self, task: Task) -> None:  # asyncio only
        # A watch may be created without an event loop.
        with contextlib.suppress(RuntimeError):
            self._fetch_tokens_in(asyncio.get_running_loop())
        super()._start(task)

    def _fetch_tokens_in(self, loop: asyncio.AbstractEventLoop) -> None:  # asyncio only
        if (token := self._settings.transport.token) is not None and isinstance(token.fetch, LoopToken):
            token.fetch.loop = loop

    async def _drive[Result](self, plan: Plan[Result]) -> Result:
        """Performs the waits of a plan, and returns its result."""
        try:
            while True:
                step = next(plan)
                if isinstance(step, Call):
                    await self._run(step)
                elif isinstance(step, Until):
                    await wait_async(*step)
                else:
                    await sleep_async(step)
        except StopIteration as end:
            return cast(Result, end.value)
        finally:
            plan.close()

    async def _run(self, call: Call) -> Call:
        """Waits until the call has ended, and returns it."""
        engine, loop, bridge = self._ready_engine(), asyncio.get_running_loop(), self._bridge
        if bridge is None or bridge.loop is not loop or bridge.engine is not engine:
            bridge = self._bridge = LoopBridge(loop, engine)
            self._fetch_tokens_in(loop)
        if engine.starting_watches and call.operations and call.operations[0].writes:
            await until_watches_start(engine, call.scope.deadline)
        try:
            await bridge.submit(call)
        except BaseException as interruption:
            self._interrupted(engine, call, interruption)
            raise
        return call


class Connecting:  # asyncio only
    """The result of :func:`connect`. Use it with ``async with`` or ``await``."""

    def __init__(self, create: Callable[[], AsyncClient]) -> None:
        self._create = create
        self._client: AsyncClient | None = None

    async def _connect(self) -> AsyncClient:
        self._client = await self._create()._connect()
        return self._client

    def __await__(self) -> Generator[Any, None, AsyncClient]:
        return self._connect().__await__()

    async def __aenter__(self) -> AsyncClient:
        return await self._connect()

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._client is not None:
            await self._client.close()


def connect(  # asyncio only
    endpoints: Endpoints,
    *,
    timeout: Seconds = 10.0,
    connect_timeout: Seconds = 3.0,
    tls: bool | Tls | None = None,
    token: AsyncToken | None = None,
    cluster_id: str | None = None,
    pending_operations_max: int = OPERATIONS_MAX,
    pending_bytes_max: int = BYTES_MAX,
    lazy: bool = False,
    pipeline_upgrade: bool = True,
) -> Connecting:
    """Connects to a cluster from asyncio: ``async with norikv.connect("127.0.0.1:7447") as db``.

    :param endpoints: nodes as ``host:port``, in a list or a comma-separated string. List several for failover.
    :param timeout: the default deadline of an operation in seconds, including queueing and retries
    :param connect_timeout: seconds to wait for the first node
    :param tls: ``True`` for the system's CAs, a :class:`Tls`, or ``False`` for plaintext. By default, the client uses
        TLS if the endpoints start with ``https://`` or ``NORIKV_CERTS_DIR`` is set.
    :param token: a token, or a function or coroutine function that returns one for each new stream. The default
        is ``NORIKV_TOKEN``, or the file ``NORIKV_TOKEN_FILE``.
    :param cluster_id: the ID of the only cluster to use, as ``norikv status`` shows it. By default, the first reached.
    :param pending_operations_max: with this many unsettled operations, a call waits for room until its deadline
    :param pending_bytes_max: the same limit for the bytes of their keys and values
    :param lazy: do not wait for a node. The first call connects, and raises the errors below.
    :param pipeline_upgrade: move a busy stream from gRPC to a faster connection of its own, if its node offers that
    :raises ClusterMismatchError: the endpoints belong to different clusters, or not to ``cluster_id``
    :raises UnauthenticatedError: a node rejected the token, or requires a token or TLS
    :raises UnavailableError: no node was reachable within ``connect_timeout``, or no certificate was accepted
    """
    return Connecting(
        lambda: AsyncClient(
            endpoints,
            timeout,
            connect_timeout,
            tls,
            token,
            cluster_id=cluster_id,
            pending_operations_max=pending_operations_max,
            pending_bytes_max=pending_bytes_max,
            lazy=lazy,
            pipeline_upgrade=pipeline_upgrade,
        )
    )
