"""Argument checks, which both clients share. Nothing here opens a connection."""

import asyncio
import contextlib
import json
import random
import unittest
from datetime import timedelta
from typing import Any

import norikv
from norikv import Delete, Put, Version
from norikv._endpoints import parse_endpoints
from norikv._prefix_delete import prefix_to_delete
from norikv._requests import check_atomic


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
            self.assertRaises(norikv.InvalidArgumentError, check_atomic, batch)

    def test_invalid_transactions_watches_and_locks_are_rejected_before_connecting(self) -> None:
        db: Any = norikv.AsyncClient("localhost")
        wrong: Any
        for wrong, pattern in (
            (lambda: norikv.Check("a"), "exactly one"),
            (lambda: norikv.Check("a", absent=True, present=True), "exactly one"),
            (lambda: db.txn(reads=["a"] * 1001), "limit is 1000"),
            (lambda: db.txn(reads="ab"), "reads must be a list"),
            (lambda: db.txn(checks=[Put("a", "1")]), "takes norikv.Check"),
            (lambda: db.txn(writes=[Put("a", "1"), Delete("a")]), "a key twice"),
            (lambda: db.txn(writes=[Put("a", "1", if_absent=True)]), "add a norikv.Check"),
            (lambda: db.txn(writes=[Put(key, b"x" * 2**20) for key in "ab"]), "bytes; the limit"),
            (lambda: db.increment("a", 2**63), "by is out of range"),
            (lambda: db.increment("a", 1.0), "by must be an integer"),
            (lambda: db.increment("a", min=2, max=1), "must not exceed"),
            (lambda: db.touch("a", ttl=0), "must be positive"),
            (lambda: db.touch("a"), "required keyword-only argument: 'ttl'"),
            (lambda: db.watch(keys=["a"] * 1025), "limit is 1024"),
            (lambda: db.watch(keys="ab"), "keys must be a list"),
            (lambda: db.watch("a", progress_interval=0.1), "at least 0.2"),
            (lambda: db.watch("a", cursor=b"x"), "cursor must be the string"),
            (lambda: db.watch("a", cursor="\n"), "cursor is empty"),
            (lambda: db.lock("a", ttl=0.5), "at least 1 second"),
        ):
            with self.assertRaisesRegex((norikv.InvalidArgumentError, TypeError), pattern):
                asyncio.run(wrong())
        self.assertTrue(asyncio.run(db.txn()))
        self.assertFalse(any(engine.has_started for engine in db._sessions))

    def test_a_prefix_delete_never_selects_all_keys_by_accident(self) -> None:
        wrong: Any
        for wrong, pattern in (
            (("", False), "pass all=True"),
            (("", "false"), "all must be True or False"),
            ((None, True), "prefix must be str or bytes"),
        ):
            with self.assertRaisesRegex((norikv.InvalidArgumentError, TypeError), pattern):
                prefix_to_delete(*wrong)

    def test_times_are_seconds_or_a_timedelta(self) -> None:
        self.assertEqual(Put("a", "b", ttl=0.0001).ttl_ms, 1)
        self.assertEqual(Put("a", "b", ttl=timedelta(minutes=1)).ttl_ms, 60_000)

    def test_flags_accept_no_value_that_is_true_by_accident(self) -> None:
        wrong: Any
        for wrong in ("false", Version(1, 1)):
            self.assertRaisesRegex(TypeError, "if_absent must be True or False", Put, "a", "b", if_absent=wrong)

    def test_the_cluster_id_may_have_any_case_and_surrounding_space(self) -> None:
        self.assertEqual(norikv.AsyncClient("localhost", cluster_id=f" {'AB' * 16}\n").cluster_id, "ab" * 16)
        for wrong in ("", "abab", "g" * 32):
            self.assertRaises(norikv.InvalidArgumentError, norikv.AsyncClient, "localhost", cluster_id=wrong)


class VersionTest(unittest.TestCase):
    def test_a_version_survives_json_and_its_text_form(self) -> None:
        draws = random.Random(1)
        for _ in range(200):
            version = Version(draws.getrandbits(draws.randint(1, 53)), draws.getrandbits(draws.randint(1, 53)))
            for form in (json.loads(json.dumps(version)), str(version), f" {version}\n"):
                self.assertEqual(Delete("a", if_version=form).if_version, version)

    def test_the_parser_returns_a_version_or_invalid_argument(self) -> None:
        draws = random.Random(2)
        for _ in range(2000):
            text = "".join(draws.choices("019..-_ e\u0663", k=draws.randrange(6)))
            with contextlib.suppress(norikv.InvalidArgumentError):
                version = Version.parse(text)
                self.assertRegex(text, rf"^ *0*{version.term}\.0*{version.index} *$")

    def test_other_values_are_rejected(self) -> None:
        wrong: Any
        for wrong in ((1, -1), [2**53, 1], f"1.{2**53}", "1." + "9" * 5000, ""):
            self.assertRaises(norikv.InvalidArgumentError, Delete, "a", if_version=wrong)
        for wrong in (3.10, 0, False, (1, "x"), norikv.Entry(b"a", b"", Version(1, 1))):
            self.assertRaises(TypeError, Delete, "a", if_version=wrong)


class ValueTypesTest(unittest.TestCase):
    def test_a_number_is_no_value(self) -> None:
        with self.assertRaisesRegex(TypeError, r"use str\(value\)$"):
            Put("a", 1)  # type: ignore[arg-type]


if __name__ == "__main__":
    unittest.main()
