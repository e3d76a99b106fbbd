"""A page has the same entries whether it is decoded by columns or one by one."""

import unittest
from typing import Any

from norikv import Entry, KeyEntry, Version
from norikv._messages import ScanRequest, ScanResponse
from norikv._rows import Scan


def read(entries: list[dict[str, Any]], keys_only: bool = False) -> Any:
    response = ScanResponse(entries=entries).SerializeToString()
    return Scan(ScanRequest(keys_only=keys_only)).read(True, response, Version(0, 0), 0)


class ScanPageTest(unittest.TestCase):
    def test_a_field_that_one_entry_omits_shifts_no_other(self) -> None:
        for value, term, expiry_ms in ((b"2", 1, None), (b"", 1, None), (b"2", 0, None), (b"2", 1, 5000)):
            page = read(
                [
                    {"key": b"a", "value": b"1", "version": {"term": 7, "index": 1}},
                    {"key": b"b", "value": value, "version": {"term": term, "index": 2}, "expires_at_ms": expiry_ms},
                    {"key": b"c", "value": b"3", "version": {"term": 8, "index": 3}},
                ]
            )
            expected = [(b"a", b"1", (7, 1)), (b"b", value, (term, 2)), (b"c", b"3", (8, 3))]
            self.assertEqual([(entry.key, entry.value, entry.version) for entry in page], expected)
            self.assertEqual([entry.expires_at for entry in page], [None, expiry_ms and 5, None])
            self.assertEqual({(type(entry), type(entry.version)) for entry in page}, {(Entry, Version)})

    def test_keys_with_and_without_expiry(self) -> None:
        for expiry_ms in (None, 5000):
            page = read([{"key": b"a"}, {"key": b"b", "expires_at_ms": expiry_ms}], keys_only=True)
            self.assertEqual(page, [KeyEntry(b"a"), KeyEntry(b"b", expiry_ms and 5)])

    def test_an_empty_page(self) -> None:
        self.assertEqual([read([]), read([], keys_only=True)], [[], []])
