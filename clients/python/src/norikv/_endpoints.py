"""Endpoint parsing."""

import ipaddress
import re
from collections.abc import Iterable

from ._errors import InvalidArgumentError

PORT = 7447

Endpoints = str | Iterable[str]
"""``host:port`` or ``host``, with an optional scheme, or several in a list or a comma-separated string."""

_ADDRESS = re.compile(
    r"(?:(?P<scheme>https?)://)?(?P<host>\[[0-9a-f:.%]+\]|[^\s:;\[\]/@?#]+)(?::(?P<port>\d{1,5}))?/?", re.IGNORECASE
)


def _parse(text: str) -> tuple[str, str]:
    match = _ADDRESS.fullmatch(text)
    port = int((match and match["port"]) or PORT)
    if match is not None and 0 < port < 2**16:
        return f"{match['host']}:{port}", (match["scheme"] or "").lower()
    message = f"endpoints: {text!r} is not host:port; use an address like 127.0.0.1:{PORT}"
    raise InvalidArgumentError("INVALID_ARGUMENT", message)


def parse_endpoints(endpoints: Endpoints) -> tuple[list[str], str | None]:
    """Returns the distinct addresses as ``host:port``, and their scheme if any of them has one."""
    given = list(endpoints) if isinstance(endpoints, Iterable) and not isinstance(endpoints, str) else [endpoints]
    for each in given:
        if not isinstance(each, str):
            raise TypeError(f"endpoints must be a string like 127.0.0.1:{PORT} or a list of them, not {each!r}")
    parsed = [_parse(part.strip()) for each in given for part in each.split(",") if part.strip()]
    if not parsed:
        raise InvalidArgumentError(
            "INVALID_ARGUMENT", f"endpoints is empty; pass at least one address, like 127.0.0.1:{PORT}"
        )
    schemes = {scheme for _, scheme in parsed if scheme}
    if len(schemes) > 1:
        raise InvalidArgumentError("INVALID_ARGUMENT", "endpoints mixes http:// and https://; use one of them for all")
    return list(dict.fromkeys(address for address, _ in parsed)), next(iter(schemes), None)


def split_address(address: str) -> tuple[str, int]:
    """Returns the host, without brackets, and the port."""
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)


def is_loopback(address: str) -> bool:
    """Decides by the text alone, because another name may resolve differently when gRPC connects."""
    host, _ = split_address(address)
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.lower() == "localhost"
