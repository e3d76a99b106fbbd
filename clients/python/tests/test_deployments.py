"""Forks and gevent, which change the whole process."""

import os
import subprocess
import sys
import unittest

from fake_node import FakeNode

PROGRAMS = os.path.join(os.path.dirname(__file__), "deployments.py")


@unittest.skipUnless(hasattr(os, "fork"), "needs fork")
class DeploymentsTest(unittest.TestCase):
    def run_program(self, name: str) -> FakeNode:
        node = FakeNode(self)
        done = subprocess.run([sys.executable, PROGRAMS, name, node.address], capture_output=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return node

    def test_a_busy_client_works_in_parent_and_children_under_different_client_ids(self) -> None:
        writers: dict[bytes, set[bytes]] = {}
        for frame in self.run_program("fork_while_busy").frames:
            writers.setdefault(frame.client_id, set()).update(key.split()[0] for key in frame.keys)
        expected = [[b"child"], [b"child"], [b"grandchild"], [b"grandchild"], [b"parent"]]
        self.assertEqual(sorted(map(list, writers.values())), expected)

    def test_a_watch_stays_in_the_parent_and_does_not_delay_its_exit(self) -> None:
        watches = self.run_program("fork_and_exit_while_watching").watches.queue
        self.assertEqual({watch.request.keys[0] for watch in watches}, {b"parent", b"child"})

    def test_a_client_works_after_gevent_has_patched_the_process(self) -> None:
        # A retry after a slow connection was replaced repeats a write, with the same idempotency key.
        frames = self.run_program("patch_late").frames
        writes = {(frame.client_id, *write) for frame in frames for write in zip(frame.sequences, frame.keys)}
        keys = [key for _, _, key in writes]
        self.assertEqual([keys.count(key) for key in (b"green 19", b"after", b"child")], [2, 2, 1])

    def test_a_fork_under_gevent_waits_for_the_thread_that_may_hold_a_mutex_of_grpcio(self) -> None:
        self.assertIn(b"parent", self.run_program("fork_beside_a_slow_thread").keys())

    def test_a_parent_with_a_watch_sees_its_child_exit_under_gevent(self) -> None:
        self.assertIn(b"after", self.run_program("fork_beside_busy_greenlets").keys())

    def test_a_child_does_not_resume_the_watch_of_its_parent_under_gevent(self) -> None:
        self.assertIn(b"child", self.run_program("fork_twice").keys())


if __name__ == "__main__":
    unittest.main()
