"""A gRPC server with the calls that the client makes. test/clients runs the client against real nodes."""

import itertools
import queue
import threading
import time
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
from google.protobuf import any_pb2

from norikv._messages import (
    ERROR_CODES,
    ErrorDetail,
    OperationFrame,
    ResultFrame,
    RpcStatus,
    WatchClusterResponse,
    WatchRequest,
    WatchResponse,
)

CLUSTER_ID = "0123456789ab0001fedcba9876543210"
NUMBERS = {code: number for number, code in ERROR_CODES.items()}


class FakeWatch:
    """One ``Kv.Watch`` call. It starts with an empty batch whose cursor is ``start``, unless it resumes later.

    A watch of the key ``silent`` gets only the test's responses.
    """

    def __init__(self, request: bytes, context: Any) -> None:
        self.request = WatchRequest.FromString(request)
        self.peer = context.peer()
        self.is_active = context.is_active
        self.sent = 0
        self._context = context
        self._responses: queue.Queue[Any] = queue.Queue()
        if not context.add_callback(lambda: self._responses.put(None)):
            # The call has already ended.
            self._responses.put(None)
        if self.request.cursor in ("", "start") and b"silent" not in self.request.keys:
            self.start()

    def put(self, cursor: str, value: bytes = b"1") -> None:
        columns = {"kinds": b"\1", "keys": [b"a"], "values": [value], "terms": [1], "indexes": [1]}
        self._responses.put(WatchResponse(cursor=cursor, synced=True, **columns))

    def start(self) -> None:
        self._responses.put(WatchResponse(cursor="start", synced=True))

    def fail(self, code: str) -> None:
        self._responses.put(ErrorDetail(code=NUMBERS[code], message="as planned"))

    def serve(self) -> Iterator[bytes]:
        while (response := self._responses.get()) is not None:
            if isinstance(response, ErrorDetail):
                detail = any_pb2.Any()
                detail.Pack(response)
                status = RpcStatus(details=[detail.SerializeToString()]).SerializeToString()
                self._context.set_trailing_metadata((("grpc-status-details-bin", status),))
                code = getattr(grpc.StatusCode, ERROR_CODES[response.code], grpc.StatusCode.UNKNOWN)
                self._context.abort(code, response.message)
            yield response.SerializeToString()
            self.sent += 1


class FakeNode:
    """Acknowledges every put, except those whose key starts with ``silent``. Finds no key.

    The test supplies the responses of each watch, which appears in ``watches``.
    """

    def __init__(self, test: unittest.TestCase, token: str | None = None) -> None:
        self.frames: list[Any] = []
        self.silent_keys: queue.Queue[bytes] = queue.Queue()
        self.watches: queue.Queue[FakeWatch] = queue.Queue()
        self.token = token
        self._indexes = itertools.count(1)
        watch = {"WatchCluster": grpc.unary_stream_rpc_method_handler(self._watch)}
        kv = {
            "Pipeline": grpc.stream_stream_rpc_method_handler(self._pipeline),
            "Watch": grpc.unary_stream_rpc_method_handler(self._watch_keys),
        }
        services = [
            grpc.method_handlers_generic_handler("norikv.v1.Meta", watch),
            grpc.method_handlers_generic_handler("norikv.v1.Kv", kv),
        ]
        self.server = grpc.server(ThreadPoolExecutor(32), services)
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()
        test.addCleanup(self.stop)

    def stop(self) -> None:
        self.server.stop(None).wait()

    def keys(self) -> list[bytes]:
        return [key for frame in self.frames for key in frame.keys]

    def _authenticate(self, context: Any) -> None:
        if self.token and dict(context.invocation_metadata()).get("authorization") != f"Bearer {self.token}":
            context.abort(grpc.StatusCode.UNAUTHENTICATED, "Unknown token")

    def _watch_keys(self, request: bytes, context: Any) -> Iterator[bytes]:
        self._authenticate(context)
        watch = FakeWatch(request, context)
        self.watches.put(watch)
        return watch.serve()

    def _watch(self, _request: bytes, context: Any) -> Iterator[bytes]:
        self._authenticate(context)
        yield WatchClusterResponse(
            view={"cluster_id": bytes.fromhex(CLUSTER_ID), "protocol_revision": 5}
        ).SerializeToString()

    def _pipeline(self, requests: Iterator[bytes], context: Any) -> Iterator[bytes]:
        context.send_initial_metadata((("date", "today"),))
        yield from map(self.serve, requests)

    def serve(self, message: bytes) -> bytes:
        frame, results = OperationFrame.FromString(message), ResultFrame(term=1)
        self.frames.append(frame)
        for row, key in enumerate(frame.keys):
            if key.startswith(b"silent"):
                self.silent_keys.put(key)
                continue
            results.ids.append(frame.first_id + row)
            results.statuses += b"\0" if frame.kinds[row] == 2 else b"\1"
            results.indexes.append(next(self._indexes))
        return results.SerializeToString()


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.005)


def client_threads() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if thread.name.startswith("norikv")]
