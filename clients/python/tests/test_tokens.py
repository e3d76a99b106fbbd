"""Token callbacks of both clients, against a server that refuses streams as a node does."""

import asyncio
import os
import unittest
from unittest import mock

from fake_node import FakeNode

import norikv


def sealed() -> str:
    raise RuntimeError("the vault is sealed")


class TokenCallbackTest(unittest.TestCase):
    def setUp(self) -> None:
        self.address = FakeNode(self, token="new").address

    def test_threads_call_it_once_more_after_a_rejection(self) -> None:
        tokens = ["new", "old"]
        norikv.Client(self.address, token=tokens.pop, connect_timeout=30).close()
        self.assertEqual(tokens, [])
        for token, pattern in ((lambda: "old", "Unknown token. .*callback"), (sealed, "the vault is sealed")):
            with self.assertRaisesRegex(norikv.UnauthenticatedError, pattern):
                norikv.Client(self.address, token=token, connect_timeout=30)

    def test_no_proxy_variable_diverts_a_plaintext_token(self) -> None:
        # This server does not forward, so the client can only connect directly.
        proxy = FakeNode(self).address
        variables = dict.fromkeys(("grpc_proxy", "https_proxy", "http_proxy"), f"http://{proxy}")
        variables |= {"GRPC_ADDRESS_HTTP_PROXY": proxy, "GRPC_ADDRESS_HTTP_PROXY_ENABLED_ADDRESSES": "127.0.0.1"}
        with mock.patch.dict(os.environ, variables), norikv.Client(self.address, token="new", connect_timeout=30) as db:
            self.assertEqual(db.put("a", "1"), norikv.Version(1, 1))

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

    def test_asyncio_calls_it_in_the_loop_that_uses_the_client(self) -> None:
        loops = []

        def fetch() -> str:
            loops.append(asyncio.get_running_loop())
            return "new"

        db = norikv.AsyncClient(self.address, token=fetch, timeout=30)

        async def run() -> None:
            await db.put("a", "1")
            await db.close()
            self.assertEqual(loops, [asyncio.get_running_loop()])

        asyncio.run(run())


if __name__ == "__main__":
    unittest.main()
