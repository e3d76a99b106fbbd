"""Encodes and decodes JSON values without losing their content. clients/views.md has the rules."""

import contextlib
import json
import math
import re
from decimal import Decimal
from typing import Any, NoReturn

_ENCODER = json.JSONEncoder(allow_nan=False, ensure_ascii=False, separators=(",", ":"))
_CONVERTED_NAME = re.compile(r'"(?:-?[0-9][0-9.e+-]*|true|false|null)":')
"""A name that may stem from a dict key other than a ``str``, and so may be in its object twice."""
_SURROGATE_PAIR = re.compile("[\ud800-\udbff][\udc00-\udfff]")


def encode(value: object) -> bytes:
    """Raises ``ValueError`` with the path of the first part that has no JSON form."""
    try:
        text = _ENCODER.encode(value)
        if _CONVERTED_NAME.search(text):
            json.loads(text, object_pairs_hook=_check_names)
    except TypeError, ValueError:
        text = _encode_at(value, "$", set())
    try:
        return text.encode()
    except UnicodeEncodeError:
        if _SURROGATE_PAIR.search(text):
            raise ValueError("a string has two surrogates that would be read back as one character") from None
    # A lone surrogate becomes its JSON escape.
    return text.encode(errors="backslashreplace")


def _check_names(members: list[tuple[str, object]]) -> None:
    names = dict(members).keys()
    if len(names) < len(members) or names & {"true", "false", "null"}:
        raise ValueError("only the slow encoder can tell whether these names are valid")


def _encode_at(value: object, path: str, parents: set[int]) -> str:
    """The slow encoder, which knows where it is, and also writes the numbers that ``json`` cannot."""
    if not isinstance(value, (dict, list, tuple)):
        return _encode_scalar(value, path)
    if id(value) in parents:
        raise ValueError(f"{path} contains itself")
    parents.add(id(value))
    if isinstance(value, dict):
        members: dict[str, str] = {}
        for key, member in value.items():
            if key is None or isinstance(key, bool):
                raise ValueError(f"a key of {path} is {key}; use only str keys, as a read returns them")
            name = key if isinstance(key, str) else _encode_scalar(key, f"a key of {path}")
            text = _ENCODER.encode(name)
            if text in members:
                raise ValueError(f"two keys of {path} become the same name; use only str keys, as a read returns them")
            members[text] = _encode_at(member, f"{path}.{name}" if name.isidentifier() else f"{path}[{text}]", parents)
        encoded = "{" + ",".join(map(":".join, members.items())) + "}"
    else:
        encoded = "[" + ",".join(_encode_at(each, f"{path}[{at}]", parents) for at, each in enumerate(value)) + "]"
    parents.remove(id(value))
    return encoded


def _encode_scalar(value: object, path: str) -> str:
    if isinstance(value, float) and not math.isfinite(value):
        raise ValueError(f"{path} is {value}")
    if isinstance(value, int) and not isinstance(value, bool):
        # Unlike str, this has no limit on the number of digits.
        return str(Decimal(value))
    # Any other Decimal would be read back as a float.
    if isinstance(value, Decimal) and value.is_finite() and math.isinf(value):
        return str(value)
    if value is None or isinstance(value, (str, bool, float)):
        return _ENCODER.encode(value)
    hint = "; await it" if hasattr(value, "__await__") else ""
    raise ValueError(f"{path} has the type {type(value).__name__}{hint}")


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(f"JSON has no {name}")


def _parse_float(text: str) -> float | Decimal:
    if math.isinf(number := float(text)):
        # An exponent can exceed even the range of a Decimal. The infinity is then refused when it is written back.
        with contextlib.suppress(ArithmeticError):
            return Decimal(text)
    return number


def _parse_int(text: str) -> int | Decimal:
    try:
        return int(text)
    except ValueError:
        # Python limits the digits, because this conversion takes quadratic time. That to a Decimal does not.
        return Decimal(text)


_DECODER = json.JSONDecoder(parse_constant=_reject_constant, parse_float=_parse_float)
_LONG_DECODER = json.JSONDecoder(parse_constant=_reject_constant, parse_float=_parse_float, parse_int=_parse_int)


def decode(value: bytes) -> Any:
    """Unlike ``json.loads``, raises ``ValueError`` for NaN and UTF-16, as the other SDKs do."""
    text = value.decode("utf-8-sig")
    try:
        return _DECODER.decode(text)
    except ValueError:
        return _LONG_DECODER.decode(text)
