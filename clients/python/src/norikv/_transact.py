"""The logic of ``transact``, for both clients. clients/views.md has its rules."""

import contextlib
import inspect
import os
import random
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, Optional, Union

from ._errors import ConflictError, DeadlineExceededError, NoriError, copy_error, error
from ._operations import Call, Scope
from ._plans import Plan, Result, Until, send
from ._requests import Pages
from ._rows import Scan, ScanPage, read_expiry, read_version
from ._scheduler import Notifier
from ._transactions import TXN_OPERATIONS_MAX, Check, Write, out_of_range
from ._types import Entry, KeyEntry, Seconds, quoted
from ._views import ViewTxn, opened_view, read_in_parts
from ._write_buffer import WriteBuffer

# The nodes let rivals take turns, so a long backoff would only starve the calls that have waited longest.
_IMMEDIATE_RERUNS = 3
_BACKOFF_MAX_MS = 20
_OPEN_HOLD_MAX = 10.0
_KEYS_NAMED_MAX = 5


class Transact:
    """One call of ``transact``. The client calls the function inside :meth:`running`, and then runs :meth:`finish`.

    Only a conflict starts another run. It proves that nothing was written, so the call commits at most once.
    """

    def __init__(self, function: Callable[..., object], scope: Scope) -> None:
        if not callable(function):
            raise TypeError(f"transact takes a function with the argument tx, not {type(function).__name__}")
        self.scope = scope
        self._conflict = ""
        self._conflicts = 0
        self._commit_time = 0.0

    @contextlib.contextmanager
    def running(self) -> Iterator["Run"]:
        run = Run(self.scope)
        try:
            yield run
        except Exception as raised:
            if isinstance(run.failure, DeadlineExceededError):
                self._explain_timeout(raised)
            # After a conflict, the function's own exception may only wrap it.
            if not isinstance(run.failure, ConflictError):
                raise
        finally:
            run.has_ended = True

    def finish(self, run: "Run") -> Plan[bool]:
        """Commits a run. Returns ``False`` if the function must run again."""
        try:
            yield from run.settle()
            if run.checks or run.writes.all():
                # A commit that the deadline interrupts has an unknown outcome, so stop while the outcome is certain.
                if self.time_left() <= min(4 * self._commit_time, self.scope.timeout / 4):
                    raise self.timed_out()
                sent_at = time.monotonic()
                try:
                    yield from run.commit()
                finally:
                    self._commit_time = max(self._commit_time, time.monotonic() - sent_at)
            return True
        except ConflictError as conflict:
            self._conflicts += 1
            self._conflict = f"{conflict.message} (conflicts: {self._conflicts})"
        except NoriError as failure:
            self._explain_timeout(failure)
            raise
        if (doublings := self._conflicts - _IMMEDIATE_RERUNS) > 0:
            yield random.uniform(0, min(2**doublings, _BACKOFF_MAX_MS)) / 1000
        if self.time_left() <= 0:
            raise self.timed_out()
        return False

    def time_left(self) -> float:
        return self.scope.deadline - time.monotonic()

    def timed_out(self) -> NoriError:
        what = f"The transaction did not commit within {self.scope.timeout:g} s, and wrote nothing"
        return error("DEADLINE_EXCEEDED", f"{what}. {self._conflict or 'Its function did not return in time'}")

    def _explain_timeout(self, raised: Exception) -> None:
        if self._conflict and isinstance(raised, DeadlineExceededError):
            raise type(raised)(raised.code, self.timed_out().message) from None


def finished(result: Result) -> Result:
    """Rejects the result of a function whose body has not run. The call would otherwise commit nothing, silently."""
    if inspect.isawaitable(result):
        if inspect.iscoroutine(result):
            result.close()
        raise TypeError("The blocking client cannot await the function of transact; use def, or norikv.connect")
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError("The function of transact returned a generator, which would run too late; return a list")
    return result


class Run(Notifier):
    """One run of the function: its view, what it has read, and what it will write. Threads or tasks may share it.

    Invariants:

    - One caller at a time opens the view or gets keys, and it also gets the keys of all that wait. If it is cancelled,
      the next takes over. So a run has one view, and concurrent gets share a request.
    - A read becomes a condition of the commit before the function sees its result.
    - A run with a failed request never commits, even if the function has caught the error.
    """

    def __init__(self, scope: Scope) -> None:
        super().__init__()
        self.writes = WriteBuffer()
        self.checks: list[Check] = []
        """The function's own conditions."""
        self.failure: Optional[NoriError] = None
        """Why the run cannot commit. After ``CONFLICT``, another run may."""
        self.has_ended = False
        self.pending: set[object] = set()
        """The reads in flight."""
        self._scope = scope
        self._pid = os.getpid()
        self._view = b""
        self._fetching = threading.Lock()
        self._wanted: dict[bytes, None] = {}
        self._reads: dict[bytes, Optional[Entry]] = {}
        self._ranges: list[tuple[Any, str]] = []
        """What each page has covered, and the description of its scan."""

    def check_usable(self, timeout: Optional[Seconds] = None) -> None:
        """Use after the end also prevents a commit that has not been sent, which would lack the late writes."""
        if self.has_ended:
            message = "tx was used after its transaction ended. Finish all its uses inside the function"
            self.failure = self.failure or error("INVALID_ARGUMENT", message)
            raise error("INVALID_ARGUMENT", message)
        self._check_failure()
        if timeout is not None:
            raise error("INVALID_ARGUMENT", "A read in a transaction has no timeout of its own; pass it to transact")

    def get(self, keys: list[bytes], timeout: Optional[Seconds]) -> Plan[list[Optional[Entry]]]:
        self.check_usable(timeout)
        own = self.writes.get(keys)
        if missing := [key for key in keys if key not in own and key not in self._reads]:
            self._wanted.update(dict.fromkeys(missing))
            with self._reading():
                yield from self._fetch(lambda: all(key in self._reads for key in missing))
        return [own[key] if key in own else self._reads[key] for key in keys]

    def pages(self, request: Any, limit: Optional[int], timeout: Optional[Seconds]) -> Pages:
        self.check_usable(timeout)
        if request.with_expiry:
            raise error("INVALID_ARGUMENT", "A read in a transaction returns no expiry; omit with_expiry")
        return _RunPages(self, request, limit, self._scope)

    def page(self, request: Any) -> Plan[ScanPage]:
        if not request.token:
            self.check_usable()
            self.writes.check_outside(request)
        subject = _describe_range(request)
        with self._reading(), self._requesting(subject):
            yield from self._fetch(lambda: bool(self._view), request.prefix or request.start)
            request.view = self._view
            page: ScanPage = yield from send(Scan(request), self._scope)
            if page.covered is None:
                raise error("INTERNAL", "A node did not report the range of a page")
            self._ranges.append((page.covered, subject))
            return page

    def settle(self) -> Plan[None]:
        """Waits for the reads that the function has left behind. Raises if the run cannot commit."""
        if self.pending:
            yield Until(self, lambda: not self.pending or self.failure is not None, self._scope.deadline)
            # Code that has waited for these reads may now try to write, which fails the run.
            yield 0.001
        self._check_failure()

    def commit(self) -> Plan[None]:
        read = [
            Check(key, version=each.version) if each else Check(key, absent=True) for key, each in self._reads.items()
        ]
        # The function's own checks are last: one that stems from an outdated read must cause a rerun, not an error.
        checks, writes, unchanged = read + self.checks, self.writes.all(), [covered for covered, _ in self._ranges]
        if len(checks) + len(writes) + len(unchanged) > TXN_OPERATIONS_MAX:
            message = (
                f"The transaction has {len(checks)} keys read or checked, {len(unchanged)} pages scanned and "
                f"{len(writes)} writes; the limit is {TXN_OPERATIONS_MAX} in all. Nothing was written"
            )
            raise error("INVALID_ARGUMENT", message)
        response = yield from send(ViewTxn(checks, (), writes, view=self._view, unchanged=unchanged), self._scope)
        if response.HasField("failure"):
            raise self._explain(response.failure, checks, writes)

    def _explain(self, failure: Any, checks: list[Check], writes: list[Write]) -> NoriError:
        current = read_version(failure.current) if failure.HasField("current") else None
        if failure.reason == failure.REASON_CHANGED:
            why = "The range or a leader has changed, or the run exceeded its limit of 10 s"
            return error("CONFLICT", f"Conflict on {self._ranges[failure.index][1]}: {why}")
        if failure.reason == failure.REASON_CHECK:
            check = checks[failure.index]
            if failure.index < len(checks) - len(self.checks):
                return error("CONFLICT", f"Conflict on key {quoted(check.key)}")
            message = f"The check of key {quoted(check.key)} does not hold. Nothing was written"
            return error("ALREADY_EXISTS" if check.absent else "VERSION_MISMATCH", message, current=current)
        key = quoted(writes[failure.index].key)
        if failure.reason == failure.REASON_BOUNDS:
            message = f"The increment of key {key} would leave its bounds. Nothing was written"
            return out_of_range(message, current, read_expiry(failure.expires_at_ms))
        return error("VERSION_MISMATCH", f"The touched key {key} does not exist. Nothing was written")

    def _fetch(self, is_done: Callable[[], bool], scan_prefix: bytes = b"") -> Plan[None]:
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
                    with self._requesting(_describe_keys(keys)):
                        self._reads.update(zip(keys, (yield from read_in_parts(keys, self._read))))
                    for key in keys:
                        del self._wanted[key]
                elif not self._view:
                    yield from self._read([], scan_prefix)
            finally:
                self._fetching.release()
                self.notify()

    def _read(self, keys: list[bytes], scan_prefix: bytes = b"") -> Plan[Any]:
        if self._view:
            return (yield from send(ViewTxn(reads=keys, view=self._view), self._scope))
        row = ViewTxn(reads=keys, open_view="VIEW_KIND_TRANSACTION", scan_prefix=scan_prefix)
        call = Call((row,), self._scope)
        # Rivals that open their views on one node take turns there. That wait must not be mistaken for a stall.
        call.affinity, call.operations[0].hold = row.key, min(_OPEN_HOLD_MAX, self._scope.timeout / 2)
        yield call
        response = call.result()
        self._view = opened_view(response)
        return response

    @contextlib.contextmanager
    def _reading(self) -> Iterator[None]:
        self.pending.add(read := object())
        try:
            yield
        finally:
            self.pending.discard(read)
            if self.has_ended:
                self.notify()

    @contextlib.contextmanager
    def _requesting(self, subject: str) -> Iterator[None]:
        """Makes the first error of a request the failure of the run."""
        self._check_failure()
        try:
            yield
        except NoriError as failure:
            prefix = f"Conflict on {subject}: " if isinstance(failure, ConflictError) else ""
            self.failure = self.failure or copy_error(failure, prefix)
            raise copy_error(self.failure) from None

    def _check_failure(self) -> None:
        if self._pid != os.getpid():
            raise error("CLIENT_CLOSED", "The transaction belongs to the parent process. Start another one here")
        if self.failure is not None:
            raise copy_error(self.failure)


class _RunPages(Pages):
    def __init__(self, run: Run, request: Any, limit: Optional[int], scope: Scope) -> None:
        super().__init__(request, limit, scope)
        self._run = run

    def _fetch(self) -> Plan[ScanPage]:
        return self._run.page(self._request)

    def entries(self, page: ScanPage) -> Iterator[Union[Entry, KeyEntry]]:
        for entry in page:
            self._run.check_usable()
            yield entry


def _describe_keys(keys: list[bytes]) -> str:
    named = " or ".join(map(quoted, keys[:_KEYS_NAMED_MAX]))
    return f"key {named} or another" if len(keys) > _KEYS_NAMED_MAX else f"key {named}"


def _describe_range(request: Any) -> str:
    parts = (("with prefix", request.prefix), ("from", request.start), ("to", request.end))
    return "all keys" + "".join(f" {name} {quoted(bound)}" for name, bound in parts if bound)
