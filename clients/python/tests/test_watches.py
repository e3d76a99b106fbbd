"""Watches of both clients, over real connections."""

import asyncio
import contextlib
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

from fake_node import FakeNode, FakeWatch, client_threads, eventually

import norikv


class WatchesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode(self, token="old")
        self.options: dict[str, Any] = {"timeout": 60, "connect_timeout": 60, "token": lambda: self.node.token}
        self.db = norikv.Client(self.node.address, **self.options)
        self.addCleanup(self.db.close)

    def open(self) -> tuple[norikv.Watch, FakeWatch]:
        watch = self.db.watch("a", initial=True, progress_interval=60)
        self.assertEqual(next(watch), norikv.WatchBatch([], "start", True, False, 0))
        return watch, self.node.watches.get(timeout=60)

    def test_a_watch_resumes_with_a_fresh_token_and_ends_with_the_error_of_the_node(self) -> None:
        watch, served = self.open()
        served.put("one")
        self.assertEqual(next(watch).changes, [norikv.Change("put", b"a", b"1", norikv.Version(1, 1), None)])
        self.node.token = "new"
        served.fail("UNAUTHENTICATED")
        self.assertEqual(next(watch), norikv.WatchBatch([], "one", False, False, 0))
        served = self.node.watches.get(timeout=60)
        self.assertEqual(served.request.cursor, "one")
        served.fail("COMPACTED")
        self.assertRaisesRegex(norikv.CompactedError, "as planned", next, watch)

    def test_a_watch_starts_at_its_call_and_holds_no_stream_until_it_is_read(self) -> None:
        watch = self.db.watch("a", progress_interval=60)
        first = self.node.watches.get_nowait()
        self.assertTrue(first.request.expiries)
        eventually(lambda: not first.is_active())
        self.assertTrue(self.node.watches.empty())
        batches = [(batch.changes, batch.cursor, batch.synced) for batch in (next(watch), next(watch))]
        self.assertEqual(batches, [([], "start", False), ([], "start", True)])
        self.assertEqual(self.node.watches.get_nowait().request.cursor, "start")

    def test_only_writes_wait_for_a_starting_asyncio_watch(self) -> None:
        async def run() -> None:
            async with norikv.connect(self.node.address, **self.options) as db:
                watch = db.watch("silent", progress_interval=60)
                put, lock = asyncio.create_task(db.put("write", "")), asyncio.create_task(db.try_lock("silent lock"))
                served = await asyncio.to_thread(self.node.watches.get, timeout=60)
                await db.get("read")
                self.assertEqual((self.node.keys(), db._sessions.locks.has_started), ([b"read"], False))
                lock.cancel()
                served.start()
                await put
                self.assertEqual((await anext(watch)).cursor, "start")

        asyncio.run(run())

    def test_a_watch_that_a_write_has_overtaken_fails(self) -> None:
        async def run() -> None:
            async with norikv.connect(self.node.address, **self.options) as db:
                watch = db.watch("silent", progress_interval=60)
                with contextlib.suppress(norikv.DeadlineExceededError, norikv.OutcomeUnknownError):
                    await db.put("impatient", "", timeout=0.05)
                await db.put("later", "")
                with self.assertRaisesRegex(norikv.DeadlineExceededError, "later write"):
                    await anext(watch)

        asyncio.run(run())

    def test_a_watch_needs_no_thread_of_its_own(self) -> None:
        with mock.patch("threading.Thread", wraps=threading.Thread) as thread:
            self.open()
        self.assertNotIn("norikv watch", [call.kwargs.get("name") for call in thread.call_args_list])

    def test_a_watch_works_without_the_internals_of_grpcio(self) -> None:
        with mock.patch("norikv._watch_streams._receive_in_channel_thread", side_effect=AttributeError):
            watch, served = self.open()
            served.put("one")
            self.assertEqual(next(watch).cursor, "one")

    def test_a_watch_works_on_a_call_that_no_channel_thread_serves(self) -> None:
        single_threaded = mock.patch("grpc._channel._DEFAULT_SINGLE_THREADED_UNARY_STREAM", True)
        with single_threaded, mock.patch("norikv._transport._plain_channel", lambda create, *given: create(*given)):
            watch, served = self.open()
            served.put("one")
            self.assertEqual(next(watch).cursor, "one")

    def test_a_stalled_consumer_holds_back_only_its_own_stream(self) -> None:
        (stalled, flooded), (other, served) = self.open(), self.open()
        self.assertEqual(flooded.peer, served.peer)
        for number in range(80):
            flooded.put(str(number), b"x" * 200_000)
        for number in range(40):
            served.put(str(number), b"x" * 200_000)
            self.assertEqual(next(other).cursor, str(number))
        eventually(lambda: flooded.sent >= 20)
        self.assertLess(flooded.sent, 50)
        # A stall of half a second adds empty batches, which clear and restore `synced`.
        cursors = (batch.cursor for batch in stalled if batch.changes)
        self.assertEqual([next(cursors) for _ in range(80)], [str(number) for number in range(80)])

    def test_a_full_connection_is_joined_by_another(self) -> None:
        with mock.patch.multiple("norikv._watch_streams", _WIDE_STREAMS_MAX=1, _STREAMS_MAX=2):
            opened = [self.open() for _ in range(5)]
        self.assertEqual(len({served.peer for _, served in opened}), 3)

    def test_closing_or_dropping_a_watch_ends_its_stream(self) -> None:
        (closed, first), (dropped, second) = self.open(), self.open()
        self.assertEqual([closed.poll(0.001), closed.poll(0)], [None, None])
        with ThreadPoolExecutor(1) as consumer:
            rest = consumer.submit(list, closed)
            closed.close()
        self.assertEqual(rest.result(), [])
        del dropped
        eventually(lambda: not first.is_active() and not second.is_active())

    def test_closing_the_client_fails_its_watches(self) -> None:
        watch, _ = self.open()
        self.db.close()
        self.assertRaisesRegex(norikv.NoriError, "CLIENT_CLOSED", next, watch)
        eventually(lambda: not client_threads())

    def test_a_cancelled_task_loses_no_batch(self) -> None:
        async def run() -> None:
            db = norikv.AsyncClient(self.node.address, **self.options)
            async with db.watch("a", progress_interval=60) as watch:
                served = self.node.watches.get_nowait()
                await watch.__anext__()
                waiting = asyncio.ensure_future(watch.__anext__())
                await asyncio.sleep(0)
                served.put("one")
                # Blocks the event loop, so that the batch arrives before the cancellation is delivered.
                eventually(watch._started().is_ready)
                waiting.cancel()
                self.assertEqual((await watch.__anext__()).cursor, "one")
            self.assertEqual([batch async for batch in watch], [])
            await db.close()

        asyncio.run(run())


if __name__ == "__main__":
    unittest.main()
