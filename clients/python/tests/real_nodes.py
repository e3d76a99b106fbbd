"""Tests on the nodes that test/clients/python-coordination.release.test.ts starts."""

import asyncio
import os
import subprocess
import sys
import time
import unittest
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest import mock

from fake_node import client_threads, eventually
from relay import Relay

import norikv

CLUSTER = os.environ["NORIKV_ENDPOINTS"].split(",")
FOREIGN = os.environ["FOREIGN_ENDPOINT"]
"""A node of another cluster."""
EXAMPLE = Path(__file__).resolve().parents[3] / "examples/service-discovery"
HOUR = 3600
TIMEOUT = 60


def queued(db: Any) -> int:
    """The number of the client's waiters that have a ticket."""
    return sum(map(len, db._sessions.locks.polls._queues.copy().values()))


class NodesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.key = self.id()
        self.addCleanup(eventually, lambda: not client_threads())
        self.threads = ThreadPoolExecutor(8)
        self.addCleanup(self.threads.shutdown)
        self.db = self.connect()

    def connect(self, endpoints: Any = CLUSTER, **options: Any) -> norikv.Client:
        db = norikv.Client(endpoints, timeout=TIMEOUT, connect_timeout=TIMEOUT, **options)
        self.addCleanup(db.close)
        return db


class KeepTtlTest(NodesTest):
    def test_every_form_of_put_keeps_the_expiry(self) -> None:
        async def with_asyncio() -> norikv.Version:
            async with norikv.connect(CLUSTER, timeout=TIMEOUT, connect_timeout=TIMEOUT) as other:
                await other.put(key, "", keep_ttl=True)
                return (await other.update(key, lambda _: "4", keep_ttl=True)).version

        db, key = self.db, self.key
        first = db.put(key, "", ttl=HOUR)
        expires_at = db.get(key).expires_at
        writes = (
            lambda: db.put(key, "0", keep_ttl=True, if_version=first),
            lambda: db.update(key, lambda _: "1").version,
            lambda: db.txn(writes=[norikv.Put(key, "2", keep_ttl=True)]).writes[0].version,
            lambda: db.batch([norikv.Put(key, "3", keep_ttl=True)], atomic=False)[0],
            lambda: asyncio.run(with_asyncio()),
        )
        for number, write in enumerate(writes):
            version, entry = write(), db.get(key)
            self.assertEqual((entry.text, entry.version, entry.expires_at), (str(number), version, expires_at))
        db.update(key, lambda _: "", ttl=None)
        self.assertIsNone(db.get(key).expires_at)

    def test_conditions_fail_as_for_a_plain_put(self) -> None:
        version = self.db.put(self.key, "")
        for key, condition, current in ((self.key, {"if_version": "0.1"}, version), (self.key + "absent", {}, None)):
            with self.assertRaises(norikv.ConditionError) as raised:
                self.db.put(key, "", keep_ttl=True, **condition)
            self.assertEqual((raised.exception.key, raised.exception.current), (key.encode(), current))

    def test_mistakes_are_named(self) -> None:
        db, invalid = self.db, norikv.InvalidArgumentError
        self.assertRaisesRegex(invalid, "mutually exclusive", db.put, "a", "", ttl=1, keep_ttl=True)
        self.assertRaisesRegex(invalid, "mutually exclusive", db.update, "a", self.fail, ttl=1, keep_ttl=True)
        self.assertRaisesRegex(TypeError, "True or False", db.put, "a", "", keep_ttl="false")
        self.assertRaisesRegex(TypeError, "Did you mean .keep_ttl", db.put, "a", "", keepttl=True)
        self.assertRaisesRegex(invalid, "mutually exclusive", db.put, "a", "", keep_ttl=True, if_absent=True)


class WatchTest(NodesTest):
    def test_a_watch_that_is_read_late_has_the_put_and_its_expiry(self) -> None:
        watch = self.db.watch(self.key)
        self.db.put(self.key, "", ttl=0.05)
        changes = (change for batch in watch for change in batch.changes)
        put = next(changes)
        self.assertEqual((put.kind, next(changes)), ("put", replace(put, kind="delete", value=None, expired=True)))

    def test_a_consumer_that_has_paused_is_synced_only_with_the_last_change(self) -> None:
        for size in (1, 20_000):
            with self.db.watch(self.key) as watch:
                versions = [self.db.put(self.key, b"x" * size) for _ in range(40)]
                feed = watch._started()
                eventually(
                    lambda feed=feed: feed._is_full() or sum(len(q.batch.changes) for q in feed._batches.copy()) == 40
                )
                time.sleep(1)
                seen = []
                for batch in watch:
                    seen += [change.version for change in batch.changes]
                    if batch.synced:
                        break
                self.assertEqual(seen, versions)

    def test_a_watch_ends_when_another_cluster_has_its_endpoint(self) -> None:
        relay = Relay(self, CLUSTER[0])
        with mock.patch("norikv._feed.MISMATCH_TIME", 0.3), self.connect(relay.address).watch(self.key) as watch:
            relay.switch_to(FOREIGN)
            self.assertRaises(norikv.ClusterMismatchError, list, watch)

    def test_the_service_discovery_example_prints_what_its_readme_shows(self) -> None:
        def start(*arguments: str) -> subprocess.Popen[str]:
            command, env = [sys.executable, EXAMPLE / "discovery.py", *arguments], os.environ | {"TTL_MS": "1000"}
            process = subprocess.Popen(command, env=env, stdout=subprocess.PIPE, text=True)
            self.addCleanup(process.communicate)
            self.addCleanup(process.kill)
            return process

        lines = start().stdout
        output = next(lines)
        instance = start("a", "http://127.0.0.1:8080")
        output += next(lines)
        instance.kill()
        self.assertIn(f"```text\n{output}{next(lines)}```", (EXAMPLE / "README.md").read_text("utf-8"))


class LockTest(NodesTest):
    def enqueue(self, db: norikv.Client) -> Future[norikv.Version]:
        def take_turn() -> norikv.Version:
            with db.lock(self.key, ttl=HOUR) as lock:
                return lock.token

        before, turn = queued(db), self.threads.submit(take_turn)
        eventually(lambda: queued(db) > before)
        return turn

    def test_waiters_on_all_nodes_are_served_in_order_before_the_former_holder(self) -> None:
        a, b, c = map(self.connect, CLUSTER)
        with self.db.lock(self.key, ttl=HOUR) as first:
            turns = [self.enqueue(db) for db in (a, b, a, a, c, a)]
        with self.db.lock(self.key, ttl=HOUR) as last:
            self.assertLessEqual(last.token.index - first.token.index, 3 * 7)
        tokens = [*(turn.result(TIMEOUT) for turn in turns), last.token]
        self.assertEqual(tokens, sorted(tokens))

    def test_waiters_that_give_up_and_close_do_not_block_the_lock(self) -> None:
        async def cancel(endpoint: str) -> None:
            async with norikv.connect(endpoint, connect_timeout=TIMEOUT) as db:
                waiting = asyncio.ensure_future(db.lock(self.key, ttl=HOUR))
                await asyncio.to_thread(eventually, lambda: queued(db))
                waiting.cancel()

        with mock.patch("norikv._engine._CLOSE_GRACE", TIMEOUT), self.db.lock(self.key, ttl=HOUR):
            for endpoint in CLUSTER:
                asyncio.run(cancel(endpoint))
                with self.connect(endpoint) as db:
                    closed = self.enqueue(db)
                self.assertRaisesRegex(norikv.NoriError, "CLIENT_CLOSED", closed.result, TIMEOUT)
        self.db.lock(self.key, timeout=TIMEOUT).release()

    def test_a_holder_learns_that_its_key_is_gone_long_before_a_renewal(self) -> None:
        removals = [
            (self.db, self.db.delete),
            (self.db, lambda key: self.db.put(key, "")),
            (self.db, lambda key: self.db.touch(key, ttl=0.01)),
        ]
        # Before the holder's watch has started, and after.
        for delay in (0, 0.6):
            locks = [db.lock(f"{self.key} {delay} {at}", ttl=HOUR) for at, (db, _) in enumerate(removals)]
            time.sleep(delay)
            for lock, (_, remove) in zip(locks, removals):
                self.assertFalse(lock.lost.is_set())
                remove(lock.key)
            for lock in locks:
                self.assertTrue(lock.lost.wait(TIMEOUT), lock.key)

    def test_a_lock_is_renewed_while_the_calls_of_its_client_are_stuck(self) -> None:
        relay = Relay(self, CLUSTER[0])
        db = self.connect(relay.address, pending_operations_max=1)
        # The put also blocks each connection that replaces its own.
        relay.marker = b"never arrives"
        self.threads.submit(db.put, "stuck", relay.marker)
        eventually(lambda: bool(relay.blocked))
        lock = db.lock(self.key, ttl=6)
        expires_at = self.db.get(self.key).expires_at
        eventually(lambda: self.db.get(self.key).expires_at > expires_at)
        self.assertFalse(lock.lost.is_set())
        self.assertIsNone(self.db.get("stuck"))

    def test_the_lock_session_stays_in_the_cluster_of_its_client(self) -> None:
        relay = Relay(self, CLUSTER[0])
        db = self.connect(relay.address)
        relay.switch_to(FOREIGN)
        self.assertRaises(norikv.ClusterMismatchError, db.lock, self.key)


if __name__ == "__main__":
    unittest.main()
