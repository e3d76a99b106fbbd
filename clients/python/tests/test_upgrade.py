"""What the shared scenarios cannot see of an upgrade: credit, the parser, interrupts, forks, and staying on gRPC."""

import asyncio
import contextlib
import os
import random
import signal
import socket
import struct
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

from fake_node import client_threads, eventually
from upgrading_node import ACCEPTANCE, UpgradingNode, message

import norikv
from norikv._upgrade_wire import CREDIT, END, FRAME, PING, PONG, Wire, WireError


def drain(wire: Wire) -> bytes:
    data = bytes(wire.sendable())
    wire.sent(len(data))
    return data


def read_in_pieces(data: bytes, draws: random.Random) -> list[tuple[int, bytes]]:
    wire, messages, at = Wire(()), [], 0
    while at < len(data):
        size = draws.randint(1, draws.choice((3, 300)))
        messages += wire.read(data[at : at + size])
        at += size
    return messages


class WireTest(unittest.TestCase):
    def test_nothing_follows_the_request_before_the_response(self) -> None:
        wire = Wire(())
        wire.write(PING)
        self.assertTrue(drain(wire).endswith(b"\r\n\r\n"))
        self.assertEqual(drain(wire), b"")
        list(wire.read(ACCEPTANCE))
        self.assertEqual(drain(wire), message(PING))

    def test_a_message_stops_at_the_end_of_the_credit_and_no_ping_enters_it(self) -> None:
        wire, body = Wire(()), random.Random(1).randbytes(70_000)
        drain(wire)
        list(wire.read(ACCEPTANCE))
        wire.write(FRAME, body)
        parts = [drain(wire)]
        wire.write(PING)
        for credit in (0, 1, 10_000):
            list(wire.read(message(CREDIT, struct.pack(">I", credit))))
            parts.append(drain(wire))
        self.assertEqual([len(part) for part in parts[:3]], [65_535, 0, 1])
        self.assertEqual(b"".join(parts), message(FRAME, body) + message(PING))

    def test_other_responses_types_and_lengths_are_refused(self) -> None:
        responses = [b"HTTP/1.1 4", b"\0", b"HTTP/1.1 101\r\nupgrade: websocket\r\n\r\n", b"HTTP/1.1 101" * 2000]
        prefixes = [(1, 0), (PING, 1), (PONG, 0), (CREDIT, 5), (END, 16_385), (FRAME, 2**31)]
        for data in responses + [ACCEPTANCE + struct.pack(">BI", *prefix) for prefix in prefixes]:
            self.assertRaises(WireError, list, Wire(()).read(data))

    def test_any_split_gives_the_same_messages_and_damage_never_crashes_the_parser(self) -> None:
        draws = random.Random(151)
        for _ in range(300):
            kinds = [(FRAME, draws.randbytes(draws.randrange(200))), (PING, b""), (PONG, b"\1"), (END, b"a: b\r\n")]
            messages = draws.choices(kinds, k=8)
            data = bytearray(ACCEPTANCE + b"".join(message(*each) for each in messages))
            self.assertEqual(read_in_pieces(bytes(data), draws), messages)
            data[draws.randrange(len(data))] = draws.randrange(256)
            with contextlib.suppress(WireError):
                read_in_pieces(bytes(data), draws)


class UpgradeTest(unittest.TestCase):
    def setUp(self) -> None:
        self.node = UpgradingNode(self)
        self.addCleanup(eventually, lambda: not client_threads())

    def connect(self, endpoint: str = "", **options: Any) -> norikv.Client:
        db = norikv.Client(endpoint or self.node.address, **{"timeout": 60, "connect_timeout": 600, **options})
        self.addCleanup(db.close)
        return db

    def upgraded(self, endpoint: str = "") -> norikv.Client:
        db, keys = self.connect(endpoint), self.node.upgraded_keys
        keys.clear()
        eventually(lambda: db.get("busy") or keys)
        return db

    def assert_stays_on_grpc(self, **options: Any) -> None:
        self.connect(**options).put("a", "1")
        self.assertEqual(self.node.offers, 0)

    def test_the_option_turns_it_off(self) -> None:
        async def with_asyncio() -> None:
            async with norikv.connect(self.node.address, connect_timeout=60, pipeline_upgrade=False) as db:
                await db.put("a", "1")

        asyncio.run(with_asyncio())
        self.assert_stays_on_grpc(pipeline_upgrade=False)

    def test_it_does_not_bypass_a_proxy_that_grpc_uses(self) -> None:
        with mock.patch.dict(os.environ, GRPC_ADDRESS_HTTP_PROXY=self.node.address):
            self.assert_stays_on_grpc()

    def test_it_ignores_the_proxy_variables_that_the_channels_ignore(self) -> None:
        proxy = UpgradingNode(self)
        with mock.patch.dict(os.environ, dict.fromkeys(("grpc_proxy", "https_proxy"), f"http://{proxy.address}")):
            self.upgraded()
        self.assertEqual(proxy.connections, [])

    def test_it_does_not_use_a_replaced_socket_class(self) -> None:
        with mock.patch("socket.socket", type("socket", (socket.socket,), {"__module__": "socks"})):
            self.assert_stays_on_grpc()

    def test_it_tries_each_address_of_a_host_name(self) -> None:
        other = UpgradingNode(self)
        found = [(socket.AF_INET, 0, 0, "", node.server_address) for node in (other, self.node)]
        resolve = socket.getaddrinfo

        def for_upgrades(*arguments: Any, **options: Any) -> Any:
            return found if threading.current_thread() in client_threads() else resolve(*arguments, **options)

        with mock.patch("socket.getaddrinfo", for_upgrades):
            self.upgraded()
        self.assertEqual((len(other.requests), other.upgraded_keys), (1, []))

    def test_closing_ends_an_upgrade_that_has_no_response(self) -> None:
        self.node.responds = False
        db = self.connect()
        eventually(lambda: self.node.requests)
        db.put("a", "1")
        db.close()
        eventually(lambda: not client_threads())

    def test_closing_ends_a_write_that_waits_for_credit(self) -> None:
        db = self.upgraded()
        self.node.grants_credit = False
        with ThreadPoolExecutor(1) as caller:
            put = caller.submit(db.put, "large", bytes(500_000))
            eventually(lambda: self.node.largest_frame > 500_000)
            db.close()
            self.assertIsInstance(put.exception(), norikv.OutcomeUnknownError)

    def test_an_idle_connection_that_goes_silent_is_replaced(self) -> None:
        with mock.patch.multiple("norikv._upgrade", KEEPALIVE_TIME=0.05, KEEPALIVE_TIMEOUT=0.5):
            self.upgraded()
            self.node.responds = False
            offers = self.node.offers
            eventually(lambda: self.node.offers > offers)

    def test_a_stream_that_is_replaced_before_it_could_move_does_not_count_as_a_refusal(self) -> None:
        self.node.is_accepting.clear()
        db = self.connect()
        threading.Thread(target=self.assertRaises, args=(norikv.NoriError, db.put, "silent", "1")).start()
        eventually(self.node.keys)
        self.node.is_accepting.set()
        eventually(lambda: self.node.offers > 1)
        eventually(lambda: len(self.node.requests) > 1)

    def test_an_interrupt_within_a_frame_leaves_the_connection_intact(self) -> None:
        def interrupt() -> None:
            eventually(lambda: self.node.largest_frame > 500_000)
            eventually(lambda: handled.is_set() or signal.pthread_kill(main, signal.SIGINT))

        def handle_once(*_: Any) -> None:
            if signal.signal(signal.SIGINT, lambda *_: None) is handle_once:
                handled.set()
                raise KeyboardInterrupt

        db, main, handled = self.upgraded(), threading.get_ident(), threading.Event()
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, handle_once))
        self.node.grants_credit = False
        with ThreadPoolExecutor(1) as other, self.assertRaises(KeyboardInterrupt):
            other.submit(interrupt)
            db.put("large", bytes(500_000))
        self.node.grants_credit = True
        db.put("next", "1")
        self.assertEqual((self.node.upgraded_keys[-2:], len(self.node.requests)), ([b"large", b"next"], 1))

    @unittest.skipUnless(hasattr(os, "fork"), "needs fork")
    def test_a_child_leaves_the_connection_of_its_parent_alone(self) -> None:
        program = os.path.join(os.path.dirname(__file__), "deployments.py")
        command = [sys.executable, program, "fork_upgraded", self.node.address]
        done = subprocess.run(command, capture_output=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        self.assertEqual(self.node.upgraded_keys.count(b"after the fork in C"), 1)
        self.assertEqual(self.node.keys().count(b"child"), 1)


if __name__ == "__main__":
    unittest.main()
