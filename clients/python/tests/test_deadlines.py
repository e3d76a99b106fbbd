"""A write that is reported as not applied is never sent. Tests both clients against an unresponsive server."""

import asyncio
import queue
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc

import norikv
from norikv._messages import OperationFrame, ResultFrame

LAST = b"last"


class SilentNode:
    """Records the keys that it receives. Responds only to a write of ``LAST``."""

    def __init__(self) -> None:
        self.keys: queue.Queue[bytes] = queue.Queue()
        handler = grpc.stream_stream_rpc_method_handler(self._pipeline)
        service = grpc.method_handlers_generic_handler("norikv.v1.Kv", {"Pipeline": handler})
        self.server = grpc.server(ThreadPoolExecutor(2), handlers=[service])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def _pipeline(self, requests: Iterator[bytes], context: Any) -> Iterator[bytes]:
        context.send_initial_metadata(())
        for message in requests:
            frame = OperationFrame.FromString(message)
            for row, key in enumerate(frame.keys):
                self.keys.put(key)
                if key == LAST:
                    done = ResultFrame(ids=[frame.first_id + row], statuses=b"\0", term=1, indexes=[1])
                    yield done.SerializeToString()

    def received(self) -> set[bytes]:
        """Everything that came before ``LAST``."""
        return set(iter(lambda: self.keys.get(timeout=30), LAST))


class DeadlineTest(unittest.TestCase):
    def setUp(self) -> None:
        self.node = SilentNode()
        self.addCleanup(lambda: self.node.server.stop(None).wait())
        self.keys = [b"%d" % number for number in range(10_000)]
        self.puts = [norikv.Put(key, b"x" * 500) for key in self.keys]

    def assert_only_unknown_writes_were_sent(self, results: Any) -> None:
        unknown = {key for key, result in zip(self.keys, results) if result.code == "OUTCOME_UNKNOWN"}
        self.assertEqual(len(self.node.received() - unknown), 0)

    def test_threads_withdraw_queued_writes_at_their_deadline(self) -> None:
        with norikv.Client(self.node.address, connect_timeout=30) as db:
            for timeout in (0.001, 0.03, 0.1):
                with self.assertRaises(norikv.NoriError) as raised:
                    db.batch(self.puts, atomic=False, timeout=timeout)
                db.put(LAST, b"", timeout=30)
                self.assert_only_unknown_writes_were_sent(raised.exception.results)

    def test_asyncio_withdraws_queued_writes_at_their_deadline(self) -> None:
        async def run() -> None:
            async with norikv.connect(self.node.address, connect_timeout=30) as db:
                for timeout in (0.001, 0.03, 0.1):
                    with self.assertRaises(norikv.NoriError) as raised:
                        await db.batch(self.puts, atomic=False, timeout=timeout)
                    await db.put(LAST, b"", timeout=30)
                    self.assert_only_unknown_writes_were_sent(raised.exception.results)

        asyncio.run(run())

    def test_closing_a_threaded_client_leaves_a_sent_write_unknown(self) -> None:
        with ThreadPoolExecutor(1) as caller:
            with norikv.Client(self.node.address, connect_timeout=30) as db:
                put = caller.submit(db.put, "a", "1", timeout=30)
                self.node.keys.get(timeout=30)
            self.assertIsInstance(put.exception(), norikv.OutcomeUnknownError)

    def test_closing_an_asyncio_client_leaves_a_sent_write_unknown(self) -> None:
        async def run() -> None:
            async with norikv.connect(self.node.address, connect_timeout=30) as db:
                put = asyncio.ensure_future(db.put("a", "1", timeout=30))
                await asyncio.to_thread(self.node.keys.get, timeout=30)
            with self.assertRaises(norikv.OutcomeUnknownError):
                await put

        asyncio.run(run())


if __name__ == "__main__":
    unittest.main()
