"""The bytes of an upgraded connection, without I/O. See "Upgrading a pipeline" in the README of norikv-protocol."""

import struct
from collections.abc import Iterable, Iterator

FRAME, PING, PONG, CREDIT, END = 0, 2, 3, 4, 128
PIPELINE = "/norikv.v1.Kv/Pipeline"

_PROTOCOL = "norikv-frames/1"
_ACCEPTED = b"HTTP/1.1 101"
_PREFIX = struct.Struct(">BI")
_FIRST_CREDIT_BYTES = 65_535
_HEADER_BYTES_MAX = 16 * 1024
_FRAME_BYTES_MAX = 64 * 1024 * 1024
"""Far above a node's limit, which may rise. It only keeps a damaged length from filling the memory."""
_LENGTHS = {
    FRAME: range(_FRAME_BYTES_MAX + 1),
    PING: range(1),
    PONG: range(1, 2),
    CREDIT: range(4, 5),
    END: range(_HEADER_BYTES_MAX + 1),
}


class WireError(Exception):
    """The upgrade was refused, or the peer does not follow the protocol."""


def parse_headers(lines: bytes) -> dict[str, str]:
    fields = (line.partition(":") for line in lines.decode("latin-1").split("\r\n"))
    return {name.lower(): value.strip() for name, colon, value in fields if colon}


class Wire:
    """Holds the request and the messages until they may be sent, and splits what arrives into messages."""

    def __init__(self, headers: Iterable[tuple[str, str]]) -> None:
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers)
        request = f"GET {PIPELINE} HTTP/1.1\r\n{lines}connection: upgrade\r\nupgrade: {_PROTOCOL}\r\n\r\n"
        self.unsent = bytearray(request.encode())
        self._received = bytearray()
        self._credit_bytes = len(self.unsent)
        """Until the response, only the request may leave: a proxy would take more for a second one."""
        self._is_accepted = False

    def write(self, kind: int, body: bytes = b"") -> None:
        self.unsent += _PREFIX.pack(kind, len(body))
        self.unsent += body

    def sendable(self) -> bytearray:
        """The next bytes, as far as the credit reaches. They may end within a message."""
        return self.unsent[: self._credit_bytes]

    def sent(self, count: int) -> None:
        del self.unsent[:count]
        self._credit_bytes -= count

    def read(self, chunk: bytes | memoryview) -> Iterator[tuple[int, bytes]]:
        """Yields the type and body of each message that the chunk completes. Credit is applied instead."""
        received = self._received
        received += chunk
        if not (self._is_accepted or self._read_response()):
            return
        while len(received) >= _PREFIX.size:
            kind, length = _PREFIX.unpack_from(received)
            if length not in _LENGTHS.get(kind, ()):
                raise WireError(f"a message of type {kind} with {length} bytes")
            if len(received) < (end := _PREFIX.size + length):
                return
            body = bytes(memoryview(received)[_PREFIX.size : end])
            del received[:end]
            if kind == CREDIT:
                self._credit_bytes += int.from_bytes(body, "big")
            else:
                yield kind, body

    def _read_response(self) -> bool:
        """Returns whether the response is complete. Raises as soon as it cannot accept the upgrade."""
        head, is_complete, rest = bytes(self._received).partition(b"\r\n\r\n")
        if not _ACCEPTED.startswith(head[: len(_ACCEPTED)]) or len(head) > _HEADER_BYTES_MAX:
            raise WireError("the upgrade was refused")
        if is_complete:
            if parse_headers(head).get("upgrade", "").lower() != _PROTOCOL:
                raise WireError("the response names another protocol")
            self._received[:] = rest
            self._credit_bytes += _FIRST_CREDIT_BYTES
            self._is_accepted = True
        return self._is_accepted
