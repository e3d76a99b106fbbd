"""The steps of ``delete_prefix`` and ``delete_range``, for both clients."""

from types import TracebackType
from typing import Any

from ._arguments import LINEARIZABLE, OMITTED, missing, to_bound, to_flag
from ._errors import NoriError, copy_error, error
from ._foreign_errors import add_note
from ._messages import ScanRequest
from ._operations import Call, Scope
from ._plans import Plan
from ._requests import Pages
from ._rows import Delete, scan_request
from ._types import Bytes, Deletion, ReadOnlyBound


def prefix_to_delete(prefix: Bytes, allows_all: bool) -> Any:
    request = ScanRequest(prefix=to_bound("prefix", prefix), consistency=LINEARIZABLE)
    if not to_flag("all", allows_all) and not request.prefix:
        raise error("INVALID_ARGUMENT", "The prefix is empty; to delete all keys, pass all=True")
    return request


def range_to_delete(prefix: Bytes, start: Bytes | None, start_after: Bytes | None, end: Bytes | None) -> Any:
    """An unset variable must not widen the range."""
    for name, bound in (("prefix", prefix), ("start", start), ("start_after", start_after), ("end", end)):
        if bound in (None, "", b""):
            raise missing(name, bound, "For an open end, omit it")
        if isinstance(bound, ReadOnlyBound):
            what = "The range of a key format has a bound that is None, or lacks a prefix and a bound"
            remedy = "Omit a bound instead of passing None. Give the format a fixed name, or give both bounds"
            raise error("INVALID_ARGUMENT", f"{what}, so it may have other keys. Nothing was deleted. {remedy}")
    if prefix is OMITTED and (start is start_after is OMITTED or end is OMITTED):
        raise error("INVALID_ARGUMENT", "delete_range needs a prefix or both bounds. For all keys, use delete_prefix")
    return scan_request(prefix, start, start_after, end)


class PrefixDelete:
    """Scans the keys of a range, and deletes each page as one batch.

    The client runs :meth:`run` inside ``with``, which adds the count to an exception.
    """

    def __init__(self, method: str, request: Any, scope: Scope) -> None:
        request.keys_only = request.for_delete = True
        self._method = method
        self._pages = Pages(request, None, scope)
        self._scope = scope
        self._batch: Call | None = None
        self._deleted_before_batch = 0

    @property
    def deleted(self) -> int:
        """The keys that are known to be deleted, including those of a batch that failed or was interrupted."""
        results = () if self._batch is None else self._batch.results
        return self._deleted_before_batch + sum(isinstance(each, Deletion) and each.deleted for each in results)

    def run(self) -> Plan[None]:
        while (page := (yield from self._pages.next())) is not None:
            if page:
                rows = [Delete(entry.key) for entry in page]
                self._deleted_before_batch, self._batch = self.deleted, Call(rows, self._scope.renewed())
                yield self._batch
                if failures := [each for each in self._batch.results if isinstance(each, NoriError)]:
                    # Any other error implies that the count is exact.
                    raise next((each for each in failures if each.code == "OUTCOME_UNKNOWN"), failures[0])

    def __enter__(self) -> PrefixDelete:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, trace: TracebackType | None
    ) -> None:
        is_exact = isinstance(raised, NoriError) and raised.code != "OUTCOME_UNKNOWN"
        progress = f"{self._method} stopped after deleting {'' if is_exact else 'at least '}{self.deleted} of the keys"
        if isinstance(raised, NoriError):
            failure = copy_error(raised, f"{progress}: ")
            failure.deleted = self.deleted
            raise failure from None
        if raised is not None:
            add_note(raised, progress)
