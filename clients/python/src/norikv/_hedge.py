"""Repeats a call of the handshake while no response arrives.

A gRPC proxy chooses a node for each call, and may keep choosing a frozen one. If a new connection started over after
one such call, its chances would be too low for a lock to survive the backoff between connections.
"""

import threading
from collections.abc import Callable
from typing import Any

from ._process import Signal

_DELAY = 0.25
_CALLS_MAX = 4


def hedged(start: Callable[[], Any]) -> Any:
    """Returns the first call that has response headers or has ended, and cancels the others."""
    calls: list[Any] = []
    responded: list[Any] = []
    waiters: list[threading.Thread] = []
    has_response = Signal()

    def await_headers(call: Any) -> None:
        try:
            call.initial_metadata()
        finally:
            responded.append(call)
            has_response.set()

    try:
        while not responded:
            calls.append(start())
            # gRPC can wait for only one call at a time.
            waiter = threading.Thread(target=await_headers, args=(calls[-1],), name="norikv handshake", daemon=True)
            waiter.start()
            waiters.append(waiter)
            has_response.wait(_DELAY if len(calls) < _CALLS_MAX else None)
        return calls.pop(calls.index(responded[0]))
    finally:
        for call in calls:
            call.cancel()
        for waiter in waiters:
            waiter.join()
