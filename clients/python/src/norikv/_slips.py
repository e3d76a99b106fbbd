"""Warns of calls that succeed, but probably do not do what they appear to."""

import inspect
import warnings
from typing import Any

from ._types import quoted


class NoriWarning(UserWarning):
    """A call does not do what it appears to. A client warns once of each kind of mistake."""


class Slips:
    """The mistakes of which one client has warned."""

    def __init__(self) -> None:
        self._warned: dict[str, object] = {}

    def warn(self, kind: str, message: str) -> None:
        if self._warned.setdefault(kind, first := object()) is not first:
            return
        frame, level = inspect.currentframe(), 1
        while frame is not None and frame.f_globals.get("__package__") == __package__:
            frame, level = frame.f_back, level + 1
        warnings.warn(message, NoriWarning, stacklevel=level)

    def check_range(self, method: str, request: Any) -> None:
        """Warns if a ``ScanRequest`` does not select what it appears to."""
        prefix, start, end = request.prefix, request.start, request.end
        low = "start_after" if request.start_exclusive else "start"
        if start and not start.startswith(prefix):
            self._lacks_prefix(method, low, start, prefix)
        elif not request.HasField("end"):
            return
        elif not end.startswith(prefix) and end != _successor(prefix):
            self._lacks_prefix(method, "end", end, prefix)
        elif start > end:
            what = f"{method} got {low} {quoted(start)} above end {quoted(end)}, which selects no key"
            self.warn(f"{method} order", f"{what}. The lower bound is {low}, also with reverse")

    def _lacks_prefix(self, method: str, name: str, bound: bytes, prefix: bytes) -> None:
        self.warn(
            f"{method} {name}",
            f"{method} got {name} {quoted(bound)}, which lacks the prefix {quoted(prefix)} and so selects all of its "
            "keys or none. A bound is a whole key: put the prefix before it",
        )


def _successor(prefix: bytes) -> bytes:
    """The first key after all those with the prefix. If there is none, the prefix itself."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else prefix
