"""The ranges and refusals of key formats. The conformance suite checks their bytes."""

import itertools
import math
import unittest
from datetime import UTC, datetime, timedelta, timezone
from typing import Any

from norikv import InvalidArgumentError
from norikv._arguments import OMITTED
from norikv._prefix_delete import range_to_delete
from norikv._rows import scan_request
from norikv._write_buffer import is_in_scan
from norikv.keys import DATE, FLOAT, INT64, INTEGER, TAG, TEXT, KeyFormat

UNSET = dict.fromkeys(("prefix", "start", "start_after", "end"), OMITTED)
ORDERED = {
    TEXT: ["", " ", "a", "a b", "\U0010ffff"],
    INTEGER: [1 - 2**53, -1, 0, 2**53 - 1],
    INT64: [-(2**63), -1, 0, 2**53 + 1, 2**63 - 1],
    FLOAT: [-math.inf, -1, 0.5, 2**60, math.inf],
    DATE: [datetime.min.replace(tzinfo=UTC), datetime(2026, 1, 2, tzinfo=UTC), datetime.max.replace(tzinfo=UTC)],
}


def selected(keys: list[str], **bounds: Any) -> list[str]:
    request = scan_request(**UNSET | bounds)
    return [key for key in keys if is_in_scan(request, key.encode())]


class KeysTest(unittest.TestCase):
    def test_a_range_has_exactly_the_keys_within_its_bounds(self) -> None:
        for (part, values), head, tail in itertools.product(ORDERED.items(), ((), ("a",)), ((), ("z",), (TAG,))):
            keys = KeyFormat(*head, part, *tail)
            stored = [keys.key(value, *["t"] * (TAG in tail)) for value in values]
            self.assertEqual(selected(stored, **keys.range()), stored)
            for low, high in itertools.combinations_with_replacement(range(len(values)), 2):
                from_, upper = values[low], values[high]
                self.assertEqual(selected(stored, **keys.range(from_=from_, to=upper)), stored[low : high + 1])
                self.assertEqual(selected(stored, **keys.range(from_=from_, before=upper)), stored[low:high])
                self.assertEqual(selected(stored, **keys.range(from_=None, before=upper)), stored[:high])
                self.assertEqual(selected(stored, **keys.range(from_=from_, to=None)), stored[low:])

    def test_a_range_omits_the_formats_that_bounds_can_exclude(self) -> None:
        index, tagged = KeyFormat("order", "by-user", TEXT).key("ann"), KeyFormat("order", TAG).key("ann")
        for part in (INTEGER, INT64, DATE):
            self.assertEqual(selected([index, tagged], **KeyFormat("order", part).range(from_=ORDERED[part][1])), [])
        self.assertEqual(selected([index, tagged], **KeyFormat("order", TAG).range()), [tagged])

    def test_a_scan_of_a_range_continues_after_a_key(self) -> None:
        orders = KeyFormat("order", INTEGER)
        stored = ["order:!", orders.key(1), orders.key(2)]
        self.assertEqual(selected(stored, **orders.range(), start_after=stored[1]), stored[2:])
        self.assertEqual(selected(stored, **orders.range(), start_after="order:"), stored[1:])

    def test_a_delete_needs_a_prefix_or_both_bounds_and_takes_no_none(self) -> None:
        for part, (low, *_, high) in ORDERED.items():
            named, unnamed = KeyFormat("a", part), KeyFormat(part, INTEGER)
            for bounds in (named.range(), named.range(to=high), unnamed.range(low), unnamed.range(from_=low, to=high)):
                range_to_delete(**UNSET | bounds)
            refused = [unnamed.range(), unnamed.range(from_=low), unnamed.range(before=high)]
            for bounds in (*refused, named.range(from_=None), named.range(from_=low, to=None)):
                self.assertRaisesRegex(InvalidArgumentError, "fixed name", range_to_delete, **UNSET | bounds)

    def test_a_value_that_would_change_is_refused_and_not_quoted(self) -> None:
        before_year_1 = datetime.min.replace(tzinfo=timezone(timedelta(hours=1)))
        cases = [(FLOAT, 2**53 + 1), (FLOAT, 10**400), (FLOAT, math.nan), (INT64, 2**63), (DATE, before_year_1)]
        for part, value in (*cases, (INT64, "secret")):
            with self.assertRaises(InvalidArgumentError) as caught:
                KeyFormat(part).key(value)
            self.assertNotIn(str(value), str(caught.exception))
        self.assertRaisesRegex(InvalidArgumentError, "no order", KeyFormat("a", TAG).range, from_="a")


if __name__ == "__main__":
    unittest.main()
