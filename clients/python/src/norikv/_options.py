"""Shows the right form of an option that is misspelt, named as in another client, or in the wrong place."""

import difflib
import functools
import inspect
from collections.abc import Callable
from typing import Any, Optional, TypeVar, cast

Function = TypeVar("Function", bound=Callable[..., Any])

_FORMS = {
    "ttl": (
        "ttl=seconds, or a timedelta",
        "ttlms ttls ttlseconds ex px exat pxat expire expires expiry lease",
    ),
    "keep_ttl": ("keep_ttl=True", "keepexpiry preservettl preserveexpiry retainttl ignorelease"),
    "if_absent": ("if_absent=True", "nx ifnotexists ifnonematch create"),
    "if_version": ("if_version=entry.version", "xx version cas ifmatch revision modrevision expectedversion"),
    "start": ("start=key, which is inclusive", "gte from min begin startkey rangestart"),
    "start_after": ("start_after=key", "gt after startexclusive exclusivestart exclusivestartkey"),
    "end": ("end=key, which is exclusive", "lt lte to max before stop endkey rangeend"),
    "prefix": ("prefix=text, without wildcards", "match pattern startswith"),
    "limit": ("limit=count", "count"),
    "keys_only": ("keys_only=True", "onlykeys novalues"),
    "reverse": ("reverse=True", "desc descending rev"),
    "timeout": ("timeout=seconds", "timeoutms deadline sockettimeout"),
    "connect_timeout": ("connect_timeout=seconds", "connecttimeoutms socketconnecttimeout"),
    "max_staleness": ("max_staleness=seconds", "maxstalenessms"),
    "progress_interval": ("progress_interval=seconds", "progressintervalms"),
    "max_attempts": ("max_attempts=count, which includes the first run", "attempts retries maxretries retrylimit"),
    "endpoints": ('endpoints="host:port"', "host port url address hosts"),
}
"""For each option: its right form, and its names elsewhere in lower case without underscores."""
_OF_WRITES = ("ttl", "keep_ttl", "if_absent", "if_version")


def explained(function: Function) -> Function:
    """Adds the right form to the ``TypeError`` that Python raises if the arguments do not fit the signature."""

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
        hint = _hint(function.__name__, _meaning(unknown, list(parameters)), list(parameters))
    elif len(args) > len(parameters) - len(options):
        hint = "Pass options by keyword"
    else:
        return
    every = f"The options are {', '.join(options)}" if options else None
    failure.args = (". ".join(filter(None, (str(failure), hint, every))),)


def _meaning(given: str, parameters: list[str]) -> Optional[str]:
    """Returns the option that a keyword probably stands for."""
    names = {name.replace("_", ""): name for name in (*_FORMS, *parameters)}
    names.update((alias, name) for name, (_, aliases) in _FORMS.items() for alias in aliases.split())
    if "expiries" in parameters:
        names.update(dict.fromkeys(("expire", "expires", "expiry", "expirations", "withexpiry"), "expiries"))
    names["snapshot"] = "snapshot"
    closest = difflib.get_close_matches(given.lower().replace("_", ""), names, n=1, cutoff=0.75)
    return names[closest[0]] if closest else None


def _hint(method: str, option: Optional[str], parameters: list[str]) -> Optional[str]:
    if option is None:
        return None
    form = _FORMS[option][0] if option in _FORMS else option
    if option in parameters:
        return f"Use {form}"
    if option == "snapshot":
        return "Open one with db.snapshot(), and call its methods"
    if option in _OF_WRITES and method in ("put", "put_json", "delete", "touch") and "timeout" not in parameters:
        return "In a transaction, get the key first, or use tx.check" if option.startswith("if_") else None
    if option in _OF_WRITES and method == "batch":
        return f"Set it on each operation: norikv.Put(key, value, {form.partition(',')[0]})"
    if option in _OF_WRITES and method in ("update", "update_json"):
        return "update sets its own condition; check the entry in the function, and raise to write nothing"
    return f"{option} is an option of put" if option in _OF_WRITES else None
