package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Runs one update: a get and a conditional write, repeated under one deadline while the condition fails. */
final class UpdateLoop<T> {
  private static final long BACKOFF_MAX_MS = 250;

  private final Session session;
  private final ByteString key;
  private final Function<Optional<Entry>, UpdateAction> decide;
  /** Converts the key's final state to the caller's result. */
  private final Function<Optional<Entry>, T> finish;
  private final Request<Optional<Entry>> get;
  private final int maxAttempts;
  private final long deadline;
  private final OwnCalls ownCalls;
  private final @Nullable String traceparent = Tracing.traceparent();
  private int conflicts;

  // For the asynchronous form.

  private final OperationFuture<T> future = new OperationFuture<>(this::cancel);
  private final Tracing.CallerContext context = Tracing.capture();
  /** Orders a cancellation and the start of a step. */
  private final ReentrantLock lock = new ReentrantLock();
  private @Nullable OperationFuture<?> step;
  private boolean isCancelled;

  UpdateLoop(Session session, ByteString key, Function<Optional<Entry>, UpdateAction> decide,
      Function<Optional<Entry>, T> finish, Consistency consistency, long timeoutMs, int maxAttempts) {
    this.session = session;
    this.key = key;
    this.maxAttempts = maxAttempts;
    ownCalls = new OwnCalls(session);
    this.decide = decide.andThen(Update::required);
    this.finish = finish;
    // A stale read would fail the condition for as long as the replica lags.
    get = Request.get(key, consistency.notStale());
    deadline = Time.after(timeoutMs);
  }

  T run() {
    while (true) {
      Optional<Entry> found = session.start(get, deadline, traceparent).await();
      Write write = callFunction(found);
      if (write == null) return finish.apply(found);
      try {
        return resultOf(write, session.start(Request.write(write), deadline, traceparent).await());
      } catch (NoriException e) {
        if (!isConflict(e)) throw e;
      }
      // An interrupt ends the pause, and fails the next get.
      Time.pause(backoff());
    }
  }

  private @Nullable Write callFunction(Optional<Entry> found) {
    return ownCalls.runFunction(() -> decide.apply(found).toWrite(key, found));
  }

  CompletableFuture<T> runAsync() {
    read();
    return future;
  }

  private void read() {
    startStep(get, (found, failure) -> {
      if (failure != null) future.settle(null, failure);
      else write(found);
    });
  }

  private void write(Optional<Entry> found) {
    Write write = callFunction(found);
    if (write == null) {
      future.settle(finish.apply(found), null);
      return;
    }
    startStep(Request.write(write), (written, failure) -> {
      if (failure == null) future.settle(resultOf(write, written), null);
      else if (!isConflict(failure)) future.settle(null, failure);
      else CompletableFuture.delayedExecutor(backoff(), TimeUnit.NANOSECONDS, Runnable::run).execute(this::read);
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

  /** Counts a conflict, and throws if the call must end. The delay has full jitter, which spreads callers best. */
  private long backoff() {
    long mostMs = Math.min(BACKOFF_MAX_MS, 4L << Math.min(conflicts++, 10));
    if (conflicts == maxAttempts) throw gaveUp(Code.CONFLICT, "with maxAttempts " + maxAttempts, "maxAttempts");
    long delay = ThreadLocalRandom.current().nextLong(mostMs * Time.MS);
    if (Time.now() + delay < deadline) return delay;
    throw gaveUp(Code.DEADLINE_EXCEEDED, "before its deadline", "the timeout");
  }

  private NoriException gaveUp(Code code, String limit, String option) {
    return new NoriException(code, "The update was not applied: its key changed " + conflicts
        + " times " + limit + ". Retry, or raise " + option, null).at(key);
  }

  private T resultOf(Write write, WriteResult written) {
    if (!(write instanceof Put put)) return finish.apply(Optional.empty());
    return finish.apply(Optional.of(new Entry(key, put.request.getValue(), written.version(), 0)));
  }
}
