"""The cursor of ``page``, which all SDKs share. clients/views.md has the format."""

import base64
import re
from typing import Any, Optional

from ._arguments import KEY_BYTES_MAX
from ._errors import error

_CURSOR = re.compile(r"[A-Za-z0-9_-]{7,1372}")


def encode_cursor(request: Any, key: bytes) -> str:
    """Returns the cursor that continues a scan after ``key``. Its checksum, FNV-1a, detects mistakes, not forgery."""
    direction = b"\2" if request.reverse else b"\1"
    checksum = 0x811C9DC5
    for byte in direction + key:
        checksum = ((checksum ^ byte) * 0x01000193) & 0xFFFFFFFF
    content = direction + key[len(request.prefix) :] + checksum.to_bytes(4, "big")
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def apply_cursor(request: Any, cursor: Optional[str]) -> None:
    """Limits a ``ScanRequest`` to the keys after the cursor. It never widens the range."""
    if cursor is not None and not isinstance(cursor, str):
        raise TypeError(f"cursor must be the string from the previous page, not {type(cursor).__name__}")
    if not (text := (cursor or "").lstrip("\ufeff").strip()):
        return
    is_base64 = _CURSOR.fullmatch(text) and len(text) % 4 != 1
    key = request.prefix + base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))[1:-4] if is_base64 else b""
    if not 0 < len(key) <= KEY_BYTES_MAX or encode_cursor(request, key) != text:
        message = "The cursor is not from a page with this prefix and direction. Omit it for the first page"
        raise error("INVALID_ARGUMENT", message)
    if request.reverse:
        request.end = min(request.end, key) if request.HasField("end") else key
    elif key >= request.start:
        request.start, request.start_exclusive = key, True
