"""How other threads wake asyncio tasks."""

import asyncio
import gc
import unittest
import weakref
from unittest import mock

from norikv._scheduler import Notifier
from norikv._waiting import wait_async


class WaitAsyncTest(unittest.TestCase):
    def test_a_burst_wakes_the_loop_once_and_leaves_nothing_behind(self) -> None:
        notifiers, news = [Notifier() for _ in range(50)], []

        async def main() -> weakref.ref[asyncio.AbstractEventLoop]:
            loop = asyncio.get_running_loop()
            tasks = [asyncio.create_task(wait_async(each, lambda: len(news) == 2)) for each in notifiers]
            for burst in range(2):
                for _ in range(3):
                    await asyncio.sleep(0)
                news.append(burst)
                with mock.patch.object(loop, "call_soon_threadsafe", wraps=loop.call_soon_threadsafe) as wake:
                    for each in notifiers:
                        each.notify()
                self.assertEqual(wake.call_count, 1)
            self.assertEqual(await asyncio.gather(*tasks), [True] * 50)
            return weakref.ref(loop)

        loop = asyncio.run(main())
        gc.collect()
        self.assertIsNone(loop())
        self.assertFalse(any(each.listeners for each in notifiers))

    def test_many_waiting_tasks_need_no_wake_up_for_the_rest_of_a_burst(self):
        async def main():
            loop, news = asyncio.get_running_loop(), set()
            notifiers = [Notifier() for _ in range(100)]
            tasks = [asyncio.create_task(wait_async(each, lambda each=each: each in news)) for each in notifiers]
            await asyncio.sleep(0)
            # The clock stands still, so the interval cannot end in the middle of the burst.
            with (
                mock.patch.object(loop, "time", return_value=loop.time()),
                mock.patch.object(loop, "call_soon_threadsafe", wraps=loop.call_soon_threadsafe) as wake,
            ):
                for each in notifiers:
                    news.add(each)
                    each.notify()
                    await asyncio.sleep(0)
            self.assertEqual(wake.call_count, 1)
            self.assertEqual(await asyncio.gather(*tasks), [True] * 100)

        asyncio.run(main())
