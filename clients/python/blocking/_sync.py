# What differs from the asyncio client. generate.py merges it into the module of this name.
"""The blocking client."""

import threading

from ._clock import monotonic, sleep


class Client:
    """A thread-safe client for one cluster: ``with norikv.Client("127.0.0.1:7447") as db``.

    Share one per process. Concurrent operations are batched. Each ends within its ``timeout``, in seconds, and
    raises :class:`NoriError` on failure. Retries are idempotent. The client reconnects in a child process.

    :param endpoints: nodes as ``host:port``, in a list or a comma-separated string. List several for failover.
    :param timeout: the default deadline of an operation in seconds, including queueing and retries
    :param connect_timeout: seconds to wait for the first node
    :param tls: ``True`` for the system's CAs, a :class:`Tls`, or ``False`` for plaintext. By default, the client uses
        TLS if the endpoints start with ``https://`` or ``NORIKV_CERTS_DIR`` is set.
    :param token: a token, or a thread-safe function that returns one for each new stream. The default
        is ``NORIKV_TOKEN``, or the file ``NORIKV_TOKEN_FILE``.
    :param cluster_id: the ID of the only cluster to use, as ``norikv status`` shows it. By default, the first reached.
    :param pending_operations_max: with this many unsettled operations, a call waits for room until its deadline
    :param pending_bytes_max: the same limit for the bytes of their keys and values
    :param lazy: do not wait for a node. The first call connects, and raises the errors below.
    :param pipeline_upgrade: move a busy stream from gRPC to a faster connection of its own, if its node offers that
    :raises ClusterMismatchError: the endpoints belong to different clusters, or not to ``cluster_id``
    :raises UnauthenticatedError: a node rejected the token, or requires a token or TLS
    :raises UnavailableError: no node was reachable within ``connect_timeout``, or no certificate was accepted
    """

    def __init__(
        self,
        endpoints: Endpoints,
        *,
        timeout: Seconds = 10.0,
        connect_timeout: Seconds = 3.0,
        tls: bool | Tls | None = None,
        token: Token | None = None,
        cluster_id: str | None = None,
        pending_operations_max: int = OPERATIONS_MAX,
        pending_bytes_max: int = BYTES_MAX,
        lazy: bool = False,
        pipeline_upgrade: bool = True,
    ) -> None:
        super().__init__(
            endpoints,
            timeout,
            connect_timeout,
            tls,
            token,
            cluster_id,
            pending_operations_max,
            pending_bytes_max,
            pipeline_upgrade,
        )
        try:
            if not to_flag("lazy", lazy):
                self._run(self._connecting()).result()
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Disconnects. Pending operations fail with ``CLIENT_CLOSED``, sent writes with ``OUTCOME_UNKNOWN``."""
        join(self._close())

    def __enter__(self) -> Client:
        return self

    def _drive[Result](self, plan: Plan[Result]) -> Result:
        """Performs the waits of a plan, and returns its result."""
        try:
            while True:
                step = next(plan)
                if isinstance(step, Call):
                    self._run(step)
                elif isinstance(step, Until):
                    wait(*step)
                elif step:
                    sleep(step)
        except StopIteration as end:
            return cast(Result, end.value)
        finally:
            plan.close()

    def _run(self, call: Call) -> Call:
        """Waits until the call has ended, and returns it."""
        engine = self._ready_engine()
        call.notify, call.waiter = _release, threading.Lock()
        call.waiter.acquire()
        try:
            engine.submit((call,))
            if not call.waiter.acquire(timeout=max(0, call.scope.deadline - monotonic())):
                engine.dispatcher.withdraw(call)
        except BaseException as interruption:
            self._interrupted(engine, call, interruption)
            raise
        return call


def _release(calls: list[Call]) -> None:
    for call in calls:
        call.waiter.release()
