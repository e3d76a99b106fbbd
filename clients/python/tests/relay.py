"""A TCP relay in front of a node."""

import contextlib
import socket
import socketserver
import threading
import unittest
from typing import Any


class Relay(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, test: unittest.TestCase, target: str) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.connections: list[socket.socket] = []
        self.blocked: set[socket.socket] = set()
        """What the client sends on these connections never arrives."""
        self.marker = b""
        """A connection is blocked as soon as it carries these bytes."""
        self._target = target
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    def switch_to(self, target: str) -> None:
        self._target = target
        for connection in self.connections.copy():
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def finish_request(self, client: Any, _address: Any) -> None:
        self.connections.append(client)
        host, port = self._target.split(":")
        with socket.create_connection((host, int(port))) as node:
            responses = threading.Thread(target=self._copy, args=(node, client), daemon=True)
            responses.start()
            self._copy(client, node)
            responses.join()

    def _copy(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if self.marker and self.marker in data:
                    self.blocked.add(source)
                if source not in self.blocked:
                    sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
