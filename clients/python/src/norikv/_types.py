"""Argument and result types of both clients.

Two exceptions are defined here and exported by ``_errors``: errors carry versions, and ``Version.parse`` raises one.
"""

import enum
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from json import JSONDecodeError
from typing import Any, Literal, NamedTuple

from ._json import decode
from ._public import public

INTEGER_MAX = 2**53 - 1

_TERM, _INDEX = "(?P<term>[0-9]{1,32})", "(?P<index>[0-9]{1,32})"
_VERSION_FORMS = (
    rf"{_TERM}\.{_INDEX}",
    rf"\[ *{_TERM} *, *{_INDEX} *\]",
    rf"\{{ *term *: *{_TERM} *, *index *: *{_INDEX} *\}}",
    rf"\{{ *index *: *{_INDEX} *, *term *: *{_TERM} *\}}",
)

Bytes = str | bytes | bytearray | memoryview
"""A key or value. A ``str`` is sent as UTF-8."""

Seconds = float | timedelta
UnixTime = float | datetime
"""Unix seconds, as in ``Entry.expires_at``, or a ``datetime`` with a time zone."""

Consistency = Literal["lease", "linearizable", "stale"]
"""The consistency level of a read.

``linearizable`` is confirmed by a quorum, without relying on clocks. ``lease`` saves that round trip, but may be
outdated if the leader's clocks have stopped during a pause. ``stale`` is served from any replica's applied state.
"""

CurrentConsistency = Literal["lease", "linearizable"]
"""The consistency level of a transaction, an update or a snapshot, which is never stale."""


class ReadOnlyBound(str):
    """A bound of a key format's range that ``delete_range`` refuses, because the range may have unintended keys."""

    __slots__ = ()


@public
class Version(NamedTuple):
    """The version of a key. Pass it unchanged as ``if_version``. A later write to the key has a greater version."""

    term: int
    index: int  # type: ignore[assignment]  # shadows tuple.index, which is not needed here

    def __str__(self) -> str:
        return f"{self.term}.{self.index}"

    @classmethod
    def parse(cls, text: VersionLike) -> Version:
        """Reads ``3.14``, or a version in the JSON of any SDK. Raises ``InvalidArgumentError`` for anything else."""
        if isinstance(text, (tuple, list)) and [type(part) for part in text] == [int, int]:
            return checked_version(*text)
        if isinstance(text, Mapping) and text.keys() == {"term", "index"}:
            text = f"{text['term']}.{text['index']}"
        if not isinstance(text, str):
            raise TypeError(f"A version must be a string such as '3.14' or its JSON form, not {type(text).__name__}")
        bare = re.sub(r'"([\w.]+)"|\s', r" \1 ", text).strip()
        for form in _VERSION_FORMS:
            if match := re.fullmatch(form, bare):
                return checked_version(int(match["term"]), int(match["index"]))
        raise InvalidArgumentError("INVALID_ARGUMENT", "The text is not a version; expected a form such as 3.14")


def checked_version(term: int, index: int) -> Version:
    if 0 <= term <= INTEGER_MAX and 0 <= index <= INTEGER_MAX:
        return Version(term, index)
    message = f"The version {term}.{index} is out of range; both parts must be from 0 to {INTEGER_MAX}"
    raise InvalidArgumentError("INVALID_ARGUMENT", message)


VersionLike = Version | str | list[int] | Mapping[str, int | str]
"""A version as any SDK, route or command serializes it, before or after that JSON is parsed."""


def decode_text(key: bytes, content: bytes) -> str:
    try:
        return content.decode()
    except UnicodeDecodeError as cause:
        # Unlike the cause, it holds none of the content.
        failure: Any = UnicodeDecodeError(cause.encoding, b"", cause.start, cause.end, cause.reason)
    failure.key = key
    raise failure


def decode_json(key: bytes, value: bytes) -> Any:
    try:
        return decode(value)
    except (ValueError, RecursionError) as cause:
        # The cause holds the value, so only its position is passed on.
        where = f" at character {cause.pos}" if isinstance(cause, JSONDecodeError) else ""
    raise InvalidArgumentError("INVALID_ARGUMENT", f"The value is not valid JSON{where}; read it as bytes", key=key)


@public
@dataclass(frozen=True, slots=True)
class Entry:
    """A key with its value and version."""

    key: bytes
    value: bytes
    version: Version
    # A get and a scan of the same write give equal entries.
    expires_at: float | None = field(default=None, compare=False)
    """When the key expires, in Unix seconds of cluster time. A scan sets it only with ``with_expiry``."""

    @property
    def text(self) -> str:
        """The value, decoded as UTF-8."""
        return decode_text(self.key, self.value)

    @property
    def key_text(self) -> str:
        """The key, decoded as UTF-8."""
        return decode_text(self.key, self.key)

    def json(self) -> Any:
        """Parses the value, or returns ``None`` if it is empty. Raises ``InvalidArgumentError`` if it is not JSON."""
        return decode_json(self.key, self.value) if self.value else None


@public
@dataclass(frozen=True, slots=True)
class KeyEntry:
    """An entry of a scan with ``keys_only``. It has no value and no version."""

    key: bytes
    expires_at: float | None = None
    """When the key expires, in Unix seconds of cluster time. Set only with ``with_expiry``."""

    @property
    def key_text(self) -> str:
        """The key, decoded as UTF-8."""
        return decode_text(self.key, self.key)


@public
class Versions(Mapping[Bytes, Version]):
    """The version of each key that a transaction has written. Iteration yields bytes; a lookup also takes ``str``."""

    def __init__(self, versions: dict[bytes, Version]) -> None:
        self._versions = versions

    def __getitem__(self, key: Bytes) -> Version:
        return self._versions[key.encode() if isinstance(key, str) else bytes(memoryview(key))]

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._versions)

    def __len__(self) -> int:
        return len(self._versions)

    def __repr__(self) -> str:
        return repr(self._versions)


@public
@dataclass(frozen=True, slots=True)
class Committed[Item]:
    """The result of ``transact`` with ``with_versions``: that of the function, and the versions of its writes."""

    result: Item
    versions: Versions


@public
@dataclass(frozen=True, slots=True)
class Page[Item]:
    """The result of ``page``. It unpacks as ``entries, cursor``. Its cursors are URL-safe, and ``None`` at the ends."""

    entries: list[Item]
    cursor: str | None
    """Selects the next page."""
    previous: str | None = None
    """Selects the page before this one."""

    def __iter__(self) -> Iterator[Any]:
        return iter((self.entries, self.cursor))


@public
@dataclass(frozen=True, slots=True)
class CounterEntry:
    """The result of an increment with ``with_expiry``."""

    value: int
    version: Version
    expires_at: float | None
    """When the counter expires, in Unix seconds of cluster time."""


@public
class UpdateAction(enum.Enum):
    """What the function of an update may return instead of a value."""

    DELETE = "delete"
    KEEP = "keep"


DELETE = UpdateAction.DELETE
KEEP = UpdateAction.KEEP


@public
@dataclass(frozen=True, slots=True)
class Deletion:
    """The result of a delete. It is truthy if the key existed."""

    deleted: bool
    version: Version
    """The version of the deletion itself."""

    def __bool__(self) -> bool:
        return self.deleted


Written = Version | Deletion
"""The result of one write in a batch: a ``Version`` for a ``Put``, a ``Deletion`` for a ``Delete``."""


@public
class NoriError(Exception):
    """The base class of all operation failures. An argument of the wrong type raises ``TypeError`` instead."""

    code: str
    """A stable error code such as ``VERSION_MISMATCH``, the same in all SDKs."""
    message: str
    key: bytes | None
    """The key that the error concerns, if there is exactly one, or the prefix or start of a range with a conflict.

    No message quotes a key or value.
    """
    current: Version | None
    """The key's current version if a condition failed. ``None`` if the key does not exist."""
    retry_after: float | None
    """The retry delay in seconds that the node requested. For ``OUT_OF_RANGE``: the time until ``expires_at``."""
    expires_at: float | None = None
    """For ``OUT_OF_RANGE``: when the counter expires, in Unix seconds of cluster time."""
    results: Sequence[Written | NoriError]
    """For a non-atomic batch: the result or error of each operation."""
    last_key: bytes | None = None
    """For a scan that has lost its snapshot: the last key that it delivered."""
    deleted: int = 0
    """For ``delete_prefix``: how many keys it had deleted. With ``OUTCOME_UNKNOWN``, this is a lower bound."""
    _write_index: int | None = None

    def __init__(
        self,
        code: str,
        message: str,
        *,
        key: bytes | None = None,
        current: Version | None = None,
        retry_after: float | None = None,
    ) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.key = key
        self.current = current
        self.retry_after = retry_after
        self.results = ()

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


@public
class InvalidArgumentError(NoriError, ValueError):
    """``INVALID_ARGUMENT``: the request is invalid, and retrying cannot help."""
