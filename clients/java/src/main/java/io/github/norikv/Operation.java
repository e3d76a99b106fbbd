package io.github.norikv;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * One request from its submission to its result, which the event loop hands to a waiting thread or a future.
 *
 * @param <R> the result for the caller
 */
final class Operation<R> {
  private enum Phase { UNSENT, SENT, WITHDRAWN }

  final Dispatcher dispatcher;
  final boolean isWrite;
  final boolean isTxn;
  final boolean mayBeStale;
  final boolean suitsFollower;
  final int rows;
  final long bytes;
  final long startedAt = Time.now();
  final long deadline;
  final @Nullable String traceparent;
  /** Null for a blocking call. */
  final @Nullable OperationFuture<R> future;
  /** Decides the race between the first attempt and a cancellation. */
  private final AtomicReference<Phase> phase = new AtomicReference<>(Phase.UNSENT);
  private volatile @Nullable Thread waiter;
  private volatile boolean isDone;
  private @Nullable R result;
  private @Nullable NoriException failure;

  /** Set before submission. The operation is exempt from the client's limits, and overtakes the queue. */
  boolean isUrgent;

  // After submission, only the event loop uses the remaining fields.

  /** Null once the operation is done, because an unanswered attempt may still refer to the operation. */
  @Nullable Request<R> request;
  /** 0 for a read, and before the first attempt of a write. */
  long sequence;
  private long firstSentAt;
  private long firstSentWallMs;
  final List<Attempt> unanswered = new ArrayList<>(1);
  /** The attempt whose failure causes a retry. Null while the operation is queued or backs off. */
  @Nullable Attempt current;
  /** The end of the backoff, or 0. */
  long retryAt;
  int failures;
  /** How many attempts an overloaded node has refused. */
  int overloads;
  /** How many attempts were given up because they took too long. */
  int stalls;
  @Nullable NoriException lastFailure;
  /** An attempt that has ended may have been applied. */
  boolean isAmbiguous;
  /** The nodes that have reported {@code QUORUM_UNAVAILABLE}. */
  Set<Node> withoutQuorum = Set.of();
  /** The connection of the latest such report. */
  @Nullable Connection refusedBy;
  /** Whether it has asked for a new connection after that. */
  boolean hasRedialed;

  Operation(Dispatcher dispatcher, Request<R> request, long deadline, @Nullable String traceparent, boolean isAsync) {
    this.dispatcher = dispatcher;
    this.request = request;
    this.deadline = deadline;
    this.traceparent = traceparent;
    isWrite = request.isWrite();
    isTxn = request.txn() != null;
    mayBeStale = request.consistency() == Consistency.STALE;
    suitsFollower = StaleGets.suitsFollower(request);
    rows = request.rows();
    bytes = request.bytes();
    future = isAsync ? new OperationFuture<>(this::cancel) : null;
  }

  boolean isDone() {
    return isDone;
  }

  /** Null unless the operation has failed. */
  @Nullable NoriException failure() {
    return isDone ? failure : null;
  }

  boolean mayBeApplied() {
    return isWrite && (isAmbiguous || !unanswered.isEmpty());
  }

  boolean isInFlightOn(Connection connection) {
    for (Attempt attempt : unanswered) {
      if (attempt.connection == connection) return true;
    }
    return false;
  }

  /**
   * Waits for an earlier attempt on a live node, if there is one. A node reports an unknown outcome for a retry once it
   * has evicted the sequence, but the first attempt may still return a result.
   */
  boolean fallBackFrom(Attempt retry) {
    if (retry != current || unanswered.isEmpty()) return false;
    Attempt earliest = unanswered.get(0);
    if (earliest.connection.health.state() == Health.State.FROZEN) return false;
    isAmbiguous = true;
    earliest.isLastResort = true;
    current = earliest;
    return true;
  }

  void noteNoQuorum(Connection connection) {
    refusedBy = connection;
    withoutQuorum = new HashSet<>(withoutQuorum);
    withoutQuorum.add(connection.node);
  }

  /** Keeps an operation from ever being sent. Returns false if it has been sent, or was already withdrawn. */
  boolean withdraw() {
    return phase.compareAndSet(Phase.UNSENT, Phase.WITHDRAWN);
  }

  /** Called before each attempt. Returns false if the caller has withdrawn the operation. */
  boolean markSent() {
    return phase.compareAndExchange(Phase.UNSENT, Phase.SENT) != Phase.WITHDRAWN;
  }

  /** Gives a write its sequence if it has none, and returns the age for its next attempt. */
  int identify(WriteIdentities identities, long now) {
    if (!isWrite) return 0;
    long wallMs = System.currentTimeMillis();
    if (sequence == 0) {
      sequence = identities.begin();
      firstSentAt = now;
      firstSentWallMs = wallMs;
      return 0;
    }
    // Only the wall clock keeps running while the machine is suspended.
    return (int) Math.min(Math.max((now - firstSentAt) / Time.MS + 1, wallMs - firstSentWallMs), Integer.MAX_VALUE);
  }

  /** Abandons the operation from any thread. Returns what is known about its outcome at this moment. */
  private NoriException cancel() {
    boolean wasSent = phase.compareAndExchange(Phase.UNSENT, Phase.WITHDRAWN) == Phase.SENT;
    var cancelled = NoriException.cancelled();
    dispatcher.abandon(this, cancelled);
    return isWrite && wasSent ? cancelled.asUnknownOutcome() : cancelled;
  }

  void succeed(Request.Row[] response) {
    try {
      result = request.result().apply(response);
    } catch (NoriException e) {
      failure = e.withKeys(request.keys());
    }
    publish();
  }

  void fail(NoriException error) {
    failure = error.withKeys(request.keys());
    publish();
  }

  private void publish() {
    request = null;
    isDone = true;
    if (future != null) Callbacks.execute(() -> future.settle(result, failure));
    else LockSupport.unpark(waiter);
  }

  /** Waits without ending the operation. Returns false if an interrupt came first. */
  boolean awaitDone() {
    waiter = Thread.currentThread();
    while (!isDone && !Thread.currentThread().isInterrupted()) LockSupport.park(this);
    return isDone;
  }

  /** Waits for the result. An interrupt ends the operation, and the thread stays interrupted. */
  R await() {
    waiter = Thread.currentThread();
    boolean wasInterrupted = false;
    // The event loop enforces the deadline, so the wait needs no timer.
    while (!isDone) {
      LockSupport.park(this);
      if (Thread.interrupted()) {
        wasInterrupted = true;
        dispatcher.abandon(this, NoriException.interrupted());
      }
    }
    if (wasInterrupted) Thread.currentThread().interrupt();
    if (failure == null) return result;
    // Show the caller's stack, not that of the event loop.
    failure.fillInStackTrace();
    throw failure;
  }
}
