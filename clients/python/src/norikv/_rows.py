"""The rows of a frame. Each is validated and encoded on creation, so that invalid arguments fail at the call site."""

from collections import deque
from collections.abc import Iterable
from itertools import repeat
from operator import attrgetter
from typing import Any, Protocol, cast

from ._arguments import (
    OMITTED,
    STALE,
    VALUE_BYTES_MAX,
    to_bound,
    to_bytes,
    to_condition,
    to_consistency,
    to_expires_at,
    to_flag,
    to_json,
    to_keep_ttl,
    to_key,
    to_ms,
    to_prefix,
    to_version,
)
from ._errors import InvalidArgumentError, NoriError, error
from ._messages import ScanColumns, ScanRequest, ScanResponse
from ._public import public
from ._types import INTEGER_MAX, Bytes, Consistency, Deletion, Entry, KeyEntry, Seconds, UnixTime, Version, VersionLike

_VERSION, _TERM_AND_INDEX = attrgetter("version"), attrgetter("term", "index")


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
        self.txns: list[bytes] = []

    def expect(self, version: Version | None) -> None:
        """Makes the last row conditional on a version."""
        if version is not None:
            self.if_version_rows.append(len(self.kinds) - 1)
            self.if_version_terms.append(version[0])
            self.if_version_indexes.append(version[1])


class Row(Protocol):
    size: int
    writes: bool
    has_value: bool
    """The operation's result has an element in the ``values`` column."""

    def add_to(self, columns: Columns) -> None: ...

    def named_keys(self) -> list[bytes]:
        """For the ``key`` of its error. The keys of writes are first."""

    def read(self, found: bool, value: bytes, version: Version, expiry_ms: float, /) -> Any:
        """Returns the result for the caller."""


def read_version(message: Any) -> Version:
    return tuple.__new__(Version, (message.term, message.index))


def read_expiry(expiry_ms: float) -> float | None:
    return expiry_ms / 1000 or None


def read_entry(key: bytes, message: Any) -> Entry:
    """Converts a ``GetResponse`` or a ``ScanEntry``."""
    return Entry(key, message.value, read_version(message.version), read_expiry(message.expires_at_ms))


def read_gets(keys: list[bytes], gets: list[Any]) -> list[Entry | None]:
    """Converts one ``GetResponse`` per key. For many keys, this is faster than ``read_entry``."""
    versions = map(tuple.__new__, repeat(Version), map(_TERM_AND_INDEX, map(_VERSION, gets)))
    expiries = [get.expires_at_ms / 1000 or None for get in gets]
    entries = from_columns(Entry, keys, [get.value for get in gets], versions, expiries)
    return [entry if get.found else None for entry, get in zip(entries, gets)]


def _suits_follower(consistency: int, max_staleness_ms: int) -> bool:
    """Whether a node with the role of a follower, which may be a second behind, can serve a read."""
    return consistency == STALE and not 0 < max_staleness_ms < 1000


class Get:
    """Reads one key."""

    __slots__ = ("consistency", "key", "max_staleness_ms", "size", "suits_follower")
    writes = False
    has_value = True

    def __init__(self, key: Bytes, consistency: Consistency, max_staleness: Seconds | None) -> None:
        self.key = to_key(key)
        self.consistency, self.max_staleness_ms = to_consistency(consistency, max_staleness)
        self.suits_follower = _suits_follower(self.consistency, self.max_staleness_ms)
        self.size = len(self.key)

    def add_to(self, columns: Columns) -> None:
        columns.kinds.append(1)
        columns.keys.append(self.key)
        columns.consistencies.append(self.consistency)
        columns.max_stalenesses_ms.append(self.max_staleness_ms)

    def named_keys(self) -> list[bytes]:
        return [self.key]

    def read(self, found: bool, value: bytes, version: Version, expiry_ms: float) -> Entry | None:
        return Entry(self.key, value, version, read_expiry(expiry_ms)) if found else None


@public
class Put:
    """A put in a batch or transaction. The arguments are those of the client's ``put``."""

    __slots__ = ("expires_at_ms", "if_absent", "if_version", "keep_ttl", "key", "size", "ttl_ms", "value")
    writes = True
    has_value = False

    def __init__(
        self,
        key: Bytes,
        value: Bytes,
        *,
        ttl: Seconds | None = None,
        expires_at: UnixTime | None = None,
        keep_ttl: bool = False,
        if_absent: bool = False,
        if_version: VersionLike | None = OMITTED,
    ) -> None:
        self.key = to_key(key)
        self.value = to_bytes("value", value, self.key)
        if len(self.value) > VALUE_BYTES_MAX:
            message = f"The value has {len(self.value)} bytes; the limit is {VALUE_BYTES_MAX}"
            raise InvalidArgumentError("INVALID_ARGUMENT", message, key=self.key)
        self.ttl_ms = to_ms("ttl", ttl, INTEGER_MAX)
        self.keep_ttl = keep_ttl is not False and to_keep_ttl(keep_ttl, ttl)
        self.expires_at_ms = 0 if expires_at is None else to_expires_at(expires_at, ttl, self.keep_ttl)
        # A condition may be None beside another one, as in if_version=entry and entry.version, if_absent=not entry.
        self.if_version = None if if_version is None and if_absent else to_version(cast(VersionLike, if_version))
        is_unset = if_absent is False or (if_absent is None and self.if_version is not None)
        self.if_absent = not is_unset and to_condition("if_absent", if_absent)
        if self.if_absent and self.if_version is not None:
            raise InvalidArgumentError("INVALID_ARGUMENT", "if_absent and if_version are mutually exclusive")
        if self.keep_ttl and self.if_absent:
            message = "keep_ttl and if_absent are mutually exclusive, because keep_ttl needs an existing key"
            raise InvalidArgumentError("INVALID_ARGUMENT", message, key=self.key)
        self.size = len(self.key) + len(self.value)

    def add_to(self, columns: Columns) -> None:
        if expiry_ms := self.ttl_ms or self.expires_at_ms:
            columns.ttl_rows.append(len(columns.kinds))
            columns.ttls_ms.append(expiry_ms)
        if self.if_absent:
            columns.if_absent_rows.append(len(columns.kinds))
        columns.kinds.append(7 if self.keep_ttl else 8 if self.expires_at_ms else 2)
        columns.keys.append(self.key)
        columns.values.append(self.value)
        columns.expect(self.if_version)

    def named_keys(self) -> list[bytes]:
        return [self.key]

    def read(self, _found: bool, _value: bytes, version: Version, _expiry_ms: float) -> Version:
        return version


@public
class PutJson(Put):
    """A put in a batch or transaction that stores its value as JSON, as the client's ``put_json`` does."""

    __slots__ = ()

    def __init__(
        self,
        key: Bytes,
        value: object,
        *,
        ttl: Seconds | None = None,
        expires_at: UnixTime | None = None,
        keep_ttl: bool = False,
        if_absent: bool = False,
        if_version: VersionLike | None = OMITTED,
    ) -> None:
        encoded = to_json(key, value)
        super().__init__(
            key, encoded, ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl, if_absent=if_absent, if_version=if_version
        )


@public
class Delete:
    """A delete in a batch or transaction. The arguments are those of the client's ``delete``."""

    __slots__ = ("if_version", "key", "size")
    writes = True
    has_value = False

    def __init__(self, key: Bytes, *, if_version: VersionLike = OMITTED) -> None:
        self.key = to_key(key)
        self.if_version = to_version(if_version)
        self.size = len(self.key)

    def add_to(self, columns: Columns) -> None:
        columns.kinds.append(3)
        columns.keys.append(self.key)
        columns.expect(self.if_version)

    def named_keys(self) -> list[bytes]:
        return [self.key]

    def read(self, found: bool, _value: bytes, version: Version, _expiry_ms: float) -> Deletion:
        return Deletion(found, version)


class ScanPage(list[Entry | KeyEntry]):
    """The entries of one ``ScanResponse``."""

    response: Any
    """Has the other fields."""


class Scan:
    """Reads one page of a scan."""

    __slots__ = ("keys_only", "request", "size", "suits_follower")
    writes = False
    has_value = True

    def __init__(self, request: Any) -> None:
        self.request: bytes = request.SerializeToString()
        self.size = len(self.request)
        self.keys_only: bool = request.keys_only or request.count_only
        self.suits_follower = _suits_follower(request.consistency, request.max_staleness_ms)

    def add_to(self, columns: Columns) -> None:
        columns.kinds.append(4)
        columns.keys.append(b"")
        columns.scans.append(self.request)

    def named_keys(self) -> list[bytes]:
        return []

    def read(self, _found: bool, value: bytes, _version: Version, _expiry_ms: float) -> ScanPage | NoriError:
        response = ScanColumns.FromString(value)
        page = ScanPage(self._entries(response.entries, value))
        page.response = response
        return page

    def _entries(self, columns: Any, response: bytes) -> Iterable[Entry | KeyEntry]:
        """Uses the columns, unless a field that some entry omits has misaligned them."""
        keys, values, versions = columns.keys[:], columns.values, columns.versions
        is_aligned = self.keys_only or len(keys) == len(values) == len(versions.terms) == len(versions.indexes)
        if columns.expiries_ms or not is_aligned:
            entries = ScanResponse.FromString(response).entries
            if self.keys_only:
                return (KeyEntry(entry.key, read_expiry(entry.expires_at_ms)) for entry in entries)
            return (read_entry(entry.key, entry) for entry in entries)
        if self.keys_only:
            return from_columns(KeyEntry, keys, repeat(None))
        return from_columns(Entry, keys, values[:], to_versions(versions.terms[:], versions.indexes[:]), repeat(None))


def to_versions(terms: Iterable[int], indexes: Iterable[int]) -> Iterable[Version]:
    return map(tuple.__new__, repeat(Version), zip(terms, indexes))


def from_columns(kind: Any, first: list[Any], *others: Iterable[Any]) -> list[Any]:
    """Creates instances of a dataclass with slots from one column per field. It runs no Python code for an instance."""
    instances = list(map(object.__new__, repeat(kind, len(first))))
    for name, column in zip(kind.__slots__, (first, *others), strict=True):
        deque(map(getattr(kind, name).__set__, instances, column, strict=False), maxlen=0)
    return instances


def scan_request(
    prefix: Bytes,
    start: Bytes | None,
    start_after: Bytes | None,
    end: Bytes | None,
    reverse: bool = False,
    keys_only: bool = False,
    with_expiry: bool = False,
    consistency: Consistency = "linearizable",
    max_staleness: Seconds | None = None,
) -> Any:
    """Builds the request fields that all pages of a scan share."""
    request = ScanRequest(prefix=to_prefix(prefix), reverse=to_flag("reverse", reverse))
    request.with_expiry = to_flag("with_expiry", with_expiry)
    request.keys_only = to_flag("keys_only", keys_only)
    start, start_after, end = (None if bound is OMITTED else bound for bound in (start, start_after, end))
    if start_after is not None:
        request.start, request.start_exclusive = to_bound("start_after", start_after), True
        _check_bounds(request)
    # Of two lower bounds, the narrower applies.
    if start is not None and (lowest := to_bound("start", start)) > request.start:
        request.start, request.start_exclusive = lowest, False
    if end is not None:
        request.end = to_bound("end", end)
    request.consistency, request.max_staleness_ms = to_consistency(consistency, max_staleness)
    _check_bounds(request)
    return request


def _check_bounds(request: Any) -> None:
    """Refuses bounds that would select all keys of the prefix, or none, whatever is stored."""
    prefix, start, end = request.prefix, request.start, request.end
    low = "start_after" if request.start_exclusive else "start"
    if start and not start.startswith(prefix):
        raise _lacks_prefix(low)
    if end and not end.startswith(prefix) and end != _successor(prefix):
        raise _lacks_prefix("end")


def _lacks_prefix(name: str) -> NoriError:
    return error("INVALID_ARGUMENT", f"{name} lacks the prefix. A bound is a whole key: put the prefix before it")


def _successor(prefix: bytes) -> bytes:
    """The first key after all those with the prefix. If there is none, the prefix itself."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else prefix
