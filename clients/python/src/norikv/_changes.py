"""The request of a watch, and the batches that it delivers."""

from collections.abc import Iterable
from dataclasses import dataclass
from itertools import repeat
from typing import Any, Literal

from ._arguments import OMITTED, missing, to_flag, to_key, to_list, to_prefix, to_seconds
from ._errors import error
from ._messages import WatchRequest
from ._public import public
from ._rows import from_columns, read_expiry, to_versions
from ._types import Bytes, Seconds, Version, decode_json, decode_text

_RANGES_MAX = 1024
_PROGRESS_MIN = 0.2
_PROGRESS_MS_MAX = 60_000

Kind = Literal["put", "delete", "touch"]
_KINDS: dict[int, Kind] = {1: "put", 2: "delete", 3: "touch", 4: "delete"}


@public
@dataclass(frozen=True, slots=True)
class Change:
    """A change of one key."""

    kind: Kind
    key: bytes
    value: bytes | None
    """``None`` except for a put."""
    version: Version
    """A touch leaves it unchanged. An expiry has the version and the expiry of the value that expired."""
    expires_at: float | None
    """When the key expires, in Unix seconds of cluster time."""
    expired: bool = False
    """A delete that the key's TTL has caused."""

    @property
    def text(self) -> str | None:
        """The value, decoded as UTF-8."""
        return None if self.value is None else decode_text(self.key, self.value)

    @property
    def key_text(self) -> str:
        """The key, decoded as UTF-8."""
        return decode_text(self.key, self.key)

    def json(self) -> Any:
        """Parses the value, or returns ``None`` without one. Raises ``InvalidArgumentError`` for invalid JSON."""
        return decode_json(self.key, self.value) if self.value else None


@public
@dataclass(frozen=True, slots=True)
class WatchBatch:
    """The next changes of a watch, possibly none."""

    changes: list[Change]
    cursor: str | None
    """The position after this batch. ``None`` until the initial state is complete."""
    synced: bool
    """The watch has caught up and is connected."""
    reset: bool
    """The initial state starts, or starts over, with this batch: discard what you have."""
    unreachable_groups: int
    """The number of Raft groups whose changes are delayed."""
    resume: str | None = None
    """The position within the initial state, in place of ``cursor``. Pass it as ``cursor`` to continue."""
    whole: bool = False
    """Transactions arrive whole. With several Raft groups, that needs feature level 15, and no ``partial``."""


def watch_request(
    key: Bytes,
    keys: Iterable[Bytes] = OMITTED,
    prefix: Bytes = OMITTED,
    prefixes: Iterable[Bytes] = OMITTED,
    initial: bool = False,
    cursor: str | None = None,
    progress_interval: Seconds = 5.0,
    partial: bool = False,
) -> Any:
    """Checks the arguments of the client's ``watch``, and returns a ``WatchRequest``."""
    given = {"key": key, "keys": keys, "prefix": prefix, "prefixes": prefixes}
    keys = [to_key(each) for each in _selected(key, "keys", keys)]
    prefixes = [to_prefix(each) for each in _selected(prefix, "prefixes", prefixes)]
    for name, selector in () if keys or prefixes else given.items():
        if selector is not OMITTED:
            raise missing(name, selector, "To watch all keys, name no key and no prefix")
    if (count := len(keys) + len(prefixes)) > _RANGES_MAX:
        raise error("INVALID_ARGUMENT", f"The watch has {count} keys and prefixes; the limit is {_RANGES_MAX}")
    if cursor is not None and not isinstance(cursor, str):
        raise TypeError(f"cursor must be the string from a batch of this watch, not {type(cursor).__name__}")
    if cursor is not None and not (cursor := cursor.lstrip("\ufeff").strip()).isascii():
        raise error("INVALID_ARGUMENT", "The cursor is damaged; pass the string from a batch of this watch")
    if cursor == "" and not initial:
        # Starting at the present would silently skip the changes since the cursor that was lost.
        raise error("INVALID_ARGUMENT", "The cursor is empty; omit it, or add initial=True")
    if (seconds := to_seconds("progress_interval", progress_interval, _PROGRESS_MS_MAX)) < _PROGRESS_MIN:
        raise error("INVALID_ARGUMENT", f"progress_interval is {seconds}; it must be at least {_PROGRESS_MIN} seconds")
    return WatchRequest(
        keys=keys,
        prefixes=prefixes if count else [b""],
        initial=to_flag("initial", initial),
        expiries=True,
        partial=to_flag("partial", partial),
        cursor=cursor,
        progress_interval_ms=round(seconds * 1000),
    )


def _selected(one: Bytes, plural: str, several: Iterable[Bytes]) -> list[Bytes]:
    listed = [] if several is OMITTED or several is None else to_list(plural, several)
    return listed if one is OMITTED or one is None else [*listed, one]


def read_batch(response: Any) -> WatchBatch:
    """Converts a ``WatchResponse``. Skips changes of unknown kinds."""
    # Iterating over a repeated field ends with an exception, which costs more than a slice.
    kinds, expiries_ms = response.kinds, response.expiries_ms[:]
    keys, values, terms, indexes = response.keys[:], response.values[:], response.terms[:], response.indexes[:]
    if set(map(len, (kinds, keys, values, terms, indexes))) != {len(expiries_ms or kinds)}:
        raise error("INTERNAL", "The node sent a watch response whose columns differ in length")
    changes = from_columns(
        Change,
        list(map(_KINDS.get, kinds)),
        keys,
        [value if kind == 1 else None for kind, value in zip(kinds, values)],
        to_versions(map(int, terms), map(int, indexes)),
        map(read_expiry, expiries_ms) if expiries_ms else repeat(None),
        [kind == 4 for kind in kinds],
    )
    changes = [change for change in changes if change.kind]
    cursor, resume = response.cursor or None, response.resume or None
    status = response.synced, response.reset, response.unreachable_groups
    return WatchBatch(changes, cursor, *status, resume, response.whole)
