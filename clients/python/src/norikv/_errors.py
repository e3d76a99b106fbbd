"""Exceptions. Each subclass groups the error codes that a program handles in the same way."""

import re
from collections.abc import Sequence

from ._types import InvalidArgumentError as InvalidArgumentError
from ._types import NoriError as NoriError
from ._types import Version, quoted

_KEYS_NAMED_MAX = 3
_FAILED_WRITE = re.compile(r"\((?:write|operation) ([0-9]{1,9})")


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


def error(
    code: str,
    message: str,
    *,
    key: bytes | None = None,
    current: Version | None = None,
    retry_after: float | None = None,
) -> NoriError:
    """Creates an error of the class that matches ``code``."""
    failure = _CLASSES.get(code, NoriError)(code, message, current=current, retry_after=retry_after)
    failure.key = key
    return failure


def copy_error(failure: NoriError, prefix: str = "") -> NoriError:
    """Creates an error of the same class. Callers must not share one, because raising it sets its traceback."""
    return _reworded(failure, prefix + failure.message)


def _reworded(failure: NoriError, message: str) -> NoriError:
    copy = type(failure)(failure.code, message, current=failure.current, retry_after=failure.retry_after)
    copy.key = failure.key
    return copy


def naming_keys(failure: NoriError, keys: Sequence[bytes]) -> NoriError:
    """Returns a copy whose message is :func:`with_keys`. That of a failed condition or increment also has ``key``."""
    named = _reworded(failure, with_keys(failure.message, keys))
    if keys and isinstance(failure, (ConditionError, OutOfRangeError, NotANumberError)):
        named.key = _failed_keys(failure.message, keys)[0]
    return named


def _failed_keys(message: str, keys: Sequence[bytes]) -> Sequence[bytes]:
    """A node names no key, because its logs must not contain any. It gives the position of the failed write."""
    failed = _FAILED_WRITE.search(message)
    return [keys[int(failed[1])]] if failed and int(failed[1]) < len(keys) else keys


def with_keys(message: str, keys: Sequence[bytes]) -> str:
    """Appends the key of a failed request to its message. ``keys`` starts with those of its writes."""
    keys = _failed_keys(message, keys)
    texts = [*dict.fromkeys(map(quoted, keys[:_KEYS_NAMED_MAX])), *(["..."] if len(keys) > _KEYS_NAMED_MAX else [])]
    label = "Keys" if len(texts) > 1 else "Key"
    return f"{message.removesuffix('.')}. {label}: {', '.join(texts)}" if texts else message


def closed_error() -> NoriError:
    """The error of an operation that was pending when its client was closed."""
    return error("CLIENT_CLOSED", "The client was closed")
