"""The life cycle of calls and clients, over real connections."""

import asyncio
import pickle
import signal
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fake_node import CLUSTER_ID, FakeNode, client_threads, eventually
from opentelemetry.sdk.trace import TracerProvider

import norikv
from norikv._messages import ScanRequest


class ClientsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode(self)
        self.options: dict[str, Any] = {"endpoints": self.node.address, "timeout": 30, "connect_timeout": 30}

    def test_closing_fails_a_sent_write_as_unknown_and_ends_the_threads(self) -> None:
        with ThreadPoolExecutor(1) as caller:
            with norikv.Client(**self.options) as db:
                put = caller.submit(db.put, "silent", "1")
                self.node.silent_keys.get(timeout=30)
            self.assertIsInstance(put.exception(), norikv.OutcomeUnknownError)
        self.assertRaisesRegex(norikv.NoriError, "CLIENT_CLOSED", db.get, "a")
        self.assert_threads_end()

    def test_reads_are_linearizable_by_default(self) -> None:
        with norikv.Client(**self.options) as db:
            db.get("a")
            db.update("a", lambda _: norikv.KEEP)
            db.get("a", consistency="lease")
            db.count()
            db.delete_prefix("a")
        self.assertEqual(b"".join(frame.consistencies for frame in self.node.frames), bytes([2, 2, 1]))
        scans = [ScanRequest.FromString(scan) for frame in self.node.frames for scan in frame.scans]
        self.assertEqual([scan.consistency for scan in scans], [2])

    def test_closing_an_asyncio_client_fails_a_sent_write_as_unknown(self) -> None:
        async def run() -> None:
            async with norikv.connect(**self.options) as db:
                put = asyncio.ensure_future(db.put("silent", "1"))
                await asyncio.to_thread(self.node.silent_keys.get, timeout=30)
            with self.assertRaises(norikv.OutcomeUnknownError):
                await put

        asyncio.run(run())

    def test_keyboard_interrupt_withdraws_what_has_not_been_sent(self) -> None:
        def interrupt() -> None:
            self.node.silent_keys.get(timeout=30)
            # Python misses a signal that arrives just before a thread blocks on a lock, until the next signal.
            while not handled.wait(0.01):
                signal.pthread_kill(main, signal.SIGINT)

        def handle_once(*_: Any) -> None:
            if signal.signal(signal.SIGINT, lambda *_: None) is handle_once:
                handled.set()
                raise KeyboardInterrupt

        main, handled = threading.get_ident(), threading.Event()
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, handle_once))
        with norikv.Client(**self.options, pending_operations_max=1) as db, ThreadPoolExecutor(1) as other:
            with self.assertRaises(KeyboardInterrupt):
                other.submit(interrupt)
                db.put("silent", "1")
            db.put("next", "1")
        self.assertEqual(self.node.frames[-1].floor, 2)

    def test_a_cancelled_task_withdraws_its_queued_write(self) -> None:
        async def run() -> None:
            async with norikv.AsyncClient(**self.options, pending_operations_max=1) as db:
                sent, queued = (asyncio.ensure_future(db.put(key, "1")) for key in ("silent", "queued"))
                await asyncio.to_thread(self.node.silent_keys.get, timeout=30)
                for task in (queued, sent):
                    task.cancel()
                    await asyncio.wait([task])
                await db.put("next", "1")

        asyncio.run(run())
        self.assertEqual(self.node.keys(), [b"silent", b"next"])

    def test_an_asyncio_client_works_in_one_event_loop_after_another(self) -> None:
        db = norikv.AsyncClient(**self.options)
        self.assertLess(asyncio.run(db.put("a", "1")), asyncio.run(db.put("a", "2")))
        asyncio.run(db.close())
        self.assert_threads_end()

    def test_a_dropped_client_warns_and_ends_its_threads(self) -> None:
        with self.assertWarnsRegex(ResourceWarning, "Unclosed"):
            norikv.Client(**self.options).put("a", "1")
        self.assert_threads_end()

    def test_a_pickled_client_keeps_its_cluster_and_gets_a_new_client_id(self) -> None:
        with norikv.Client(**self.options, token="fixed") as db, pickle.loads(pickle.dumps(db)) as copy:
            self.assertEqual(copy.cluster_id, CLUSTER_ID)
            db.put("a", "1")
            copy.put("a", "1")
        self.assertEqual(len({frame.client_id for frame in self.node.frames}), 2)

    def test_update_awaits_its_function_and_writes_nothing_if_that_fails(self) -> None:
        conflict = norikv.ConditionError("VERSION_MISMATCH", "of another key")

        async def create(entry: Any) -> str:
            return f"was {entry}"

        def fail(_: Any) -> str:
            raise conflict

        async def run() -> None:
            async with norikv.connect(**self.options) as db:
                with self.assertRaises(norikv.ConditionError) as raised:
                    await db.update("a", fail)
                self.assertIs(raised.exception, conflict)
                with self.assertRaisesRegex(norikv.InvalidArgumentError, "returned None"):
                    await db.update("a", lambda _: None)  # type: ignore[arg-type, return-value]
                self.assertEqual((await db.update("a", create)).text, "was None")

        asyncio.run(run())
        self.assertEqual([list(frame.if_absent_rows) for frame in self.node.frames], [[], [], [], [0]])

    def test_atomic_accepts_no_value_that_is_true_by_accident(self) -> None:
        with norikv.Client(**self.options) as db:
            self.assertRaisesRegex(TypeError, "atomic must be True or False", db.batch, [], atomic="false")

    def test_operations_carry_the_span_of_their_caller(self) -> None:
        with norikv.Client(**self.options) as db:
            with TracerProvider().get_tracer("test").start_as_current_span("request") as span:
                db.batch([norikv.Put("{t}a", "1"), norikv.Put("{t}b", "1")])
            db.get("a")
        traced, untraced = self.node.frames
        context = span.get_span_context()
        self.assertEqual((list(traced.trace_rows), list(untraced.trace_rows)), ([0], []))
        self.assertRegex(traced.traceparents[0], f"^00-{context.trace_id:032x}-{context.span_id:016x}-0[13]$")

    def assert_threads_end(self) -> None:
        eventually(lambda: not client_threads())


if __name__ == "__main__":
    unittest.main()
