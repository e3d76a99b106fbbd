"""Watches and locks, driven step by step on a virtual clock."""

import unittest
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any
from unittest import mock

import norikv
from norikv import Version
from norikv._changes import watch_request
from norikv._errors import error
from norikv._feed import Feed
from norikv._lease import Lease
from norikv._messages import TxnRequest, WatchRequest, WatchResponse
from norikv._operations import Call, Scope
from norikv._polls import Polls
from norikv._process import this_process
from norikv._rows import Delete
from norikv._scheduler import Scheduler
from norikv._transactions import Claimed


class Stream:
    def __init__(self, address: str, request: bytes, wake: Callable[[], None]) -> None:
        self.address, self.request, self._wake = address, WatchRequest.FromString(request), wake
        self.responses: list[bytes] = []
        self.ending: norikv.NoriError | None = None
        self.link = None
        self.is_closed = False

    def send(self, **fields: Any) -> None:
        self.responses.append(WatchResponse(**fields).SerializeToString())
        self._wake()

    def fail(self, code: str) -> None:
        self.ending = error(code, "as planned")
        self._wake()

    def read(self) -> bytes | None:
        return self.responses.pop(0) if self.responses else None

    def has_response(self) -> bool:
        return bool(self.responses)

    def retire(self) -> None:
        pass

    def failure(self) -> norikv.NoriError | None:
        return self.ending

    def close(self, retires: bool = False) -> None:
        self.is_closed = True


def changes(*kinds: int) -> dict[str, Any]:
    count = len(kinds)
    columns = {"keys": [b"a"] * count, "values": [b""] * count, "terms": [1] * count, "indexes": [1] * count}
    return {"kinds": bytes(kinds), **columns}


LARGE = changes(1) | {"values": [bytes(100_000)]}
"""Fills the queue of a feed."""


class TaskTest(unittest.TestCase):
    def setUp(self) -> None:
        self.now = 0.0
        self.scheduler = Scheduler(lambda: self.now)
        self.wall_offset = 1e9
        self.scheduler.wall_clock = lambda: self.now + self.wall_offset
        self.opened: list[Stream] = []
        self.streams: Any = SimpleNamespace(
            cluster_id="first",
            prepare=lambda _: SimpleNamespace(is_done=True, failure=None),
            addresses=lambda: ["n0", "n1"],
            open=self.open,
            should_leave=lambda _: False,
            timed_out=lambda _, where: error("DEADLINE_EXCEEDED", where),
        )

    def open(self, address: str, request: bytes, _: object, wake: Callable[[], None]) -> Stream:
        self.opened.append(Stream(address, request, wake))
        return self.opened[-1]

    def run_for(self, seconds: float = 0) -> None:
        end = self.now + seconds
        while (wait := self.scheduler.step()) is not None and self.now + wait <= end:
            self.now += wait + 1e-9 if wait else 0
            end = max(end, self.now)
        self.now = end


class FeedTest(TaskTest):
    def start(self, **options: Any) -> Stream:
        self.feed = Feed(self.scheduler, self.streams, watch_request("a", progress_interval=1, **options), 10)
        self.scheduler.add(self.feed)
        self.run_for()
        return self.opened[0]

    def batches(self) -> list[tuple[Any, ...]]:
        def take() -> norikv.WatchBatch | None:
            self.run_for()
            return self.feed.take()

        return [
            ([change.kind for change in batch.changes], batch.cursor, batch.synced, batch.reset)
            for batch in iter(take, None)
        ]

    def test_repeated_progress_and_unknown_kinds_are_dropped(self) -> None:
        stream = self.start()
        for fields in ({}, {}, changes(9), {"reset": True}, changes(2, 9, 3)):
            stream.send(cursor="c", synced=True, **fields)
        expected = [([], "c", True, False), ([], "c", True, True), (["delete", "touch"], "c", True, False)]
        self.assertEqual(self.batches(), expected)

    def test_a_consumer_that_keeps_up_does_not_wake_the_scheduler(self) -> None:
        self.start().send(cursor="c", **changes(1))
        self.run_for()
        self.scheduler.wake_thread = wake = mock.Mock()
        self.assertIsNotNone(self.feed.take())
        self.scheduler.add(self.feed)
        wake.assert_not_called()

    def test_an_interruption_is_reported_once_and_the_initial_state_starts_over(self) -> None:
        self.start(initial=True).send(reset=True, **changes(1))
        self.assertEqual(self.batches(), [(["put"], None, False, True)])
        reported = []
        for code in ("UNAVAILABLE", "RESOURCE_EXHAUSTED", "CANCELLED"):
            self.opened[-1].fail(code)
            self.run_for(1)
            reported += self.batches()
        self.assertEqual(reported, [([], None, False, False)])
        self.assertEqual([stream.address for stream in self.opened], ["n0", "n1", "n0", "n1"])
        self.assertEqual((self.opened[-1].request.initial, self.opened[-1].request.cursor), (True, ""))

    def test_silence_counts_only_while_reading_and_its_limit_doubles(self) -> None:
        stream = self.start()
        stream.send(cursor="c", **LARGE)
        self.run_for(100)
        self.assertFalse(stream.is_closed)
        self.batches()
        for seconds, count in ((2.9, 1), (0.3, 2), (5.7, 2), (0.5, 3)):
            self.run_for(seconds)
            self.batches()
            self.assertEqual(len(self.opened), count)

    def test_the_limit_on_silence_stays_doubled_until_the_watch_is_synced(self) -> None:
        self.start(initial=True)
        self.run_for(3.2)
        self.opened[1].send(reset=True, **changes(1))
        self.batches()
        self.run_for(5)
        self.assertFalse(self.opened[1].is_closed)

    def test_only_the_first_batch_has_a_deadline(self) -> None:
        self.start()
        self.run_for(10.1)
        self.assertRaisesRegex(norikv.DeadlineExceededError, "n1: no response for 6 s", self.feed.take)
        self.assertTrue(all(stream.is_closed for stream in self.opened))

    def test_a_slow_first_stream_is_kept_until_either_responds(self) -> None:
        for winner, other_fails in ((0, False), (0, True), (1, False), (1, True)):
            with self.subTest(winner=winner, other_fails=other_fails):
                self.setUp()
                self.start()
                self.run_for(6)
                if other_fails:
                    self.opened[1 - winner].fail("RESOURCE_EXHAUSTED")
                    self.run_for()
                for cursor in "ab":
                    self.opened[winner].send(cursor=cursor, synced=True)
                    self.assertEqual(self.batches(), [([], cursor, True, False)])
                self.assertEqual([stream for stream in self.opened if not stream.is_closed], [self.opened[winner]])

    def test_a_slow_first_stream_reports_a_permanent_error(self) -> None:
        slow = self.start()
        self.run_for(6)
        slow.fail("COMPACTED")
        self.assertRaises(norikv.CompactedError, self.batches)
        self.assertTrue(all(stream.is_closed for stream in self.opened))

    def test_a_token_that_is_rejected_twice_fails_the_watch(self) -> None:
        self.start()
        for _ in range(2):
            self.assertIsNone(self.feed.take())
            self.opened[-1].fail("UNAUTHENTICATED")
            self.run_for(1)
        self.assertRaises(norikv.UnauthenticatedError, self.feed.take)

    def test_a_batch_is_not_synced_behind_an_older_backlog_or_before_an_interruption(self) -> None:
        stream = self.start()
        for pause, expected in ((0.1, [True, True]), (1, [False, True])):
            for cursor in "cd":
                stream.send(cursor=cursor, synced=True)
            self.run_for(pause)
            self.assertEqual([batch[2] for batch in self.batches()], expected)
        stream.send(cursor="e", synced=True)
        stream.fail("UNAVAILABLE")
        self.assertEqual([batch[2] for batch in self.batches()], [False, False])

    def test_responses_that_have_waited_in_the_transport_are_not_synced(self) -> None:
        stream = self.start()
        for cursor in "cde":
            stream.send(cursor=cursor, synced=True, **LARGE)
        self.run_for(10)
        self.assertEqual({batch[2] for batch in self.batches()}, {False})
        self.run_for(0.6)
        self.assertEqual(self.batches(), [([], "e", True, False)])

    def test_a_running_watch_ends_after_15_seconds_of_only_another_cluster(self) -> None:
        self.start().send(cursor="c")
        for code in [*["CLUSTER_MISMATCH"] * 10, "UNAVAILABLE", *["CLUSTER_MISMATCH"] * 15]:
            self.assertFalse(self.feed.is_ended)
            self.opened[-1].fail(code)
            self.run_for(1.1)
        self.assertRaises(norikv.ClusterMismatchError, self.batches)

    def test_a_watch_leaves_a_replaced_cluster(self) -> None:
        stream = self.start()
        stream.send(cursor="c", synced=True)
        self.streams.cluster_id = "successor"
        self.batches()
        self.assertTrue(stream.is_closed)


TOKEN = Version(1, 7)
COMMITTED = norikv.TxnResult([], [norikv.WriteResult(TOKEN, None, None, None)])
GRANTED, QUEUED, NOT_QUEUED = Claimed(TOKEN), Claimed(None, 5), Claimed(None)
REJECTED = norikv.TxnResult([], [], norikv.Rejection("check", 0, b"a", TOKEN))


class LeaseTest(TaskTest):
    def setUp(self) -> None:
        super().setUp()
        self.calls: list[Call] = []
        dispatcher = SimpleNamespace(submit=self.calls.extend, withdraw=self.calls.remove)
        self.engine: Any = SimpleNamespace(
            polls=Polls(),
            scheduler=self.scheduler,
            dispatcher=dispatcher,
            watch_streams=self.streams,
            process=this_process(),
        )
        self.lease = self.add_waiter()

    def add_waiter(self) -> Lease:
        lease = Lease(self.engine, "a", 9, "", Scope(10, 10, None), waits=True)
        self.scheduler.add(lease)
        return lease

    def respond(self, expected: str, result: Any, others: int = 0) -> Any:
        """Ends the latest call, beside which ``others`` are open. Returns its ``LockWait``."""
        self.run_for()
        call = self.calls.pop()
        row: Any = call.operations[0].rows[0]
        request = TxnRequest.FromString(getattr(row, "_request", b""))
        kind = "delete" if isinstance(row, Delete) else "renew"
        if request.HasField("lock"):
            kind = "leave" if request.lock.leave else "poll" if request.lock.ticket else "acquire"
        self.assertEqual((kind, len(self.calls)), (expected, others))
        call.results[0], call.missing = result, 0
        call.notify([call])
        self.run_for()
        return request.lock

    def test_a_lock_is_lost_on_time_while_a_renewal_hangs(self) -> None:
        self.respond("acquire", GRANTED)
        lock = norikv.Lock(self.lease, self.fail)
        self.run_for(3.1)
        self.respond("renew", error("UNAVAILABLE", "as planned"))
        self.run_for(0.2)
        self.respond("renew", COMMITTED)
        self.run_for(7.9)
        self.assertFalse(lock.lost.is_set())
        self.now += 0.3
        self.assertTrue(lock.lost.is_set() and lock.lost.wait())
        self.run_for()
        self.assertEqual((self.calls, self.scheduler.tasks), ([], {}))

    def test_a_failed_check_loses_the_lock_and_releasing_it_raises_nothing(self) -> None:
        def delete(key: bytes, if_version: Version) -> None:
            deletions.append((key, if_version))
            raise error("UNAVAILABLE", "as planned")

        deletions: list[tuple[bytes, Version]] = []
        self.respond("acquire", GRANTED)
        with norikv.Lock(self.lease, delete) as lock:
            self.run_for(3.1)
            self.respond("renew", REJECTED)
            self.assertTrue(lock.lost.is_set())
            lock.release()
        self.assertEqual(deletions, [(b"a", TOKEN)])

    def test_a_slow_acquisition_is_renewed_before_it_counts(self) -> None:
        self.run_for(4)
        self.respond("acquire", GRANTED)
        self.assertFalse(self.lease.is_ready())
        self.respond("renew", COMMITTED)
        self.assertTrue(self.lease.outcome())

    def test_an_abandoned_acquisition_is_released(self) -> None:
        self.run_for()
        self.lease.abandon()
        self.respond("acquire", GRANTED)
        self.respond("delete", None)
        self.assertEqual(self.scheduler.tasks, {})

    def test_a_waiter_keeps_its_place_through_an_error(self) -> None:
        first = self.respond("acquire", QUEUED)
        self.respond("poll", error("OUTCOME_UNKNOWN", "as planned"))
        self.run_for(0.25)
        last = self.respond("poll", GRANTED)
        self.assertEqual((len(first.waiter), last.waiter, last.ticket, last.wait_ms), (16, first.waiter, 5, 2000))
        self.assertEqual((self.lease.outcome(), self.opened), (True, []))

    def test_a_wait_ends_after_15_seconds_of_only_another_cluster(self) -> None:
        self.respond("acquire", QUEUED)
        for code in ["CLUSTER_MISMATCH", "UNAVAILABLE", *["CLUSTER_MISMATCH"] * 3]:
            self.respond("poll", error(code, "as planned"))
            self.run_for(8)
        self.assertRaises(norikv.ClusterMismatchError, self.lease.outcome)

    def test_a_waiter_that_gives_up_leaves_and_releases_what_its_poll_got(self) -> None:
        self.respond("acquire", QUEUED)
        self.lease.abandon()
        self.respond("leave", NOT_QUEUED, others=1)
        self.respond("poll", GRANTED)
        self.respond("delete", None)
        self.assertEqual(self.scheduler.tasks, {})

    def test_a_late_ticket_is_returned(self) -> None:
        self.run_for()
        self.lease.abandon()
        self.respond("acquire", QUEUED)
        self.respond("leave", NOT_QUEUED)
        self.assertEqual(self.scheduler.tasks, {})

    def test_only_the_first_two_waiters_for_a_key_poll(self) -> None:
        self.respond("acquire", QUEUED)
        for others in (1, 2):
            self.add_waiter()
            self.respond("acquire", QUEUED._replace(ticket=5 + others), others)
        self.assertEqual([self.respond("poll", GRANTED, others=1).ticket for _ in range(2)], [6, 7])

    def test_a_poll_beyond_the_limit_is_not_held(self) -> None:
        with mock.patch("norikv._polls._OPEN_MAX", 1):
            self.respond("acquire", QUEUED)
            self.add_waiter()
            self.respond("acquire", QUEUED, others=1)
            for _ in range(2):
                self.assertEqual(self.respond("poll", QUEUED, others=1).wait_ms, 0)
                self.assertEqual(len(self.calls), 1)
                self.run_for(0.3)

    def test_a_short_suspend_causes_a_renewal_and_a_long_one_loses_the_lock(self) -> None:
        self.respond("acquire", GRANTED)
        self.wall_offset += 5
        self.run_for(0.3)
        self.respond("renew", COMMITTED)
        self.wall_offset += 9
        self.run_for(0.3)
        self.assertTrue(self.lease.is_ended)

    def test_a_step_back_of_the_wall_clock_does_not_extend_a_lock(self) -> None:
        self.respond("acquire", GRANTED)
        self.wall_offset -= 100
        self.now += 8.2
        self.assertTrue(self.lease.is_lost())

    def test_a_holder_outlives_its_watches_until_one_lacks_the_key(self) -> None:
        self.respond("acquire", GRANTED)
        self.run_for(0.3)
        for code in ("UNIMPLEMENTED", "COMPACTED"):
            self.opened[-1].fail(code)
            self.run_for(3.1)
        self.assertEqual([stream.request.expiries for stream in self.opened], [True] * 3)
        # The expiry of an earlier holder's key.
        self.opened[-1].send(reset=True, **changes(4))
        self.run_for()
        self.assertFalse(self.lease.is_lost())
        self.opened[-1].send(cursor="c")
        self.run_for()
        self.assertTrue(self.lease.is_lost() and self.opened[-1].is_closed)


if __name__ == "__main__":
    unittest.main()
