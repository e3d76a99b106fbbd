"""The function of transact or an update cannot call its own client, except through outside."""

import asyncio
import contextvars
import inspect
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fake_node import FakeNode
from test_refusals import CALLS, methods

import norikv


class OwnClientTest(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode(self)
        self.db = self.connect()

    def connect(self) -> norikv.Client:
        return self.enterContext(norikv.Client(self.node.address, timeout=60, connect_timeout=60))

    def run_async(self, body: Any) -> None:
        async def run() -> None:
            async with norikv.connect(self.node.address, timeout=60, connect_timeout=60) as db:
                await body(db)

        asyncio.run(run())

    def assert_refused(self, call: Any, *args: Any, **kwargs: Any) -> None:
        self.assertRaisesRegex(norikv.InvalidArgumentError, "own client.* tx.*outside", call, *args, **kwargs)

    def refuse_all(self, db: Any) -> norikv.UpdateAction:
        for name, method in methods(db):
            if name not in ("close", "outside"):
                with self.subTest(name):
                    self.assert_refused(method, **CALLS[name])
        return norikv.KEEP

    def test_every_operation_fails_at_its_call_and_sends_nothing(self) -> None:
        async def body(db: norikv.AsyncClient) -> None:
            self.assertTrue(inspect.iscoroutinefunction(db.put))
            for method in (db.update, db.update_json):
                await method("read", lambda _: self.refuse_all(db))
            await db.transact(lambda _: self.refuse_all(db))

        for method in (self.db.update, self.db.update_json):
            method("read", lambda _: self.refuse_all(self.db))
        self.db.transact(lambda _: self.refuse_all(self.db))
        self.run_async(body)
        self.assertEqual((self.node.keys(), self.node.watches.qsize()), ([b"read"] * 4, 0))

    def test_outside_leaves_only_the_functions_of_its_client_and_a_new_one_guards_again(self) -> None:
        def inner(_: norikv.Transaction) -> None:
            self.assert_refused(self.db.put, "a", "")
            with self.db.outside():
                self.db.put("outside", "")
                self.assert_refused(other.put, "a", "")
                self.db.transact(lambda _: self.assert_refused(self.db.put, "a", ""))
            self.assert_refused(self.db.put, "a", "")

        other = self.connect()
        self.db.transact(lambda _: (other.put("other", ""), other.transact(inner)))
        self.assertEqual(self.node.keys(), [b"other", b"outside"])

    def test_a_thread_is_refused_only_in_the_context_of_a_running_function(self) -> None:
        def run(_: norikv.Transaction) -> contextvars.Context:
            threads.submit(contextvars.Context().run, self.db.put, "other caller", "").result()
            self.assert_refused(threads.submit(contextvars.copy_context().run, self.db.put, "a", "").result)
            return contextvars.copy_context()

        threads = self.enterContext(ThreadPoolExecutor(1))
        self.db.transact(run).run(self.db.put, "afterwards", "")
        self.assertEqual(self.node.keys(), [b"other caller", b"afterwards"])

    def test_a_task_is_refused_only_while_the_function_runs(self) -> None:
        async def body(db: norikv.AsyncClient) -> None:
            async def put(key: str) -> None:
                await db.put(key, "")

            async def run(_: norikv.AsyncTransaction) -> None:
                with self.assertRaises(norikv.InvalidArgumentError):
                    await asyncio.create_task(put("a"))
                with db.outside():
                    started = asyncio.create_task(put("outside"))
                await started
                tasks.append(asyncio.create_task(put("afterwards")))

            tasks: list[asyncio.Task[None]] = []
            await db.transact(run)
            await tasks[0]

        self.run_async(body)
        self.assertEqual(self.node.keys(), [b"outside", b"afterwards"])


if __name__ == "__main__":
    unittest.main()
