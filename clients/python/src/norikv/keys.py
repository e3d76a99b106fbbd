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
from ._types import INTEGER_MAX, Bytes, quoted

__all__ = ["DATE", "FLOAT", "INTEGER", "TAG", "TEXT", "KeyFormat", "KeyPart", "KeyRange"]


class KeyPart(NamedTuple):
    """A type of value in a key. It keeps the order of its values, and no encoded value is a prefix of another."""

    expected: str
    pattern: str
    accepts: Callable[[Any], bool]
    encode: Callable[[Any], str]
    decode: Callable[[str], Any]


class KeyRange(TypedDict, total=False):
    """Arguments that select keys: ``db.scan(**orders.range("ann"))``."""

    prefix: str
    start: str | None
    end: str | None


def _is_text(value: object) -> bool:
    return isinstance(value, str) and not re.search("[\ud800-\udfff]", value)


def _is_number(value: object) -> bool:
    return isinstance(value, (int, float)) and not isinstance(value, bool)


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

INTEGER = KeyPart(
    "an int within ±(2**53 - 1)",
    "-?[0-9]{16}",
    lambda value: _is_number(value) and isinstance(value, int) and abs(value) <= INTEGER_MAX,
    lambda value: f"-{10**16 + value:016d}" if value < 0 else f"{value:016d}",
    lambda encoded: int(encoded[1:]) - 10**16 if encoded[0] == "-" else int(encoded),
)
"""An ``int`` that JavaScript can represent."""

FLOAT = KeyPart(
    "a number", "[0-9a-f]{16}", lambda value: _is_number(value) and not math.isnan(value), _encode_float, _decode_float
)
"""Any number but NaN. It is not readable in the key."""

DATE = KeyPart(
    "a datetime with a time zone",
    ".{24}",
    lambda value: isinstance(value, datetime) and value.utcoffset() is not None,
    lambda value: value.astimezone(UTC).isoformat(timespec="milliseconds")[:23] + "Z",
    lambda encoded: datetime.fromisoformat(encoded[:-1] + "+00:00"),
)
"""A ``datetime`` with a time zone, rounded down to milliseconds."""


def _encode(part: KeyPart, value: object) -> str:
    if not part.accepts(value):
        raise error("INVALID_ARGUMENT", f"A key part must be {part.expected}, but is {value!r:.100}")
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
                raise error("INVALID_ARGUMENT", f"A key part must be a type or a word, but is {each!r}")
        self._layout = layout
        self._parts = [each for each in layout if isinstance(each, KeyPart)]
        self._pattern = re.compile(":".join(each if isinstance(each, str) else f"({each.pattern})" for each in layout))

    def key(self, *values: object) -> str:
        """Returns the key of these values."""
        if len(values) != len(self._parts):
            raise error("INVALID_ARGUMENT", f"The key has {len(self._parts)} parts, not {len(values)}")
        return self._prefix(values)[:-1]

    def range(
        self, *values: object, from_: object = OMITTED, to: object = OMITTED, before: object = OMITTED
    ) -> KeyRange:
        """Selects the keys that begin with ``values``. Their next part is at least ``from_``, and at most ``to`` or
        below ``before``. A bound that is ``None`` stays ``None``, which a scan ignores and a delete refuses.
        """
        if len(values) >= len(self._parts):
            raise error("INVALID_ARGUMENT", f"A range takes fewer than {len(self._parts)} parts")
        if to is not OMITTED and before is not OMITTED:
            raise error("INVALID_ARGUMENT", "to and before are mutually exclusive")
        prefix = self._prefix(values)

        def at(value: object, suffix: str = "") -> str | None:
            return None if value is None else prefix + _encode(self._parts[len(values)], value) + suffix

        selected = KeyRange(prefix=prefix) if prefix else KeyRange()
        if from_ is not OMITTED:
            selected["start"] = at(from_)
        if to is not OMITTED:
            # ";" follows ":", so this includes the keys that continue after the value.
            selected["end"] = at(to, ";")
        if before is not OMITTED:
            selected["end"] = at(before)
        return selected

    def parse(self, key: Bytes) -> tuple[Any, ...]:
        """Returns the values of a key. It refuses a key of another format."""
        given = to_bytes("key", key)
        with contextlib.suppress(ValueError):
            if match := self._pattern.fullmatch(given.decode()):
                values = tuple(part.decode(encoded) for part, encoded in zip(self._parts, match.groups()))
                if self.key(*values) == match[0]:
                    return values
        raise error("INVALID_ARGUMENT", f"The key {quoted(given)} has another format")

    def _prefix(self, values: tuple[object, ...]) -> str:
        """The key up to the first part that has no value, with its separator."""
        prefix, left = "", list(values)
        for each in self._layout:
            if isinstance(each, KeyPart) and not left:
                break
            prefix += (each if isinstance(each, str) else _encode(each, left.pop(0))) + ":"
        return prefix
