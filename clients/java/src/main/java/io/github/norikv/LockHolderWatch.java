package io.github.norikv;

import io.github.norikv.NoriException.Code;
import org.jspecify.annotations.Nullable;

/** Tells the holder of a lock that its key was deleted, was overwritten or has expired. Event loop only. */
final class LockHolderWatch {
  /** How long a watch runs without expiry events before it asks for them again. */
  private static final long UPGRADE_INTERVAL = 10_000 * Time.MS;

  private final LockCalls calls;
  private final Version token;
  private final Runnable onGone;
  private @Nullable Watcher watcher;
  private long upgradeAt;
  private boolean hasSeenKey;

  LockHolderWatch(LockCalls calls, Version token, Runnable onGone) {
    this.calls = calls;
    this.token = token;
    this.onGone = onGone;
  }

  void ensureOpen() {
    if (watcher == null || calls.timer().now() >= upgradeAt) open(true);
  }

  void close() {
    if (watcher != null) watcher.close();
    watcher = null;
  }

  private void open(boolean hasExpiries) {
    close();
    hasSeenKey = false;
    upgradeAt = hasExpiries ? Long.MAX_VALUE : calls.timer().now() + UPGRADE_INTERVAL;
    Watch watch = calls.watch().withInitial();
    watcher = (hasExpiries ? watch.withExpiries() : watch).open(calls.timer());
    read(watcher, hasExpiries);
  }

  private void read(Watcher source, boolean hasExpiries) {
    calls.onLoop(source.nextAsync(), (batch, failure) -> {
      if (source != watcher) return;
      if (failure != null && hasExpiries && failure.code() == Code.UNIMPLEMENTED) open(false);
      else if (failure != null) close();
      else if (isGoneAfter(batch)) onGone.run();
      else read(source, hasExpiries);
    });
  }

  private boolean isGoneAfter(WatchBatch batch) {
    if (batch.isReset()) hasSeenKey = false;
    for (Change change : batch.changes()) {
      Version version = change.version();
      long order = version.term() == token.term() ? version.index() - token.index() : version.term() - token.term();
      if (order > 0 || order == 0 && change.isExpiry()) return true;
      hasSeenKey = true;
    }
    return !hasSeenKey && batch.cursor().isPresent();
  }
}
