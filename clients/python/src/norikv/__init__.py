"""Client for NoriKV, a distributed key-value store. Use :class:`Client`, or :func:`connect` with asyncio."""

lazy from ._aio import AsyncClient, connect
lazy from ._aio_views import AsyncSnapshot, AsyncTransaction
lazy from ._changes import Change, WatchBatch
lazy from ._errors import (
    ClusterMismatchError,
    CompactedError,
    ConditionError,
    ConflictError,
    DeadlineExceededError,
    InvalidArgumentError,
    NoriError,
    NotANumberError,
    OutageError,
    OutcomeUnknownError,
    OutOfRangeError,
    PermissionDeniedError,
    UnauthenticatedError,
    UnavailableError,
    UnimplementedError,
)
lazy from ._lock import AsyncLock, Lock
lazy from ._rows import Delete, Put, PutJson
lazy from ._sync import Client
lazy from ._sync_views import Snapshot, Transaction
lazy from ._tls import Tls
lazy from ._transactions import Check, Increment, Rejection, Touch, TxnResult, WriteResult
lazy from ._types import (
    DELETE,
    KEEP,
    Committed,
    Consistency,
    CounterEntry,
    CurrentConsistency,
    Deletion,
    Entry,
    KeyEntry,
    Page,
    UpdateAction,
    Version,
    Versions,
)
lazy from ._watch import AsyncWatch, Watch

__version__ = "0.9.0"

__all__ = [
    "DELETE",
    "KEEP",
    "AsyncClient",
    "AsyncLock",
    "AsyncSnapshot",
    "AsyncTransaction",
    "AsyncWatch",
    "Change",
    "Check",
    "Client",
    "ClusterMismatchError",
    "Committed",
    "CompactedError",
    "ConditionError",
    "ConflictError",
    "Consistency",
    "CounterEntry",
    "CurrentConsistency",
    "DeadlineExceededError",
    "Delete",
    "Deletion",
    "Entry",
    "Increment",
    "InvalidArgumentError",
    "KeyEntry",
    "Lock",
    "NoriError",
    "NotANumberError",
    "OutOfRangeError",
    "OutageError",
    "OutcomeUnknownError",
    "Page",
    "PermissionDeniedError",
    "Put",
    "PutJson",
    "Rejection",
    "Snapshot",
    "Tls",
    "Touch",
    "Transaction",
    "TxnResult",
    "UnauthenticatedError",
    "UnavailableError",
    "UnimplementedError",
    "UpdateAction",
    "Version",
    "Versions",
    "Watch",
    "WatchBatch",
    "WriteResult",
    "connect",
]
