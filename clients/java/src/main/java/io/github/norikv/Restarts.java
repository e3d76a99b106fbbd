package io.github.norikv;

import io.github.norikv.NoriException.Code;

/**
 * Decides when a read that has delivered nothing starts again in a new snapshot.
 *
 * <p>A snapshot is lost with the node that holds it, but a client cannot tell a stopped node from a slow one. Retrying
 * until the deadline would leave no time for a new snapshot. So requests get only a part of their timeout, until one
 * has exceeded that. Later ones get all of it, so that a slow cluster still completes the read.
 */
final class Restarts {
  private static final int RESTARTS_MAX = 8;
  /** A request gives up on the first snapshot after its timeout divided by this. */
  private static final int FIRST_TIMEOUT_DIVISOR = 4;

  private int count;
  private boolean hasTimedOut;

  static boolean isUnresponsive(NoriException failure) {
    return failure.code() == Code.UNAVAILABLE || failure.code() == Code.DEADLINE_EXCEEDED;
  }

  /** The timeout for a request in an open snapshot. */
  long timeoutMs(long wholeMs) {
    return hasTimedOut ? wholeMs : Math.max(1, wholeMs / FIRST_TIMEOUT_DIVISOR);
  }

  /** @param wasOpen false for the request that opens the snapshot, which had its whole timeout */
  boolean allows(NoriException failure, boolean wasOpen) {
    if (failure.code() == Code.COMPACTED) return ++count <= RESTARTS_MAX;
    if (!wasOpen || hasTimedOut || !isUnresponsive(failure)) return false;
    hasTimedOut = true;
    return true;
  }
}
