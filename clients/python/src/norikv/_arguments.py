"""Checks and converts the arguments of both clients."""

import math
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any

from ._errors import InvalidArgumentError
from ._json import encode
from ._types import (
    Bytes,
    Consistency,
    Deletion,
    Entry,
    Seconds,
    UnixTime,
    Version,
    VersionLike,
    checked_version,
)

KEY_BYTES_MAX = 1024
VALUE_BYTES_MAX = 1024 * 1024
BATCH_BYTES_MAX = 2 * 1024 * 1024 - 256
UINT32_MAX = 2**32 - 1
_YEAR_10000 = 253_402_300_800


LEASE = 1
LINEARIZABLE = 2
_CONSISTENCIES = {"lease": LEASE, "linearizable": LINEARIZABLE, "stale": 3}
STALE = _CONSISTENCIES["stale"]


OMITTED: Any = sentinel("OMITTED")
"""The default of a condition or prefix. ``None`` cannot be, because a failed lookup yields it by accident."""


def missing(name: str, given: object, remedy: str) -> InvalidArgumentError:
    """The error for a condition or selection that is given, but ``None`` or empty."""
    state = "None" if given is None else "empty"
    return InvalidArgumentError("INVALID_ARGUMENT", f"{name} is {state}, so nothing was sent. {remedy}")


def to_bytes(name: str, given: Bytes, key: bytes | None = None) -> bytes:
    if type(given) is bytes:
        return given
    if isinstance(given, str):
        try:
            return given.encode()
        except UnicodeEncodeError as cause:
            message = f"{name} has a lone surrogate at position {cause.start}, so it cannot be encoded as UTF-8"
        raise InvalidArgumentError("INVALID_ARGUMENT", message, key=key)
    if isinstance(given, (bytes, bytearray, memoryview)):
        return bytes(given)
    hint = f"; use str({name})" if isinstance(given, (int, float)) else ""
    if name == "value" and isinstance(given, (dict, list)):
        hint = "; use put_json, update_json or norikv.PutJson"
    raise TypeError(f"{name} must be str or bytes, not {type(given).__name__}{hint}")


def to_key(given: Bytes) -> bytes:
    key = to_bytes("key", given)
    if 0 < len(key) <= KEY_BYTES_MAX:
        return key
    message = f"The key has {len(key)} bytes; it must have 1 to {KEY_BYTES_MAX}"
    raise InvalidArgumentError("INVALID_ARGUMENT", message, key=key or None)


def to_json(key: Bytes, value: object) -> bytes:
    try:
        return encode(value)
    except (ValueError, RecursionError) as cause:
        message = f"The value has no JSON form, and was not written: {cause}"
        raise InvalidArgumentError("INVALID_ARGUMENT", message, key=to_key(key)) from None


def to_bound(name: str, given: Bytes) -> bytes:
    bound = to_bytes(name, given)
    if len(bound) <= KEY_BYTES_MAX:
        return bound
    raise InvalidArgumentError("INVALID_ARGUMENT", f"{name} has {len(bound)} bytes; the limit is {KEY_BYTES_MAX}")


def to_prefix(given: Bytes, name: str = "prefix") -> bytes:
    if given is OMITTED:
        return b""
    if given is None or not (prefix := to_bound(name, given)):
        raise missing(name, given, "To select all keys, omit it")
    return prefix


def to_seconds(name: str, given: Seconds, longest_ms: int = UINT32_MAX) -> float:
    """Converts a positive duration to seconds, and checks that it fits in its wire field."""
    seconds = given.total_seconds() if isinstance(given, timedelta) else given
    if not isinstance(seconds, (int, float)) or isinstance(seconds, bool):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {type(given).__name__}")
    if 0 < seconds <= longest_ms // 1000:
        return seconds
    message = f"{name} is {given}; it must be positive and at most {longest_ms // 1000} seconds"
    raise InvalidArgumentError("INVALID_ARGUMENT", message)


def to_timeout(name: str, given: Seconds) -> float:
    """A longer timeout than the protocol allows, such as ``math.inf``, becomes its 49 days."""
    seconds = given.total_seconds() if isinstance(given, timedelta) else given
    return (
        UINT32_MAX // 1000
        if isinstance(seconds, (int, float)) and seconds > UINT32_MAX // 1000
        else to_seconds(name, given)
    )


def to_ms(name: str, given: Seconds | None, longest_ms: int) -> int:
    return 0 if given is None else math.ceil(to_seconds(name, given, longest_ms) * 1000)


def to_flag(name: str, given: bool) -> bool:
    """Rejects values such as ``"false"`` or a version, which would count as true."""
    if given is None or given in (False, True):
        return bool(given)
    raise TypeError(f"{name} must be True or False, not {given!r}")


def to_condition(name: str, given: bool) -> bool:
    """A flag for which ``None`` must not count as false, because that would remove a safeguard."""
    if given is None:
        raise missing(name, given, "Pass True or False")
    return to_flag(name, given)


def to_keep_ttl(keep_ttl: bool, ttl: Seconds | None) -> bool:
    if to_flag("keep_ttl", keep_ttl) and ttl is not None:
        raise InvalidArgumentError("INVALID_ARGUMENT", "keep_ttl and ttl are mutually exclusive")
    return bool(keep_ttl)


def to_expires_at(given: UnixTime | None, ttl: Seconds | None, keep_ttl: bool) -> int:
    """Returns Unix milliseconds, or 0 for none. The protocol takes 1 for any earlier time."""
    if given is None:
        return 0
    if ttl is not None or keep_ttl:
        raise InvalidArgumentError("INVALID_ARGUMENT", "expires_at, ttl and keep_ttl are mutually exclusive")
    seconds = given.timestamp() if isinstance(given, datetime) and given.utcoffset() is not None else given
    if not isinstance(seconds, (int, float)) or isinstance(seconds, bool):
        raise TypeError(f"expires_at must be Unix seconds or a datetime with a time zone, not {given!r}")
    if -math.inf < seconds <= _YEAR_10000:
        # Rounding to the nearest restores the milliseconds of an entry's expires_at.
        return min(max(1, round(seconds * 1000)), _YEAR_10000 * 1000 - 1)
    raise InvalidArgumentError(
        "INVALID_ARGUMENT", f"expires_at is {given}; it must be Unix seconds before the year 10000"
    )


def to_limit(name: str, given: int) -> int:
    if not isinstance(given, int) or isinstance(given, bool):
        raise TypeError(f"{name} must be an integer, not {type(given).__name__}")
    if given < 1:
        raise InvalidArgumentError("INVALID_ARGUMENT", f"{name} is {given}; it must be at least 1")
    return given


def to_int64(name: str, given: int) -> int:
    if not isinstance(given, int) or isinstance(given, bool):
        raise TypeError(f"{name} must be an integer, not {type(given).__name__}")
    if -(2**63) <= given < 2**63:
        return given
    raise InvalidArgumentError("INVALID_ARGUMENT", f"{name} is out of range; it must be from -2**63 to 2**63 - 1")


def to_list[Item](name: str, given: Iterable[Item]) -> list[Item]:
    """Rejects a single item. A key would otherwise be iterated character by character."""
    if isinstance(given, (str, bytes, bytearray, memoryview)) or not isinstance(given, Iterable):
        raise TypeError(f"{name} must be a list, not {type(given).__name__}")
    return list(given)


def to_version(given: VersionLike, name: str = "if_version") -> Version | None:
    if given is OMITTED:
        return None
    if given is None:
        absent = "if_absent=True or update" if name == "if_version" else "absent=True"
        raise missing(name, given, f"For a key that does not exist, use {absent}. For no condition, omit it")
    if isinstance(given, (str, Mapping)):
        return Version.parse(given)
    if isinstance(given, (tuple, list)) and [type(part) for part in given] == [int, int]:
        return checked_version(*given)
    if isinstance(given, (Entry, Deletion)):
        raise TypeError(f"{name} must be a Version, not {type(given).__name__}; pass its .version")
    raise TypeError(
        f"{name} must be a Version returned by put or get, or its text such as '3.14', not {type(given).__name__}"
    )


def to_txn_level(consistency: str) -> int:
    """Returns the level of a transaction, an update or a snapshot, for a ``TxnRequest``. 0 means linearizable."""
    if consistency not in ("linearizable", "lease"):
        message = f"consistency is {consistency!r}; expected linearizable or lease, because this call is never stale"
        raise InvalidArgumentError("INVALID_ARGUMENT", message)
    return LEASE if consistency == "lease" else 0


def to_consistency(consistency: Consistency, max_staleness: Seconds | None) -> tuple[int, int]:
    number = _CONSISTENCIES.get(consistency)
    if number is None:
        names = ", ".join(_CONSISTENCIES)
        raise InvalidArgumentError("INVALID_ARGUMENT", f"consistency is {consistency!r}; expected one of {names}")
    if max_staleness is not None and number != STALE:
        raise InvalidArgumentError("INVALID_ARGUMENT", "max_staleness requires consistency='stale'")
    return number, to_ms("max_staleness", max_staleness, UINT32_MAX)
