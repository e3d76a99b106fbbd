"""The logic of ``transact``, for both clients. clients/views.md has its rules."""

import asyncio
import inspect
import os
import random
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from dataclasses import replace
from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import Any, cast

from ._arguments import LINEARIZABLE, to_flag
from ._clock import monotonic
from ._errors import ConflictError, DeadlineExceededError, InvalidArgumentError, NoriError, copy_error, error
from ._foreign_errors import contextmanager
from ._increment_result import refuse_if_caused, without_increment_results
from ._messages import ScanRequest
from ._operations import Call, Scope
from ._own_client import RunningFunction
from ._plans import Plan, Until, send
from ._requests import Pages
from ._reruns import LatestConflict, Reruns
from ._rows import Scan, ScanPage, read_expiry, read_version
from ._scheduler import Notifier
from ._transactions import KEEP_TTL_NEEDS_KEY, TXN_OPERATIONS_MAX, Check, Write, check_of, out_of_range
from ._types import Committed, Entry, KeyEntry, Seconds, Version, Versions
from ._views import KEEP_VIEW, ViewTxn, opened_view, read_in_parts
from ._write_buffer import UNCOMMITTED, Overlay, WriteBuffer

# The nodes queue conflicting runs, so a long backoff would only starve the calls that have waited longest.
_IMMEDIATE_RERUNS = 3
_BACKOFF_MAX_MS = 20
_OPEN_HOLD_MAX = 10.0
_READ_GRACE = 1.0
"""A read in flight has the same deadline as the call, and needs a moment to report why it failed."""
_NOT_APPLIED = "The transaction was not applied"
_LATE = "tx was used after its transaction ended"
_LATE_REMEDY = "Finish all its uses inside the function"
_LAZY = (GeneratorType, AsyncGeneratorType, map, filter)


class UnfinishedError(InvalidArgumentError, TypeError):
    """The function has returned before its work was done."""


class Transact:
    """One call of ``transact``. The client calls the function inside :meth:`running`, and then runs :meth:`finish`.

    Only a conflict starts another run. It proves that nothing was written, so the call commits at most once.
    """

    def __init__(
        self,
        client: object,
        latest_conflict: LatestConflict,
        function: Callable[..., object],
        max_attempts: int | None,
        with_versions: bool,
        level: int,
        scope: Scope,
    ) -> None:
        if not callable(function):
            raise TypeError(f"transact takes a function with the argument tx, not {type(function).__name__}")
        self._client = client
        self._reruns = Reruns(max_attempts, _NOT_APPLIED)
        self.scope = scope
        self._level = level
        self._with_versions = to_flag("with_versions", with_versions)
        self._conflict: NoriError | None = None
        self._latest_conflict = latest_conflict
        self._contended = latest_conflict.get()
        self._has_written = False
        self._commit_time = 0.0

    @contextmanager
    def running(self) -> Iterator[Run]:
        function = RunningFunction(self._client, "transact", "Use tx, and pass tx to helpers")
        hints = {"run": self._reruns.conflicts + 1, "contended": self._contended, "has_written": self._has_written}
        run = Run(self.scope, function, hints, self._level)
        try:
            yield run
        except BaseException as raised:
            run.has_ended = True
            if not isinstance(raised, Exception):
                raise
            self._explain_timeout(raised, run)
            # After a conflict, the function's own exception may only wrap it.
            if not isinstance(run.failure, ConflictError):
                refuse_if_caused(run, raised)
                raise
        finally:
            run.end()
            run.on_use = None

    def finish(self, run: Run) -> Plan[bool]:
        """Commits a run. Returns ``False`` if the function must run again."""
        try:
            try:
                yield from run.settle()
            finally:
                run.has_ended = True
            run.check_failure()
            if run.writes.checks or run.writes.all():
                # A commit that the deadline interrupts has an unknown outcome, so stop while the outcome is certain.
                if self.time_left() <= min(4 * self._commit_time, self.scope.timeout / 4):
                    raise self.timed_out(run)
                sent_at = monotonic()
                try:
                    yield from run.commit()
                finally:
                    self._commit_time = max(self._commit_time, monotonic() - sent_at)
            return True
        except ConflictError as conflict:
            self._conflict, self._contended = copy_error(conflict), run.contended
            self._has_written = self._has_written or bool(run.writes.all())
            self._latest_conflict.set(run.contended)
        except NoriError as failure:
            self._explain_timeout(failure, run)
            raise
        self._reruns.count_conflict(self._conflict)
        if (doublings := self._reruns.conflicts - _IMMEDIATE_RERUNS) > 0:
            yield random.uniform(0, min(2**doublings, _BACKOFF_MAX_MS)) / 1000
        if self.time_left() <= 0:
            raise self.timed_out(run)
        return False

    def result(self, run: Run, result: Any) -> Any:
        if run.has_increments:
            result = without_increment_results(result, set())
        return Committed(result, Versions(run.versions)) if self._with_versions else result

    def time_left(self) -> float:
        return self.scope.deadline - monotonic()

    def timed_out(self, run: Run) -> NoriError:
        return self._timeout(None if isinstance(run.failure, ConflictError) else run.failure, bool(run.pending))

    def _timeout(self, failure: NoriError | None, is_reading: bool = False) -> NoriError:
        """Keeps the message and the details of the request that has failed."""
        conflict = f"{self._conflict.message} (conflicts: {self._reruns.conflicts})" if self._conflict else ""
        state = "A read got no response" if is_reading else "Its function did not return in time"
        why = ". ".join(filter(None, (conflict, failure.message if failure else None))) or state
        message = f"The transaction did not commit within {self.scope.timeout:g} s. {why}. {_NOT_APPLIED}"
        kind = type(failure) if isinstance(failure, DeadlineExceededError) else DeadlineExceededError
        key = cause.key if (cause := self._conflict or failure) else None
        return kind("DEADLINE_EXCEEDED", message, key=key, retry_after=failure.retry_after if failure else None)

    def _explain_timeout(self, raised: Exception, run: Run) -> None:
        """Adds the conflicts and the outcome to the timeout of a request."""
        failure = run.failure
        if isinstance(failure, DeadlineExceededError) and raised.args == failure.args:
            raise self._timeout(failure) from None


def _used_late() -> NoriError:
    others = "The other writes may have been committed, unless transact fails too"
    return error("INVALID_ARGUMENT", f"{_LATE}, so this call had no effect. {others}. {_LATE_REMEDY}")


def items_of(result: object) -> Iterable[object]:
    """Returns the members of a result that is a plain collection."""
    if type(result) is dict:
        return result.values()
    return cast(Iterable[object], result) if type(result) in (list, tuple, set) else ()


class Run(Notifier):
    """One run of the function: its view, what it has read, and what it will write. Threads or tasks may share it.

    Invariants:

    - One caller at a time opens the view or gets keys, and it also gets the keys of all that wait. If it is cancelled,
      the next takes over. So a run has one view, and concurrent gets share a request.
    - A read becomes a condition of the commit before the function sees its result.
    - A run with a failed request never commits, even if the function has caught the error.
    """

    def __init__(self, scope: Scope, function: RunningFunction, hints: dict[str, Any], level: int) -> None:
        super().__init__()
        self.function = function
        self.writes = WriteBuffer()
        self.has_increments = False
        self.failure: NoriError | None = None
        """Why the run cannot commit. After ``CONFLICT``, another run may."""
        self.contended = b""
        """The key or range of a ``CONFLICT``."""
        self.has_returned = False
        self.has_ended = False
        """The function has returned, and the reads that it has started have finished."""
        self.pending: set[object] = set()
        """The reads in flight."""
        self.versions: dict[bytes, Version] = {}
        """What the commit has written."""
        self.on_use: Callable[[], None] | None = None
        """Called by each thread or task that uses the run."""
        self._scope = scope
        self._level = level
        """The level is in every request, because a view does not remember it."""
        self._hints = hints
        self._pid = os.getpid()
        self._view = b""
        self._adding = threading.RLock()
        self._fetching = threading.Lock()
        self._wanted: dict[bytes, None] = {}
        self._reads: dict[bytes, Entry | None] = {}
        self._ranges: list[tuple[Any, bytes]] = []
        """What each page has covered, and the prefix or start of its scan."""

    def end(self) -> None:
        """From now on, a write of another thread is refused. It cannot slip in behind the commit."""
        with self._adding:
            self.has_returned = True

    def add(self, part: Write | Check) -> None:
        self._check_running()
        self.check_usable()
        with self._adding:
            self._check_running()
            if isinstance(part, Check):
                self.writes.check(part)
            else:
                self.writes.add(part)

    def check_usable(self, timeout: Seconds | None = None) -> None:
        if self.has_ended:
            raise _used_late()
        self.check_failure()
        if self.on_use is not None:
            self.on_use()
        if timeout is not None:
            raise error("INVALID_ARGUMENT", "A read in a transaction has no timeout of its own; pass it to transact")

    def _check_running(self) -> None:
        """A late write also prevents a commit that has not been sent, which would lack it."""
        if self.has_returned:
            self.failure = self.failure or error("INVALID_ARGUMENT", f"{_LATE}. {_NOT_APPLIED}. {_LATE_REMEDY}")
            raise _used_late()

    def check_finished(self, result: object) -> None:
        """Fails the run if the function's result is work that has not been done, or that has failed."""
        if isinstance(result, _LAZY):
            self.fail_unfinished("returned a generator or another lazy iterator", "Consume it inside, as with list(…)")
        elif inspect.isawaitable(result):
            remedy = "The blocking client cannot await; use def, or norikv.connect"
            self.fail_unfinished("returned an awaitable", remedy)
        for each in (result, *items_of(result)):
            if isinstance(each, CoroutineType) and inspect.getcoroutinestate(each) == inspect.CORO_CREATED:
                each.close()
                self.fail_unfinished("returned a coroutine that was never awaited", "Await it inside")
            elif isinstance(each, threading.Thread) and each.is_alive():
                self.fail_unfinished("returned a running thread", "Join it inside")
            elif isinstance(each, (Future, asyncio.Future)):
                if not each.done():
                    self.fail_unfinished("returned an unfinished future", "Wait for its result inside")
                elif self.failure is None and not each.cancelled() and is_unseen(each):
                    each.result()

    def fail_unfinished(self, what: str, remedy: str) -> None:
        message = f"The function of transact {what}. {_NOT_APPLIED}. {remedy}"
        self.failure = self.failure or UnfinishedError("INVALID_ARGUMENT", message)

    def get(self, keys: list[bytes], timeout: Seconds | None) -> Plan[list[Entry | None]]:
        self.check_usable(timeout)
        own = self.writes.get(keys, self._reads)
        if missing := [key for key in keys if key not in own and key not in self._reads]:
            self._wanted.update(dict.fromkeys(missing))
            with self._reading():
                yield from self._fetch(lambda: all(key in self._reads for key in missing))
        return [own[key] if key in own else self._reads[key] for key in keys]

    def get_with_expiry(self, key: bytes, timeout: Seconds | None) -> Plan[Entry | None]:
        """A touch keeps the version, so the check of a get could not protect an expiry. The range of a scan does."""
        pages = self.pages(ScanRequest(start=key, end=key, end_inclusive=True, with_expiry=True), 1, timeout)
        while (page := (yield from pages.next())) is not None:
            for found in cast(list[Entry], page):
                return replace(found, version=cast(Version, None)) if found.version == UNCOMMITTED else found
        return None

    def pages(self, request: Any, limit: int | None, timeout: Seconds | None) -> Pages:
        self.check_usable(timeout)
        return _RunPages(self, request, limit, self._scope)

    def page(self, request: Any) -> Plan[ScanPage]:
        hint = request.prefix or request.start
        # A get of the key tells the node that a range of one key needs only one leader.
        opening = ([request.start], b"") if request.start and request.start == request.end else ([], hint)
        with self._reading(), self._requesting(hint, hint or None):
            yield from self._fetch(lambda: bool(self._view), opening)
            request.view, request.consistency = self._view, self._level or LINEARIZABLE
            page: ScanPage = yield from send(Scan(request), self._scope)
            if not page.response.HasField("covered"):
                raise error("INTERNAL", "A node did not report the range of a page")
            covered = page.response.covered
            # A reference to the message would keep the whole response.
            self._ranges.append(({"start": covered.start, "end": covered.end}, hint))
            return page

    def settle(self) -> Plan[None]:
        """Waits for the reads that the function has left behind."""
        deadline = self._scope.deadline + _READ_GRACE
        while self.pending and self.failure is None and monotonic() < deadline:
            yield Until(self, lambda: not self.pending or self.failure is not None, deadline)
            # Code that has waited for these reads may now read on, or try to write, which fails the run.
            yield 0.001

    def commit(self) -> Plan[None]:
        buffer, writes = self.writes, self.writes.all()
        read = [check_of(key, None if entry is None else entry.version) for key, entry in self._reads.items()]
        check_count = len(read) + len(buffer.checks) + len(buffer.touched)
        if check_count + len(writes) + len(self._ranges) > TXN_OPERATIONS_MAX:
            message = (
                f"The transaction has {check_count} keys read or checked, {len(self._ranges)} pages scanned and "
                f"{len(writes)} writes; the limit is {TXN_OPERATIONS_MAX} in all. {_NOT_APPLIED}"
            )
            raise error("INVALID_ARGUMENT", message)
        if buffer.rejection is None:
            yield from self._submit(read, writes)
            return
        if check_count:
            yield from self._submit(read, [])
        raise error(buffer.rejection.code, f"{buffer.rejection.message}. {_NOT_APPLIED}", key=buffer.rejection.key)

    def _submit(self, read: list[Check], writes: list[Write]) -> Plan[None]:
        # The function's own checks are last: one that stems from an outdated read must cause a rerun, not an error.
        checks = [*read, *self.writes.checks, *(Check(key, present=True) for key in self.writes.touched)]
        unchanged = [covered for covered, _ in self._ranges]
        try:
            row = ViewTxn(checks, (), writes, view=self._view, unchanged=unchanged, consistency=self._level)
            response = yield from send(row, self._scope)
        except DeadlineExceededError as failure:
            self.failure = failure
            raise
        if response.HasField("failure"):
            raise self._explain(response.failure, checks, len(read), writes)
        self.versions = {write.key: read_version(result.version) for write, result in zip(writes, response.writes)}

    def _explain(self, failure: Any, checks: list[Check], read_count: int, writes: list[Write]) -> NoriError:
        current, outcome = read_version(failure.current) if failure.HasField("current") else None, _NOT_APPLIED
        if failure.reason == failure.REASON_CHANGED:
            why = "The range or a leader has changed, or the run exceeded its limit of 10 s"
            _, self.contended = self._ranges[failure.index]
            return error("CONFLICT", f"Conflict on a scanned range: {why}", key=self.contended or None)
        failed = (checks if failure.reason == failure.REASON_CHECK else writes)[failure.index].key
        if failure.reason == failure.REASON_CHECK and failure.index < read_count:
            self.contended = checks[failure.index].key
            return error("CONFLICT", "Conflict on a key", key=failed)
        if failure.reason == failure.REASON_CHECK and failure.index < read_count + len(self.writes.checks):
            code = "ALREADY_EXISTS" if checks[failure.index].absent else "VERSION_MISMATCH"
            return error(code, f"The check of a key does not hold. {outcome}", key=failed, current=current)
        if failure.reason == failure.REASON_BOUNDS:
            message = f"An increment would leave its bounds. {outcome}"
            return out_of_range(message, failed, current, read_expiry(failure.expires_at_ms))
        return error(
            "VERSION_MISMATCH", f"The key does not exist. A touch or {KEEP_TTL_NEEDS_KEY}. {outcome}", key=failed
        )

    def _fetch(self, is_done: Callable[[], bool], opening: tuple[list[bytes], bytes] = ([], b"")) -> Plan[None]:
        """Opens the view and gets the wanted keys, unless another caller makes ``is_done`` true first."""
        # The other gets of an asyncio.gather add their keys here.
        yield 0
        while not is_done():
            if not self._fetching.acquire(blocking=False):
                yield Until(self, lambda: not self._fetching.locked() or is_done())
                continue
            try:
                keys = [key for key in self._wanted.copy() if key not in self._reads]
                if keys:
                    with self._requesting(keys[0], keys[0] if len(keys) == 1 else None):
                        self._reads.update(
                            zip(keys, (yield from read_in_parts(keys, lambda part, _: self._read(part))))
                        )
                    for key in keys:
                        del self._wanted[key]
                elif not self._view:
                    yield from self._read(*opening)
            finally:
                self._fetching.release()
                self.notify()

    def _read(self, keys: list[bytes], scan_prefix: bytes = b"") -> Plan[Any]:
        fields: dict[str, Any] = {"reads": keys, "consistency": self._level, "get_many": KEEP_VIEW if keys else None}
        if self._view:
            return (yield from send(ViewTxn(view=self._view, **fields), self._scope))
        row = ViewTxn(open_view="VIEW_KIND_TRANSACTION", scan_prefix=scan_prefix, **fields, **self._hints)
        call = Call((row,), self._scope)
        # The node may queue the request behind conflicting runs. That wait must not be mistaken for a stall.
        call.affinity, call.operations[0].hold = row.key, min(_OPEN_HOLD_MAX, self._scope.timeout / 2)
        yield call
        response = call.result()
        self._view = opened_view(response)
        return response

    @contextmanager
    def _reading(self) -> Iterator[None]:
        self.pending.add(read := object())
        try:
            yield
        finally:
            self.pending.discard(read)
            self.notify()

    @contextmanager
    def _requesting(self, hint: bytes, key: bytes | None) -> Iterator[None]:
        """Makes the first error of a request the failure of the run."""
        self.check_failure()
        try:
            yield
        except NoriError as failure:
            prefix = "Conflict in a read: " if isinstance(failure, ConflictError) else ""
            if self.failure is None:
                self.failure, self.contended = copy_error(failure, prefix), hint
                self.failure.key = key
            raise copy_error(self.failure) from None

    def check_failure(self) -> None:
        if self._pid != os.getpid():
            raise error("CLIENT_CLOSED", "The transaction belongs to the parent process. Start another one here")
        if self.failure is not None:
            raise copy_error(self.failure)


class _RunPages(Pages):
    def __init__(self, run: Run, request: Any, limit: int | None, scope: Scope) -> None:
        super().__init__(request, limit, scope)
        self._run = run
        self._overlay: Overlay | None = None

    def _fetch(self) -> Plan[ScanPage]:
        if self._overlay is None:
            self._run.check_usable()
            self._overlay = Overlay(self._request, self._run.writes)
        page = yield from self._run.page(self._request)
        self._overlay.apply(page)
        return page

    def entries(self, page: ScanPage) -> Iterator[Entry | KeyEntry]:
        for entry in page:
            self._run.check_usable()
            yield entry


def is_unseen(future: object) -> bool:
    """Whether nobody may have retrieved the exception of a future. Only those of asyncio have this private flag."""
    return getattr(future, "_log_traceback", True)
