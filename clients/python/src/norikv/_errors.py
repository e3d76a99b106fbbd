"""Exceptions. Each subclass groups the error codes that a program handles in the same way."""

from collections.abc import Sequence

from ._public import public
from ._types import InvalidArgumentError as InvalidArgumentError
from ._types import NoriError as NoriError
from ._types import Version


class ConditionError(NoriError):
    """``VERSION_MISMATCH``, ``ALREADY_EXISTS``: the condition of a write failed. The write was not applied."""


class UnavailableError(NoriError, ConnectionError):
    """``UNAVAILABLE``, ``NOT_LEADER``, ``QUORUM_UNAVAILABLE``: no node could serve the request. A write was not
    applied.
    """


class DeadlineExceededError(NoriError, TimeoutError):
    """``DEADLINE_EXCEEDED``: the operation timed out. A write was not applied."""


class OutageError(DeadlineExceededError, UnavailableError):
    """``DEADLINE_EXCEEDED`` while no node was reachable. A write was not applied."""


class ClusterMismatchError(NoriError):
    """``CLUSTER_MISMATCH``: an endpoint belongs to another cluster, or is too old. A write was not applied."""


class OutcomeUnknownError(NoriError):
    """``OUTCOME_UNKNOWN``: the write may or may not have been applied. Read the key before you retry."""


class UnauthenticatedError(NoriError):
    """``UNAUTHENTICATED``: the token is missing, unknown or dropped, or the node requires TLS. A write was not
    applied.
    """


class PermissionDeniedError(NoriError):
    """``PERMISSION_DENIED``: the user has no grant for a key or range. A write was not applied."""


class NotANumberError(NoriError):
    """``NOT_A_NUMBER``: the value of an incremented key is not a 64-bit integer. Nothing was written."""


class OutOfRangeError(NoriError):
    """``OUT_OF_RANGE``: an increment would overflow or leave its bounds. Nothing was written."""


class CompactedError(NoriError):
    """``COMPACTED``: the changes after a watch's cursor are gone. Watch again with ``initial`` and no cursor.

    Or a snapshot has ended or is lost. Open another, and read from the start.
    """


class ConflictError(NoriError):
    """``CONFLICT``: a read of ``tx`` met a concurrent write. Let it propagate; ``transact`` runs the function again."""


class UnimplementedError(NoriError):
    """``UNIMPLEMENTED``: a node or proxy does not support the request. A write was not applied."""


_CLASSES = {
    "INVALID_ARGUMENT": InvalidArgumentError,
    "CROSS_SHARD": InvalidArgumentError,
    "VERSION_MISMATCH": ConditionError,
    "ALREADY_EXISTS": ConditionError,
    "UNAVAILABLE": UnavailableError,
    "NOT_LEADER": UnavailableError,
    "QUORUM_UNAVAILABLE": UnavailableError,
    "DEADLINE_EXCEEDED": DeadlineExceededError,
    "CLUSTER_MISMATCH": ClusterMismatchError,
    "OUTCOME_UNKNOWN": OutcomeUnknownError,
    "UNAUTHENTICATED": UnauthenticatedError,
    "PERMISSION_DENIED": PermissionDeniedError,
    "NOT_A_NUMBER": NotANumberError,
    "OUT_OF_RANGE": OutOfRangeError,
    "COMPACTED": CompactedError,
    "CONFLICT": ConflictError,
    "UNIMPLEMENTED": UnimplementedError,
}
for _class in (*_CLASSES.values(), OutageError):
    public(_class)


def error(
    code: str,
    message: str,
    *,
    key: bytes | None = None,
    current: Version | None = None,
    retry_after: float | None = None,
) -> NoriError:
    """Creates an error of the class that matches ``code``."""
    return _CLASSES.get(code, NoriError)(code, message, key=key, current=current, retry_after=retry_after)


def copy_error(failure: NoriError, prefix: str = "") -> NoriError:
    """Creates an error of the same class. Callers must not share one, because raising it sets its traceback."""
    message = prefix + failure.message
    return type(failure)(
        failure.code, message, key=failure.key, current=failure.current, retry_after=failure.retry_after
    )


def with_key(failure: NoriError, keys: Sequence[bytes]) -> NoriError:
    """Returns a copy that has the ``key`` of a failed request. ``keys`` starts with those of its writes.

    A node names no key, because its logs must not contain any. It gives the position of the failed write.
    """
    copy = copy_error(failure)
    if failure._write_index is not None and failure._write_index < len(keys):
        copy.key = keys[failure._write_index]
    elif copy.key is None and len(set(keys)) == 1:
        copy.key = keys[0]
    return copy


def closed_error() -> NoriError:
    """The error of an operation that was pending when its client was closed."""
    return error("CLIENT_CLOSED", "The client was closed")
