"""Passes on the application's exceptions, which may refuse any assignment, as a frozen dataclass does.

``contextlib.contextmanager`` assigns to ``__traceback__``, and ``add_note`` to ``__notes__``.
"""

import contextlib
import functools
from collections.abc import Callable, Generator, Iterator
from typing import Any, cast


class _Managed[Value]:
    def __init__(self, steps: Iterator[Value]) -> None:
        self._steps = cast(Generator[Value], steps)

    def __enter__(self) -> Value:
        return next(self._steps)

    def __exit__(self, _kind: object, raised: BaseException | None, _trace: object) -> bool | None:
        try:
            next(self._steps) if raised is None else self._steps.throw(raised)
        except StopIteration as end:
            return end is not raised
        except BaseException as again:
            # A generator turns a StopIteration that passes through it into a RuntimeError.
            if again is not raised and not (isinstance(raised, StopIteration) and again.__cause__ is raised):
                raise
        return False


def contextmanager[Value](function: Callable[..., Iterator[Value]]) -> Callable[..., _Managed[Value]]:
    """Like that of ``contextlib``, but never modifies an exception."""

    @functools.wraps(function)
    def manage(*args: Any, **kwargs: Any) -> _Managed[Value]:
        return _Managed(function(*args, **kwargs))

    return manage


def add_note(raised: Any, note: str) -> None:
    """Does nothing if the exception takes no notes."""
    with contextlib.suppress(AttributeError, TypeError):
        raised.add_note(note)
