"""Client for NoriKV, a distributed key-value store. Use :class:`Client`, or :func:`connect` with asyncio."""

from ._aio import AsyncClient, connect
from ._changes import Change, WatchBatch
from ._errors import (
    ClusterMismatchError,
    CompactedError,
    ConditionError,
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
from ._rows import Delete, Put
from ._sync import Client
from ._tls import Tls
from ._transactions import Check, Increment, Rejection, Touch, TxnResult, WriteResult
from ._types import Consistency, Deletion, Entry, KeyEntry, Version
from ._watch import AsyncWatch, Watch

__version__ = "0.2.0"

__all__ = [
    "AsyncClient",
    "AsyncLock",
    "AsyncWatch",
    "Change",
    "Check",
    "Client",
    "ClusterMismatchError",
    "CompactedError",
    "ConditionError",
    "Consistency",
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
    "PermissionDeniedError",
    "Put",
    "Rejection",
    "Tls",
    "Touch",
    "TxnResult",
    "UnauthenticatedError",
    "UnavailableError",
    "UnimplementedError",
    "Version",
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
