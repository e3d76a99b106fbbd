"""The parts of a transaction, its row, and its result."""

import math
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple

from ._arguments import BATCH_BYTES_MAX, OMITTED, to_condition, to_int64, to_key, to_list, to_ms, to_version
from ._clock import wall_time
from ._errors import NoriError, error
from ._messages import TxnRequest, TxnResponse
from ._public import public
from ._rows import Columns, Delete, Put, read_entry, read_expiry, read_version
from ._types import INTEGER_MAX, Bytes, CounterEntry, Entry, Seconds, Version, VersionLike

TXN_OPERATIONS_MAX = 1000
KEEP_TTL_NEEDS_KEY = "keep_ttl needs an existing key; create it with a ttl"

Reason = Literal["check", "bounds", "absent"]
_REASONS: dict[int, Reason] = {1: "check", 2: "bounds", 3: "absent"}


@public
class Check:
    """A condition of a transaction: the key has ``version``, is ``absent``, or is ``present``. Pass exactly one."""

    __slots__ = ("absent", "key", "present", "version")

    def __init__(
        self, key: Bytes, *, version: VersionLike = OMITTED, absent: bool = False, present: bool = False
    ) -> None:
        self.key = to_key(key)
        self.version = to_version(version, "version")
        self.absent = to_condition("absent", absent)
        self.present = to_condition("present", present)
        if (self.version is not None) + self.absent + self.present != 1:
            raise error("INVALID_ARGUMENT", "A check takes exactly one of version=…, absent=True and present=True")


def check_of(key: bytes, version: Version | None) -> Check:
    """The check that a key is as it was read. ``None`` means that it was absent."""
    return Check(key, absent=True) if version is None else Check(key, version=version)


@public
class Increment:
    """An increment in a transaction. The arguments are those of the client's ``increment``."""

    __slots__ = ("by", "key", "max", "min", "ttl_ms")

    def __init__(
        self,
        key: Bytes,
        by: int = 1,
        *,
        min: int = OMITTED,
        max: int = OMITTED,
        ttl: Seconds | None = None,
    ) -> None:
        self.key = to_key(key)
        self.by = to_int64("by", by)
        self.min = None if min is OMITTED or min == -math.inf else to_int64("min", min)
        self.max = None if max is OMITTED or max == math.inf else to_int64("max", max)
        if self.min is not None and self.max is not None and min > max:
            raise error("INVALID_ARGUMENT", f"min is {min}; it must not exceed max, which is {max}")
        self.ttl_ms = to_ms("ttl", ttl, INTEGER_MAX)


@public
class Touch:
    """Replaces the expiry of an existing key in a transaction. With ``ttl=None`` the key no longer expires."""

    __slots__ = ("key", "ttl_ms")

    def __init__(self, key: Bytes, *, ttl: Seconds | None) -> None:
        self.key = to_key(key)
        self.ttl_ms = to_ms("ttl", ttl, INTEGER_MAX)


Write = Put | Delete | Increment | Touch


@public
@dataclass(frozen=True, slots=True)
class WriteResult:
    """The result of one write of a transaction."""

    version: Version
    deleted: bool | None
    """For a ``Delete``: whether the key existed."""
    value: int | None
    """For an ``Increment``: the new value."""
    expires_at: float | None
    """When the key now expires, in Unix seconds of cluster time."""


@public
@dataclass(frozen=True, slots=True)
class Rejection:
    """The first condition of a transaction that did not hold."""

    reason: Reason
    index: int
    """A position in ``checks`` if the reason is ``check``, and otherwise in ``writes``."""
    key: bytes
    current: Version | None
    """The key's version. ``None`` if the key does not exist."""
    expires_at: float | None = None
    """For the reason ``bounds``: when the counter expires, in Unix seconds of cluster time."""


@public
@dataclass(frozen=True, slots=True)
class TxnResult:
    """The result of a transaction. It is truthy if the transaction was committed."""

    reads: list[Entry | None]
    writes: list[WriteResult]
    failed: Rejection | None = None
    """If set, nothing was written, and ``reads`` and ``writes`` are empty."""

    @property
    def ok(self) -> bool:
        return self.failed is None

    def __bool__(self) -> bool:
        return self.ok


def check_write_bytes(size: int) -> None:
    """Stops a transaction at the size limit, before its values are copied into a request."""
    if size > BATCH_BYTES_MAX:
        raise error("INVALID_ARGUMENT", f"The transaction has at least {size} bytes; the limit is {BATCH_BYTES_MAX}")


class Txn:
    """The row of a transaction. ``fields`` are further fields of its ``TxnRequest``."""

    has_value = True

    def __init__(
        self,
        checks: Iterable[Check] = (),
        reads: Iterable[Bytes] = (),
        writes: Iterable[Write] = (),
        **fields: Any,
    ) -> None:
        checks, reads, writes = to_list("checks", checks), to_list("reads", reads), to_list("writes", writes)
        if (count := len(checks) + len(reads) + len(writes)) > TXN_OPERATIONS_MAX:
            message = f"The transaction has {count} checks, reads and writes; the limit is {TXN_OPERATIONS_MAX}"
            raise error("INVALID_ARGUMENT", message)
        check_write_bytes(sum(write.size for write in writes if isinstance(write, Put)))
        self.read_keys = [to_key(key) for key in reads]
        request = TxnRequest(
            checks=map(_encode_check, checks), reads=self.read_keys, writes=map(_encode_write, writes), **fields
        )
        self._checked = [check.key for check in checks]
        self.written = {write.key: write for write in writes}
        if len(self.written) < len(writes):
            keys = [write.key for write in writes]
            twice = next(key for key in keys if keys.count(key) > 1)
            raise error("INVALID_ARGUMENT", "The transaction writes a key twice; combine these writes", key=twice)
        self.writes = bool(writes)
        self.key = next(iter(self._checked or self.read_keys or self.written), b"")
        """The first key. Empty if the transaction is, which then needs no request."""
        self._request: bytes = request.SerializeToString()
        self.size = len(self.key) + len(self._request)
        if self.size > BATCH_BYTES_MAX:
            raise error("INVALID_ARGUMENT", f"The transaction has {self.size} bytes; the limit is {BATCH_BYTES_MAX}")

    def add_to(self, columns: Columns) -> None:
        columns.kinds.append(5 if self.writes else 6)
        columns.keys.append(self.key)
        columns.txns.append(self._request)

    def named_keys(self) -> list[bytes]:
        return [*self.written, *self._checked, *self.read_keys]

    def read(self, _found: bool, value: bytes, _version: Version, _expiry_ms: float) -> Any:
        response = TxnResponse.FromString(value)
        if response.HasField("failure"):
            failure = response.failure
            reason = _REASONS[failure.reason]
            key = (self._checked if reason == "check" else list(self.written))[failure.index]
            current = read_version(failure.current) if failure.HasField("current") else None
            expires_at = read_expiry(failure.expires_at_ms) if reason == "bounds" else None
            return TxnResult([], [], Rejection(reason, failure.index, key, current, expires_at))
        reads = [read_entry(key, read) if read.found else None for key, read in zip(self.read_keys, response.reads)]
        writes = [
            WriteResult(
                read_version(result.version),
                result.deleted if isinstance(write, Delete) else None,
                result.value if isinstance(write, Increment) else None,
                read_expiry(result.expires_at_ms),
            )
            for write, result in zip(self.written.values(), response.writes)
        ]
        return TxnResult(reads, writes)


class Claimed(NamedTuple):
    """The result of a claim: the lock's token, or else the waiter's ticket."""

    token: Version | None
    ticket: int = 0


class Claim(Txn):
    """The transaction that acquires a lock. ``lock`` has the fields of a ``LockWait``."""

    def __init__(self, put: Put, lock: dict[str, Any]) -> None:
        super().__init__([Check(put.key, absent=True)], writes=[put], lock=lock)

    def read(self, _found: bool, value: bytes, _version: Version, _expiry_ms: float) -> Claimed:
        response = TxnResponse.FromString(value)
        if not response.HasField("failure"):
            return Claimed(read_version(response.writes[0].version))
        return Claimed(None, response.failure.ticket)


def _encode_check(check: Check) -> dict[str, Any]:
    if not isinstance(check, Check):
        raise TypeError(f"checks takes norikv.Check, not {type(check).__name__}")
    if check.version is not None:
        return {"kind": 1, "key": check.key, "version": check.version._asdict()}
    return {"kind": 2 if check.absent else 3, "key": check.key}


def _encode_write(write: Write) -> dict[str, Any]:
    if isinstance(write, Increment):
        return {"kind": 3, "key": write.key, "by": write.by, "min": write.min, "max": write.max, "ttl_ms": write.ttl_ms}
    if isinstance(write, Touch):
        return {"kind": 4, "key": write.key, "ttl_ms": write.ttl_ms}
    if not isinstance(write, (Put, Delete)):
        raise TypeError(f"writes takes norikv.Put, Delete, Increment and Touch, not {type(write).__name__}")
    if write.if_version is not None or (isinstance(write, Put) and write.if_absent):
        message = "A write in a transaction takes no if_version or if_absent; add a norikv.Check to checks instead"
        raise error("INVALID_ARGUMENT", message)
    if isinstance(write, Put) and write.expires_at_ms:
        return {"kind": 6, "key": write.key, "value": write.value, "expires_at_ms": write.expires_at_ms}
    if isinstance(write, Put):
        return {"kind": 5 if write.keep_ttl else 1, "key": write.key, "value": write.value, "ttl_ms": write.ttl_ms}
    return {"kind": 2, "key": write.key}


def out_of_range(message: str, key: bytes, current: Version | None, expires_at: float | None) -> NoriError:
    failure = error("OUT_OF_RANGE", message, key=key, current=current)
    if expires_at is not None:
        failure.expires_at, failure.retry_after = expires_at, max(0.001, expires_at - wall_time())
    return failure


def incremented(result: TxnResult, increment: Increment, with_expiry: bool) -> int | CounterEntry:
    """Returns the result of the client's ``increment``."""
    if result.failed is not None:
        bounds = (("min", increment.min), ("max", increment.max))
        given = ", ".join(f"{name}={bound}" for name, bound in bounds if bound is not None)
        message = f"Adding {increment.by} would put the counter outside its bounds ({given}). Nothing was written"
        raise out_of_range(message, increment.key, result.failed.current, result.failed.expires_at)
    written = result.writes[0]
    return CounterEntry(written.value or 0, written.version, written.expires_at) if with_expiry else written.value or 0


def touching(key: Bytes, ttl: Seconds | None, if_version: VersionLike) -> Txn:
    """Returns the transaction of the client's ``touch``."""
    checks = [] if (version := to_version(if_version)) is None else [Check(key, version=version)]
    return Txn(checks, writes=[Touch(key, ttl=ttl)])


def touched(result: TxnResult) -> bool:
    """Returns the result of the client's ``touch``."""
    if result.failed is not None and result.failed.reason == "check":
        current = result.failed.current
        state = "does not exist" if current is None else f"has version {current}"
        message = f"The key {state}. Its expiry was not changed"
        raise error("VERSION_MISMATCH", message, key=result.failed.key, current=current)
    return result.ok
