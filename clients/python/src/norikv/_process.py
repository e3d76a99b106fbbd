"""Keeps gRPC usable across ``fork`` and gevent's monkey patching.

gRPC's threads and its epoll descriptor do not survive a fork: a child can hang, crash, or steal its parent's events.
But gRPC shuts down with its last channel, and starts again with the next. So before a fork, all clients disconnect,
and the fork waits for that shutdown. Afterwards each client reconnects when it has a call, in parent and child alike.
"""

import _thread
import contextlib
import glob
import os
import sys
import threading
import weakref
from collections.abc import Callable
from typing import Protocol

from ._clock import monotonic, sleep
from ._errors import error
from ._transport import Ending

_GRPC_THREADS = ("grpc_global_tim", "event_engine", "default-executo", "resolver-execut", "timer_manager", "lifeguard")
_WAIT_MAX = 3.0
_SHUTDOWN_TIME = 1.2
"""After resolving a host name, gRPC keeps running for up to a second."""
_GEVENT_POOL_SPARE = 11
"""gevent's default size, and one thread for gRPC's callbacks."""
_FORK_ADVICE = (
    "Close the program's other gRPC channels before it forks, use the spawn start method, or set "
    "GRPC_ENABLE_FORK_SUPPORT=1"
)


class Signal:
    """An auto-reset event for one waiter. Unlike ``threading.Event``, it may be set from a finalizer."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()

    def set(self) -> None:
        if self._lock.locked():
            try:  # noqa: SIM105 (every frame passes here)
                self._lock.release()
            except RuntimeError:
                pass

    def wait(self, seconds: float | None = None) -> bool:
        return self._lock.acquire(timeout=-1 if seconds is None else seconds)


def wait_until(condition: Callable[[], bool]) -> bool:
    """Polls for a few seconds at most. Unlike a lock, this works between native threads and greenlets."""
    deadline, pause = monotonic() + _WAIT_MAX, 0.0005
    while not condition():
        if monotonic() > deadline:
            return False
        sleep(pause)
        pause = min(2 * pause, 0.01)
    return True


def is_gevent_patched() -> bool:
    return bool((monkey := sys.modules.get("gevent.monkey")) and monkey.is_module_patched("threading"))


class Suspendable(Protocol):
    @property
    def connection_count(self) -> int: ...

    def suspend(self) -> None: ...

    def resume(self) -> None: ...


class Process:
    """The engines of one process. A forked child gets a new instance, and never touches its parent's locks."""

    def __init__(self, parent: Process | None = None) -> None:
        self.pid = os.getpid()
        self.lock = threading.RLock()
        """Guards this object and the start of engines. Nothing blocks under it."""
        self.suspensions = 0
        """While positive, no engine starts."""
        self._start_thread: object = None
        """Identifies the implementation of threads for which gRPC was prepared: native or patched."""
        self._engines: weakref.WeakSet[Suspendable] = weakref.WeakSet()
        self._runs: list[Callable[[], bool]] = []
        """For each start of an engine: whether its threads have ended."""
        self._has_used_grpc = False
        """An engine has started since gRPC last shut down."""
        self._is_grpc_shared = False
        """gRPC did not shut down before the last fork, so other code uses it."""
        self._is_green = False
        self._is_grpc_inherited: bool = parent is not None and (parent._has_used_grpc or parent._is_grpc_inherited)
        self._parent = parent
        """Keeps inherited gRPC objects from being finalized."""

    def started(self, is_finished: Callable[[], bool]) -> None:
        """Registers threads that are about to start. The caller holds ``lock``."""
        self._runs = [*(run for run in self._runs if not run()), is_finished]
        self._has_used_grpc = True
        self.fit_thread_pool()

    def fit_thread_pool(self) -> None:
        """Each channel occupies one of gevent's native threads, which also resolve host names."""
        if self._is_green:
            pool = sys.modules["gevent"].get_hub().threadpool
            pool.maxsize = max(pool.maxsize, _GEVENT_POOL_SPARE + sum(each.connection_count for each in self._engines))

    def add(self, engine: Suspendable) -> None:
        with self.lock:
            self._engines.add(engine)

    def explain(self, ending: Ending) -> Ending:
        """Adds the likely cause to a failure in a child that has inherited a running gRPC."""
        if self._is_grpc_inherited and ending.refusal is None:
            return ending._replace(reason=f"{ending.reason}. gRPC was in use when this process forked. {_FORK_ADVICE}")
        return ending

    def is_prepared(self) -> bool:
        return self._start_thread is _thread.start_new_thread

    def prepare(self) -> None:
        """Makes gRPC usable with the current implementation of threads, or raises if that is impossible."""
        if (eventlet := sys.modules.get("eventlet.patcher")) and eventlet.is_monkey_patched("thread"):
            message = "eventlet has patched this process, and grpcio would block it. Use gevent or native threads"
            raise error("UNAVAILABLE", message)
        if is_gevent_patched():
            from grpc.experimental.gevent import init_gevent

            try:
                self._suspend()
                init_gevent()
                self._is_green, self._start_thread = True, _thread.start_new_thread
            finally:
                self.resume()
        self._start_thread = _thread.start_new_thread

    def _suspend(self) -> None:
        with self.lock:
            self.suspensions += 1
            runs = self._runs
            for engine in list(self._engines):
                engine.suspend()
        wait_until(lambda: all(run() for run in runs))

    def resume(self) -> None:
        with self.lock:
            self.suspensions -= 1
            engines = list(self._engines)
        for engine in engines:
            engine.resume()

    def before_fork(self) -> None:
        self._suspend()
        if not self._has_used_grpc:
            return
        if not os.path.isdir("/proc/self/task"):
            sleep(_SHUTDOWN_TIME)
        elif not self._is_grpc_shared:
            wait_until(lambda: not _is_grpc_running())
        self._has_used_grpc = self._is_grpc_shared = _is_grpc_running()


def _is_grpc_running() -> bool:
    """Looks for gRPC's threads, because it has no API for this. Only Linux's /proc shows the native ones."""
    # Under gevent, a greenlet of this group waits for callbacks in a pool thread. After the last channel has closed,
    # that thread holds a mutex until it gets the GIL. A child that inherited the mutex could not open a channel.
    if getattr(sys.modules.get("grpc._cython.cygrpc"), "g_gevent_pool", None):
        return True
    for path in glob.glob("/proc/self/task/*/comm"):
        with contextlib.suppress(OSError), open(path, "rb") as name:
            if name.read().decode(errors="replace").startswith(_GRPC_THREADS):
                return True
    return False


_processes = {os.getpid(): Process()}


def this_process() -> Process:
    """Goes by the process ID, because a server that forks in C may not run Python's fork hooks."""
    pid = os.getpid()
    return _processes.get(pid) or _processes.setdefault(pid, Process([*_processes.values()][-1]))


def _after_fork_in_child() -> None:
    # An ancestor that has exited may have had this process ID.
    parent = [*_processes.values()][-1]
    _processes.clear()
    _processes[os.getpid()] = Process(parent)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=lambda: this_process().before_fork(),
        after_in_parent=lambda: this_process().resume(),
        after_in_child=_after_fork_in_child,
    )
