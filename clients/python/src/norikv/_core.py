"""The base of the blocking and the asyncio client."""

import math
import os
import sys
import warnings
from collections.abc import Iterator
from contextlib import AbstractContextManager
from typing import Any

from ._arguments import to_flag, to_limit, to_timeout
from ._clock import monotonic
from ._cluster_id import parse_cluster_id
from ._endpoints import Endpoints
from ._engine import Engine, Sessions, Settings, Timer
from ._errors import error
from ._foreign_errors import add_note, contextmanager
from ._lease import Lease
from ._operations import Call, Scope
from ._own_client import leaving
from ._process import this_process
from ._reruns import LatestConflict
from ._scheduler import Task
from ._tls import Tls
from ._tokens import AsyncToken
from ._tracing import current_traceparent
from ._transport import Transport
from ._types import Bytes, Seconds


class Core:
    """The options and the life cycle of a client. The two clients differ only in how a caller waits for its call.

    A client has its own sessions in each process that uses it. A forked or unpickled client keeps the options and the
    cluster ID, and gets a new client ID, new locks and no pending operations.
    """

    _is_closed = True
    """Also true if the constructor has failed."""

    def __init__(
        self,
        endpoints: Endpoints,
        timeout: Seconds,
        connect_timeout: Seconds,
        tls: bool | Tls | None,
        token: AsyncToken | None,
        cluster_id: str | None,
        pending_operations_max: int,
        pending_bytes_max: int,
        pipeline_upgrade: bool,
    ) -> None:
        connect_seconds = to_timeout("connect_timeout", connect_timeout)
        upgrade_timeout = connect_seconds if to_flag("pipeline_upgrade", pipeline_upgrade) else 0
        settings = Settings(
            Transport(endpoints, tls, token, os.environ, upgrade_timeout),
            to_timeout("timeout", timeout),
            connect_seconds,
            to_limit("pending_operations_max", pending_operations_max),
            to_limit("pending_bytes_max", pending_bytes_max),
        )
        self.__setstate__((settings, parse_cluster_id(cluster_id), False))

    @property
    def cluster_id(self) -> str | None:
        """The ID of the client's cluster, or ``None`` while it is unknown."""
        return self._sessions.calls.dispatcher.nodes.cluster_id

    def outside(self) -> AbstractContextManager[None]:
        """Lets the function of ``transact`` or an update call its own client: ``with db.outside(): db.put(…)``.

        Such a call is independent. No commit checks or undoes it, and it is made again whenever the function reruns.
        """
        return leaving(self)

    def __getstate__(self) -> tuple[Settings, str | None, bool]:
        return self._settings, self.cluster_id, self._is_closed

    def __setstate__(self, state: tuple[Settings, str | None, bool]) -> None:
        self._settings: Settings = state[0]
        self._sessions: Sessions = Sessions.create(self._settings, state[1], this_process())
        self._latest_conflict = LatestConflict()
        self._is_closed = state[2]

    def __del__(self, is_finalizing: Any = sys.is_finalizing) -> None:
        if not self._is_closed and not is_finalizing() and self._sessions.calls.process is this_process():
            for engine in self._sessions:
                engine.suspend()
            if any(engine.has_started for engine in self._sessions):
                addresses = ",".join(self._settings.transport.addresses)
                message = f"Unclosed NoriKV client for {addresses}; share one client, and close it when you are done"
                warnings.warn(message, ResourceWarning, stacklevel=2, source=self)

    def _scope(self, timeout: Seconds | None) -> Scope:
        seconds = self._settings.timeout if timeout is None else to_timeout("timeout", timeout)
        return Scope(seconds, monotonic() + seconds, current_traceparent())

    def _trying(self, timeout: Seconds | None) -> tuple[Scope, float]:
        """Returns the scope of the requests of ``try_lock``, and the deadline of its caller.

        A short timeout ends only the wait. A claim that it cut off could block the lock for a TTL.
        """
        given, usual = self._scope(timeout), self._scope(None)
        return (usual, given.deadline) if given.timeout < usual.timeout else (given, math.inf)

    def _connecting(self) -> Call:
        return Call((), self._scope(self._settings.connect_timeout))

    def _ready_engine(self) -> Engine:
        """Returns the engine for calls and watches in this process."""
        process = this_process()
        if not process.is_prepared() and not self._is_closed:
            process.prepare()
        if self._sessions.calls.process is not process:
            with process.lock:
                if self._sessions.calls.process is not process:
                    self._sessions = Sessions.create(self._settings, self.cluster_id, process)
        if self._is_closed:
            raise error("CLIENT_CLOSED", "The client is closed")
        return self._sessions.calls

    def _start(self, task: Task) -> None:
        """Starts a watch or lock, unless it is running."""
        engine = self._ready_engine()
        (task.engine if isinstance(task, Lease) else engine).start(task)

    @contextmanager
    def _acquiring(self, key: Bytes, ttl: Seconds, value: Bytes, scope: Scope, waits: bool) -> Iterator[Lease]:
        """Starts to acquire a lock. If the caller's wait fails or is interrupted, the lock is not kept."""
        self._ready_engine()
        lease = Lease(self._sessions.locks, key, ttl, value, scope, waits)
        try:
            self._start(lease)
            yield lease
        except BaseException:
            lease.abandon()
            raise

    def _interrupted(self, engine: Engine, call: Call, interruption: BaseException) -> None:
        """Withdraws the call of a caller that was cancelled, or interrupted by a signal or a gevent timeout."""
        if engine.dispatcher.withdraw(call):
            add_note(interruption, "OUTCOME_UNKNOWN: a NoriKV write had been sent, and may or may not be applied")

    def _close(self) -> list[Timer]:
        process = this_process()
        with process.lock:
            self._is_closed = True
        return [timer for engine in self._sessions if engine.process is process and (timer := engine.close())]
