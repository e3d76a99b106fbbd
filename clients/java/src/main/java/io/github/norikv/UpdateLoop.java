package io.github.norikv;

import io.github.norikv.NoriException.Code;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/** Runs one {@link Update}: a get and a conditional put, repeated under one deadline while the condition fails. */
final class UpdateLoop {
  private static final long BACKOFF_MAX_MS = 250;

  private final Session session;
  private final Update update;
  private final Request<Optional<Entry>> get;
  private final long deadline;
  private final @Nullable String traceparent = Tracing.traceparent();
  private int conflicts;

  // For the asynchronous form.

  private final OperationFuture<Entry> future = new OperationFuture<>(this::cancel);
  private final Tracing.CallerContext context = Tracing.capture();
  /** Orders a cancellation and the start of a step. */
  private final ReentrantLock lock = new ReentrantLock();
  private @Nullable OperationFuture<?> step;
  private boolean isCancelled;

  UpdateLoop(Session session, Update update, Consistency consistency, long timeoutMs) {
    this.session = session;
    this.update = update;
    // A stale read would fail the condition for as long as the replica lags.
    get = Request.get(update.key, consistency.notStale());
    deadline = Time.after(timeoutMs);
  }

  Entry run() {
    while (true) {
      Put put = update.toPut(session.start(get, deadline, traceparent).await());
      try {
        return entryOf(put, session.start(Request.put(put), deadline, traceparent).await());
      } catch (NoriException e) {
        if (!isConflict(e)) throw e;
      }
      // An interrupt ends the pause, and fails the next get.
      long resumeAt = Time.now() + backoff();
      while (Time.now() < resumeAt && !Thread.currentThread().isInterrupted()) {
        LockSupport.parkNanos(resumeAt - Time.now());
      }
    }
  }

  CompletableFuture<Entry> runAsync() {
    startStep(get, (found, failure) -> {
      if (failure != null) future.settle(null, failure);
      else write(update.toPut(found));
    });
    return future;
  }

  private void write(Put put) {
    startStep(Request.put(put), (version, failure) -> {
      if (failure == null) future.settle(entryOf(put, version), null);
      else if (!isConflict(failure)) future.settle(null, failure);
      else CompletableFuture.delayedExecutor(backoff(), TimeUnit.NANOSECONDS, Runnable::run).execute(this::runAsync);
    });
  }

  private <R> void startStep(Request<R> request, BiConsumer<R, @Nullable Throwable> then) {
    OperationFuture<R> started;
    lock.lock();
    try {
      if (isCancelled) return;
      started = session.startAsync(request, deadline, traceparent);
      step = started;
    } finally {
      lock.unlock();
    }
    // Not on this thread, which may be the JDK's timer.
    started.whenCompleteAsync((result, failure) -> {
      try {
        context.run(() -> then.accept(result, failure));
      } catch (Throwable thrown) {
        future.settle(null, thrown);
      }
    }, Callbacks::execute);
  }

  private NoriException cancel() {
    lock.lock();
    try {
      isCancelled = true;
      return step.abandon();
    } finally {
      lock.unlock();
    }
  }

  private static boolean isConflict(Throwable failure) {
    return failure instanceof NoriException e && (e.code() == Code.VERSION_MISMATCH || e.code() == Code.ALREADY_EXISTS);
  }

  /** Full jitter, which spreads contending callers best. Throws if the deadline would pass first. */
  private long backoff() {
    long mostMs = Math.min(BACKOFF_MAX_MS, 4L << Math.min(conflicts++, 10));
    long delay = ThreadLocalRandom.current().nextLong(mostMs * Time.MS);
    if (Time.now() + delay < deadline) return delay;
    throw NoriException.timedOut("The update was not applied: other writers changed the key " + conflicts
        + " times before its deadline. Retry, or raise the timeout");
  }

  private Entry entryOf(Put put, Version version) {
    return new Entry(update.key, put.request.getValue(), version, 0);
  }
}
