"""The steps of ``delete_prefix`` and ``delete_range``, for both clients."""

from types import TracebackType
from typing import Any

from ._arguments import OMITTED, missing, to_bound, to_flag
from ._errors import NoriError, copy_error, error
from ._foreign_errors import add_note
from ._messages import ScanRequest
from ._operations import Scope
from ._plans import Plan, send
from ._rows import scan_request
from ._types import Bytes, ReadOnlyBound
from ._views import ViewTxn


def prefix_to_delete(prefix: Bytes, allows_all: bool) -> Any:
    request = ScanRequest(prefix=to_bound("prefix", prefix))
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


class _Step(ViewTxn):
    """One request of a range delete."""

    def __init__(self, fields: dict[str, Any]) -> None:
        super().__init__(delete_range=fields)
        self.writes = True


class PrefixDelete:
    """Has a node delete the range of a ``ScanRequest``, one step for each request.

    The client runs :meth:`run` inside ``with``, which adds the count to an exception.
    """

    def __init__(self, method: str, request: Any, scope: Scope) -> None:
        self.deleted = 0
        self._method = method
        self._range = {field.name: value for field, value in request.ListFields() if field.name != "consistency"}
        self._scope = scope

    def run(self) -> Plan[None]:
        step = b""
        while True:
            response = yield from send(_Step({**self._range, "step": step}), self._scope.renewed())
            self.deleted += response.deleted
            if not (step := response.next_step):
                return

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
