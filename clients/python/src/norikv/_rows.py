"""The rows of a frame. Each is validated and encoded on creation, so that invalid arguments fail at the call site."""

import math
from datetime import timedelta
from typing import Any, Optional, Union

from ._errors import InvalidArgumentError
from ._messages import ScanRequest, ScanResponse
from ._types import Bytes, Consistency, Deletion, Entry, Seconds, Version

KEY_BYTES_MAX = 1024
VALUE_BYTES_MAX = 1024 * 1024
INTEGER_MAX = 2**53 - 1
UINT32_MAX = 2**32 - 1

_CONSISTENCIES = {"lease": 0, "linearizable": 2, "stale": 3}
_STALE = _CONSISTENCIES["stale"]


def _to_bytes(name: str, given: Bytes) -> bytes:
    if type(given) is bytes:
        return given
    if isinstance(given, str):
        try:
            return given.encode()
        except UnicodeEncodeError as cause:
            raise InvalidArgumentError("INVALID_ARGUMENT", f"{name} cannot be encoded as UTF-8: {cause}") from None
    if isinstance(given, (bytes, bytearray, memoryview)):
        return bytes(given)
    hint = f"; use str({name})" if isinstance(given, (int, float)) else ""
    raise TypeError(f"{name} must be str or bytes, not {type(given).__name__}{hint}")


def _to_key(given: Bytes) -> bytes:
    key = _to_bytes("key", given)
    if 0 < len(key) <= KEY_BYTES_MAX:
        return key
    raise InvalidArgumentError("INVALID_ARGUMENT", f"The key has {len(key)} bytes; it must have 1 to {KEY_BYTES_MAX}")


def _to_bound(name: str, given: Bytes) -> bytes:
    bound = _to_bytes(name, given)
    if len(bound) <= KEY_BYTES_MAX:
        return bound
    raise InvalidArgumentError("INVALID_ARGUMENT", f"{name} has {len(bound)} bytes; the limit is {KEY_BYTES_MAX}")


def to_seconds(name: str, given: Seconds, longest_ms: int = UINT32_MAX) -> float:
    """Converts a positive duration to seconds, and checks that it fits in its wire field."""
    seconds = given.total_seconds() if isinstance(given, timedelta) else given
    if not isinstance(seconds, (int, float)) or isinstance(seconds, bool):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {type(given).__name__}")
    if 0 < seconds <= longest_ms // 1000:
        return seconds
    message = f"{name} is {given}; it must be positive and at most {longest_ms // 1000} seconds"
    raise InvalidArgumentError("INVALID_ARGUMENT", message)


def _to_ms(name: str, given: Optional[Seconds], longest_ms: int) -> int:
    return 0 if given is None else math.ceil(to_seconds(name, given, longest_ms) * 1000)


def _to_version(given: Optional[Version]) -> Optional[Version]:
    if given is None:
        return None
    if isinstance(given, tuple) and len(given) == len(Version._fields):
        term, index = given
        if isinstance(term, int) and isinstance(index, int) and 0 <= term <= INTEGER_MAX and 0 <= index <= INTEGER_MAX:
            return given
    raise TypeError(f"if_version must be a Version returned by put or get, not {given!r}")


def _to_consistency(consistency: Consistency, max_staleness: Optional[Seconds]) -> "tuple[int, int]":
    number = _CONSISTENCIES.get(consistency)
    if number is None:
        names = ", ".join(_CONSISTENCIES)
        raise InvalidArgumentError("INVALID_ARGUMENT", f"consistency is {consistency!r}; expected one of {names}")
    if max_staleness is not None and number != _STALE:
        raise InvalidArgumentError("INVALID_ARGUMENT", "max_staleness requires consistency='stale'")
    return number, _to_ms("max_staleness", max_staleness, UINT32_MAX)


class Columns:
    """The columns of an ``OperationFrame`` under construction."""

    def __init__(self) -> None:
        self.kinds = bytearray()
        self.keys: list[bytes] = []
        self.values: list[bytes] = []
        self.consistencies = bytearray()
        self.max_stalenesses_ms: list[int] = []
        self.ttl_rows: list[int] = []
        self.ttls_ms: list[int] = []
        self.if_absent_rows: list[int] = []
        self.if_version_rows: list[int] = []
        self.if_version_terms: list[int] = []
        self.if_version_indexes: list[int] = []
        self.scans: list[bytes] = []

    def expect(self, version: Optional[Version]) -> None:
        """Makes the last row conditional on a version."""
        if version is not None:
            self.if_version_rows.append(len(self.kinds) - 1)
            self.if_version_terms.append(version[0])
            self.if_version_indexes.append(version[1])


class Get:
    """Reads one key."""

    __slots__ = ("consistency", "key", "max_staleness_ms", "size")
    writes = False
    has_value = True

    def __init__(self, key: Bytes, consistency: Consistency, max_staleness: Optional[Seconds]) -> None:
        self.key = _to_key(key)
        self.consistency, self.max_staleness_ms = _to_consistency(consistency, max_staleness)
        self.size = len(self.key)

    def add_to(self, columns: Columns) -> None:
        columns.kinds.append(1)
        columns.keys.append(self.key)
        columns.consistencies.append(self.consistency)
        columns.max_stalenesses_ms.append(self.max_staleness_ms)

    def read(self, found: bool, value: bytes, version: Version) -> Optional[Entry]:
        return Entry(self.key, value, version) if found else None


class Put:
    """A put in a batch. The arguments are those of the client's ``put``."""

    __slots__ = ("if_absent", "if_version", "key", "size", "ttl_ms", "value")
    writes = True
    has_value = False

    def __init__(
        self,
        key: Bytes,
        value: Bytes,
        *,
        ttl: Optional[Seconds] = None,
        if_absent: bool = False,
        if_version: Optional[Version] = None,
    ) -> None:
        self.key = _to_key(key)
        self.value = _to_bytes("value", value)
        if len(self.value) > VALUE_BYTES_MAX:
            message = f"The value has {len(self.value)} bytes; the limit is {VALUE_BYTES_MAX}"
            raise InvalidArgumentError("INVALID_ARGUMENT", message)
        if if_absent and if_version is not None:
            raise InvalidArgumentError("INVALID_ARGUMENT", "if_absent and if_version are mutually exclusive")
        self.ttl_ms = _to_ms("ttl", ttl, INTEGER_MAX)
        self.if_absent = if_absent
        self.if_version = _to_version(if_version)
        self.size = len(self.key) + len(self.value)

    def add_to(self, columns: Columns) -> None:
        if self.ttl_ms:
            columns.ttl_rows.append(len(columns.kinds))
            columns.ttls_ms.append(self.ttl_ms)
        if self.if_absent:
            columns.if_absent_rows.append(len(columns.kinds))
        columns.kinds.append(2)
        columns.keys.append(self.key)
        columns.values.append(self.value)
        columns.expect(self.if_version)

    def read(self, _found: bool, _value: bytes, version: Version) -> Version:
        return version


class Delete:
    """A delete in a batch. The arguments are those of the client's ``delete``."""

    __slots__ = ("if_version", "key", "size")
    writes = True
    has_value = False

    def __init__(self, key: Bytes, *, if_version: Optional[Version] = None) -> None:
        self.key = _to_key(key)
        self.if_version = _to_version(if_version)
        self.size = len(self.key)

    def add_to(self, columns: Columns) -> None:
        columns.kinds.append(3)
        columns.keys.append(self.key)
        columns.expect(self.if_version)

    def read(self, found: bool, _value: bytes, version: Version) -> Deletion:
        return Deletion(found, version)


class Page(list[Entry]):
    """The entries of one scan page, and the continuation token."""

    next_token: bytes


class Scan:
    """Reads one page of a scan."""

    __slots__ = ("request", "size")
    writes = False
    has_value = True

    def __init__(self, request: Any) -> None:
        self.request: bytes = request.SerializeToString()
        self.size = len(self.request)

    def add_to(self, columns: Columns) -> None:
        columns.kinds.append(4)
        columns.keys.append(b"")
        columns.scans.append(self.request)

    def read(self, _found: bool, value: bytes, _version: Version) -> Page:
        response = ScanResponse.FromString(value)
        page = Page(
            Entry(entry.key, entry.value, Version(entry.version.term, entry.version.index))
            for entry in response.entries
        )
        page.next_token = response.next_token
        return page


Row = Union[Get, Put, Delete, Scan]


def scan_request(
    prefix: Bytes,
    start: Optional[Bytes],
    end: Optional[Bytes],
    reverse: bool,
    consistency: Consistency,
    max_staleness: Optional[Seconds],
) -> Any:
    """Builds the request fields that all pages of a scan share."""
    request = ScanRequest(prefix=_to_bound("prefix", prefix), reverse=reverse)
    if start is not None:
        request.start = _to_bound("start", start)
    if end is not None:
        request.end = _to_bound("end", end)
    request.consistency, request.max_staleness_ms = _to_consistency(consistency, max_staleness)
    return request
