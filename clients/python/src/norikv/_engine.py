"""The threads that drive a client's dispatcher and scheduler in one process."""

import contextlib
import sys
import threading
from collections.abc import Iterable
from contextvars import Context
from typing import NamedTuple

from ._admission import BYTES_MAX, OPERATIONS_MAX, Admission
from ._connection import Connection
from ._dispatcher import Dispatcher
from ._feed import Feed
from ._nodes import Nodes
from ._operations import Call
from ._polls import Polls
from ._process import Process, Signal, is_gevent_patched, wait_until
from ._scheduler import Scheduler, Steps, Task
from ._transport import Transport
from ._watch_streams import WatchStreams

_CLOSE_GRACE = 1.0


class Settings(NamedTuple):
    """The checked options of a client."""

    transport: Transport
    timeout: float
    connect_timeout: float
    pending_operations_max: int
    pending_bytes_max: int


class Engine:
    """Runs a dispatcher and a scheduler on demand. Its threads refer to no client, so a dropped one is collected.

    The process suspends all engines before a fork and after gevent has patched it. Pending operations stay with the
    dispatcher, watches and locks with the scheduler, and all continue on new connections.
    """

    def __init__(self, settings: Settings, cluster_id: str | None, process: Process) -> None:
        self.process = process
        admission = Admission(settings.pending_operations_max, settings.pending_bytes_max)
        self.dispatcher = Dispatcher(Nodes(settings.transport.addresses, cluster_id), admission)
        self.scheduler = Scheduler()
        self.watch_streams = WatchStreams(settings.transport, self.dispatcher, self.scheduler, process)
        self.starting_watches: set[Feed] = set()
        """The asyncio watches for whose first response writes wait."""
        self.polls = Polls()
        self._transport = settings.transport
        self._timer: Timer | None = None
        self.has_started = False
        process.add(self)

    @property
    def connection_count(self) -> int:
        nodes = self.dispatcher.nodes
        extra = len(nodes.replaced) + sum(node.candidate is not None for node in nodes.all)
        return len(self._transport.addresses) + extra + len(self.watch_streams.links)

    def start(self, task: Task) -> None:
        self.scheduler.add(task)
        if self._timer is None:
            self.resume()

    def submit(self, calls: Iterable[Call]) -> None:
        self.dispatcher.submit(calls)
        if self._timer is None:
            self.resume()

    def resume(self) -> None:
        """Starts the threads if a call or task needs them."""
        timer = None
        try:
            with self.process.lock:
                is_needed = (self.dispatcher.calls or self.scheduler.tasks) and not self.dispatcher.is_closed
                if self._timer is not None or self.process.suspensions or not is_needed:
                    return
                runner = TaskRunner(self.scheduler, self.watch_streams)
                self._timer = timer = Timer(self._transport, self.dispatcher, self.process, runner)
                self.dispatcher.wake_timer = timer.signal.set
                self.has_started = True
                self.process.started(timer.is_finished)
            if is_gevent_patched():
                # Starting a thread yields. Inside a fork, gevent could then reap the child before it watches it,
                # and the program would wait for that child forever.
                sys.modules["gevent"].spawn(timer.run)
            else:
                timer.start()
        except BaseException:
            # Interrupted, or out of threads. The next call starts again.
            if timer is not None:
                self.suspend()
            raise

    def suspend(self) -> None:
        """Tells the threads to close their connections and end. Takes no lock, so a finalizer may call it."""
        timer, self._timer = self._timer, None
        if timer is not None:
            timer.stop()

    def close(self) -> Timer | None:
        """Fails the pending calls and tasks, and stops the threads. Pass the result to :func:`join`."""
        tasks, timer = list(self.scheduler.tasks.copy()), self._timer
        for task in tasks:
            task.shut_down()
        if timer is None or all(task.is_ended for task in tasks):
            return self.stop()
        self.scheduler.add(_Closing(self, tasks))
        return timer

    def stop(self) -> Timer | None:
        """Closes the engine without waiting for any task."""
        self.scheduler.close()
        self.dispatcher.close()
        with self.process.lock:
            timer = self._timer
            self.suspend()
        return timer


class _Closing(Task):
    """Stops an engine when its last tasks have ended, or have had their time."""

    def __init__(self, engine: Engine, tasks: list[Task]) -> None:
        super().__init__(engine.scheduler)
        self._engine = engine
        self._tasks = tasks

    def run(self) -> Steps:
        deadline = self.scheduler.clock() + _CLOSE_GRACE
        for task in self._tasks:
            task.listeners.add(self.wake)
            while not task.is_ended and self.scheduler.clock() < deadline:
                yield deadline
        self._engine.stop()


class Sessions(NamedTuple):
    """The engines of one client. Locks have their own connections, threads, client ID and limits, so that the
    application's calls and watches cannot delay a renewal. Each engine connects on first use.
    """

    calls: Engine
    locks: Engine

    @classmethod
    def create(cls, settings: Settings, cluster_id: str | None, process: Process) -> Sessions:
        for_locks = settings._replace(pending_operations_max=OPERATIONS_MAX, pending_bytes_max=BYTES_MAX)
        calls, locks = Engine(settings, cluster_id, process), Engine(for_locks, cluster_id, process)
        calls.dispatcher.sessions = locks.dispatcher.sessions = [calls.dispatcher, locks.dispatcher]
        return cls(calls, locks)


def join(timers: list[Timer]) -> None:
    """Waits until the threads have ended, unless a token callback holds one up."""
    wait_until(lambda: all(timer.is_finished() for timer in timers))


class TaskRunner(threading.Thread):
    """Steps the scheduler, and closes the connections of the watches when it ends."""

    def __init__(self, scheduler: Scheduler, streams: WatchStreams) -> None:
        super().__init__(name="norikv tasks", daemon=True)
        self.is_running = False
        self._scheduler = scheduler
        self.streams = streams
        self._signal = Signal()
        self._is_closed = False

    def close(self) -> None:
        self._is_closed = True
        self._signal.set()

    def run(self) -> None:
        self.is_running = True
        try:
            if not self._is_closed:
                self._scheduler.wake_thread = self._signal.set
                while not self._is_closed:
                    self._signal.wait(self._scheduler.step())
                self.streams.close()
        finally:
            self.is_running = False


class Timer(threading.Thread):
    """Ticks the dispatcher, and owns the other threads."""

    def __init__(self, transport: Transport, dispatcher: Dispatcher, process: Process, runner: TaskRunner) -> None:
        # Token callbacks must not inherit the context of the call that starts the threads.
        super().__init__(name="norikv timer", daemon=True, context=Context())
        self.signal = Signal()
        self._dispatcher = dispatcher
        self._watch_streams = runner.streams
        self._transport = transport
        self._process = process
        self._runner = runner
        self._connections = [Connection(node, transport, dispatcher, process) for node in dispatcher.nodes.all]
        self._is_stopping = False
        self._is_running = False

    def stop(self) -> None:
        self._is_stopping = True
        self.signal.set()

    def is_finished(self) -> bool:
        return self._is_stopping and not self._is_running

    def run(self) -> None:
        self._is_running = True
        dispatcher = self._dispatcher
        try:
            unstarted: list[threading.Thread] = [*self._connections, self._runner]
            while not self._is_stopping:
                # If the process is out of threads, calls must still end at their deadlines.
                with contextlib.suppress(RuntimeError):
                    while unstarted:
                        unstarted[0].start()
                        del unstarted[0]
                probes, wait = dispatcher.tick()
                for stream in probes:
                    stream.probe()
                for stream in dispatcher.to_measure():
                    stream.measure()
                if candidates := self._candidates():
                    unstarted += candidates
                    wait = 0
                self._watch_streams.wake_frozen()
                if dispatcher.nodes.is_refused and dispatcher.calls:
                    for connection in self._connections:
                        connection.hurry.set()
                self.signal.wait(wait)
        finally:
            threads: list[Connection | TaskRunner] = [*self._connections, self._runner]
            for thread in threads:
                thread.close()
            wait_until(lambda: not any(thread.is_running for thread in threads))
            self._is_running = False

    def _candidates(self) -> list[Connection]:
        """Returns a connection for each new candidate, and closes those of the abandoned ones."""
        nodes, added = self._dispatcher.nodes.all, []
        for node in nodes:
            if (candidate := node.candidate) is not None and not candidate.is_started:
                candidate.is_started = True
                added.append(Connection(node, self._transport, self._dispatcher, self._process, candidate))
        if added:
            wanted = [node.candidate for node in nodes]
            for connection in self._connections:
                if (candidate := connection.candidate) and candidate not in wanted and not candidate.has_taken_over:
                    connection.close()
            self._connections = [each for each in self._connections if not each.is_finished] + added
            self._process.fit_thread_pool()
        return added
