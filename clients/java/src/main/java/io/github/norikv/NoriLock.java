package io.github.norikv;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/**
 * A distributed lock that this process has acquired. The client renews it until it is released or lost. It belongs to
 * no thread, and is not reentrant. Waiters are served in order.
 *
 * <pre><code>
 * try (NoriLock lock = db.lock("{report}:lock")) {
 *   Txn write = Txn.create().check(lock.check()).write(Put.of("{report}:latest", buildReport()));
 *   if (!db.txn(write).isCommitted()) throw new IllegalStateException("The lock was lost");
 * }
 * </code></pre>
 *
 * <p>A paused process can lose the lock and continue before it notices. Protect writes with {@link #check}, or in
 * another system with {@link #token}.
 */
public final class NoriLock implements AutoCloseable {
  private static final long CLOCK_INTERVAL = 250 * Time.MS;
  /** A lock that is held only briefly costs no watch. */
  private static final long WATCH_DELAY = 250 * Time.MS;

  private final LockCalls calls;
  private final Timer timer;
  private final Version token;
  private final CompletableFuture<Void> lost = new CompletableFuture<>();
  private final AtomicBoolean isLost = new AtomicBoolean();
  private final AtomicBoolean isReleased = new AtomicBoolean();
  private final Consumer<NoriException> onClientClose = reason -> lose();
  /** When the last successful request was sent. */
  private volatile Timer.Moment renewedAt;

  // Event loop only.

  private final LockHolderWatch watch;
  private final Timer.Task watchStart;
  private boolean isRenewing;
  private Timer.Task renewal = Timer.Task.NONE;
  private Timer.Task clockCheck = Timer.Task.NONE;

  /** Event loop only. {@code sentAt} is when the request that set the key's expiry was sent. */
  NoriLock(LockCalls calls, Version token, Timer.Moment sentAt) {
    this.calls = calls;
    this.token = token;
    timer = calls.timer();
    renewedAt = sentAt;
    watch = new LockHolderWatch(calls, token, this::lose);
    watchStart = timer.schedule(watch::ensureOpen, WATCH_DELAY);
    checkClocks();
    calls.dispatcher().addCloseListener(onClientClose);
  }

  /** {@return the fencing token} Each holder has a higher one than all before it, by term and then by index. */
  public Version token() {
    return token;
  }

  /** {@return a check that holds only while this holder has the lock} */
  public Check check() {
    return Check.version(calls.request().key, token);
  }

  /** {@return false once the lock is lost or released} It reads the clocks, so it is right just after a pause. */
  public boolean isHeld() {
    if (remaining() <= 0 || calls.dispatcher().isClosed()) lose();
    return !isLost.get();
  }

  /**
   * Signals the end of the lock: {@code lock.lost().thenRun(worker::interrupt)}. Callbacks run on worker threads of the
   * client, and may block. Cancelling the future does not affect the lock.
   *
   * @return a future that completes when the lock is lost or released
   */
  public CompletableFuture<Void> lost() {
    return isHeld() ? lost.copy() : CompletableFuture.completedFuture(null);
  }

  /**
   * Stops the renewals, and deletes the key if this holder still has it. Calling it again does nothing. An interrupt
   * does not prevent the release, and the thread stays interrupted. If this fails, the key expires after its TTL.
   */
  public void release() {
    try {
      releaseAsync().join();
    } catch (CompletionException e) {
      throw (NoriException) e.getCause().fillInStackTrace();
    }
  }

  /**
   * Releases the lock asynchronously. See {@link #release}.
   *
   * @return a future that completes when this holder no longer has the key
   */
  public CompletableFuture<Void> releaseAsync() {
    if (isReleased.getAndSet(true)) return CompletableFuture.completedFuture(null);
    lose();
    return calls.release(token, calls.timeoutMs());
  }

  /** Calls {@link #release}. A failure is logged instead of thrown, because the key then expires by itself. */
  @Override
  public void close() {
    try {
      release();
    } catch (NoriException e) {
      Session.warn("A lock was not released, and stays blocked until its TTL ends: " + e.getMessage());
    }
  }

  private void lose() {
    if (isLost.getAndSet(true)) return;
    Callbacks.executeUrgently(() -> lost.complete(null));
    calls.dispatcher().loop.execute(() -> {
      renewal.cancel();
      clockCheck.cancel();
      watchStart.cancel();
      watch.close();
      calls.dispatcher().removeCloseListener(onClientClose);
    });
  }

  private long remaining() {
    return calls.validity() - timer.since(renewedAt);
  }

  /** Timers stop during a suspend, so the renewal and the loss are due by the clocks instead. */
  private void checkClocks() {
    clockCheck.cancel();
    if (!isHeld()) return;
    long untilRenewal = calls.renewalInterval() - timer.since(renewedAt);
    if (!isRenewing && untilRenewal <= 0) renew();
    clockCheck = timer.schedule(this::checkClocks, Math.min(CLOCK_INTERVAL, isRenewing ? remaining() : untilRenewal));
  }

  private void renew() {
    isRenewing = true;
    if (!isHeld()) return;
    Timer.Moment sentAt = timer.moment();
    calls.renew(token, remaining(), (result, failure) -> {
      // A late success does not revive the lock.
      if (!isHeld()) return;
      if (failure != null) renewal = timer.schedule(this::renew, LockCalls.RETRY_INTERVAL);
      else if (result.isCommitted()) renewed(sentAt);
      else lose();
    });
  }

  private void renewed(Timer.Moment sentAt) {
    renewedAt = sentAt;
    isRenewing = false;
    watch.ensureOpen();
    checkClocks();
  }
}
