"""Readable keys that sort like the values in them. docs/formats/key-format.md specifies their bytes."""

import contextlib
import math
import re
import struct
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any, NamedTuple, TypedDict
from urllib.parse import unquote

from ._arguments import OMITTED, to_bytes
from ._errors import error
from ._types import INTEGER_MAX, Bytes, ReadOnlyBound

__all__ = ["DATE", "FLOAT", "INT64", "INTEGER", "TAG", "TEXT", "KeyFormat", "KeyPart", "KeyRange"]


class KeyPart(NamedTuple):
    """A type of value in a key. It keeps the order of its values, and no encoded value is a prefix of another."""

    expected: str
    pattern: str
    accepts: Callable[[Any], bool]
    encode: Callable[[Any], str]
    decode: Callable[[str], Any]
    lowest: str | None = None
    """The encoding of the lowest value, if the type has an order."""
    highest: str | None = None


class KeyRange(TypedDict, total=False):
    """Arguments that select keys: ``db.scan(**orders.range("ann"))``."""

    prefix: str
    start: str
    end: str


def _is_text(value: object) -> bool:
    return isinstance(value, str) and not re.search("[\ud800-\udfff]", value)


def _is_number(value: object) -> bool:
    return isinstance(value, (int, float)) and not isinstance(value, bool)


def _is_float(value: Any) -> bool:
    try:
        # This also refuses NaN.
        return _is_number(value) and float(value) == value
    except OverflowError:
        return False


def _is_date(value: object) -> bool:
    try:
        return isinstance(value, datetime) and value.utcoffset() is not None and bool(value.astimezone(UTC))
    except OverflowError:
        return False


def _integers(expected: str, digits: int, lowest: int, highest: int) -> KeyPart:
    def encode(value: int) -> str:
        return f"-{10**digits + value:0{digits}d}" if value < 0 else f"{value:0{digits}d}"

    return KeyPart(
        expected,
        f"-?[0-9]{{{digits}}}",
        lambda value: _is_number(value) and isinstance(value, int) and lowest <= value <= highest,
        encode,
        lambda encoded: int(encoded[1:]) - 10**digits if encoded[0] == "-" else int(encoded),
        encode(lowest),
        encode(highest),
    )


def _escape(characters: str, text: str, lead: str = "") -> str:
    return re.sub(characters, lambda found: f"{lead}%{ord(found[0]):02X}", text)


def _encode_float(value: float) -> str:
    (bits,) = struct.unpack(">Q", struct.pack(">d", value + 0.0))
    return f"{bits ^ (2**64 - 1 if value < 0 else 2**63):016x}"


def _decode_float(encoded: str) -> Any:
    bits = int(encoded, 16)
    return struct.unpack(">d", struct.pack(">Q", bits ^ (2**64 - 1 if bits < 2**63 else 2**63)))[0]


TEXT = KeyPart(
    "well-formed text",
    "[^!]*!",
    _is_text,
    lambda value: _escape("[{|]", _escape("[\0-%]", value), "|") + "!",
    lambda encoded: unquote(encoded[:-1].replace("|", "")),
    "!",
)
"""Any ``str``, in the order of its code points."""

TAG = KeyPart(
    "well-formed text that is not empty",
    r"\{[^}]+\}",
    lambda value: _is_text(value) and value != "",
    lambda value: "{" + _escape("[%{}]", value) + "}",
    lambda encoded: unquote(encoded[1:-1]),
)
"""A ``str`` that is also the key's hash tag. Use it once, before the parts that you scan by."""

INTEGER = _integers("an int within ±(2**53 - 1)", 16, -INTEGER_MAX, INTEGER_MAX)
"""An ``int`` that JavaScript can represent."""

INT64 = _integers("an int from -2**63 to 2**63 - 1", 19, -(2**63), 2**63 - 1)
"""A signed 64-bit ``int``, such as a Snowflake ID or a time in nanoseconds."""

FLOAT = KeyPart(
    "a number that a float represents exactly",
    "[0-9a-f]{16}",
    _is_float,
    _encode_float,
    _decode_float,
    _encode_float(-math.inf),
    _encode_float(math.inf),
)
"""Any ``float`` but NaN, or an ``int`` that equals one. It is not readable in the key."""

DATE = KeyPart(
    "a datetime with a time zone, from year 1 to 9999 in UTC",
    ".{24}",
    _is_date,
    lambda value: value.astimezone(UTC).isoformat(timespec="milliseconds")[:23] + "Z",
    lambda encoded: datetime.fromisoformat(encoded[:-1] + "+00:00"),
    "0000-01-01T00:00:00.000Z",
    "9999-12-31T23:59:59.999Z",
)
"""A ``datetime`` with a time zone, rounded down to milliseconds."""


def _encode(part: KeyPart, value: object) -> str:
    if not part.accepts(value):
        raise error("INVALID_ARGUMENT", f"A key part must be {part.expected}, and this {type(value).__name__} is not")
    return part.encode(value)


class KeyFormat:
    """One kind of key, from fixed names and types of parts: ``KeyFormat("shop", TAG, "order", DATE, INTEGER)``.

    Keys sort by their first part, then by their second, and so on. A wrong type or number of values raises
    :class:`InvalidArgumentError`.
    """

    def __init__(self, *layout: str | KeyPart) -> None:
        for each in layout:
            if not isinstance(each, KeyPart) and not (
                isinstance(each, str) and re.fullmatch(r"[\w-]+", each, re.ASCII)
            ):
                raise error(
                    "INVALID_ARGUMENT", f"A key part must be a type or a word, and this {type(each).__name__} is not"
                )
        self._layout = layout
        self._parts = [each for each in layout if isinstance(each, KeyPart)]
        self._pattern = re.compile(":".join(each if isinstance(each, str) else f"({each.pattern})" for each in layout))

    def key(self, *values: object) -> str:
        """Returns the key of these values."""
        if len(values) != len(self._parts):
            raise error("INVALID_ARGUMENT", f"The key has {len(self._parts)} parts, not {len(values)}")
        return self._prefix(self._encoded(values))[:-1]

    def range(
        self, *values: object, from_: object = OMITTED, to: object = OMITTED, before: object = OMITTED
    ) -> KeyRange:
        """Selects the keys that begin with ``values``. Their next part is at least ``from_``, and at most ``to`` or
        below ``before``. A bound that is omitted or ``None`` is that of the part's type.

        ``delete_range`` refuses a range with a bound that is ``None``, and one with neither a prefix nor both bounds.
        """
        if len(values) >= len(self._parts):
            raise error("INVALID_ARGUMENT", f"A range takes fewer than {len(self._parts)} parts")
        if to is not OMITTED and before is not OMITTED:
            raise error("INVALID_ARGUMENT", "to and before are mutually exclusive")
        encoded, part = self._encoded(values), self._parts[len(values)]
        prefix, upper = self._prefix(encoded), before if to is OMITTED else to
        has_lower, has_upper = (bound is not OMITTED and bound is not None for bound in (from_, upper))
        is_deletable = from_ is not None and upper is not None and (prefix or (has_lower and has_upper))
        implied = str if is_deletable else ReadOnlyBound
        selected = KeyRange(prefix=prefix) if prefix else KeyRange()
        if part.lowest is None:
            if from_ is not OMITTED or upper is not OMITTED:
                raise error("INVALID_ARGUMENT", "A tag has no order, so a range takes no bounds for it")
            selected["start"], selected["end"] = implied(prefix + "{"), implied(prefix + "|")
            return selected
        start = self._around([*encoded, _encode(part, from_) if has_lower else part.lowest])[0]
        if not has_upper:
            if part.highest is not None:
                selected["end"] = implied(self._around([*encoded, part.highest])[1])
        elif to is not OMITTED:
            selected["end"] = self._around([*encoded, _encode(part, to)])[1]
        else:
            selected["end"] = prefix + _encode(part, before)
        # A text has no highest value, so only the start can carry the refusal.
        selected["start"] = start if has_lower and is_deletable else implied(start)
        return selected

    def parse(self, key: Bytes) -> tuple[Any, ...]:
        """Returns the values of a key. It refuses a key of another format."""
        given = to_bytes("key", key)
        with contextlib.suppress(ValueError):
            if match := self._pattern.fullmatch(given.decode()):
                values = tuple(part.decode(encoded) for part, encoded in zip(self._parts, match.groups()))
                if self.key(*values) == match[0]:
                    return values
        raise error("INVALID_ARGUMENT", "The key has another format", key=given)

    def _encoded(self, values: tuple[object, ...]) -> list[str]:
        return [_encode(part, value) for part, value in zip(self._parts, values)]

    def _around(self, encoded: list[str]) -> tuple[str, str]:
        """The tightest bounds of the keys that begin with these values. The upper one is exclusive."""
        stem = self._prefix(encoded)[:-1]
        # ";" follows ":".
        return (stem, stem + "\0") if len(encoded) == len(self._parts) else (stem + ":", stem + ";")

    def _prefix(self, encoded: list[str]) -> str:
        """The key up to the first part that has no value, with its separator."""
        prefix, left = "", list(encoded)
        for each in self._layout:
            if isinstance(each, KeyPart) and not left:
                break
            prefix += (each if isinstance(each, str) else left.pop(0)) + ":"
        return prefix
