"""The result of ``tx.increment``. The conformance tests use it in transactions on a real node."""

import asyncio
import copy
import dataclasses
import json
import pickle
import unittest
from collections.abc import Callable
from typing import Any, NamedTuple

import norikv
from norikv._aio_views import AsyncTransaction
from norikv._operations import Scope
from norikv._reruns import LatestConflict
from norikv._transact import Transact


class Pair(NamedTuple):
    first: Any
    second: Any


@dataclasses.dataclass(frozen=True)
class Receipt:
    number: Any


def run(function: Callable[[Any], Any], kind: Any = norikv.Transaction) -> Any:
    """Runs a function up to its commit, and returns what ``transact`` would."""
    transact = Transact(object(), LatestConflict(), function, None, False, 0, Scope(1, 1, None))
    with transact.running() as current:
        result = function(kind(None, current))
    current.check_failure()
    return transact.result(current, result)


class IncrementResultTest(unittest.TestCase):
    def test_a_use_as_a_value_fails_the_run_even_if_it_is_caught(self) -> None:
        misuses: list[Callable[[Any, Any], Any]] = [
            *(lambda _, number, use=use: use(number) for use in (str, int, float, pickle.dumps, copy.deepcopy)),
            lambda _, number: f"{number:06}",
            lambda _, number: b"%d" % number,
            lambda _, number: 1 + number,
            lambda _, number: number > 100,
            lambda _, number: number == 1,
            lambda _, number: json.dumps(number, default=str),
            lambda tx, number: tx.put("a", number),
            lambda tx, number: tx.put_json("a", {"ids": [number]}),
        ]
        for at, misuse in enumerate(misuses):

            def function(tx: Any, misuse: Any = misuse) -> None:
                self.assertRaises(TypeError, misuse, tx, tx.increment("n"))

            for kind in (norikv.Transaction, AsyncTransaction):
                with self.subTest(at=at, kind=kind):
                    self.assertRaisesRegex(norikv.InvalidArgumentError, "To number records", run, function, kind)

    def test_the_error_of_json_gets_the_advice(self) -> None:
        with self.assertRaisesRegex(norikv.InvalidArgumentError, "To number records"):
            run(lambda tx: json.dumps([tx.increment("n")]))

    def test_it_may_be_returned_and_is_then_none(self) -> None:
        def wrapped(number: Any) -> Any:
            return [number, (1, {"id": number}), Pair(number, 2), Receipt(number)]

        self.assertIsNone(run(lambda tx: tx.increment("a") or tx.increment("b")))
        result = run(lambda tx: wrapped(tx.increment("n")))
        self.assertEqual(repr(result), repr(wrapped(None)))

    def test_it_may_be_awaited_and_gathered(self) -> None:
        async def both(tx: Any) -> Any:
            return await asyncio.gather(tx.increment("a"), tx.increment("b"))

        self.assertEqual(repr(run(lambda tx: asyncio.run(both(tx)), AsyncTransaction)), "[None, None]")
