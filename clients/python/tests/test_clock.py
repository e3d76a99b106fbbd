"""The clients work while an application's test has replaced the time."""

import asyncio
import time
import unittest

import freezegun
import time_machine
from fake_node import FakeNode

import norikv
from norikv._clock import wall_time
from norikv._waiting import sleep_async


class ReplacedTimeTest(unittest.TestCase):
    def test_clients_connect_write_and_wait(self) -> None:
        node = FakeNode(self)

        async def use_asyncio() -> None:
            async with norikv.connect(node.address, connect_timeout=30) as db:
                await db.put("a", "3")
            await sleep_async(0.001)

        with norikv.Client(node.address, connect_timeout=30) as earlier:
            for replace in (freezegun.freeze_time, time_machine.travel):
                for when in ("2001-01-14", "2090-01-14"):
                    real = time.time()
                    with self.subTest(replace=replace, when=when), replace(when):
                        earlier.put("a", "1")
                        with norikv.Client(node.address, connect_timeout=30) as db:
                            db.put("a", "2")
                        asyncio.run(use_asyncio())
                        self.assertAlmostEqual(wall_time(), real, delta=600)
