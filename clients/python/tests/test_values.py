"""JSON values, cursors and the write buffer, without a node."""

import itertools
import math
import pickle
import unittest

import norikv
from norikv import Delete, Increment, InvalidArgumentError, Put, Touch
from norikv._arguments import to_json
from norikv._cursors import apply_cursor, encode_cursor
from norikv._rows import scan_request
from norikv._transactions import _encode_write, out_of_range
from norikv._write_buffer import WriteBuffer

VERSION = norikv.Version(1, 1)


class ValuesTest(unittest.TestCase):
    def test_json_round_trips(self) -> None:
        for value in (None, False, "", 2**70, "\ud800", {"Zoë": [1.5, "😀"]}):
            self.assertEqual(norikv.Entry(b"a", to_json("a", value), VERSION).json(), value)
        self.assertIsNone(norikv.Change("delete", b"a", None, VERSION, None).json())

    def test_a_value_without_a_json_form_names_its_key(self) -> None:
        cycle: list[object] = []
        cycle.append(cycle)
        for value in (math.nan, {"a": [math.inf]}, {1}, b"", cycle, norikv.KEEP):
            self.assertRaisesRegex(InvalidArgumentError, "'culprit'", to_json, "culprit", value)

    def test_an_undecodable_value_names_its_key(self) -> None:
        for value in (b"", b"NaN", b"[-Infinity]", b"[" * 10**6, "1".encode("utf-16")):
            entry = norikv.Entry(b"culprit", value, VERSION)
            for each in (entry, norikv.Change("put", *entry, None)):
                self.assertRaisesRegex(InvalidArgumentError, "'culprit'", each.json)
        self.assertRaisesRegex(UnicodeDecodeError, "'culprit'", lambda: entry.text)

    def test_an_expiry_in_the_past_gives_a_positive_delay_and_survives_pickling(self) -> None:
        failure = pickle.loads(pickle.dumps(out_of_range("", None, 5.0)))
        self.assertEqual((failure.expires_at, failure.retry_after), (5.0, 0.001))

    def test_a_forged_cursor_never_widens_the_range(self) -> None:
        for reverse, key in ((False, b"a"), (False, b"c"), (True, b"z")):
            request = scan_request("", None, "c", "e", reverse)
            apply_cursor(request, f" {encode_cursor(request, key)}\n")
            self.assertEqual(request, scan_request("", None, "c", "e", reverse))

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
            ("delete", "keep"): Put("a", "2"),
            ("touch", "keep"): Put("a", "2", ttl=1),
            ("touch", "touch"): Touch("a", ttl=2),
            ("add", "add"): Increment("a", 3, ttl=1),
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


if __name__ == "__main__":
    unittest.main()
