"""Client for NoriKV, a distributed key-value store. Use :class:`Client`, or :func:`connect` with asyncio."""

from ._aio import AsyncClient, connect
from ._aio_views import AsyncSnapshot, AsyncTransaction
from ._changes import Change, WatchBatch
from ._errors import (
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
from ._lock import AsyncLock, Lock
from ._rows import Delete, Put, PutJson
from ._sync import Client
from ._sync_views import Snapshot, Transaction
from ._tls import Tls
from ._transactions import Check, Increment, Rejection, Touch, TxnResult, WriteResult
from ._types import (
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
from ._watch import AsyncWatch, Watch

__version__ = "0.8.0"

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

# Show public names, such as norikv.NoriError, in tracebacks and reprs.
for _name in __all__:
    _public = globals()[_name]
    if isinstance(_public, type):
        _public.__module__ = __name__
