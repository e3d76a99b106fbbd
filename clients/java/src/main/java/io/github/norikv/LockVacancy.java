package io.github.norikv;

import java.time.Instant;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Tells a waiter when to claim again, in a cluster that has no lock queues. Event loop only.
 *
 * <p>It watches the key for a delete. Such a cluster has no expiry events either, so it also gets the key when that
 * should have expired. The local clock may be wrong, so gets are at least 100 ms and at most one TTL apart.
 */
final class LockVacancy {
  private static final long NEVER = Long.MAX_VALUE;

  private final LockCalls calls;
  private final Timer timer;
  private final Runnable onVacant;
  private final Consumer<NoriException> onFailure;
  private @Nullable Watcher watcher;
  private Optional<Version> holder = Optional.empty();
  private Timer.Task nextGet = Timer.Task.NONE;
  private long nextGetAt = NEVER;
  private long nextGetAllowedAt;
  private boolean isGetting;
  private boolean isClosed;

  LockVacancy(LockCalls calls, Runnable onVacant, Consumer<NoriException> onFailure) {
    this.calls = calls;
    this.onVacant = onVacant;
    this.onFailure = onFailure;
    timer = calls.timer();
  }

  /** A claim has found the key at this version. */
  void await(Optional<Version> version) {
    holder = version;
    watchAndGetWithin(0);
  }

  void close() {
    isClosed = true;
    nextGet.cancel();
    if (watcher != null) watcher.close();
  }

  private void watchAndGetWithin(long delay) {
    if (watcher == null) read(watcher = calls.watch().open(timer), true);
    getWithin(delay);
  }

  private void read(Watcher source, boolean isFirst) {
    calls.onLoop(source.nextAsync(), (batch, failure) -> {
      if (isClosed) return;
      if (failure != null) {
        // The next get opens another watch.
        watcher = null;
        failed(failure);
        return;
      }
      // The key may have been deleted before the watch began.
      if (isFirst) getWithin(0);
      for (Change change : batch.changes()) getWithin(delayUntil(change.expiresAt()));
      if (batch.changes().stream().anyMatch(change -> change.kind() == Change.Kind.DELETE)) onVacant.run();
      read(source, false);
    });
  }

  private void failed(NoriException failure) {
    getWithin(LockCalls.RETRY_INTERVAL);
    onFailure.accept(failure);
  }

  private static long delayUntil(Optional<Instant> expiry) {
    return expiry.map(at -> Time.nanos(Math.max(0, at.toEpochMilli() - System.currentTimeMillis()))).orElse(NEVER);
  }

  /** Schedules a get, unless an earlier one is scheduled. */
  private void getWithin(long delay) {
    long now = timer.now();
    long at = Math.max(nextGetAllowedAt, now + Math.min(delay, calls.ttl()));
    if (at >= nextGetAt) return;
    nextGet.cancel();
    nextGetAt = at;
    nextGet = timer.schedule(this::get, at - now);
  }

  private void get() {
    nextGetAt = NEVER;
    nextGetAllowedAt = timer.now() + LockCalls.RETRY_INTERVAL;
    if (isGetting) {
      // That get may return a state from before the reason for this one.
      getWithin(0);
      return;
    }
    isGetting = true;
    calls.get((found, failure) -> {
      isGetting = false;
      if (isClosed) return;
      if (failure != null) failed(failure);
      else if (found.isEmpty() || !found.map(Entry::version).equals(holder)) onVacant.run();
      else watchAndGetWithin(delayUntil(found.get().expiresAt()));
    });
  }
}
