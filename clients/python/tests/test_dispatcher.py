"""The dispatcher, driven step by step on a virtual clock."""

import pickle
import unittest
import weakref
from collections.abc import Sequence
from functools import partial
from typing import Any
from unittest import mock

from fake_node import NUMBERS

import norikv
from norikv import Delete, Put, Version
from norikv._admission import Admission
from norikv._dispatcher import TICK, Dispatcher
from norikv._messages import OperationFrame, ResultFrame
from norikv._nodes import FOLLOWER, LEADER, PARTIAL_FOLLOWER, Nodes, Stream
from norikv._operations import Call, Scope
from norikv._rows import Get, Row
from norikv._transactions import Txn
from norikv._transport import Ending

CLUSTER, SUCCESSOR = (f"{'0' * 12}{generation}{'a' * 16}" for generation in ("ffff", "0000"))


class DispatcherTest(unittest.TestCase):
    def setUp(self) -> None:
        # The age of a retry also follows the wall clock.
        wall_clock = mock.patch("norikv._frames.wall_time", lambda: self.now)
        wall_clock.start()
        self.addCleanup(wall_clock.stop)

    def start(self, nodes: int, operations_max: int = 1000, bytes_max: int = 2**24) -> list[Stream]:
        self.now = 0.0
        addresses = [f"n{number}" for number in range(nodes)]
        self.dispatcher = Dispatcher(Nodes(addresses, CLUSTER), Admission(operations_max, bytes_max), lambda: self.now)
        return [self.open(number) for number in range(nodes)]

    def open(self, number: int, cluster_id: str = CLUSTER) -> Stream:
        stream = Stream(self.dispatcher.nodes.all[number], lambda: None)
        self.assertTrue(self.dispatcher.identify(cluster_id) and self.dispatcher.opened(stream, cluster_id, 0.001))
        return stream

    def submit(self, rows: Sequence[Row] = (Put("a", "1"),), timeout: float = 10, atomic: bool = False) -> Call:
        call = Call(rows, Scope(timeout, self.now + timeout, None), atomic)
        call.notify = lambda _: None
        self.dispatcher.submit([call])
        return call

    def take(self, stream: Stream) -> Any:
        frame = self.dispatcher.take(stream)
        return None if frame is None else OperationFrame.FromString(frame)

    def respond(self, stream: Stream, frame: Any, code: str | None = None, **detail: int) -> None:
        status, errors = (b"\0", []) if code is None else (b"\2", [{"code": NUMBERS[code], **detail}])
        results = ResultFrame(ids=[frame.first_id], statuses=status, term=1, indexes=[1], errors=errors)
        self.dispatcher.receive(stream, results)

    def run_for(
        self, seconds: float, responsive: Sequence[Stream] = (), unready: Sequence[Stream] = ()
    ) -> list[Stream]:
        """Returns the streams that were probed. The ``responsive`` ones pass their probes, unless ``unready``."""
        probed = []
        for _ in range(round(seconds / TICK)):
            self.now += TICK
            for stream in self.dispatcher.tick()[0]:
                probed.append(stream)
                if stream in responsive:
                    self.dispatcher.probed(stream, stream not in unready, 0.001)
        return probed

    def fail_candidate(self, stream: Stream) -> None:
        if stream.node.candidate is not None:
            self.dispatcher.candidate_failed(stream.node, stream.node.candidate)

    def replace(self, old: Stream) -> Stream:
        stream = Stream(old.node, lambda: None)
        self.assertTrue(self.dispatcher.opened(stream, CLUSTER, 0.001, old.node.candidate))
        return stream

    def codes(self, call: Call) -> list[str | None]:
        self.assertEqual(call.missing, 0)
        return [getattr(result, "code", None) for result in call.results]

    def start_with_roles(self, *roles: int) -> list[Stream]:
        streams = self.start(len(roles))
        for stream, role in zip(streams, roles):
            self.dispatcher.receive(stream, ResultFrame(role=role))
            self.measure(stream, [1] * 7)
        return streams

    def measure(self, stream: Stream, samples_ms: Sequence[float]) -> None:
        for sample in samples_ms:
            self.now += 1
            stream.distance.refresh(self.now)
            self.assertIn(stream, self.dispatcher.to_measure())
            self.dispatcher.measured(stream, True, sample / 1000)

    def test_stale_reads_leave_a_node_only_if_all_its_checks_are_slow(self) -> None:
        leader, follower = self.start_with_roles(LEADER, FOLLOWER)
        for of_leader, of_follower, is_loaded, near in (
            ([40, 9, 30, 25, 12, 60, 20], [1, 15, 2, 18, 30, 8, 22], False, [leader, follower]),
            ([1] * 7, [30] * 7, False, [leader]),
            ([80] * 7, [30] * 7, False, [follower]),
            ([1] * 7, [30] * 7, False, [leader]),
            ([80] * 7, [30] * 7, True, [leader]),
        ):
            for sample in of_leader:
                self.now += 1
                leader.distance.refresh(self.now)
                leader.distance.is_loaded = is_loaded
                self.dispatcher.measured(leader, True, sample / 1000)
            self.measure(follower, of_follower)
            self.assertEqual(self.dispatcher.nodes.near(), near)

    def test_a_partial_follower_takes_stale_reads_unless_the_leader_of_all_groups_is_near(self) -> None:
        leader, partial_follower = self.start_with_roles(LEADER, PARTIAL_FOLLOWER)
        self.assertEqual(self.dispatcher.nodes.near(), [leader])
        self.measure(leader, [30] * 7)
        self.assertEqual(self.dispatcher.nodes.near(), [partial_follower])

    def test_the_leader_takes_all_but_stale_reads_which_avoid_a_lagging_node(self) -> None:
        for row, expected in (
            (Put("a", "1"), [True, False, False]),
            (Get("a", "lease", None), [True, False, False]),
            (Get("a", "stale", 0.5), [True, False, False]),
            (Get("a", "stale", 1), [True, True, False]),
            (Get("a", "stale", None), [True, True, False]),
        ):
            takes = []
            for stream in self.start_with_roles(LEADER, FOLLOWER, 0):
                self.submit([row])
                takes.append(self.take(stream) is not None)
            self.assertEqual(takes, expected)

    def test_queued_operations_go_to_any_node_once_the_leader_fails(self) -> None:
        def stall() -> None:
            for _ in range(3):
                self.submit(timeout=1)
                list(iter(lambda: self.take(leader), None))
                self.run_for(1.05, [leader, other])

        faults = (
            lambda: self.dispatcher.receive(leader, ResultFrame(role=0)),
            lambda: self.dispatcher.receive(leader, ResultFrame(no_quorum=True)),
            lambda: self.dispatcher.lost(leader, "reset"),
            lambda: (self.submit(), self.take(leader), self.run_for(0.8, [other])),
            lambda: (self.submit(timeout=0.1), self.take(leader), self.run_for(0.2, [leader, other])),
            stall,
        )
        for fault in faults:
            leader, other = self.start_with_roles(LEADER, 0)
            fault()
            self.submit([Put("put", "1")])
            self.submit([Get("get", "stale", None)])
            keys = [key for frame in iter(partial(self.take, other), None) for key in frame.keys]
            self.assertEqual(keys[-2:], [b"put", b"get"])

    def test_stale_reads_neither_starve_nor_stay_behind_without_a_leader(self) -> None:
        leader, lagging = self.start_with_roles(LEADER, 0)
        for row in (Get("first", "stale", None), Put("second", "")):
            self.submit([row])
            self.now += 0.001
        self.assertEqual(list(self.take(leader).keys), [b"first"])
        self.submit([Get("third", "stale", None)])
        self.assertEqual((list(self.take(leader).keys), self.take(lagging)), ([b"second"], None))
        lagging.wake = mock.Mock()
        self.dispatcher.receive(leader, ResultFrame(role=0))
        lagging.wake.assert_called_once()
        self.assertEqual(list(self.take(lagging).keys), [b"third"])

    def test_frames_are_limited_in_rows_and_bytes(self) -> None:
        (stream,) = self.start(1)
        self.submit([*(Delete(str(number)) for number in range(600)), Put("large", b"x" * 200_000)])
        self.assertEqual([len(self.take(stream).keys) for _ in range(3)], [512, 88, 1])
        self.assertIsNone(self.take(stream))

    def test_a_queued_write_is_sent_only_if_it_can_complete_in_time(self) -> None:
        # A single stall does not predict the next response.
        for delays, code in (((0.8, 0.8), "DEADLINE_EXCEEDED"), ((1.6,), "OUTCOME_UNKNOWN")):
            streams = (stream,) = self.start(1)
            call = self.submit([Put("a", b"x" * 200_000)] * (len(delays) + 1), timeout=2.3)
            for delay in delays:
                frame = self.take(stream)
                self.run_for(delay, streams)
                self.respond(stream, frame)
            self.take(stream)
            self.run_for(1, streams)
            self.assertEqual(self.codes(call)[-1], code)

    def test_overload_backs_off_but_a_short_hint_does_not(self) -> None:
        streams = (stream,) = self.start(1)
        self.submit(timeout=60)
        frame = self.take(stream)
        for hint_ms, least in ((100, 0.1), (500, 0.5), (500, 1), (500, 2), (500, 2), (100, 0.1)):
            self.respond(stream, frame, "RESOURCE_EXHAUSTED", retry_after_ms=hint_ms)
            self.run_for(least - TICK, streams)
            self.assertIsNone(self.take(stream))
            self.run_for(least + 2 * TICK, streams)
            self.assertIsNotNone(frame := self.take(stream))

    def test_copies_of_overdue_operations_are_bounded_until_others_succeed(self) -> None:
        streams = first, second = self.start(2)
        self.submit([Delete("a")] * 1024)
        list(iter(lambda: self.take(first), None))
        self.run_for(2.5, streams)
        self.assertEqual(sum(len(frame.keys) for frame in iter(lambda: self.take(second), None)), 1000)
        self.dispatcher.receive(first, ResultFrame(ids=range(1, 21), statuses=bytes(20), term=1, indexes=[1] * 20))
        self.run_for(TICK, streams)
        copies = self.take(second)
        self.respond(second, copies)
        self.run_for(TICK, streams)
        self.assertEqual((len(copies.keys), len(self.take(second).keys)), (2, 1))

    def test_a_held_poll_neither_counts_as_stalled_nor_hides_a_stalled_operation(self) -> None:
        streams = first, second = self.start(2)
        self.submit([Put("poll", "")]).operations[0].hold = 2
        self.take(first)
        self.assertEqual(self.run_for(1, streams), [])
        self.submit([Put("renewal", "")])
        self.take(first)
        self.run_for(2.5, streams)
        self.assertEqual(list(self.take(second).keys), [b"renewal"])

    def test_results_are_matched_in_any_order(self) -> None:
        (stream,) = self.start(1)
        found = self.submit([Get("found", "lease", None)])
        batch = self.submit([Put("x", "1"), Delete("y")], atomic=True)
        missing = self.submit([Get("missing", "lease", None)])
        sent = self.take(stream)
        self.assertEqual((list(sent.atomic_starts), list(sent.atomic_counts), len(sent.timeouts_ms)), ([1], [2], 1))
        results = ResultFrame(ids=[4, 3, 2, 1], statuses=b"\1\1\0\0", values=[b"v"], term=7, indexes=[0, 6, 6, 5])
        self.dispatcher.receive(stream, results)
        self.assertEqual(found.result(), norikv.Entry(b"found", b"v", Version(7, 5)))
        self.assertEqual(batch.result(), [Version(7, 6), norikv.Deletion(False, Version(7, 6))])
        self.assertEqual((missing.result(), stream.frames.attempts, self.dispatcher.calls), (None, {}, {}))

    def test_a_write_is_either_sent_or_withdrawn_at_its_deadline(self) -> None:
        (stream,) = self.start(1)
        call = self.submit([Delete(str(number)) for number in range(514)], timeout=0.1)
        self.take(stream)
        self.run_for(0.15)
        self.assertEqual(self.codes(call), ["OUTCOME_UNKNOWN"] * 512 + ["DEADLINE_EXCEEDED"] * 2)
        self.assertIsNone(self.take(stream))
        self.submit()
        self.assertEqual(self.take(stream).floor, 513)

    def test_a_large_batch_waits_in_the_client_until_the_node_has_room(self) -> None:
        (stream,) = self.start(1)
        call = self.submit([Delete("a")] * 5000, timeout=0.1)
        frames = list(iter(lambda: self.take(stream), None))
        self.respond(stream, frames[0])
        self.take(stream)
        self.assertIsNone(self.take(stream))
        self.run_for(0.15)
        self.assertEqual(self.codes(call), [None] + ["OUTCOME_UNKNOWN"] * 4607 + ["DEADLINE_EXCEEDED"] * 392)

    def test_a_retry_keeps_its_sequence_and_holds_the_floor(self) -> None:
        first, second = self.start(2)
        call = self.submit()
        self.take(first)
        self.dispatcher.lost(first, "gone")
        self.submit()
        self.assertEqual(self.take(second).floor, 1)
        self.run_for(TICK)
        again = self.take(second)
        self.assertEqual((list(again.sequences), list(again.ages_ms)), ([1], [50]))
        self.respond(second, again, "ALREADY_EXISTS")
        self.assertEqual(self.codes(call), ["ALREADY_EXISTS"])

    def test_only_transient_errors_are_retried(self) -> None:
        transient = ("UNAVAILABLE", "NOT_LEADER", "COMMIT_TIMEOUT")
        for code in (*transient, "RESOURCE_EXHAUSTED", "VERSION_MISMATCH", "INTERNAL", "QUORUM_UNAVAILABLE"):
            (stream,) = self.start(1)
            call = self.submit()
            self.respond(stream, self.take(stream), code)
            self.fail_candidate(stream)
            self.assertEqual(call.missing or call.results[0].code, 1 if code in transient else code)

    def test_a_frozen_node_is_avoided_and_its_late_response_counts(self) -> None:
        frozen, other = self.start(2)
        call = self.submit()
        sent = self.take(frozen)
        self.assertEqual(self.run_for(0.8), [frozen])
        self.assertEqual(self.take(other).sequences, sent.sequences)
        self.submit()
        self.assertIsNone(self.take(frozen))
        self.respond(frozen, sent)
        self.assertEqual(self.codes(call), [None])
        self.dispatcher.probed(frozen, True, 0.8)
        self.assertIsNone(self.take(frozen))
        self.run_for(1, [frozen, other])
        self.assertIsNotNone(self.take(frozen))

    def test_a_rejected_retry_is_unknown_while_the_first_attempt_has_no_response(self) -> None:
        frozen, other = self.start(2)
        call = self.submit()
        self.take(frozen)
        self.run_for(0.8)
        self.respond(other, self.take(other), "PERMISSION_DENIED")
        self.assertEqual(self.codes(call), ["OUTCOME_UNKNOWN"])

    def test_a_stalled_operation_goes_to_each_node_once_at_growing_intervals(self) -> None:
        streams = self.start(3)
        self.submit(timeout=60)
        sent_at = []
        while self.now < 30:
            sent_at += [round(self.now) for stream in streams if self.take(stream)]
            self.run_for(TICK, streams)
        self.assertEqual(sent_at, [0, 2, 6])

    def test_a_refused_copy_does_not_mean_that_a_write_was_not_applied(self) -> None:
        for refusal, outcome in (("PERMISSION_DENIED", "OUTCOME_UNKNOWN"), ("QUORUM_UNAVAILABLE", None)):
            (old,) = self.start(1)
            call = self.submit()
            first = self.take(old)
            self.run_for(2.2, [old])
            new = self.replace(old)
            copy = self.take(new)
            self.assertEqual((copy.sequences, copy.client_id), (first.sequences, first.client_id))
            self.respond(new, copy, refusal)
            self.run_for(0.5, [new])
            self.respond(old, first)
            self.assertEqual(self.codes(call), [outcome])
            self.run_for(TICK)
            self.assertEqual(self.dispatcher.nodes.replaced, [])

    def test_candidates_back_off_and_one_is_refused_once_the_stream_has_recovered(self) -> None:
        (old,) = self.start(1)
        self.submit(timeout=60)
        sent, dialed_at = self.take(old), []
        while self.now < 30:
            self.fail_candidate(old)
            self.run_for(TICK, [old])
            dialed_at += [round(self.now)] if old.node.candidate else []
        self.assertEqual(dialed_at, [2, 3, 4, 6, 10, 18, 26])
        self.run_for(5, [old])
        self.respond(old, sent)
        self.assertFalse(self.dispatcher.opened(Stream(old.node, lambda: None), CLUSTER, 0.001, old.node.candidate))

    def test_an_announced_download_is_no_silence(self) -> None:
        (stream,) = self.start(1)
        self.submit([Get("a", "lease", None)], timeout=60)
        self.take(stream)
        self.dispatcher.receive(stream, ResultFrame(next_frame_bytes=2**20))
        self.run_for(10)
        self.assertEqual((stream.node.health.is_frozen, stream.node.candidate), (False, None))
        self.run_for(8)
        self.assertIsNotNone(stream.node.candidate)

    def test_a_lost_quorum_is_reported_without_asking_nodes_that_are_not_ready(self) -> None:
        streams = held, *others = self.start(3)
        call = self.submit()
        sent = self.take(held)
        self.run_for(4, streams, unready=streams)
        self.assertEqual([self.take(other) for other in others], [None, None])
        self.respond(held, sent, "QUORUM_UNAVAILABLE")
        self.fail_candidate(held)
        self.assertEqual(self.codes(call), ["QUORUM_UNAVAILABLE"])
        self.submit()
        self.take(held)
        self.run_for(2.5, streams, unready=streams[:2])
        self.assertEqual([self.take(other) is not None for other in others], [False, True])

    def test_a_stalled_attempt_outlives_an_unknown_outcome_of_its_retry(self) -> None:
        streams = slow, other = self.start(2)
        call = self.submit()
        sent = self.take(slow)
        self.run_for(2.5, streams)
        self.respond(other, self.take(other), "OUTCOME_UNKNOWN")
        self.respond(slow, sent)
        self.assertEqual(self.codes(call), [None])

    def test_an_upload_that_makes_progress_does_not_stall(self) -> None:
        slow, other = self.start(2)
        self.submit()
        self.take(slow)
        for _ in range(50):
            self.dispatcher.receive(slow, ResultFrame())
            self.run_for(0.1)
        self.assertIsNone(self.take(other))

    def test_neither_a_paused_client_nor_a_large_value_makes_a_node_look_frozen(self) -> None:
        stream, other = self.start(2)
        self.submit()
        self.take(stream)
        self.run_for(0.3)
        self.now += 5
        self.run_for(0.1)
        self.submit([Put("large", b"x" * 2**20)])
        self.take(stream)
        self.run_for(2)
        self.assertIsNone(self.take(other))

    def test_only_a_transaction_with_writes_has_a_sequence_and_an_unknown_outcome(self) -> None:
        (stream,) = self.start(1)
        call = self.submit([Txn(reads=["a"]), Txn(writes=[norikv.Increment("b")])], timeout=0.1)
        sent = self.take(stream)
        self.assertEqual((sent.kinds, list(sent.keys), list(sent.sequences)), (b"\6\5", [b"a", b"b"], [1]))
        self.run_for(0.15)
        self.assertEqual(self.codes(call), ["DEADLINE_EXCEEDED", "OUTCOME_UNKNOWN"])

    def test_an_entry_has_its_expiry_which_equality_ignores(self) -> None:
        (stream,) = self.start(1)
        call = self.submit([Get("a", "lease", None), Get("b", "lease", None)])
        self.take(stream)
        results = ResultFrame(ids=[2, 1], statuses=b"\0\0", values=[b"v", b"v"], term=1, indexes=[1, 1])
        results.MergeFrom(ResultFrame(expiry_rows=[0], expiries_ms=[1500]))
        self.dispatcher.receive(stream, results)
        self.assertEqual([entry.expires_at for entry in pickle.loads(pickle.dumps(call.results))], [None, 1.5])
        self.assertEqual(call.results[1], norikv.Entry(b"b", b"v", Version(1, 1)))

    def test_an_idle_client_needs_no_timer(self) -> None:
        (stream,) = self.start(1)
        self.submit()
        self.respond(stream, self.take(stream))
        self.assertEqual(self.run_for(1), [])
        self.assertEqual(self.dispatcher.tick(), ([], None))

    def test_a_successor_gets_only_what_the_former_cluster_cannot_have_applied(self) -> None:
        former, gone = self.start(2)
        rejected, sent, read = self.submit(), self.submit([Delete("sent")]), self.submit([Get("b", "lease", None)])
        frame = self.take(former)
        self.respond(former, frame, "NOT_LEADER")
        self.dispatcher.lost(gone, "gone")
        successor = self.open(1, SUCCESSOR)
        self.run_for(TICK)
        again = self.take(successor)
        self.assertEqual((self.codes(sent), rejected.missing, read.missing), (["OUTCOME_UNKNOWN"], 1, 1))
        self.assertEqual((sorted(again.keys), list(again.ages_ms)), ([b"a", b"b"], []))
        self.assertNotEqual(again.client_id, frame.client_id)
        self.assertFalse(self.dispatcher.identify(CLUSTER))

    def test_calls_wait_for_room_in_order(self) -> None:
        for limits in ({"operations_max": 1}, {"bytes_max": 3}):
            (stream,) = self.start(1, **limits)
            self.submit()
            late, _ = self.submit(timeout=0.1), self.submit([Delete("bb"), Delete("cc")])
            self.submit()
            sent = self.take(stream)
            self.run_for(0.15)
            self.assertRegex(late.results[0].message, "not sent.*pending_operations_max")
            self.respond(stream, sent)
            self.assertEqual(list(self.take(stream).keys), [b"bb", b"cc"])

    def test_ended_operations_hold_no_values(self) -> None:
        class Watched(Put):
            pass

        (stream,) = self.start(1)
        rows = [Watched("sent", b"x" * 200_000), Watched("queued", "1")]
        references = [weakref.ref(row) for row in rows]
        self.submit(rows, timeout=0.1)
        del rows
        self.take(stream)
        self.run_for(0.15)
        self.assertEqual([reference() for reference in references], [None, None])

    def test_an_outage_is_both_a_timeout_and_a_connection_error(self) -> None:
        (stream,) = self.start(1)
        self.dispatcher.lost(stream, "gone")
        self.dispatcher.failed(stream.node, Ending("refused"))
        call = self.submit(timeout=0.1)
        self.run_for(0.15)
        for kind in (norikv.DeadlineExceededError, norikv.UnavailableError, TimeoutError, ConnectionError):
            self.assertIsInstance(call.results[0], kind)
        self.assertRegex(str(call.results[0]), "^DEADLINE_EXCEEDED: .*n0: refused")


if __name__ == "__main__":
    unittest.main()
