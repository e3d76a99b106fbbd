"""Token callbacks of both clients, against a server that refuses streams as a node does."""

import asyncio
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc

import norikv


def pipeline(requests: Iterator[bytes], context: Any) -> Iterator[bytes]:
    if dict(context.invocation_metadata()).get("authorization") != "Bearer new":
        context.abort(grpc.StatusCode.UNAUTHENTICATED, "Unknown token")
    context.send_initial_metadata((("date", "today"),))
    yield from requests


def sealed() -> str:
    raise RuntimeError("the vault is sealed")


class TokenCallbackTest(unittest.TestCase):
    def setUp(self) -> None:
        handlers = {"Pipeline": grpc.stream_stream_rpc_method_handler(pipeline)}
        server = grpc.server(ThreadPoolExecutor(2), [grpc.method_handlers_generic_handler("norikv.v1.Kv", handlers)])
        self.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        self.addCleanup(lambda: server.stop(None).wait())

    def test_threads_call_it_once_more_after_a_rejection(self) -> None:
        tokens = ["new", "old"]
        norikv.Client(self.address, token=tokens.pop, connect_timeout=30).close()
        self.assertEqual(tokens, [])
        for token, pattern in ((lambda: "old", "Unknown token. .*callback"), (sealed, "the vault is sealed")):
            with self.assertRaisesRegex(norikv.UnauthenticatedError, pattern):
                norikv.Client(self.address, token=token, connect_timeout=30)

    def test_asyncio_awaits_it_once_more_after_a_rejection(self) -> None:
        tokens = ["new", "old"]

        async def fetch() -> str:
            return tokens.pop()

        async def run() -> None:
            async with norikv.connect(self.address, token=fetch, connect_timeout=30):
                self.assertEqual(tokens, [])
            for token, pattern in ((lambda: "old", "Unknown token. .*callback"), (sealed, "the vault is sealed")):
                with self.assertRaisesRegex(norikv.UnauthenticatedError, pattern):
                    await norikv.connect(self.address, token=token, connect_timeout=30)

        asyncio.run(run())


if __name__ == "__main__":
    unittest.main()
