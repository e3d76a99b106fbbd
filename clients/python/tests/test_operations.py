"""Unit tests of the code that both clients share."""

import time
import unittest
from collections import deque
from datetime import timedelta
from typing import Any

import norikv
from norikv._core import check_batch
from norikv._endpoints import parse_endpoints
from norikv._errors import error
from norikv._messages import OperationFrame, ResultFrame
from norikv._operations import Frames, Operation, WriteIdentity, settle, take, timed_out
from norikv._rows import Delete, Get, Put


def get(key: str) -> Operation:
    return Operation((Get(key, "lease", None),), 10, 0)


class EndpointsTest(unittest.TestCase):
    def test_lists_hosts_and_urls_are_normalized(self) -> None:
        self.assertEqual(parse_endpoints("a, b:1,http://c:2/"), (["a:7447", "b:1", "c:2"], "http"))
        self.assertEqual(parse_endpoints("a,HTTPS://b"), (["a:7447", "b:7447"], "https"))
        self.assertEqual(parse_endpoints(["a", "[::1]:5", "a:7447"]), (["a:7447", "[::1]:5"], None))

    def test_invalid_endpoints_are_rejected(self) -> None:
        addresses: tuple[Any, ...] = ("", [], "a:b", "a:99999", "https://a,http://b", "a/b")
        for wrong in addresses:
            with self.assertRaises(norikv.InvalidArgumentError):
                parse_endpoints(wrong)


class ArgumentsTest(unittest.TestCase):
    def test_invalid_arguments_are_rejected_on_creation(self) -> None:
        for wrong in ({"ttl": 0}, {"ttl": -1.5}, {"if_absent": True, "if_version": norikv.Version(1, 1)}):
            with self.assertRaises(norikv.InvalidArgumentError):
                Put("a", "b", **wrong)
        with self.assertRaisesRegex(TypeError, r"value must be str or bytes, not int; use str\(value\)"):
            Put("a", 5)  # type: ignore[arg-type]

    def test_arguments_that_would_invalidate_a_shared_frame_are_rejected(self) -> None:
        for wrong in (
            lambda: Put("a", "b", ttl=1e300),
            lambda: Put("a", "b" * 2**20 + "b"),
            lambda: Put("a" * 1025, "b"),
        ):
            self.assertRaises(norikv.InvalidArgumentError, wrong)
        large = [Put("a", "b" * 2**20) for _ in range(2)]
        for batch in ([Delete("a")] * 4097, large):
            self.assertRaises(norikv.InvalidArgumentError, check_batch, batch, True)
            self.assertEqual(check_batch(batch, False), batch)
        for version in ("3.4", (1, "x"), (1, -1)):
            self.assertRaises(TypeError, lambda version=version: Delete("a", if_version=version))

    def test_times_are_seconds_or_a_timedelta(self) -> None:
        self.assertEqual(Put("a", "b", ttl=0.0001).ttl_ms, 1)
        self.assertEqual(Put("a", "b", ttl=timedelta(minutes=1)).ttl_ms, 60_000)


class WriteIdentityTest(unittest.TestCase):
    def test_floor_is_the_lowest_unresolved_sequence(self) -> None:
        identity = WriteIdentity()
        first, second, third = (identity.begin() for _ in range(3))
        identity.end(second)
        self.assertEqual((first, identity.floor()), (1, 1))
        identity.end(first)
        self.assertEqual(identity.floor(), third)
        identity.end(third)
        self.assertEqual(identity.floor(), 4)


class FramesTest(unittest.TestCase):
    def test_take_respects_frame_limits_and_skips_abandoned_operations(self) -> None:
        queue = deque(get(str(number)) for number in range(600))
        queue[1].finished = True
        queue.append(Operation((Put("large", b"x" * 200_000),), 10, 1))
        self.assertEqual([len(take(queue, "a:1")) for _ in range(4)], [512, 87, 1, 0])

    def test_results_are_matched_in_any_order(self) -> None:
        identity = WriteIdentity()
        frames = Frames(identity, "a:1")
        batch = Operation((Put("x", "1"), Delete("y")), 10, identity.begin(), atomic=True)
        found, missing = get("found"), get("missing")
        sent = OperationFrame.FromString(frames.encode([found, batch, missing]))
        self.assertEqual((list(sent.atomic_starts), list(sent.atomic_counts), len(sent.timeouts_ms)), ([1], [2], 1))
        results = ResultFrame(ids=[4, 3, 2, 1], statuses=b"\1\1\0\0", values=[b"v"], term=7, indexes=[0, 6, 6, 5])
        version = norikv.Version(7, 6)
        self.assertEqual(
            frames.decode(results.SerializeToString()),
            [
                (missing, None),
                (batch, [version, norikv.Deletion(False, version)]),
                (found, norikv.Entry(b"found", b"v", norikv.Version(7, 5))),
            ],
        )
        self.assertEqual(frames.in_flight, {})


class RetryTest(unittest.TestCase):
    def write(self, timeout: float = 10) -> Operation:
        identity = WriteIdentity()
        operation = Operation((Put("a", "1"),), timeout, identity.begin())
        self.frames = Frames(identity, "a:1")
        self.frames.encode([operation])
        return operation

    def test_a_retried_write_carries_its_age(self) -> None:
        operation = self.write()
        ((lost, outcome),) = self.frames.fail_in_flight("gone")
        self.assertIs(lost, operation)
        self.assertIsNotNone(settle(operation, outcome))
        again = OperationFrame.FromString(self.frames.encode([operation]))
        self.assertGreaterEqual(again.ages_ms[0], 1)
        self.assertEqual((list(again.sequences), again.floor), ([1], 1))

    def test_an_ambiguous_write_is_unknown_unless_the_error_is_definitive(self) -> None:
        operation = self.write(timeout=0.001)
        time.sleep(0.001)
        ((_, outcome),) = self.frames.fail_in_flight("gone")
        self.assertIsNone(settle(operation, outcome))
        self.assertIsInstance(operation.outcome, norikv.OutcomeUnknownError)
        operation = self.write()
        self.frames.fail_in_flight("gone")
        self.assertIsNone(settle(operation, error("ALREADY_EXISTS", "The key exists")))
        self.assertIsInstance(operation.outcome, norikv.ConditionError)

    def test_an_ambiguous_write_is_retried_until_there_is_a_quorum(self) -> None:
        operation = self.write()
        self.assertIsNone(settle(operation, error("QUORUM_UNAVAILABLE", "")))
        self.frames.fail_in_flight("gone")
        self.assertIsNotNone(settle(operation, error("QUORUM_UNAVAILABLE", "")))

    def test_a_write_is_either_taken_or_withdrawn_at_its_deadline(self) -> None:
        taken, queued = (Operation((Put("a", "1"),), 10, sequence) for sequence in (1, 2))
        take(deque([taken]), "a:1")
        for operation in (taken, queued):
            settle(operation, timed_out(operation, ""))
        self.assertEqual([taken.outcome.code, queued.outcome.code], ["OUTCOME_UNKNOWN", "DEADLINE_EXCEEDED"])
        self.assertEqual(take(deque([queued]), "a:1"), [])

    def test_a_connection_does_not_change_the_outcome_of_a_batch_that_timed_out(self) -> None:
        batch = Operation((Put("a", "1"),), 10, 1, atomic=True)
        taken = take(deque([batch]), "a:1")
        settle(batch, timed_out(batch, ""))
        frames = Frames(WriteIdentity(), "a:1")
        frames.encode(taken)
        frames.decode(ResultFrame(ids=[1], statuses=b"\0", term=1, indexes=[1]).SerializeToString())
        self.assertIsInstance(batch.outcome, norikv.OutcomeUnknownError)

    def test_only_transient_errors_are_retried(self) -> None:
        retryable = ("UNAVAILABLE", "NOT_LEADER", "COMMIT_TIMEOUT")
        for code in (*retryable, "RESOURCE_EXHAUSTED", "VERSION_MISMATCH", "INTERNAL"):
            self.assertEqual(settle(get("a"), error(code, "")) is not None, code in retryable, code)
        self.assertIsNotNone(settle(get("a"), error("RESOURCE_EXHAUSTED", "", retry_after=0.1)))


if __name__ == "__main__":
    unittest.main()
