"""Argument and result types of both clients.

Two exceptions are defined here and exported by ``_errors``: errors carry versions, and ``Version.parse`` raises one.
"""

import re
from collections.abc import Sequence
from datetime import timedelta
from typing import Literal, NamedTuple, Optional, Union, cast

INTEGER_MAX = 2**53 - 1

_VERSION = re.compile(r"([0-9]{1,32})\.([0-9]{1,32})")

Bytes = Union[str, bytes, bytearray, memoryview]
"""A key or value. A ``str`` is sent as UTF-8."""

Seconds = Union[float, timedelta]

Consistency = Literal["lease", "linearizable", "stale"]
"""The consistency level of a read.

``lease`` is linearizable under the leader's lease. ``linearizable`` is confirmed by a quorum, without relying on
clocks. ``stale`` is served from any replica's applied state.
"""


class Version(NamedTuple):
    """The version of a key. Pass it unchanged as ``if_version``. A later write to the key has a greater version."""

    term: int
    index: int  # type: ignore[assignment]  # shadows tuple.index, which is not needed here

    def __str__(self) -> str:
        return f"{self.term}.{self.index}"

    @classmethod
    def parse(cls, text: str) -> "Version":
        """Reads the text form, such as ``3.14``. Raises ``InvalidArgumentError`` for anything else."""
        if not isinstance(text, str):
            raise TypeError(f"A version's text form must be a string such as '3.14', not {type(text).__name__}")
        match = _VERSION.fullmatch(text.strip())
        if match is None:
            message = f"{text[:80]!r} is not a version; expected a form such as 3.14"
            raise InvalidArgumentError("INVALID_ARGUMENT", message)
        return checked_version(int(match[1]), int(match[2]))


def checked_version(term: int, index: int) -> Version:
    if 0 <= term <= INTEGER_MAX and 0 <= index <= INTEGER_MAX:
        return Version(term, index)
    message = f"The version {term}.{index} is out of range; both parts must be from 0 to {INTEGER_MAX}"
    raise InvalidArgumentError("INVALID_ARGUMENT", message)


VersionLike = Union[Version, str, list[int]]
"""A version, its text form, or the list that it becomes in JSON."""


class _EntryFields(NamedTuple):
    key: bytes
    value: bytes
    version: Version


class Entry(_EntryFields):
    """A key with its value and version. It unpacks and compares as a tuple of these three."""

    # Without an annotation, because serializers take the type hints of a named tuple for its fields.
    expires_at = cast("Optional[float]", None)
    """When the key expires, in Unix seconds of cluster time. A scan sets it only with ``with_expiry``."""

    @property
    def text(self) -> str:
        """The value, decoded as UTF-8."""
        return self.value.decode()


class KeyEntry(NamedTuple):
    """An entry of a scan with ``keys_only``. It has no value and no version."""

    key: bytes
    expires_at: Optional[float] = None
    """When the key expires, in Unix seconds of cluster time. Set only with ``with_expiry``."""


class Deletion(NamedTuple):
    """The result of a delete. It is truthy if the key existed."""

    deleted: bool
    version: Version
    """The version of the deletion itself."""

    def __bool__(self) -> bool:
        return self.deleted


Written = Union[Version, Deletion]
"""The result of one write in a batch: a ``Version`` for a ``Put``, a ``Deletion`` for a ``Delete``."""


class NoriError(Exception):
    """The base class of all operation failures. An argument of the wrong type raises ``TypeError`` instead."""

    code: str
    """A stable error code such as ``VERSION_MISMATCH``, the same in all SDKs."""
    message: str
    current: Optional[Version]
    """The key's current version if a condition failed. ``None`` if the key does not exist."""
    retry_after: Optional[float]
    """The retry delay in seconds that the node requested."""
    results: "Sequence[Union[Written, NoriError]]"
    """For a non-atomic batch: the result or error of each operation."""
    deleted: int = 0
    """For ``delete_prefix``: how many keys it had deleted. With ``OUTCOME_UNKNOWN``, this is a lower bound."""

    def __init__(
        self, code: str, message: str, *, current: Optional[Version] = None, retry_after: Optional[float] = None
    ) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.current = current
        self.retry_after = retry_after
        self.results = ()

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


class InvalidArgumentError(NoriError, ValueError):
    """``INVALID_ARGUMENT``, ``CROSS_SHARD``: the request is invalid, and retrying cannot help."""
