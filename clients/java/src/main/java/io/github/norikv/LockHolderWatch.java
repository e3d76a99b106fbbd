package io.github.norikv;

import org.jspecify.annotations.Nullable;

/** Tells the holder of a lock that its key was deleted, was overwritten or has expired. Event loop only. */
final class LockHolderWatch {
  private final LockCalls calls;
  private final Version token;
  private final Runnable onGone;
  private @Nullable Watcher watcher;
  private boolean hasSeenKey;

  LockHolderWatch(LockCalls calls, Version token, Runnable onGone) {
    this.calls = calls;
    this.token = token;
    this.onGone = onGone;
  }

  void ensureOpen() {
    if (watcher != null) return;
    hasSeenKey = false;
    watcher = calls.watch().withInitial().open(calls.timer());
    read(watcher);
  }

  void close() {
    if (watcher != null) watcher.close();
    watcher = null;
  }

  private void read(Watcher source) {
    calls.onLoop(source.nextAsync(), (batch, failure) -> {
      if (source != watcher) return;
      if (failure != null) close();
      else if (isGoneAfter(batch)) onGone.run();
      else read(source);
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
