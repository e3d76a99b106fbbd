"""What ``tx.increment`` returns. The counter is unknown until the commit, so using it would commit wrong data."""

from collections.abc import Generator
from numbers import Number
from typing import Any, NoReturn, Protocol

from ._errors import InvalidArgumentError, NoriError, copy_error

_DEPTH_MAX = 50
_CONVERSIONS = ("int", "index", "float", "complex", "bytes", "round", "neg", "pos", "abs", "lt", "le", "gt", "ge")
_OPERATORS = ("add", "sub", "mul", "truediv", "floordiv", "mod", "divmod", "pow")


class _MisuseError(InvalidArgumentError, TypeError):
    """The function has used the result of an increment as a value."""


class _Run(Protocol):
    has_returned: bool
    failure: NoriError | None


def refuse(run: _Run) -> NoReturn:
    message = (
        "tx.increment returns no value, because the counter changes only at the commit. To number records, read the "
        "counter with tx.get_json and put the next number, or call db.increment before transact"
    )
    run.failure = run.failure or _MisuseError("INVALID_ARGUMENT", message)
    raise copy_error(run.failure) from None


def refuse_if_caused(run: _Run, raised: Exception) -> None:
    """Serializers such as ``json`` call no method of a type that they refuse, but they name it."""
    if isinstance(raised, (TypeError, InvalidArgumentError)) and IncrementResult.__name__ in str(raised):
        refuse(run)


class IncrementResult:
    """Fails its run if it is converted, compared or serialized. Otherwise, and after the run, it is like ``None``."""

    __slots__ = ("_run", "replacement")
    __hash__ = object.__hash__

    def __init__(self, run: _Run, replacement: object = None) -> None:
        self._run = run
        self.replacement = replacement
        """What the caller of ``transact`` gets instead."""

    def _use(self, *_: object) -> Any:
        if not self._run.has_returned:
            refuse(self._run)
        return NotImplemented

    def __repr__(self) -> str:
        return "<the result of tx.increment, which has no value>"

    def __bool__(self) -> bool:
        # A lambda may chain its writes with "or".
        return self.replacement is not None

    def __eq__(self, other: object) -> bool:
        if isinstance(other, (Number, str, bytes)):
            self._use()
        return other is self or other is self.replacement

    def __str__(self) -> str:
        self._use()
        return str(self.replacement)

    def __format__(self, spec: str) -> str:
        self._use()
        return format(self.replacement, spec)

    def __reduce__(self) -> Any:
        self._use()
        return type(None), ()


for _name in (*_CONVERSIONS, *_OPERATORS, *(f"r{name}" for name in _OPERATORS)):
    setattr(IncrementResult, f"__{_name}__", IncrementResult._use)


class AwaitableIncrementResult(IncrementResult):
    """The result of the asyncio client, whose writes may be awaited."""

    __slots__ = ()

    def __await__(self) -> Generator[Any, None, IncrementResult]:
        yield from ()
        return IncrementResult(self._run)


def without_increment_results(value: Any, seen: set[int], depth: int = 0) -> Any:
    """Replaces them in a function's result: in lists, tuples and dicts, and in the attributes of their members."""
    if isinstance(value, IncrementResult):
        return value.replacement
    if depth > _DEPTH_MAX:
        return value
    if isinstance(value, tuple):
        members = [without_increment_results(each, seen, depth + 1) for each in value]
        is_same = all(new is old for new, old in zip(members, value))
        return value if is_same else tuple.__new__(type(value), members)
    if isinstance(value, (list, dict)):
        if id(value) not in seen:
            seen.add(id(value))
            for at, each in list(value.items() if isinstance(value, dict) else enumerate(value)):
                if (new := without_increment_results(each, seen, depth + 1)) is not each:
                    value[at] = new
    elif type(attributes := getattr(value, "__dict__", None)) is dict:
        found = {name: each for name, each in attributes.copy().items() if type(each) in _TYPES}
        attributes.update((name, each.replacement) for name, each in found.items())
    return value


_TYPES = (IncrementResult, AwaitableIncrementResult)
