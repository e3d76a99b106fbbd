"""Decides when to probe a node, whether to avoid it, and when to replace its connection."""

import math

SILENCE = 0.2
PROBE_TIMEOUT = 0.4
STALL = 2.0
AVOIDANCE = 1.0

_SLOW_LINK_BYTES_PER_SECOND = 256 * 1024
_TRANSFER_MAX = 3.0
_DOWNLOAD_BYTES_PER_SECOND = 64 * 1024
_UNREADY_WAIT = 0.15
"""Operations leave a node that is not ready only after this time, in which the other nodes are probed."""
_REFUSAL_GAP_MAX = 1.5
"""The time between two refusals counts towards a stall if it is shorter than this."""
_REDIAL_MIN = 1.0
_HANDSHAKE_ROUND_TRIPS = 8
_REDIAL_MAX = 8.0
_REDIAL_RESET = 5.0


def transfer_time(size: int) -> float:
    """How long a slow link may need for the bytes in flight. A probe or a response has to wait behind them."""
    return min(_TRANSFER_MAX, size / _SLOW_LINK_BYTES_PER_SECOND)


class RedialBackoff:
    """Spaces the candidates of one endpoint. Each waits as long as all earlier ones have, up to 8 seconds.

    A candidate is abandoned when the next is due, so it gets a second and the round trips of a handshake. The backoff
    starts over when none has been wanted for 5 seconds.
    """

    def __init__(self) -> None:
        self._wanted_at = self._first_at = self._due_at = -math.inf

    def take(self, now: float, round_trip: float) -> bool:
        if now - self._wanted_at > _REDIAL_RESET:
            self._first_at = self._due_at = now
        self._wanted_at = now
        if now < self._due_at:
            return False
        shortest = _REDIAL_MIN + _HANDSHAKE_ROUND_TRIPS * round_trip
        self._due_at = now + max(shortest, min(now - self._first_at, _REDIAL_MAX))
        return True


class Health:
    """What the client knows about the responsiveness of one node.

    ``now`` is the monotonic clock. ``awake`` is a clock that stops while the client's own process is paused, so that
    such a pause is not mistaken for the node's silence.
    """

    def __init__(self) -> None:
        self.is_frozen = False
        """A probe is overdue, and nothing has arrived since."""
        self.is_avoided = False
        self.is_unready = False
        """The last probe was negative, as it is without a quorum."""
        self.lacks_quorum = False
        """The node's latest notice on the stream."""
        self.is_stalled = False
        """A result has been due for too long. Probes do not count: a proxy may send them to other nodes."""
        self.has_owed = False
        """A result has been due since the last redial without operations."""
        self.needs_quorum = False
        """Stale reads prove nothing, because another operation has been sent since the last result."""
        self.transferred_at = 0.0
        """When the node last reported progress of an upload, or by when an announced result should have arrived."""
        self.round_trip = 0.0
        self._owed = 0.0
        self._refused_at = -math.inf
        self._unready_since = 0.0
        self._avoided_until = 0.0
        self._silent_since = 0.0
        self._probed_at: float | None = None

    @property
    def rank(self) -> int:
        """Nodes with the lowest rank get the work."""
        return 3 if self.is_frozen else self.is_avoided + self.is_unready

    def connected(self, awake: float, round_trip: float) -> None:
        self._probed_at = None
        self.round_trip = round_trip
        self.is_unready = self.lacks_quorum = False
        self.transferred_at = 0.0
        self.answered()
        self.responded(awake)

    def note_quorum(self, now: float, is_lost: bool) -> None:
        self.is_unready = self.lacks_quorum = is_lost
        if is_lost:
            self.avoid(now)

    def expect_download(self, awake: float, size: int) -> None:
        """Records the announcement of a large frame. gRPC hides its progress, and a probe waits behind it."""
        self.transferred_at = awake + size / _DOWNLOAD_BYTES_PER_SECOND

    def answered(self) -> None:
        """Records a result, or an error that is the operation's own."""
        self.is_stalled = self.needs_quorum = False
        self._owed, self._refused_at = 0.0, -math.inf

    def refused(self, now: float) -> None:
        """Records that the node could not serve an operation."""
        if now - self._refused_at < _REFUSAL_GAP_MAX:
            self._owed += now - self._refused_at
        self._refused_at = now
        self.is_stalled |= self._owed >= STALL

    def owe(self, awake: float, seconds: float, bytes_in_flight: int) -> None:
        """Counts time during which a result was due."""
        if self.transferred_at >= awake - seconds > 0:
            self._owed, self.is_stalled = 0.0, False
        self._owed += seconds
        self.has_owed = True
        self.is_stalled |= self._owed >= STALL + min(STALL, transfer_time(bytes_in_flight))

    def should_be_left(self, awake: float) -> bool:
        """Whether the node holds its operations because it has no quorum or is not ready."""
        is_holding = self._owed >= SILENCE and awake >= self._unready_since + _UNREADY_WAIT
        return self.lacks_quorum or (self.is_unready and is_holding)

    def expect(self, awake: float) -> None:
        """Records that an idle node has been sent an operation."""
        self._silent_since = awake

    def responded(self, awake: float) -> None:
        self._silent_since = awake
        self.is_frozen = False

    def avoid(self, now: float) -> None:
        self.is_avoided = True
        self._avoided_until = now + AVOIDANCE

    def check(self, now: float, awake: float, is_expected: bool, bytes_in_flight: int) -> bool:
        """Applies the timeouts. Returns whether to send a probe, whose result must go to :meth:`probed`."""
        if self._probed_at is None:
            is_silent = is_expected and awake - self._silent_since > SILENCE
            if is_silent or (self.is_avoided and now >= self._avoided_until):
                self._probed_at = awake
                return True
        elif not self.is_frozen:
            timeout = max(PROBE_TIMEOUT, 4 * self.round_trip) + transfer_time(bytes_in_flight)
            if awake - max(self._probed_at, self._silent_since, self.transferred_at) > timeout:
                self.is_frozen = True
                self.avoid(now)
        return False

    def probed(self, now: float, awake: float, is_serving: bool | None, round_trip: float) -> None:
        """Records the end of a probe. ``is_serving`` is ``None`` if there was no response."""
        self._probed_at = None
        if is_serving is None:
            return
        # The estimate grows gradually, because a probe that has waited out a freeze says nothing about the link.
        self.round_trip = min(round_trip, max(2 * self.round_trip, PROBE_TIMEOUT / 2))
        self.responded(awake)
        if not self.is_unready:
            self._unready_since = awake
        self.is_unready = not is_serving or self.lacks_quorum
        if self.is_unready:
            self.avoid(now)
        elif now >= self._avoided_until:
            self.is_avoided = False
