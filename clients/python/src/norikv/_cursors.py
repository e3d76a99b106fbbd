"""The cursor of ``page``, which all SDKs share. clients/views.md has the format."""

import base64
import re
from typing import Any, NamedTuple

from ._arguments import KEY_BYTES_MAX
from ._errors import error

_CURSOR = re.compile(r"[A-Za-z0-9_-]{7,1372}")
_DESCENDING, _BACKWARD, _WITHOUT_KEY = 1, 2, 4


class Position(NamedTuple):
    """Where a page begins, and whether it extends towards the listing's start. Without a key, it begins at an end."""

    is_backward: bool
    key: bytes | None


def encode_cursor(prefix: bytes, reverse: bool, position: Position) -> str:
    """The checksum, FNV-1a, detects mistakes, not forgery."""
    flags = reverse * _DESCENDING + position.is_backward * _BACKWARD + (position.key is None) * _WITHOUT_KEY
    kind, key = bytes([1 + flags]), position.key or prefix
    checksum = 0x811C9DC5
    for byte in kind + key:
        checksum = ((checksum ^ byte) * 0x01000193) & 0xFFFFFFFF
    return base64.urlsafe_b64encode(kind + key[len(prefix) :] + checksum.to_bytes(4, "big")).decode().rstrip("=")


def _decode_cursor(prefix: bytes, reverse: bool, text: str) -> Position:
    if _CURSOR.fullmatch(text) and len(text) % 4 != 1:
        content = base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
        flags, key = content[0] - 1, prefix + content[1:-4]
        position = Position(bool(flags & _BACKWARD), None if flags & _WITHOUT_KEY else key)
        if position.key != b"" and len(key) <= KEY_BYTES_MAX and encode_cursor(prefix, reverse, position) == text:
            return position
    message = "The cursor is not from a page with this prefix and direction. Omit it for the first page"
    raise error("INVALID_ARGUMENT", message)


def apply_cursor(request: Any, cursor: str | None) -> Position:
    """Makes a ``ScanRequest`` read from the cursor onwards. It never widens the range."""
    if cursor is not None and not isinstance(cursor, str):
        raise TypeError(f"cursor must be the string from another page, not {type(cursor).__name__}")
    text = (cursor or "").lstrip("\ufeff").strip()
    position = _decode_cursor(request.prefix, request.reverse, text) if text else Position(False, None)
    request.reverse ^= position.is_backward
    if (key := position.key) is not None and request.reverse:
        request.end = min(request.end, key) if request.HasField("end") else key
    elif key is not None and key >= request.start:
        request.start, request.start_exclusive = key, True
    return position
