package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.TxnResponse;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * One {@code transact} call: it runs the function, commits, and starts over after a conflict. A conflict proves that
 * nothing was written, so the call commits at most once. clients/views.md has the rules.
 */
final class TransactLoop implements TransactRun.Sender {
  /** Decides the race between a commit and the end of an asynchronous call. */
  private enum Phase { RUNNING, COMMITTING, STOPPED }

  /** The nodes let rivals take turns, so a long backoff would only starve the calls that have waited longest. */
  private static final int IMMEDIATE_RERUNS = 3;
  private static final long BACKOFF_MAX_MS = 20;
  private static final int THREADS_MAX = 256;

  private final Session session;
  private final long timeoutMs;
  private final long deadline;
  private final @Nullable String traceparent = Tracing.traceparent();
  private final AtomicReference<Phase> phase = new AtomicReference<>(Phase.RUNNING);
  private volatile @Nullable Operation<?> inFlight;
  private volatile @Nullable NoriException conflict;
  private long slowestCommit;
  private boolean wasCommitCancelled;

  TransactLoop(Session session, long timeoutMs) {
    this.session = session;
    this.timeoutMs = timeoutMs;
    deadline = Time.after(timeoutMs);
  }

  /** The threads for the asynchronous calls of one client. An idle pool has none, so it needs no shutdown. */
  static ThreadPoolExecutor newThreads() {
    var threads = new ThreadPoolExecutor(THREADS_MAX, THREADS_MAX, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(),
        new DefaultThreadFactory("norikv-transact", true));
    threads.allowCoreThreadTimeOut(true);
    return threads;
  }

  <R, E extends Exception> R run(NoriTransaction.Work<R, E> work) throws E {
    for (int rerun = 0;; rerun++) {
      if (rerun > IMMEDIATE_RERUNS) {
        long mostMs = Math.min(1L << Math.min(rerun - IMMEDIATE_RERUNS, 10), BACKOFF_MAX_MS);
        Time.pause(ThreadLocalRandom.current().nextLong(mostMs * Time.MS));
      }
      checkActive(0);
      var run = new TransactRun(this);
      R result;
      try {
        result = work.run(new NoriTransaction(run));
      } catch (Exception thrown) {
        // After a conflict, the function's exception may only wrap it. But a rerun must not swallow an interrupt.
        if (thrown instanceof InterruptedException || !noteConflict(run.failure())) throw thrown;
        continue;
      } finally {
        run.end();
      }
      try {
        run.commit();
        return result;
      } catch (NoriException e) {
        if (!noteConflict(e)) throw e;
        phase.compareAndSet(Phase.COMMITTING, Phase.RUNNING);
      }
    }
  }

  <R> CompletableFuture<R> runAsync(NoriTransaction.Work<R, ?> work) {
    var future = new OperationFuture<R>(this::cancel);
    // A commit reports the deadline or a closed client itself, because only it knows whether the outcome is certain.
    Consumer<NoriException> stop = reason -> {
      if (phase.compareAndSet(Phase.RUNNING, Phase.STOPPED)) Callbacks.execute(() -> future.settle(null, reason));
    };
    session.dispatcher.addCloseListener(stop);
    Timer.Task timeout = session.dispatcher.loop.schedule(() -> stop.accept(timedOut()), deadline - Time.now());
    Tracing.CallerContext context = Tracing.capture();
    session.transactThreads.execute(() -> context.run(() -> {
      try {
        settle(future, run(work), null);
      } catch (Throwable thrown) {
        settle(future, null, thrown);
      }
      timeout.cancel();
      session.dispatcher.removeCloseListener(stop);
    }));
    return future;
  }

  /** Dependent actions may wait for other transactions, so they must not occupy the limited threads. */
  private <R> void settle(OperationFuture<R> future, @Nullable R result, @Nullable Throwable failure) {
    if (phase.get() != Phase.STOPPED) Callbacks.execute(() -> future.settle(result, failure));
  }

  /** Two threads may cancel at once, and both must learn of a commit. */
  private synchronized NoriException cancel() {
    if (phase.getAndSet(Phase.STOPPED) == Phase.COMMITTING) wasCommitCancelled = true;
    Operation<?> operation = inFlight;
    if (operation != null) session.dispatcher.abandon(operation, NoriException.cancelled());
    return wasCommitCancelled ? NoriException.cancelled().asUnknownOutcome() : NoriException.cancelled();
  }

  @Override
  public <R> R send(Request<R> request) {
    checkActive(0);
    Operation<R> operation = session.start(request, deadline, traceparent);
    inFlight = operation;
    if (phase.get() == Phase.STOPPED) session.dispatcher.abandon(operation, NoriException.cancelled());
    try {
      return operation.await();
    } catch (NoriException e) {
      throw e.code() == Code.DEADLINE_EXCEEDED && conflict != null ? timedOut() : e;
    }
  }

  @Override
  public TxnResponse commit(Request<TxnResponse> request) {
    // A commit that the deadline interrupts has an unknown outcome, so stop while the outcome is certain.
    checkActive(Math.min(4 * slowestCommit, Time.nanos(timeoutMs) / 4));
    if (!phase.compareAndSet(Phase.RUNNING, Phase.COMMITTING)) throw NoriException.cancelled();
    long sentAt = Time.now();
    try {
      return send(request);
    } finally {
      slowestCommit = Math.max(slowestCommit, Time.now() - sentAt);
    }
  }

  private boolean noteConflict(@Nullable NoriException failure) {
    if (failure == null || failure.code() != Code.CONFLICT) return false;
    conflict = failure;
    return true;
  }

  private void checkActive(long neededNanos) {
    session.checkOpen();
    if (Thread.currentThread().isInterrupted()) throw NoriException.interrupted();
    if (deadline - Time.now() <= neededNanos) throw timedOut();
    if (phase.get() == Phase.STOPPED) throw NoriException.cancelled();
  }

  private NoriException timedOut() {
    String reason = conflict == null ? "Its function did not return in time" : conflict.getMessage();
    return new NoriException(Code.DEADLINE_EXCEEDED,
        "The transaction did not commit within " + timeoutMs + " ms, and wrote nothing. " + reason, conflict);
  }
}
