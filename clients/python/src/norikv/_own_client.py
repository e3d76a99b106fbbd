"""Refuses the calls that the function of ``transact`` or an update makes on its own client."""

import contextlib
import functools
import inspect
import os
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any, cast

from ._errors import error
from ._foreign_errors import contextmanager


class RunningFunction:
    """One run of a function. A task inherits it from the code that has started the task."""

    def __init__(self, client: object, method: str, remedy: str) -> None:
        self.client: object | None = client
        """``None`` once the function has returned."""
        self.method = method
        self.remedy = remedy
        self.pid = os.getpid()
        """A forked child would never learn that the function has returned."""

    @contextmanager
    def entered(self) -> Iterator[None]:
        try:
            with _adding(_ENCLOSING, (self,)):
                yield
        finally:
            self.client = None

    def encloses_caller(self) -> bool:
        return self in _ENCLOSING.get()


type _Functions = tuple[RunningFunction, ...]
_ENCLOSING: ContextVar[_Functions] = ContextVar("norikv_enclosing", default=())
_LEFT: ContextVar[_Functions] = ContextVar("norikv_left", default=())
"""The enclosing functions that ``outside`` has left."""


@contextmanager
def _adding(variable: ContextVar[_Functions], functions: _Functions) -> Iterator[None]:
    token = variable.set((*(each for each in variable.get() if each.client is not None), *functions))
    try:
        yield
    finally:
        # The garbage collector closes an abandoned coroutine in any context.
        with contextlib.suppress(ValueError):
            variable.reset(token)


@contextmanager
def leaving(client: object) -> Iterator[None]:
    with _adding(_LEFT, tuple(each for each in _ENCLOSING.get() if each.client is client)):
        yield


def guarded[Method: Callable[..., Any]](method: Method) -> Method:
    """Refuses at the call, not at the first step of its coroutine, which may come after the function has returned."""

    @functools.wraps(method)
    def call(client: object, /, *args: Any, **kwargs: Any) -> Any:
        for function in _ENCLOSING.get():
            if function.client is client and function not in _LEFT.get() and function.pid == os.getpid():
                message = (
                    f"The function of {function.method} called {method.__name__} on its own client, so nothing was "
                    f"sent. {function.remedy}. For an independent call in every run, use `with db.outside():`"
                )
                raise error("INVALID_ARGUMENT", message)
        return method(client, *args, **kwargs)

    return cast(Method, inspect.markcoroutinefunction(call) if inspect.iscoroutinefunction(method) else call)
