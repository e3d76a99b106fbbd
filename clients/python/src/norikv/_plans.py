"""Lets both clients share a method that waits several times. Its generator yields each wait to the client."""

import math
from collections.abc import Callable, Generator
from typing import Any, NamedTuple

from ._operations import Call, Scope
from ._rows import Row
from ._scheduler import Notifier


class Until(NamedTuple):
    """A wait for a condition, which is tested again whenever ``notifier`` has news."""

    notifier: Notifier
    condition: Callable[[], bool]
    deadline: float = math.inf


type Plan[Result] = Generator[Call | Until | float, None, Result]
"""The client runs a call to its end, and sleeps for a number of seconds; 0 only lets other asyncio tasks run.

If a wait is cancelled or interrupted, the client closes the generator.
"""


def send(row: Row, scope: Scope) -> Plan[Any]:
    """Returns the result of a row, or raises it."""
    call = Call((row,), scope)
    yield call
    return call.result()
