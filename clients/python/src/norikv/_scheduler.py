"""Runs the watches, locks and snapshots of one client in one thread."""

import math
from collections import deque
from collections.abc import Callable, Generator

from ._clock import monotonic, wall_time
from ._errors import NoriError, closed_error, error

Steps = Generator[float]
"""Yields the time by which it must be resumed. It may be resumed earlier, so each wait is a loop on a condition."""

_SWEEP_INTERVAL_MIN = 0.02


class Notifier:
    """Something that threads and asyncio tasks can wait for."""

    def __init__(self) -> None:
        self.listeners: set[Callable[[], None]] = set()
        """Called from any thread when there is news."""

    def notify(self) -> None:
        for listener in self.listeners.copy():
            listener()


class Task(Notifier):
    """Work that continues while no caller waits. Its steps run in the scheduler's thread, and never block."""

    is_urgent = False
    """Runs before other tasks that are waiting for their turn."""

    def __init__(self, scheduler: Scheduler) -> None:
        super().__init__()
        self.scheduler = scheduler
        self.is_ended = False
        self.failure: NoriError | None = None

    def run(self) -> Steps:
        raise NotImplementedError

    def wake(self) -> None:
        self.scheduler.wake(self)

    def end(self, failure: NoriError | None = None) -> None:
        """Stops the task. Only the first call counts."""
        if not self.is_ended:
            self.failure, self.is_ended = failure, True
            self.wake()
            self.notify()

    def shut_down(self) -> None:
        """Tells the task that its client is closing. A task that does not end here gets a moment to finish."""
        self.end(closed_error())

    def sleep(self, seconds: float) -> Steps:
        until = self.scheduler.clock() + seconds
        while self.scheduler.clock() < until:
            yield until


class Scheduler:
    """Resumes each task when it is woken or due. It does no I/O: a thread calls ``step``.

    Other threads only add to its collections and set flags. They take no lock, so a ``KeyboardInterrupt`` or a
    finalizer cannot block the scheduler. Tasks outlive the thread, which is replaced around a fork.
    """

    def __init__(self, clock: Callable[[], float] = monotonic) -> None:
        self.clock = clock
        self.tasks: dict[Task, Steps] = {}
        self.wake_thread: Callable[[], None] = lambda: None
        self._due: dict[Task, float] = {}
        self._woken: deque[Task] = deque()
        self._next_sweep = math.inf
        self._swept_at = -math.inf
        self._is_closed = False

    def wall_clock(self) -> float:
        return wall_time()

    def add(self, task: Task) -> None:
        """Starts a task, unless it has been started."""
        if not task.is_ended and task not in self._due:
            self.tasks.setdefault(task, task.run())
            self.wake(task)
        if self._is_closed:
            task.end(closed_error())

    def wake(self, task: Task) -> None:
        (self._woken.appendleft if task.is_urgent else self._woken.append)(task)
        self.wake_thread()

    def close(self) -> None:
        self._is_closed = True
        for task in self.tasks.copy():
            task.end(closed_error())

    def step(self) -> float | None:
        """Resumes one task at most. Returns the seconds until the next step, if one is needed without a ``wake``."""
        now = self.clock()
        if now >= self._sweep_at():
            for task in [task for task, due in self._due.items() if due <= now]:
                del self._due[task]
                self.wake(task)
            self._next_sweep, self._swept_at = min(self._due.values(), default=math.inf), now
        if self._woken:
            self._resume(self._woken.popleft())
            return 0
        return None if self._next_sweep == math.inf else self._sweep_at() - now

    def _sweep_at(self) -> float:
        return max(self._next_sweep, self._swept_at + _SWEEP_INTERVAL_MIN)

    def _resume(self, task: Task) -> None:
        steps = self.tasks.get(task)
        if steps is None:
            return
        try:
            if not task.is_ended:
                due = self._due[task] = next(steps)
                self._next_sweep = min(self._next_sweep, due)
                return
        except StopIteration:
            task.end()
        except NoriError as failure:
            task.end(failure.with_traceback(None))
        except Exception as failure:
            task.end(error("INTERNAL", f"The client failed unexpectedly: {failure!r}"))
        steps.close()
        del self.tasks[task]
        self._due.pop(task, None)
