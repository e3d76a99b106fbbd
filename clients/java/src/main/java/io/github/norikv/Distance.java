package io.github.norikv;

import java.util.ArrayDeque;
import java.util.Deque;

/**
 * The round trip time of one connection, from its latest health checks. Only stale gets ask for those. The README of
 * norikv-protocol has the rule, under "Stale gets". Event loop only.
 */
final class Distance {
  private static final int SAMPLES = 7;
  private static final int SAMPLES_MIN = 3;
  private static final long INTERVAL = 1_000 * Time.MS;
  private static final long LOADED_RISE = 2 * Time.MS;

  /** The fastest of the latest checks. 0 until there are enough. */
  long fastest;
  /** Their median, likewise. */
  long median;
  /** The current checks may be waiting behind a heavy load of stale gets, which says nothing about distance. */
  boolean isLoaded;
  private final Health health;
  private final Deque<Long> samples = new ArrayDeque<>();
  private long refreshedAt;
  private boolean isChecking;

  Distance(Health health) {
    this.health = health;
    refreshedAt = health.now() - SAMPLES * INTERVAL;
  }

  boolean isKnown() {
    return samples.size() >= SAMPLES_MIN;
  }

  /** Sends one check for each second since the last time, one after the other. */
  void refresh(long now) {
    long elapsed = now - refreshedAt;
    if (elapsed < INTERVAL || isChecking) return;
    refreshedAt = now;
    isLoaded = false;
    isChecking = true;
    measure(Math.min(SAMPLES, elapsed / INTERVAL));
  }

  private void measure(long checks) {
    long sentAt = health.now();
    health.check(isReady -> {
      if (isReady) add(health.now() - sentAt);
      isChecking = isReady && checks > 1;
      if (isChecking) measure(checks - 1);
    });
  }

  private void add(long sample) {
    samples.add(isLoaded && !samples.isEmpty() ? Math.min(sample, samples.getLast() + LOADED_RISE) : sample);
    if (samples.size() > SAMPLES) samples.remove();
    if (!isKnown()) return;
    long[] sorted = samples.stream().mapToLong(Long::longValue).sorted().toArray();
    fastest = sorted[0];
    median = sorted[sorted.length / 2];
  }
}
