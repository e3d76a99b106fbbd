"""Reads tokens and CA certificates. No message contains a token."""

import base64
import re
import ssl
from collections.abc import Callable

FILE_BYTES_MAX = 1024 * 1024
TOKEN_LENGTH_MAX = 4096

_BEGIN = "-----BEGIN CERTIFICATE-----"
_CERTIFICATE = re.compile(_BEGIN + r"([A-Za-z0-9+/=\s]*)-----END CERTIFICATE-----")


class Unusable(Exception):
    """Why a token or CA cannot be used. The text continues a sentence that starts with its source."""


def decode(data: bytes) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError:
        raise Unusable("is not UTF-8 text; save it as UTF-8") from None


def parse_token(text: str) -> str:
    """Strips a byte order mark and surrounding white space."""
    token = text.lstrip("\ufeff").strip()
    if not token:
        raise Unusable("is empty; it must hold a token, as printed by `norikv user add`")
    if len(token) > TOKEN_LENGTH_MAX or not re.fullmatch(r"[!-~]+", token):
        raise Unusable(
            f"is not a token: a token is one word of at most {TOKEN_LENGTH_MAX} printable ASCII characters. "
            "Remove everything else"
        )
    return token


def parse_ca(text: str) -> str:
    """Returns the certificates of a PEM bundle in canonical form. Text around them is ignored."""
    bodies = ["".join(body.split()) for body in _CERTIFICATE.findall(text)]
    if _BEGIN not in text:
        raise Unusable("contains no PEM certificate; use the cluster's ca.crt")
    damaged = Unusable("contains an incomplete or damaged certificate; copy the cluster's ca.crt again")
    if len(bodies) != text.count(_BEGIN):
        raise damaged
    pem = "".join("\n".join((_BEGIN, *re.findall(".{1,64}", body), "-----END CERTIFICATE-----\n")) for body in bodies)
    try:
        for body in bodies:
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=base64.b64decode(body))
    except ssl.SSLError, ValueError:
        raise damaged from None
    return pem


class CredentialFile:
    """A file that is read again for each use. While it is unusable, as in mid-rotation, its last good value applies."""

    def __init__(self, path: str, parse: Callable[[str], str]) -> None:
        self._path = path
        self._parse = parse
        self._value = self._load()
        self.problem: str | None = None
        """Why the latest read failed."""

    def _load(self) -> str:
        try:
            with open(self._path, "rb") as file:
                data = file.read(FILE_BYTES_MAX + 1)
        except OSError as failure:
            raise Unusable(f"cannot be read: {failure.strerror}. Check the path and its permissions") from None
        if len(data) > FILE_BYTES_MAX:
            raise Unusable("is larger than 1 MiB; check the path")
        return self._parse(decode(data))

    def read(self) -> str:
        try:
            self._value, self.problem = self._load(), None
        except Unusable as failure:
            self.problem = str(failure)
        return self._value
