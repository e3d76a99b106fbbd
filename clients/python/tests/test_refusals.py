"""Every public call refuses an unknown option, and a condition or prefix without a value, before it sends anything."""

import asyncio
import dataclasses
import inspect
import math
import unittest
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from typing import Any

from fake_node import FakeNode

import norikv
from norikv._changes import watch_request
from norikv._snapshots import SnapshotView, _Lifetime

# The required arguments of each call, by its name.
CALLS: dict[str, dict[str, Any]] = {
    **{name: {} for name in ("scan", "page", "count", "snapshot", "txn", "watch", "close", "outside", "Tls")},
    **{name: {"key": "a"} for name in ("get", "get_json", "delete", "increment", "lock", "try_lock")},
    **{name: {"key": "a"} for name in ("Delete", "Increment")},
    **{name: {"key": "a", "value": "1"} for name in ("put", "put_json", "Put", "PutJson")},
    **{name: {"key": "a", "function": str} for name in ("update", "update_json")},
    **{name: {"key": "a", "ttl": 1} for name in ("touch", "Touch")},
    **{name: {"endpoints": "unused"} for name in ("Client", "AsyncClient", "connect")},
    "get_many": {"keys": ["a"]},
    "delete_prefix": {"prefix": "a"},
    "delete_range": {"prefix": "a"},
    "batch": {"operations": [norikv.Put("a", "1")]},
    "transact": {"function": lambda tx: tx.put("a", "1")},
    "check": {"check": norikv.Check("a", absent=True)},
    "Check": {"key": "a", "present": True},
    "poll": {"timeout": 1},
    "release": {},
}
# What a failed lookup or an unset variable yields for each condition and selection.
ABSENT: dict[str, list[Any]] = {
    **{name: [None, ""] for name in ("if_version", "version", "if_absent", "absent", "present", "atomic", "check")},
    **{name: [None, "", b""] for name in ("key", "prefix", "start", "start_after", "end")},
    **{name: [None] for name in ("min", "max")},
    "keys": [None, [None], [""]],
    "prefixes": [None, [], [None], ["a", ""]],
    "checks": [None, [None]],
}
OTHER_PARAMETERS = {
    *("self", "value", "default", "function", "operations", "reads", "writes", "by", "all", "cursor"),
    *(
        "ttl",
        "expires_at",
        "keep_ttl",
        "timeout",
        "consistency",
        "max_staleness",
        "max_attempts",
        "progress_interval",
        "limit",
    ),
    *("reverse", "keys_only", "snapshot", "with_expiry", "with_versions", "initial", "partial"),
    *("endpoints", "connect_timeout", "tls", "token", "cluster_id", "lazy", "pipeline_upgrade"),
    *("pending_operations_max", "pending_bytes_max", "ca", "ca_file", "server_name"),
}


def is_result(public: Any) -> bool:
    """Whether an export only carries what a call has returned or raised."""
    kinds = (BaseException, norikv.UpdateAction, norikv.Version, norikv.Versions)
    return not (inspect.isclass(public) or inspect.isfunction(public)) or (
        inspect.isclass(public) and (issubclass(public, kinds) or dataclasses.is_dataclass(public))
    )


def methods(target: Any) -> Iterator[tuple[str, Callable[..., Any]]]:
    for name, _ in inspect.getmembers(type(target), inspect.isfunction):
        if not name.startswith("_"):
            yield name, getattr(target, name)


def view_of(db: Any) -> SnapshotView:
    """The fake node opens no snapshots."""
    return SnapshotView(db, _Lifetime(db._ready_engine(), db._scope(None), b"", view=b"view"))


async def finish(call: Callable[..., Any], arguments: dict[str, Any]) -> None:
    result = call(**arguments)
    if inspect.isawaitable(result):
        await result


class RefusalsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode(self)
        self.checked: set[type] = set()

    async def check_call(self, name: str, call: Callable[..., Any]) -> None:
        required, parameters = CALLS[name], inspect.signature(call).parameters
        if "endpoints" in required:
            required = {"endpoints": self.node.address}
        with self.subTest(call=call):
            self.assertEqual(parameters.keys() - ABSENT.keys() - OTHER_PARAMETERS, set(), "Add it to a table")
            for value in (True, None):
                with self.assertRaisesRegex(TypeError, "unexpected keyword argument 'unique'"):
                    await finish(call, {**required, "unique": value})
        for parameter in parameters:
            with self.subTest(call=call, misspelt=parameter), self.assertRaisesRegex(TypeError, f"'{parameter}'[?]"):
                await finish(call, {**required, f"{parameter}_": None})
            if parameter in ("start", "start_after", "end") and name != "delete_range":
                continue
            for value in ABSENT.get(parameter, []) + ([[]] if (name, parameter) == ("watch", "keys") else []):
                refused = (norikv.InvalidArgumentError, TypeError)
                with self.subTest(call=call, **{parameter: value}), self.assertRaises(refused):
                    await finish(call, {**required, parameter: value})

    async def check_methods(self, target: Any) -> None:
        self.checked.update(type(target).__mro__)
        for name, method in methods(target):
            await self.check_call(name, method)

    def check_blocking(self, target: Any) -> None:
        self.assertRaises(StopIteration, self.check_methods(target).send, None)

    async def check_asyncio(self) -> None:
        async with norikv.connect(self.node.address, timeout=60, connect_timeout=60) as db:
            snapshot = norikv.AsyncSnapshot(db, view_of(db))
            for target in (db, snapshot, db.watch("a", initial=True), object.__new__(norikv.AsyncLock)):
                await self.check_methods(target)
            # Each refused read has to be awaited inside the function.
            await db.transact(self.check_methods)
            for name in norikv.__all__:
                if name in CALLS:
                    await self.check_call(name, getattr(norikv, name))
            self.assertEqual((self.node.frames, self.node.watches.qsize()), ([], 0))

    def test_an_entry_is_no_json_value(self) -> None:
        version = norikv.Version(1, 2)
        with norikv.Client(self.node.address, timeout=2, connect_timeout=60) as db:
            for entry in (norikv.Entry(b"k", b"1", version), norikv.CounterEntry(1, version, None)):
                with self.assertRaisesRegex(norikv.InvalidArgumentError, "has the type .*Entry"):
                    db.put_json("k", entry)

    def test_an_option_may_be_unset_beside_one_that_restricts_the_call(self) -> None:
        version = norikv.Version(1, 2)
        self.assertTrue(norikv.Put("a", "", if_version=None, if_absent=True).if_absent)
        self.assertEqual(norikv.Put("a", "", if_version=version, if_absent=None).if_version, version)
        self.assertRaises(norikv.InvalidArgumentError, norikv.Put, "a", "", if_version=None, if_absent=False)
        self.assertEqual(watch_request(None, keys=[], prefix="a").prefixes, [b"a"])
        unbounded = norikv.Increment("a", min=-math.inf, max=math.inf)
        self.assertEqual((unbounded.min, unbounded.max), (None, None))

    def test_an_expiry_is_unix_seconds_or_a_datetime_with_a_zone(self) -> None:
        for given, ms in ((1_800_000_000.123, 1_800_000_000_123), (datetime.fromtimestamp(2, UTC), 2000), (-5, 1)):
            self.assertEqual(norikv.Put("a", "", expires_at=given).expires_at_ms, ms)
        last = norikv.Put("a", "", expires_at=datetime.max.replace(tzinfo=UTC))
        self.assertEqual(last.expires_at_ms, 253_402_300_799_999)
        self.assertRaises(TypeError, norikv.Put, "a", "", expires_at=datetime.now())
        for options in ({"expires_at": 1.8e12}, {"expires_at": math.nan}, {"expires_at": 1, "ttl": 1}):
            self.assertRaises(norikv.InvalidArgumentError, norikv.Put, "a", "", **options)

    def test_an_oversized_transaction_is_refused_before_it_is_encoded(self) -> None:
        value = bytes(2**20)
        with norikv.Client(self.node.address, timeout=60, connect_timeout=60) as db:
            for call in (
                lambda: db.txn(writes=[norikv.Put(str(at), value) for at in range(1000)]),
                lambda: db.transact(lambda tx: [tx.put(str(at), value) for at in range(1000)]),
            ):
                self.assertRaisesRegex(norikv.InvalidArgumentError, "has at least", call)

    def test_no_call_sends_anything(self) -> None:
        with norikv.Client(self.node.address, timeout=60, connect_timeout=60) as db:
            snapshot = norikv.Snapshot(db, view_of(db))
            for target in (db, snapshot, db.watch("a", initial=True), object.__new__(norikv.Lock)):
                self.check_blocking(target)
            db.transact(self.check_blocking)
            asyncio.run(self.check_asyncio())
        exports = {name: getattr(norikv, name) for name in norikv.__all__ if name not in CALLS}
        unchecked = [name for name, each in exports.items() if not is_result(each) and each not in self.checked]
        self.assertEqual(unchecked, [])


if __name__ == "__main__":
    unittest.main()
