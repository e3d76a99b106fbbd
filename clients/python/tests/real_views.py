"""Snapshots and transact with threads, tasks, forks and garbage collection, on the nodes of real_nodes.py."""

import asyncio
import contextlib
import dataclasses
import itertools
import multiprocessing
import random
import re
import threading
import time
import unittest
import warnings
from typing import Any
from unittest import mock

from fake_node import eventually
from real_nodes import CLUSTER, HOUR, TIMEOUT, NodesTest

import norikv
from norikv import InvalidArgumentError
from norikv._frames import Frames
from norikv._messages import TxnRequest
from norikv._plans import send
from norikv._views import ViewTxn


class ViewsTest(NodesTest):
    def setUp(self) -> None:
        super().setUp()
        self.keys = self.a, self.b, self.c = [f"{self.key}:{name}" for name in "abc"]
        self.db.txn(writes=[norikv.Put(key, "1") for key in self.keys])
        self.sent = self.patch("_views.ViewTxn.add_to", autospec=True, side_effect=ViewTxn.add_to)
        self.patch("_requests.SCAN_PAGE", new=2)

    def patch(self, name: str, **options: Any) -> Any:
        patcher = mock.patch(f"norikv.{name}", **options)
        self.addCleanup(patcher.stop)
        return patcher.start()

    def requests(self) -> list[Any]:
        """The view requests that were sent, without their retries."""
        rows = dict.fromkeys(call.args[0] for call in list(self.sent.call_args_list))
        return [TxnRequest.FromString(row._request) for row in rows]

    def values(self) -> list[Any]:
        return [self.db.get_json(key) for key in self.keys]

    def run_async(self, body: Any) -> Any:
        async def run() -> Any:
            async with norikv.connect(CLUSTER, timeout=TIMEOUT, connect_timeout=TIMEOUT) as db:
                return await body(db)

        return asyncio.run(run())

    def in_child(self, body: Any) -> None:
        child = multiprocessing.get_context("fork").Process(target=body, daemon=True)
        child.start()
        child.join(TIMEOUT)
        self.assertEqual(child.exitcode, 0)

    def test_tells_the_node_once_a_run_has_written(self) -> None:
        runs = itertools.count(1)

        def work(tx: norikv.Transaction) -> None:
            tx.get(self.a)
            tx.put(self.b, "2")
            if next(runs) == 1:
                with self.db.outside():
                    self.db.put(self.a, "2")

        self.db.transact(work)
        self.assertEqual([request.has_written for request in self.requests() if request.run], [False, True])


class SnapshotTest(ViewsTest):
    def assert_closed_on_the_nodes(self) -> None:
        eventually(lambda: any(request.close_view for request in self.requests()))
        row = ViewTxn(reads=[self.a.encode()], view=next(each.view for each in self.requests() if each.close_view))
        with self.assertRaises(norikv.CompactedError):
            eventually(lambda: self.db._drive(send(row, self.db._scope(None))) is None)
        self.sent.reset_mock()

    def test_a_scan_reads_one_instant_across_pages(self) -> None:
        scan = self.db.scan(prefix=self.key)
        next(scan)
        self.db.put(self.c, "2")
        self.assertEqual([(entry.key_text, entry.json()) for entry in scan], [(self.b, 1), (self.c, 1)])
        self.assert_closed_on_the_nodes()

    def test_a_dropped_scan_a_dropped_snapshot_and_a_closed_client_close_it(self) -> None:
        next(self.db.scan(prefix=self.key))
        self.assert_closed_on_the_nodes()
        self.assertEqual(len(list(self.db.snapshot().scan(prefix=self.key))), 3)
        self.assert_closed_on_the_nodes()
        with self.connect() as other:
            snapshot = other.snapshot()
        self.assert_closed_on_the_nodes()
        self.assertRaisesRegex(norikv.NoriError, "CLIENT_CLOSED", snapshot.get, self.a)
        snapshot.close()

    def test_async_with_a_break_and_a_cancelled_opening_close_it(self) -> None:
        async def body(db: norikv.AsyncClient) -> None:
            async with db.snapshot() as snapshot:
                self.assertEqual(await snapshot.get_json(self.a), 1)
            self.assert_closed_on_the_nodes()
            async for _ in db.scan(prefix=self.key):
                break
            await asyncio.to_thread(self.assert_closed_on_the_nodes)
            # The request cannot be submitted while this thread holds the lock.
            with db._sessions.calls.dispatcher._lock:
                opening = asyncio.create_task(db.snapshot())
                await asyncio.sleep(0)
                opening.cancel()
            await asyncio.to_thread(self.assert_closed_on_the_nodes)

        self.run_async(body)

    def test_only_a_scan_whose_consumer_makes_progress_renews_it(self) -> None:
        def assert_renewals(count: int) -> None:
            eventually(lambda: len(self.requests()) > count)
            time.sleep(0.15)
            self.assertEqual(len(self.requests()), 1 + count)

        self.patch("_snapshots._RENEW_INTERVAL", new=0.02)
        self.patch("_snapshots._IDLE_RENEWALS_MAX", new=2)
        with self.db.snapshot() as snapshot:
            assert_renewals(0)
            scan = snapshot.scan(prefix=self.key)
            next(scan)
            assert_renewals(2)
            next(scan)
            assert_renewals(4)

    def test_a_child_reads_it_and_does_not_close_it_for_the_parent(self) -> None:
        def child() -> None:
            with self.db, snapshot:
                self.assertEqual(snapshot.get_json(self.a), 1)

        with self.db.snapshot() as snapshot:
            self.db.put(self.a, "2")
            self.in_child(child)
            self.assertEqual(snapshot.get_json(self.a), 1)

    def test_get_many_returns_more_than_fits_in_one_response(self) -> None:
        for key in self.keys:
            self.db.put(key, bytes(800_000))
        with self.db.snapshot() as snapshot:
            self.assertEqual(snapshot.get_many(self.keys), self.db.get_many(self.keys))

    def test_the_option_is_never_ignored(self) -> None:
        self.assertRaises(InvalidArgumentError, self.db.scan, snapshot=True, consistency="stale")
        self.assertRaises(InvalidArgumentError, self.db.get_many, self.keys, snapshot=True, consistency="stale")


class TransactTest(ViewsTest):
    def test_concurrent_gets_share_a_request(self) -> None:
        async def add(tx: norikv.AsyncTransaction) -> None:
            self.sent.reset_mock()
            values = await asyncio.gather(tx.count(prefix=self.key), *map(tx.get_json, self.keys * 2))
            await tx.put_json(self.a, sum(values))

        self.run_async(lambda db: db.transact(add))
        self.assertEqual([len(request.reads) for request in self.requests()], [3, 0])
        self.assertEqual(self.values(), [9, 1, 1])

    def test_rivals_open_their_views_on_one_node(self) -> None:
        def encode(frames: Frames, *arguments: Any) -> bytes:
            used.add(frames)
            return original(frames, *arguments)

        used, original = set(), Frames.encode
        eventually(lambda: len(self.db._sessions.calls.dispatcher.nodes.streams) == len(CLUSTER))
        self.patch("_nodes.Nodes.is_preferred", return_value=True)
        self.patch("_dispatcher.Dispatcher._fail_over")
        self.patch("_frames.Frames.encode", new=encode)
        for _ in range(6):
            self.db.transact(lambda tx: tx.get(self.a))
        self.assertEqual(len(used), 1)

    def test_threads_share_one_view(self) -> None:
        def add(tx: norikv.Transaction) -> None:
            self.sent.reset_mock()
            list(self.threads.map(lambda key: tx.put_json(key, tx.get_json(key) + 1), self.keys))

        self.db.transact(add)
        self.assertEqual(sum(bool(request.open_view) for request in self.requests()), 1)
        self.assertEqual(self.values(), [2, 2, 2])

    def test_a_cancelled_get_leaves_the_others_working(self) -> None:
        async def read(tx: norikv.AsyncTransaction) -> Any:
            first, second = (asyncio.create_task(tx.get_json(key)) for key in (self.a, self.b))
            while not tx._view._fetching.locked():
                await asyncio.sleep(0)
            first.cancel()
            return await second

        self.assertEqual(self.run_async(lambda db: db.transact(read)), 1)

    def test_a_function_that_suppresses_a_cancellation_or_its_deadline_writes_nothing(self) -> None:
        async def body(db: norikv.AsyncClient) -> None:
            async def stubborn(tx: norikv.AsyncTransaction) -> None:
                tx.delete(self.a)
                call.cancel()
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.sleep(HOUR)

            call = asyncio.create_task(db.transact(stubborn))
            with self.assertRaises(asyncio.CancelledError):
                await call
            with self.assertRaisesRegex(norikv.DeadlineExceededError, "did not return"):
                await db.transact(stubborn, timeout=0.02)

        self.run_async(body)
        with self.assertRaisesRegex(norikv.DeadlineExceededError, "did not return"):
            self.db.transact(lambda tx: (tx.delete(self.a), time.sleep(0.03)), timeout=0.02)
        self.assertEqual(self.values(), [1, 1, 1])

    def test_a_task_that_outlives_the_function_prevents_the_commit(self) -> None:
        async def late(tx: norikv.AsyncTransaction) -> None:
            with self.assertRaises(InvalidArgumentError):
                tx.put_json(self.b, await tx.get_json(self.b) + 1)

        async def forgetful(tx: norikv.AsyncTransaction) -> None:
            tx.delete(self.a)
            tasks.append(asyncio.create_task(late(tx)))
            await asyncio.sleep(0)

        tasks: list[Any] = []
        self.assertRaisesRegex(InvalidArgumentError, "after its", self.run_async, lambda db: db.transact(forgetful))
        self.assertEqual(self.values(), [1, 1, 1])

    def test_a_function_whose_body_would_not_run_is_rejected(self) -> None:
        async def coroutine(tx: norikv.Transaction) -> None:
            tx.delete(self.a)

        self.assertRaisesRegex(TypeError, "cannot await", self.db.transact, coroutine)
        self.assertRaisesRegex(TypeError, "generator", self.db.transact, lambda tx: tx.scan())
        self.assertRaisesRegex(InvalidArgumentError, "after its", self.db.transact(lambda tx: tx).get, self.a)

    def test_any_exception_of_the_function_reaches_the_caller(self) -> None:
        @dataclasses.dataclass(frozen=True)
        class SoldOut(Exception):
            show: int

        for method in (lambda db, function: db.transact(function), lambda db, function: db.update(self.a, function)):
            function = mock.Mock(side_effect=SoldOut(7))
            self.assertRaises(SoldOut, method, self.db, function)
            self.assertRaises(SoldOut, self.run_async, lambda db: method(db, function))  # noqa: B023
        for raised in (StopIteration(), KeyboardInterrupt(), norikv.ConflictError("CONFLICT", "of another call")):
            function = mock.Mock(side_effect=raised)
            with self.assertRaises(type(raised)) as caught:
                self.db.transact(function)
            self.assertIs(caught.exception, raised)
            function.assert_called_once()

    def test_a_child_cannot_use_the_transaction_of_its_parent(self) -> None:
        self.db.transact(
            lambda tx: self.in_child(lambda: self.assertRaisesRegex(norikv.NoriError, "parent", tx.delete, self.a))
        )

    def test_a_loop_may_modify_the_keys_that_it_scans(self) -> None:
        def double(tx: norikv.Transaction) -> None:
            for entry in tx.scan(prefix=self.key):
                tx.put_json(entry.key, 2 * entry.json())
            self.assertEqual(tx.count(prefix=self.key, start_after=self.c), 0)

        self.db.transact(double)
        self.assertEqual(self.values(), [2, 2, 2])


class OwnReadsTest(ViewsTest):
    def test_reads_agree_with_a_sorted_map(self) -> None:
        def check(tx: norikv.Transaction) -> dict[str, tuple[str, int]]:
            model = dict(stored)
            for _ in range(25):
                key, hours, choice = rng.choice(keys), rng.randrange(3), rng.randrange(7)
                if choice == 0:
                    tx.put(key, value := str(rng.random()), ttl=hours * HOUR or None)
                    model[key] = (value, hours)
                elif choice == 1 and key in model:
                    tx.put(key, "kept", keep_ttl=True)
                    model[key] = ("kept", model[key][1])
                elif choice == 2:
                    tx.delete(key)
                    model.pop(key, None)
                elif choice == 3 and key in model:
                    tx.touch(key, ttl=hours * HOUR or None)
                    model[key] = (model[key][0], hours)
                elif choice == 4:
                    self.assertEqual((entry := tx.get(key, with_expiry=True)) and state(entry), model.get(key))
                else:
                    after, end = sorted(rng.sample([self.key, *keys, self.key + "~"], 2))
                    bounds, limit, reverse = {"start_after": after, "end": end}, rng.randint(1, 6), choice == 5
                    expected = sorted((each for each in model.items() if after < each[0] < end), reverse=reverse)
                    scan = tx.scan(**bounds, limit=limit, reverse=reverse, with_expiry=True)
                    self.assertEqual([(entry.key_text, state(entry)) for entry in scan], expected[:limit])
                    self.assertEqual(tx.count(**bounds), len(expected))
                    entries, cursor = tx.page(**bounds, limit=limit, reverse=reverse, keys_only=True)
                    self.assertEqual([entry.key_text for entry in entries], [key for key, _ in expected[:limit]])
                    self.assertEqual(cursor is not None, len(expected) > limit)
            return model

        def state(entry: norikv.Entry) -> tuple[str, int]:
            return entry.text, round((entry.expires_at - time.time()) / HOUR) if entry.expires_at else 0

        rng, keys = random.Random(1), [f"{self.key}:{name}" for name in "abcdefgh"]
        stored = dict.fromkeys(self.keys, ("1", 0))
        for _ in range(12):
            stored = self.db.transact(check)
            scan = self.db.scan(prefix=self.key, with_expiry=True)
            self.assertEqual({entry.key_text: state(entry) for entry in scan}, stored)

    def test_a_running_scan_does_not_see_later_writes(self) -> None:
        def read(tx: norikv.Transaction) -> list[bytes]:
            tx.put(self.c, "before")
            scan = tx.scan(prefix=self.key)
            next(scan)
            tx.put(self.c, "after")
            return [entry.value for entry in scan]

        committed = self.db.transact(read, with_versions=True)
        result, versions = committed.result, committed.versions
        self.assertEqual((result, len(versions)), ([b"1", b"before"], 1))
        self.assertEqual(versions[self.c], self.db.get(self.c).version)


class UnfinishedTest(ViewsTest):
    def assert_refused(self, pattern: str, function: Any, kind: type = InvalidArgumentError) -> None:
        async def run(tx: norikv.AsyncTransaction) -> Any:
            tx.delete(self.a)
            return await function(tx)

        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "coroutine .* was never awaited")
            self.assertRaisesRegex(kind, pattern, self.run_async, lambda db: db.transact(run))
        self.assertEqual(self.values(), [1, 1, 1])

    def test_a_returned_coroutine_prevents_the_commit(self) -> None:
        async def returns_coroutines(tx: norikv.AsyncTransaction) -> Any:
            return [tx.get(self.b)]

        self.assert_refused("returned a coroutine", returns_coroutines)

    def test_reads_that_are_not_needed_and_a_returned_exception_allow_the_commit(self) -> None:
        async def follow(tx: norikv.AsyncTransaction) -> None:
            await tx.get(f"{self.key}:{await tx.get_json(self.b)}")

        async def login(tx: norikv.AsyncTransaction) -> Exception:
            tx.increment(self.a)
            tasks.extend(map(asyncio.create_task, (tx.get(self.a), tx.count(prefix=self.key), follow(tx))))
            return KeyError()

        tasks: list[Any] = []
        self.assertIsInstance(self.run_async(lambda db: db.transact(login)), KeyError)
        self.assertEqual(self.values(), [2, 1, 1])

    def test_the_result_of_a_touch_is_true(self) -> None:
        async def renew(tx: norikv.AsyncTransaction) -> None:
            if not await tx.touch(self.a, ttl=60):
                tx.delete(self.a)

        self.run_async(lambda db: db.transact(renew))
        self.db.transact(lambda tx: tx.touch(self.b, ttl=60) or tx.delete(self.b))
        self.assertEqual(self.values(), [1, 1, 1])

    def test_a_failed_or_unfinished_task_prevents_the_commit(self) -> None:
        async def debit(tx: norikv.AsyncTransaction) -> None:
            tx.increment(self.b)
            await tx.get(self.b)

        async def refused(tx: norikv.AsyncTransaction) -> None:
            await asyncio.wait([asyncio.create_task(debit(tx))])

        async def credit(tx: norikv.AsyncTransaction) -> None:
            tx.delete(self.b)
            await asyncio.sleep(0.01)
            self.assertRaises(InvalidArgumentError, tx.delete, self.c)

        async def unfinished(tx: norikv.AsyncTransaction) -> None:
            await asyncio.wait([asyncio.create_task(credit(tx))], timeout=0)

        self.assert_refused("Read first", refused)
        self.assert_refused("after its transaction ended", unfinished)

    def test_a_caught_read_and_cancelled_or_returned_tasks_allow_the_commit(self) -> None:
        async def add(tx: norikv.AsyncTransaction, key: str) -> None:
            tx.put_json(key, await tx.get_json(key) + 1)

        async def careful(tx: norikv.AsyncTransaction) -> Any:
            tx.increment(self.a)
            with self.assertRaises(InvalidArgumentError):
                await asyncio.create_task(tx.get(self.a))
            asyncio.create_task(tx.count(prefix=self.key)).cancel()
            return [asyncio.create_task(add(tx, key)) for key in (self.b, self.c)] + [tx.put(self.key, "")]

        self.run_async(lambda db: db.transact(careful))
        self.assertEqual(self.values(), [2, 2, 2])

    def test_a_result_that_is_unfinished_work_prevents_the_commit(self) -> None:
        def started(thread: threading.Thread) -> threading.Thread:
            thread.start()
            return thread

        done = threading.Event()
        self.addCleanup(done.set)
        for result in (
            lambda _: self.threads.submit(done.wait),
            lambda _: [self.threads.submit(done.wait)],
            lambda _: started(threading.Thread(target=done.wait)),
            lambda tx: map(tx.delete, self.keys),
        ):
            with self.assertRaisesRegex(InvalidArgumentError, "returned a.*was not applied"):
                self.db.transact(lambda tx: tx.delete(self.a) or result(tx))  # noqa: B023
        self.assertEqual(self.values(), [1, 1, 1])

    def test_a_timeout_after_a_conflict_keeps_the_cause_of_the_read(self) -> None:
        def read(tx: Any) -> Any:
            if not is_rerun.is_set():
                is_rerun.set()
                tx.get(self.a)
                self.threads.submit(self.db.put, self.a, "2").result()
                return tx.delete(self.b)
            with mock.patch("norikv._dispatcher.Dispatcher.take", return_value=None):
                return tx.count(prefix=self.key)

        def names_both() -> bool:
            is_rerun.clear()
            with self.assertRaises(norikv.DeadlineExceededError) as caught:
                self.db.transact(read, timeout=next(timeouts))
            return bool(re.search("Conflict on a key.*waiting to be sent", caught.exception.message))

        # The first run must fit into the timeout.
        is_rerun, timeouts = threading.Event(), itertools.count(0.5)
        eventually(names_both)


class ClientTest(ViewsTest):
    def test_a_function_uses_what_was_opened_earlier(self) -> None:
        def use(tx: norikv.Transaction) -> None:
            tx.put_json(self.a, snapshot.get_json(self.b) + sum(entry.json() for entry in scan))
            self.assertIsNotNone(next(watch).cursor)
            lock.release()

        scan, watch, lock = self.db.scan(prefix=f"{self.key}:"), self.db.watch(self.a), self.db.lock(self.key)
        with self.db.snapshot() as snapshot:
            self.db.transact(use)
        self.assertEqual((self.values(), self.db.get(self.key)), ([4, 1, 1], None))

    def test_a_page_is_full_after_an_exclusive_start(self) -> None:
        self.patch("_requests.SCAN_PAGE", new=1)
        entries, cursor = self.db.page(prefix=self.key, start_after=self.a, limit=2)
        self.assertEqual(([entry.key_text for entry in entries], cursor), ([self.b, self.c], None))

    def test_an_update_does_not_delete_a_value_that_it_has_not_seen(self) -> None:
        def delete_if_one(value: int) -> object:
            if value == 1:
                with self.db.outside():
                    self.db.put_json(self.a, 2)
            return norikv.DELETE if value == 1 else [value]

        self.assertEqual(self.db.update_json(self.a, delete_if_one).json(), [2])

    def test_an_update_may_replace_an_object_with_a_scalar(self) -> None:
        self.db.put_json(self.a, {"percent": 10})
        self.db.update_json(self.a, lambda _: False)
        self.assertIs(self.db.get_json(self.a), False)


if __name__ == "__main__":
    unittest.main()
