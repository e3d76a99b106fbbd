"""An atomic batch of a frame has plain writes of one shard. Any other runs as a transaction."""

import copy
import re
from collections.abc import Sequence
from typing import Any

from ._errors import NoriError, error
from ._rows import Delete, Put, Row
from ._transactions import KEEP_TTL_NEEDS_KEY, TXN_OPERATIONS_MAX, Rejection, Txn, TxnResult, check_of
from ._types import Deletion, Version, Written

_HASH_TAG = re.compile(rb"[^{]*\{([^}]+)\}")


def needs_txn(writes: Sequence[Put | Delete]) -> bool:
    tags = {tagged[1] if (tagged := _HASH_TAG.match(write.key)) else write.key for write in writes}
    return len(tags) > 1 or any(isinstance(write, Put) and write.needs_txn for write in writes)


class BatchTxn(Txn):
    """As in any batch, the last write of a key counts, and conditions and ``deleted`` refer to the state before."""

    def __init__(self, batch: Sequence[Put | Delete]) -> None:
        self._batch = batch
        self._checks = [
            check_of(write.key, write.if_version)
            for write in batch
            if write.if_version is not None or (isinstance(write, Put) and write.if_absent)
        ]
        last = {write.key: write for write in batch}
        # Only a read shows whether a delete that a put replaces would have found its key.
        replaced = [write.key for write in batch if isinstance(write, Delete) and isinstance(last[write.key], Put)]
        if (count := len(self._checks) + len(replaced) + len(last)) > TXN_OPERATIONS_MAX:
            limit = f"the limit with several hash tags, keep_ttl or expires_at is {TXN_OPERATIONS_MAX}"
            raise error("INVALID_ARGUMENT", f"The batch has {count} writes and conditions; {limit}")
        super().__init__(self._checks, replaced, map(_unconditional, last.values()))

    def results(self, result: TxnResult) -> list[Written]:
        """Returns what the client's ``batch`` returns, or raises its error."""
        if result.failed is not None:
            raise self._error(result.failed)
        by_key = dict(zip(self.written, result.writes))
        found = {entry.key for entry in result.reads if entry} | {key for key, each in by_key.items() if each.deleted}
        versions = ((write, by_key[write.key].version) for write in self._batch)
        return [each if isinstance(write, Put) else Deletion(write.key in found, each) for write, each in versions]

    def _error(self, failed: Rejection) -> NoriError:
        if failed.reason == "absent":
            return error("VERSION_MISMATCH", f"{KEEP_TTL_NEEDS_KEY}. Nothing was written", key=failed.key)
        code = "ALREADY_EXISTS" if self._checks[failed.index].absent else "VERSION_MISMATCH"
        state = "does not exist" if failed.current is None else f"exists with version {failed.current}"
        return error(code, f"The key {state}. Nothing was written", key=failed.key, current=failed.current)


def _unconditional(write: Put | Delete) -> Put | Delete:
    bare = copy.copy(write)
    bare.if_version = None
    if isinstance(bare, Put):
        bare.if_absent = False
    return bare


class _PutTxn(BatchTxn):
    """A transaction with the result and the errors of a put."""

    def read(self, found: bool, value: bytes, version: Version, expiry_ms: float) -> Any:
        result: TxnResult = super().read(found, value, version, expiry_ms)
        return result.writes[0].version if result.failed is None else self._error(result.failed)


def to_row(write: Put | Delete) -> Row:
    """Returns the row of a write that is sent by itself."""
    return _PutTxn([write]) if isinstance(write, Put) and write.needs_txn else write
