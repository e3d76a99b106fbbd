"""The size of the requests that read a long list of keys."""

import unittest

from norikv._messages import TxnResponse
from norikv._views import read_in_parts


class ReadInPartsTest(unittest.TestCase):
    def test_large_values_at_the_start_do_not_keep_later_requests_small(self):
        sizes = []

        def read(keys, _is_last):
            sizes.append(len(keys) if sizes else 1)
            return TxnResponse(reads=[{}] * sizes[-1])
            yield

        self.assertEqual(list(read_in_parts([b"k"] * 5000, read)), [])
        self.assertEqual((sum(sizes), len(sizes)), (5000, 15))
