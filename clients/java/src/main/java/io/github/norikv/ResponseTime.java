package io.github.norikv;

/**
 * Keeps a stream under backpressure from sending operations that would only time out. Event loop only.
 *
 * <p>If callers submit more than a node completes, the queue grows until each operation leaves it just before its
 * deadline. The node would then spend its time on requests that no caller awaits.
 */
final class ResponseTime {
  /** The estimate is the least response time within about this long, so that one slow operation does not raise it. */
  private static final long PERIOD = 100 * Time.MS;
  /** After so long without a result, the estimate says nothing about the present. */
  private static final long VALID = 2_000 * Time.MS;
  /** A node refuses an operation that has waited, and has less than this left. */
  private static final long NODE_MARGIN = 250 * Time.MS;

  private long estimate;
  private long least = Long.MAX_VALUE;
  private long periodStart;
  private long validUntil;
  /** When results resumed after a pause. */
  private long resumedAt;

  /** Records a success. Instants are those of {@link Health#now}. */
  void observe(long sentAt, long now) {
    if (now >= validUntil) {
      resumedAt = now;
      estimate = 0;
    }
    validUntil = now + VALID;
    // What has waited out a stall or an election does not show how long the next operation takes.
    if (sentAt < resumedAt) return;
    least = Math.min(least, now - sentAt);
    if (now - periodStart < PERIOD) return;
    estimate = least;
    least = Long.MAX_VALUE;
    periodStart = now;
  }

  /** An operation with three quarters of its time left is always sent, which keeps the estimate current. */
  boolean isTooLate(long waited, long left, long now) {
    long needed = now < validUntil ? estimate * 5 / 4 : 0;
    return left < Math.min(3 * waited, needed + Math.min(waited / 2, NODE_MARGIN));
  }
}
