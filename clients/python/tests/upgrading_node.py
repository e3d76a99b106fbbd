"""A fake node that offers upgrades. A relay in front of the gRPC server takes those connections for itself."""

import contextlib
import itertools
import socket
import struct
import threading
import unittest
from collections.abc import Iterator
from typing import Any

from fake_node import FakeNode
from relay import Relay

from norikv._messages import OperationFrame, ResultFrame
from norikv._upgrade_wire import CREDIT, FRAME, PING, PONG

ACCEPTANCE = b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: norikv-frames/1\r\n\r\n"
_OFFERS = itertools.count(1000)


def message(kind: int, body: bytes = b"") -> bytes:
    return struct.pack(">BI", kind, len(body)) + body


class _OfferingNode(FakeNode):
    def __init__(self, test: unittest.TestCase) -> None:
        self.offer, self.offers = next(_OFFERS), 0
        super().__init__(test)

    def _pipeline(self, requests: Iterator[bytes], context: Any) -> Iterator[bytes]:
        is_asked = "norikv-upgrade-notices" in dict(context.invocation_metadata())
        self.offers += is_asked
        context.send_initial_metadata((("date", "today"),))
        if is_asked:
            yield ResultFrame(upgrade_offer=self.offer).SerializeToString()
        yield from map(self.serve, requests)


class UpgradingNode(Relay):
    def __init__(self, test: unittest.TestCase) -> None:
        self._node = _OfferingNode(test)
        self.keys = self._node.keys
        self.requests: list[bytes] = []
        self.upgraded_keys: list[bytes] = []
        self.largest_frame = 0
        """The size of the largest that has begun to arrive on an upgraded connection."""
        self.responds = self.grants_credit = True
        self.is_accepting = threading.Event()
        self.is_accepting.set()
        super().__init__(test, self._node.address)

    @property
    def offers(self) -> int:
        return self._node.offers

    def finish_request(self, client: Any, address: Any) -> None:
        with contextlib.suppress(OSError):
            if client.recv(1, socket.MSG_PEEK) != b"G":
                return super().finish_request(client, address)
            request = client.recv(65536)
            self.requests.append(request)
            if b"norikv-upgrade-offer: %d\r\n" % self._node.offer in request:
                self.is_accepting.wait(60)
                self._send(client, ACCEPTANCE)
                self._serve(client)

    def _send(self, client: socket.socket, data: bytes) -> None:
        if self.responds:
            client.sendall(data)

    def _serve(self, client: socket.socket) -> None:
        received, owed = b"", 0
        client.settimeout(0.02)
        while True:
            try:
                if not (chunk := client.recv(65536)):
                    return
                received, owed = received + chunk, owed + len(chunk)
            except TimeoutError:
                pass
            # Without credit, this is the heartbeat of a node that has stopped reading.
            credit = owed if self.grants_credit else 0
            self._send(client, message(CREDIT, struct.pack(">I", credit)))
            owed -= credit
            while len(received) >= 5:
                kind, length = struct.unpack_from(">BI", received)
                self.largest_frame = max(self.largest_frame, length)
                if len(received) < 5 + length:
                    break
                body, received = received[5 : 5 + length], received[5 + length :]
                if kind == PING:
                    self._send(client, message(PONG, b"\1"))
                elif kind == FRAME:
                    self.upgraded_keys += OperationFrame.FromString(body).keys
                    self._send(client, message(FRAME, self._node.serve(body)))
