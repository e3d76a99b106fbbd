"""A forked child must not write under its parent's client id."""

import os
import unittest
from unittest import mock

import norikv
from norikv._core import Core
from norikv._rows import Put
from norikv._transport import Transport


class ForkTest(unittest.TestCase):
    def test_the_core_of_both_clients_refuses_operations_in_another_process(self) -> None:
        # A core alone opens no connection. A real fork could deadlock on the gRPC threads of other tests.
        core = Core(Transport("127.0.0.1", None, None, {}), 10, 10)
        with mock.patch("os.getpid", return_value=os.getpid() + 1), self.assertRaises(norikv.NoriError) as raised:
            core._operation((Put("a", "1"),), None)
        self.assertEqual(raised.exception.code, "CLIENT_CLOSED")
        self.assertEqual(core._operation((Put("a", "1"),), None).sequence, 1)


if __name__ == "__main__":
    unittest.main()
