package io.github.norikv;

import java.time.Duration;

/** The consistency level of a read. */
public final class Consistency {
  /**
   * Served under the leader's lease, which saves the round trip to a quorum. The result may be outdated if the leader's
   * clocks have stopped during a pause.
   */
  public static final Consistency LEASE = new Consistency(io.github.norikv.v1.Consistency.CONSISTENCY_LEASE, 0);

  /** Confirmed by a quorum, without relying on clocks. The default. */
  public static final Consistency LINEARIZABLE =
      new Consistency(io.github.norikv.v1.Consistency.CONSISTENCY_LINEARIZABLE, 0);

  /** Served by any replica, which may lack the latest writes. Works without a leader. */
  public static final Consistency STALE = new Consistency(io.github.norikv.v1.Consistency.CONSISTENCY_STALE_OK, 0);

  final io.github.norikv.v1.Consistency message;
  final int maxStalenessMs;

  private Consistency(io.github.norikv.v1.Consistency message, int maxStalenessMs) {
    this.message = message;
    this.maxStalenessMs = maxStalenessMs;
  }

  /**
   * Like {@link #STALE}, with bounded staleness.
   *
   * @param max the result includes every write acknowledged at least this long ago
   * @return the consistency level
   */
  public static Consistency staleBy(Duration max) {
    return new Consistency(STALE.message, (int) Math.min(Bytes.millis("staleness", max), Integer.MAX_VALUE));
  }

  /** The level for a read that must be current, as in a transaction. */
  Consistency notStale() {
    return this == LEASE ? this : LINEARIZABLE;
  }
}
