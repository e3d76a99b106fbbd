package io.github.norikv;

import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;

/** Monotonic time in nanoseconds. Every instant is positive, so 0 can mean "never". */
final class Time {
  static final long MS = 1_000_000;
  private static final long ORIGIN = System.nanoTime() - 1;

  private Time() {}

  static long now() {
    return System.nanoTime() - ORIGIN;
  }

  /** The instant after a timeout of any length. */
  static long after(long timeoutMs) {
    return now() + nanos(timeoutMs);
  }

  /** Limits the duration to about 146 years, so that adding it to an instant cannot overflow. */
  static long nanos(long millis) {
    return Math.min(millis, Long.MAX_VALUE / 2 / MS) * MS;
  }

  /** An interrupt ends the pause, and the thread stays interrupted. */
  static void pause(long nanos) {
    long resumeAt = now() + nanos;
    while (now() < resumeAt && !Thread.currentThread().isInterrupted()) LockSupport.parkNanos(resumeAt - now());
  }

  /** A delay that doubles with each failure after the first. Jitter removes up to half. */
  static long backoff(int failures, long firstMs, long longestMs) {
    long most = Math.min(longestMs, firstMs << Math.min(failures - 1, 20)) * MS;
    return ThreadLocalRandom.current().nextLong(most / 2, most + 1);
  }
}
