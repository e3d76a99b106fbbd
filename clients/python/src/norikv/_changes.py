"""The request of a watch, and the batches that it delivers."""

from collections.abc import Iterable
from itertools import repeat
from typing import Any, Literal, NamedTuple, Optional

from ._arguments import to_bound, to_flag, to_key, to_list, to_seconds
from ._errors import error
from ._messages import WatchRequest
from ._rows import read_expiry
from ._types import Bytes, Seconds, Version, decode_json, decode_text

_RANGES_MAX = 1024
_PROGRESS_MIN = 0.2
_PROGRESS_MS_MAX = 60_000

Kind = Literal["put", "delete", "touch", "expire"]
_KINDS: dict[int, Kind] = {1: "put", 2: "delete", 3: "touch", 4: "expire"}


class Change(NamedTuple):
    """A change of one key."""

    kind: Kind
    key: bytes
    value: Optional[bytes]
    """``None`` except for a put."""
    version: Version
    """A touch leaves it unchanged. An expire has the version and the expiry of the value that expired."""
    expires_at: Optional[float]
    """When the key expires, in Unix seconds of cluster time."""

    @property
    def text(self) -> Optional[str]:
        """The value, decoded as UTF-8."""
        return None if self.value is None else decode_text(self.key, self.value)

    @property
    def key_text(self) -> str:
        """The key, decoded as UTF-8."""
        return decode_text(self.key, self.key)

    def json(self) -> Any:
        """Parses the value, or returns ``None`` without one. Raises ``InvalidArgumentError`` for invalid JSON."""
        return decode_json(self.key, self.value) if self.value else None


class WatchBatch(NamedTuple):
    """The next changes of a watch, possibly none."""

    changes: list[Change]
    cursor: Optional[str]
    """The position after this batch. ``None`` until the initial state is complete."""
    synced: bool
    """The watch has caught up and is connected."""
    reset: bool
    """The initial state starts, or starts over, with this batch: discard what you have."""
    unreachable_groups: int
    """The number of Raft groups whose changes are delayed."""


def watch_request(
    key: Optional[Bytes],
    keys: Iterable[Bytes] = (),
    prefix: Optional[Bytes] = None,
    prefixes: Iterable[Bytes] = (),
    initial: bool = False,
    cursor: Optional[str] = None,
    progress_interval: Seconds = 5.0,
    expiries: bool = False,
) -> Any:
    """Checks the arguments of the client's ``watch``, and returns a ``WatchRequest``."""
    keys = to_list("keys", keys) + ([] if key is None else [key])
    prefixes = to_list("prefixes", prefixes) + ([] if prefix is None else [prefix])
    if not 0 < (count := len(keys) + len(prefixes)) <= _RANGES_MAX:
        message = f"The watch has {count} keys and prefixes; pass 1 to {_RANGES_MAX}. prefix='' matches all keys"
        raise error("INVALID_ARGUMENT", message)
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
        keys=[to_key(each) for each in keys],
        prefixes=[to_bound("prefix", each) for each in prefixes],
        initial=to_flag("initial", initial),
        expiries=to_flag("expiries", expiries),
        cursor=cursor,
        progress_interval_ms=round(seconds * 1000),
    )


def read_batch(response: Any, expiries: bool) -> WatchBatch:
    """Converts a ``WatchResponse``. Skips changes of unknown kinds."""
    if expiries and not response.expiries:
        raise error("UNIMPLEMENTED", "A node is too old for expiry events. Upgrade all nodes, or omit expiries")
    columns = (response.kinds, response.keys, response.values, response.terms, response.indexes)
    if any(len(column) != len(response.kinds) for column in (*columns, response.expiries_ms or response.kinds)):
        raise error("INTERNAL", "The node sent a watch response whose columns differ in length")
    changes = [
        Change(_KINDS[kind], key, value if kind == 1 else None, Version(int(term), int(index)), read_expiry(expiry_ms))
        for kind, key, value, term, index, expiry_ms in zip(*columns, response.expiries_ms or repeat(0))
        if kind in _KINDS
    ]
    return WatchBatch(changes, response.cursor or None, response.synced, response.reset, response.unreachable_groups)
