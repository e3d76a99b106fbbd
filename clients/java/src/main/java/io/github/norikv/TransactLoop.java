package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.TxnResponse;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * One {@code transact} call: it runs the function, commits, and starts over after a conflict. A conflict proves that
 * nothing was written, so the call commits at most once. clients/views.md has the rules.
 */
final class TransactLoop implements TransactRun.Sender {
  /** Decides the race between a commit and the end of an asynchronous call. */
  private enum Phase { RUNNING, COMMITTING, STOPPED }

  /** The key or range on which a run has conflicted, and when. */
  record Contention(ByteString hint, long at) {}

  /** For so long after a conflict, the first runs of a client's calls name it. */
  private static final long CONFLICT_NAMED = 2000 * Time.MS;
  /** The nodes queue conflicting runs, so a long backoff would only starve the calls that have waited longest. */
  private static final int IMMEDIATE_RERUNS = 3;
  private static final long BACKOFF_MAX_MS = 20;
  private static final int THREADS_MAX = 256;
  /** How often a call that is past its deadline checks whether its read has reported the cause. */
  private static final long READ_POLL = 5 * Time.MS;

  private final Session session;
  private final long timeoutMs;
  private final int maxAttempts;
  /** The level is in every request, because a view does not remember it. */
  private final Consistency consistency;
  private final long deadline;
  private final OwnCalls ownCalls;
  private final @Nullable String traceparent = Tracing.traceparent();
  private final AtomicReference<Phase> phase = new AtomicReference<>(Phase.RUNNING);
  private volatile @Nullable Operation<?> inFlight;
  /** A request may have been sent that is not yet {@link #inFlight}. */
  private volatile boolean isStarting;
  private volatile @Nullable NoriException conflict;
  private long slowestCommit;
  private boolean wasCommitCancelled;

  TransactLoop(Session session, long timeoutMs, int maxAttempts, Consistency consistency) {
    this.consistency = consistency;
    this.session = session;
    this.maxAttempts = maxAttempts;
    ownCalls = new OwnCalls(session);
    this.timeoutMs = timeoutMs;
    deadline = Time.after(timeoutMs);
  }

  /** The threads for the asynchronous calls of one client. An idle pool has none, so it needs no shutdown. */
  static ThreadPoolExecutor newThreads() {
    var threads = new ThreadPoolExecutor(THREADS_MAX, THREADS_MAX, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(),
        Thread.ofVirtual().name("norikv-transact").factory());
    threads.allowCoreThreadTimeOut(true);
    return threads;
  }

  <R, E extends Exception> TransactResult<R> run(NoriTransaction.Work<R, E> work) throws E {
    Contention latest = session.latestConflict;
    ByteString contended = latest != null && Time.now() - latest.at < CONFLICT_NAMED ? latest.hint : ByteString.EMPTY;
    boolean hasWritten = false;
    for (int rerun = 0;; rerun++) {
      if (rerun > IMMEDIATE_RERUNS) {
        long mostMs = Math.min(1L << Math.min(rerun - IMMEDIATE_RERUNS, 10), BACKOFF_MAX_MS);
        Time.pause(ThreadLocalRandom.current().nextLong(mostMs * Time.MS));
      }
      checkActive(0);
      var run = new TransactRun(this, rerun + 1, contended, hasWritten);
      TransactResult<R> committed = attempt(run, work);
      if (committed != null) return committed;
      contended = run.contended();
      hasWritten |= run.hasWrites();
      session.latestConflict = new Contention(contended, Time.now());
      if (rerun + 1 == maxAttempts) throw gaveUp(Code.CONFLICT, "with maxAttempts " + maxAttempts, null);
    }
  }

  /** Returns null after a conflict. */
  private <R, E extends Exception> @Nullable TransactResult<R> attempt(TransactRun run, NoriTransaction.Work<R, E> work)
      throws E {
    R result;
    try {
      result = ownCalls.runFunction(() -> work.run(new NoriTransaction(run)));
      UnfinishedWork.finish(result, () -> checkActive(0),
          (what, remedy) -> run.refusal("The function returned " + what, remedy, null));
    } catch (Exception thrown) {
      // After a conflict, the function's exception may only wrap it. But a rerun must not swallow an interrupt.
      if (thrown instanceof InterruptedException || !noteConflict(run.failure())) throw thrown;
      return null;
    } finally {
      run.end();
    }
    try {
      return new TransactResult<>(result, run.commit());
    } catch (NoriException e) {
      if (!noteConflict(e)) throw e;
      phase.compareAndSet(Phase.COMMITTING, Phase.RUNNING);
      return null;
    }
  }

  <R, T> CompletableFuture<T> runAsync(NoriTransaction.Work<R, ?> work, Function<TransactResult<R>, T> finish) {
    var future = new OperationFuture<T>(this::cancel);
    // A commit reports the deadline or a closed client itself, because only it knows whether the outcome is certain.
    Consumer<NoriException> stop = reason -> {
      if (phase.compareAndSet(Phase.RUNNING, Phase.STOPPED)) Callbacks.execute(() -> future.settle(null, reason));
    };
    session.dispatcher.addCloseListener(stop);
    Timer.Task timeout = session.dispatcher.loop.schedule(() -> stopAtDeadline(stop), deadline - Time.now());
    Tracing.CallerContext context = Tracing.capture();
    session.transactThreads.execute(() -> context.run(() -> {
      try {
        settle(future, finish.apply(run(work)), null);
      } catch (Throwable thrown) {
        settle(future, null, thrown);
      }
      timeout.cancel();
      session.dispatcher.removeCloseListener(stop);
    }));
    return future;
  }

  /** A read in flight has the same deadline, and only it knows why it has failed. */
  private void stopAtDeadline(Consumer<NoriException> stop) {
    boolean wasStarting = isStarting;
    Operation<?> operation = inFlight;
    if (wasStarting || operation != null && !operation.isDone()) {
      session.dispatcher.loop.schedule(() -> stopAtDeadline(stop), READ_POLL);
      return;
    }
    NoriException failure = operation == null ? null : operation.failure();
    stop.accept(failure == null || failure.code() == Code.CONFLICT ? timedOut(null) : explain(failure));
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
    Operation<R> operation;
    isStarting = true;
    try {
      checkActive(0);
      operation = session.start(request.at(consistency), deadline, traceparent);
      inFlight = operation;
    } finally {
      isStarting = false;
    }
    if (phase.get() == Phase.STOPPED) session.dispatcher.abandon(operation, NoriException.cancelled());
    try {
      return operation.await();
    } catch (NoriException e) {
      throw explain(e);
    }
  }

  @Override
  public TxnResponse commit(Request<TxnResponse> request) {
    // A commit that the deadline interrupts has an unknown outcome, so stop while the outcome is certain.
    checkActive(Math.min(4 * slowestCommit, Time.nanos(timeoutMs) / 4));
    // A run may send its checks ahead of its commit.
    if (phase.compareAndExchange(Phase.RUNNING, Phase.COMMITTING) == Phase.STOPPED) throw NoriException.cancelled();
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
    if (deadline - Time.now() <= neededNanos) throw timedOut(null);
    if (phase.get() == Phase.STOPPED) throw NoriException.cancelled();
  }

  private NoriException explain(NoriException failure) {
    return failure.code() == Code.DEADLINE_EXCEEDED ? timedOut(failure) : failure;
  }

  private NoriException timedOut(@Nullable NoriException request) {
    return gaveUp(Code.DEADLINE_EXCEEDED, "within " + timeoutMs + " ms", request);
  }

  private NoriException gaveUp(Code code, String limit, @Nullable NoriException request) {
    NoriException latest = conflict;
    String reason = latest == null ? "Its function did not return in time" : latest.getMessage();
    if (request != null) reason = (latest == null ? "" : reason + ". Then a request failed: ") + request.getMessage();
    return new NoriException(code, "The transaction did not commit " + limit + ", and wrote nothing. " + reason,
        request == null ? latest : request).atKeyOf(latest).atKeyOf(request);
  }
}
