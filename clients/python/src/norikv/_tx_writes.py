"""The write methods of ``tx``. They only fill a buffer, so both clients share them."""

import copy
from typing import cast

from ._arguments import OMITTED, to_json
from ._errors import InvalidArgumentError
from ._increment_result import AwaitableIncrementResult, IncrementResult, refuse_if_caused
from ._rows import Delete, Put
from ._transact import Run
from ._transactions import Check, Increment, Touch, Write
from ._types import Bytes, Seconds, UnixTime


class TxWrites[Result]:
    _view: Run
    _buffered: Result
    """What each method returns."""
    _touched: Result
    """The commit fails unless a touched key exists. So code that tests the result, as for the client, gets true."""

    def put(
        self,
        key: Bytes,
        value: Bytes,
        *,
        ttl: Seconds | None = None,
        expires_at: UnixTime | None = None,
        keep_ttl: bool = False,
    ) -> Result:
        """Writes a value at the commit. Later gets return it, with ``None`` as its version.

        With ``keep_ttl``, ``transact`` raises ``ConditionError`` if the key does not exist.
        """
        try:
            return self._write(Put(key, value, ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl))
        except TypeError as raised:
            refuse_if_caused(self._view, raised)
            raise

    def put_json(
        self,
        key: Bytes,
        value: object,
        *,
        ttl: Seconds | None = None,
        expires_at: UnixTime | None = None,
        keep_ttl: bool = False,
    ) -> Result:
        """Like :meth:`put`, but stores the value as JSON."""
        try:
            return self.put(key, to_json(key, value), ttl=ttl, expires_at=expires_at, keep_ttl=keep_ttl)
        except InvalidArgumentError as raised:
            refuse_if_caused(self._view, raised)
            raise

    def delete(self, key: Bytes) -> Result:
        """Deletes a key at the commit."""
        return self._write(Delete(key))

    def increment(
        self,
        key: Bytes,
        by: int = 1,
        *,
        min: int = OMITTED,
        max: int = OMITTED,
        ttl: Seconds | None = None,
    ) -> Result:
        """Adds to a counter without reading it. Outside its bounds, ``transact`` raises ``OutOfRangeError``.

        It has no value, and using its result as one fails the call. To number records, get the counter and put the
        next number.
        """
        buffered = self._write(Increment(key, by, min=min, max=max, ttl=ttl))
        self._view.has_increments = True
        kind = IncrementResult if buffered is None else AwaitableIncrementResult
        return cast(Result, kind(self._view, buffered))

    def touch(self, key: Bytes, *, ttl: Seconds | None) -> Result:
        """Replaces a key's expiry. If the key does not exist, ``transact`` raises ``ConditionError``."""
        self._write(Touch(key, ttl=ttl))
        return self._touched

    def check(self, check: Check) -> Result:
        """Adds a condition, such as ``lock.check``. If it does not hold, ``transact`` raises ``ConditionError``.

        It sees the stored state, unless the function has put, deleted or incremented the key since its previous check.
        """
        if not isinstance(check, Check):
            raise TypeError(f"check takes lock.check or a norikv.Check, not {type(check).__name__}")
        self._view.add(copy.copy(check))
        return self._buffered

    def _write(self, write: Write) -> Result:
        self._view.add(write)
        return self._buffered
