"""JSON values, cursors and the write buffer, without a node."""

import contextlib
import dataclasses
import itertools
import json
import math
import pickle
import random
import traceback
import unittest
from decimal import Decimal
from typing import Any

import norikv
from norikv import Delete, Increment, InvalidArgumentError, Put, Touch
from norikv._arguments import OMITTED, to_json
from norikv._foreign_errors import add_note, contextmanager
from norikv._json import _encode_at
from norikv._rows import scan_request
from norikv._transactions import _encode_write, out_of_range
from norikv._write_buffer import Overlay, WriteBuffer

VERSION = norikv.Version(1, 1)


class ValuesTest(unittest.TestCase):
    def test_json_round_trips(self) -> None:
        for value in (None, False, "", 2**70, "\ud800", {"Zoë": [1.5, "😀"]}):
            self.assertEqual(norikv.Entry(b"a", to_json("a", value), VERSION).json(), value)
        self.assertIsNone(norikv.Change("delete", b"a", None, VERSION, None).json())

    def assert_only_a_field_has_the_key(self, kind: type, call: Any, *arguments: Any) -> None:
        with self.assertRaises(kind) as caught:
            call(*arguments)
        failure = caught.exception
        self.assertEqual(failure.key, b"culprit")
        logged = [repr(failure), repr(failure.__cause__), *traceback.format_exception_only(failure)]
        self.assertNotRegex("".join(logged), "culprit|secret")

    def test_text_without_a_utf8_form_is_refused(self) -> None:
        self.assert_only_a_field_has_the_key(InvalidArgumentError, Put, "culprit", "secret\ud800")
        self.assert_only_a_field_has_the_key(InvalidArgumentError, to_json, "culprit", ["\ud83d\ude00"])

    def test_a_value_without_a_json_form_has_its_key(self) -> None:
        cycle: list[object] = []
        cycle.append(cycle)
        for value in (math.nan, {"a": [math.inf]}, {1}, b"", cycle, norikv.KEEP):
            self.assert_only_a_field_has_the_key(InvalidArgumentError, to_json, "culprit", value)

    def test_a_value_without_a_json_form_names_the_path(self) -> None:
        for value, expected in (
            ({"items": [1, {"unit price": math.nan}]}, '$.items[1]["unit price"] is nan'),
            ({"roles": {"admin"}}, "$.roles has the type set"),
            ([Decimal("0.1")], "$[0] has the type Decimal"),
            ({"votes": {"1": 5, 1: 1}}, "two keys of $.votes become the same name"),
            ({None: 1}, "a key of $ is None"),
            ([{True: 1}], "a key of $[0] is True"),
            ({1e22: 1, "1e+22": 2}, "two keys of $"),
            ({(1, 2): 1}, "a key of $ has the type tuple"),
        ):
            with self.assertRaises(InvalidArgumentError) as caught:
                to_json("a", value)
            self.assertIn(expected, caught.exception.message)
        self.assertEqual(to_json("a", [{1: 2}, {"1": 2}]), b'[{"1":2},{"1":2}]')
        self.assertEqual(to_json("a", {"null": 1, 0: 2}), b'{"null":1,"0":2}')

    def test_numbers_beyond_int_and_float_are_written_back(self) -> None:
        text = b'{"a":[%s,-1.5E+400,0.5,12345678901234567890]}' % (b"9" * 5000)
        value = norikv.Entry(b"a", text, VERSION).json()
        self.assertEqual(to_json("a", value), text)
        self.assertEqual(list(map(type, value["a"][2:])), [float, int])
        self.assertEqual(to_json("a", 10**5000), b"1" + b"0" * 5000)

    def test_both_encoders_agree(self) -> None:
        def draw(depth: int) -> Any:
            items = [draw(depth - 1) for _ in range(rng.randrange(4) if depth else 0)]
            keys = rng.sample(["a", 'é"\n', "", 7, -0.5], len(items))
            scalars = [None, True, rng.getrandbits(80) - 2**79, rng.uniform(-1, 1) * 1e30, "\0😀"]
            return rng.choice([items, tuple(items), dict(zip(keys, items)), rng.choice(scalars)])

        rng = random.Random(1)
        for value in (draw(3) for _ in range(300)):
            self.assertEqual(
                _encode_at(value, "$", set()), json.dumps(value, ensure_ascii=False, separators=(",", ":"))
            )

    def test_a_result_is_frozen_and_only_a_page_unpacks(self) -> None:
        entry = norikv.Entry(b"a", b"1", VERSION, 1.5)
        page = pickle.loads(pickle.dumps(norikv.Page([entry], "next", "previous")))
        entries, cursor = page
        self.assertEqual((entries, cursor, page.previous), ([entry], "next", "previous"))
        self.assertEqual(dataclasses.asdict(entries[0])["expires_at"], 1.5)
        self.assertRaises(dataclasses.FrozenInstanceError, setattr, entry, "expires_at", None)
        self.assertRaises(TypeError, iter, entry)

    def test_an_undecodable_value_has_its_key(self) -> None:
        for value in (b" ", b"NaN", b"[-Infinity]", b"[" * 10**6, b"secret", "1".encode("utf-16"), b"secret\xff"):
            entry = norikv.Entry(b"culprit", value, VERSION)
            for each in (entry, norikv.Change("put", entry.key, value, VERSION, None)):
                self.assert_only_a_field_has_the_key(InvalidArgumentError, each.json)
        self.assert_only_a_field_has_the_key(UnicodeDecodeError, lambda: entry.text)

    def test_an_expiry_in_the_past_gives_a_positive_delay_and_survives_pickling(self) -> None:
        failure = pickle.loads(pickle.dumps(out_of_range("", b"a", None, 5.0)))
        self.assertEqual((failure.expires_at, failure.retry_after), (5.0, 0.001))

    def test_a_scan_refuses_more_buffered_keys_than_a_request_may_have(self) -> None:
        buffer = WriteBuffer()
        for at in range(1001):
            buffer.add(Delete(str(at)))
        self.assertRaises(InvalidArgumentError, Overlay, scan_request(OMITTED, OMITTED, OMITTED, OMITTED), buffer)
        Overlay(request := scan_request("100", OMITTED, OMITTED, OMITTED), buffer)
        self.assertEqual(request.removed_keys, [b"100", b"1000"])

    def test_each_pair_of_writes_merges_as_specified(self) -> None:
        writes = {
            "put": lambda n: Put("a", str(n), ttl=n),
            "keep": lambda n: Put("a", str(n), keep_ttl=True),
            "delete": lambda _: Delete("a"),
            "touch": lambda n: Touch("a", ttl=n),
            "add": lambda n: Increment("a", n, ttl=n),
            "bounded": lambda _: Increment("a", min=0),
        }
        merged = {
            **{(a, b): writes[b](2) for a in writes if a != "bounded" for b in ("put", "delete")},
            ("put", "keep"): Put("a", "2", ttl=1),
            ("put", "touch"): Put("a", "1", ttl=2),
            ("keep", "keep"): Put("a", "2", keep_ttl=True),
            ("keep", "touch"): Put("a", "1", ttl=2),
            ("delete", "keep"): Delete("a"),
            ("touch", "keep"): Put("a", "2", ttl=1),
            ("touch", "touch"): Touch("a", ttl=2),
            ("put", "add"): Put("a", "3", ttl=1),
            ("put", "bounded"): Put("a", "2", ttl=1),
            ("keep", "add"): Put("a", "3", keep_ttl=True),
            ("keep", "bounded"): Put("a", "2", keep_ttl=True),
            ("delete", "add"): Put("a", "2", ttl=2),
            ("delete", "bounded"): Put("a", "1"),
            ("add", "add"): Increment("a", 3, ttl=1),
            ("add", "bounded"): Increment("a", 2, min=0, ttl=1),
            ("bounded", "add"): Increment("a", 3, min=2),
            ("bounded", "bounded"): Increment("a", 2, min=1),
        }
        for first, second in itertools.product(writes, writes):
            with self.subTest(first=first, second=second):
                buffer = WriteBuffer()
                buffer.add(writes[first](1))
                if (first, second) in merged:
                    buffer.add(writes[second](2))
                else:
                    self.assertRaisesRegex(InvalidArgumentError, "Read first", buffer.add, writes[second](2))
                expected = merged.get((first, second), writes[first](1))
                self.assertEqual(list(map(_encode_write, buffer.all())), [_encode_write(expected)])
                replacing = {"touch": ("put", "keep", "delete"), "keep": ("put", "touch", "delete")}
                self.assertEqual(bool(buffer.touched), second in replacing.get(first, ()))
                rejection = "VERSION_MISMATCH" if (first, second) == ("delete", "keep") else None
                self.assertEqual(buffer.rejection and buffer.rejection.code, rejection)

    def test_merged_increments_accept_the_values_that_they_accept_in_sequence(self) -> None:
        def accepts(value: int, *increments: Any) -> bool:
            for each in increments:
                value += each.by
                if (each.min is not None and value < each.min) or (each.max is not None and value > each.max):
                    return False
            return True

        bounds = [(None, None), (0, None), (None, 3), (1, 2)]
        given = [{name: bound for name, bound in zip(("min", "max"), pair) if bound is not None} for pair in bounds]
        increments = [Increment("a", by, **limits) for by in (-2, 3) for limits in given]
        for pair in itertools.product(increments, increments):
            buffer = WriteBuffer()
            expected = [value for value in range(-9, 9) if accepts(value, *pair)]
            buffer.add(pair[0])
            if expected:
                buffer.add(pair[1])
                self.assertEqual([value for value in range(-9, 9) if accepts(value, *buffer.all())], expected)
            else:
                self.assertRaisesRegex(InvalidArgumentError, "bounds of both", buffer.add, pair[1])

    def test_a_frozen_exception_passes_through_the_clients_guards(self) -> None:
        @dataclasses.dataclass(frozen=True)
        class Frozen(Exception):
            pass

        @contextmanager
        def guard() -> Any:
            with contextlib.suppress(KeyError):
                yield

        for raised in (Frozen(), StopIteration()):
            with self.assertRaises(type(raised)) as caught, guard():
                add_note(raised, "a note")
                raise raised
            self.assertIs(caught.exception, raised)


if __name__ == "__main__":
    unittest.main()

    def test_a_version_may_be_parsed_json(self) -> None:
        for parsed in ([3, 14], {"term": 3, "index": 14}, {"index": "14", "term": "3"}):
            self.assertEqual(norikv.Put("a", "", if_version=parsed).if_version, (3, 14))
