"""Endpoint parsing."""

import re
from collections.abc import Iterable
from typing import Union

from ._errors import InvalidArgumentError

PORT = 7447

Endpoints = Union[str, Iterable[str]]
"""``host:port`` or ``host``, or several in a list or a comma-separated string."""

_ADDRESS = re.compile(
    r"(?:http://)?(?P<host>\[[0-9a-f:.%]+\]|[^\s:;\[\]/@?#]+)(?::(?P<port>\d{1,5}))?/?", re.IGNORECASE
)


def _parse(text: str) -> str:
    match = _ADDRESS.fullmatch(text)
    port = int((match and match["port"]) or PORT)
    if match is not None and 0 < port < 2**16:
        return f"{match['host']}:{port}"
    wrong = "requires TLS, which nodes do not support" if text.startswith("https:") else "is not host:port"
    raise InvalidArgumentError("INVALID_ARGUMENT", f"endpoints: {text!r} {wrong}; use an address like 127.0.0.1:{PORT}")


def parse_endpoints(endpoints: Endpoints) -> "list[str]":
    """Returns the distinct addresses as ``host:port``."""
    given = list(endpoints) if isinstance(endpoints, Iterable) and not isinstance(endpoints, str) else [endpoints]
    for each in given:
        if not isinstance(each, str):
            raise TypeError(f"endpoints must be a string like 127.0.0.1:{PORT} or a list of them, not {each!r}")
    addresses = [_parse(part.strip()) for each in given for part in each.split(",") if part.strip()]
    if not addresses:
        raise InvalidArgumentError(
            "INVALID_ARGUMENT", f"endpoints is empty; pass at least one address, like 127.0.0.1:{PORT}"
        )
    return list(dict.fromkeys(addresses))
