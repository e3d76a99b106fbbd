"""Names the nearest known option in the error for an unknown one."""

import difflib
import functools
import inspect
from collections.abc import Callable
from typing import Any, cast


def explained[Function: Callable[..., Any]](function: Function) -> Function:
    """Adds the known options to the ``TypeError`` that Python raises if the arguments do not fit the signature."""

    def call(*args: Any, **kwargs: Any) -> Any:
        try:
            return function(*args, **kwargs)
        except TypeError as failure:
            _add_hint(failure, function, args, kwargs)
            raise

    async def call_async(*args: Any, **kwargs: Any) -> Any:
        return await call(*args, **kwargs)

    return cast(Function, functools.wraps(function)(call_async if inspect.iscoroutinefunction(function) else call))


def _add_hint(failure: TypeError, function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
    if failure.__traceback__ is None or failure.__traceback__.tb_next is not None:
        return  # The function's body has raised it.
    parameters = inspect.signature(function).parameters
    options = [name for name, parameter in parameters.items() if parameter.kind is parameter.KEYWORD_ONLY]
    unknown = next((name for name in kwargs if name not in parameters), None)
    if unknown is not None:
        nearest = difflib.get_close_matches(unknown.lower(), parameters.keys() - {"self"}, n=1, cutoff=0.5)
        # Python's message may have a suggestion of its own.
        hint = f"Did you mean {nearest[0]!r}?" if nearest and "Did you mean" not in str(failure) else None
    elif len(args) > len(parameters) - len(options):
        hint = "Pass options by keyword."
    else:
        return
    every = f"The options are {', '.join(options)}" if options else None
    message = str(failure) if str(failure).endswith("?") else f"{failure}."
    failure.args = (" ".join(filter(None, (message, hint, every))),)
