"""The real time. No other module reads a clock, so that freezegun and time-machine do not affect the client."""

import asyncio
import contextlib
import functools
import sys
import threading
import time
from collections.abc import Callable
from typing import Any


def _real(name: str) -> Callable[[], float]:
    """freezegun may be active already. It also replaces each module attribute that is a clock, but not a wrapper."""
    return functools.partial(getattr(sys.modules.get("freezegun.api"), f"real_{name}", getattr(time, name)))


monotonic = _real("monotonic")
_wall_time = _real("time")


def wall_time() -> float:
    """Unix seconds. time-machine changes the built-in function itself."""
    hatch = getattr(sys.modules.get("time_machine"), "escape_hatch", None)
    return float(hatch.time.time()) if hatch and hatch.is_travelling() else _wall_time()


def sleep(seconds: float) -> None:
    """Looks ``time.sleep`` up at each call, because gevent replaces it."""
    time.sleep(seconds)


def _start_timer(seconds: float, function: Callable[[], object]) -> threading.Timer:
    timer = threading.Timer(seconds, function)
    timer.name, timer.daemon = "norikv timer", True
    timer.start()
    return timer


def cancelled_after(seconds: float, call: Any) -> Any:
    """Returns the gRPC call. gRPC's own timeout would count from the wall clock that the application sees."""
    timer = _start_timer(seconds, call.cancel)
    call.add_done_callback(lambda _: timer.cancel())
    return call


def call_later(
    loop: asyncio.AbstractEventLoop, seconds: float, function: Callable[[], object]
) -> asyncio.TimerHandle | threading.Timer:
    """Like the loop's method, which never fires while freezegun has stopped the loop's clock."""
    if abs(loop.time() - monotonic()) < 1:
        return loop.call_later(seconds, function)

    def fire() -> None:
        # The loop may be closed.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(function)

    return _start_timer(seconds, fire)
