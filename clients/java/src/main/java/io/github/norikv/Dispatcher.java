package io.github.norikv;

import io.github.norikv.NoriException.Code;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Takes operations from their submission to their results.
 *
 * <ol>
 * <li>Admit. The caller's thread checks the request, reserves room in {@link Admission}, and adds the operation to a
 * lock-free inbox. Everything else runs on the client's {@link EventLoop}.
 * <li>Route. Each node has one {@link Connection}, and so has each of its {@link Workers}. A first attempt goes to the
 * one that {@link Claims} to lead the key's shard, while it is healthy ({@link LeaderQueues}). Everything else goes
 * round-robin to the healthiest endpoints ({@link Nodes}). Any node forwards to the leader, so a wrong claim costs only
 * a hop. {@link StaleGets} go to the near replicas.
 * <li>Batch. A frame takes what has been queued since the previous one, as far as its {@link Pipeline} has room. There
 * is no fixed delay.
 * <li>Retry. After a retryable error or a lost stream, the operation backs off and is queued again. If its node is
 * frozen or slow, it is also sent to another, and the first result counts. An endpoint may lead to other nodes too,
 * so the {@link Replacer} also opens a new connection to it.
 * <li>Complete. The event loop unparks a blocking caller itself. Futures complete in {@link Callbacks}, so the
 * application's code never runs on the event loop.
 * </ol>
 *
 * <p>One timer serves all deadlines, backoffs, health checks and reconnects. It stops while the client is idle.
 * Established watches ({@link WatchStream}) and locks ({@link NoriLock}) have timers of their own on the event loop.
 *
 * <p>Invariants:
 *
 * <ul>
 * <li>A pending operation is in exactly one state: queued, backing off, or waiting for its current attempt.
 * <li>Only the event loop sends or ends an admitted operation, so none is sent after its caller has a result.
 * <li>Every attempt of a write carries the same client ID and sequence, so nodes apply it at most once.
 * <li>A write that may have been applied fails with {@code OUTCOME_UNKNOWN}, unless a node returns its definitive
 * outcome. That includes every write with an unanswered attempt.
 * <li>An operation has at most one unanswered attempt per connection, which limits the retries in a slow cluster.
 * </ul>
 */
final class Dispatcher {
  private static final long TICK = 10 * Time.MS;
  /** A tick that is this late means that the client was paused, for example by garbage collection. */
  static final long PAUSE = 200 * Time.MS;
  /** How long a sibling tries to connect before it has any work. */
  private static final long SIBLING_STARTUP_MS = 10_000;
  private static final int COPIES_MAX = 1_000;
  private static final int SUCCESSES_PER_COPY = 10;

  final EventLoop loop;
  final WriteIdentities identities = new WriteIdentities();
  final WatchConnector watches = new WatchConnector(this);
  final Nodes nodes;
  final Security security;
  final FailureDetection detection;
  final Upgrades upgrades;
  private final Admission admission;
  private final Startup startup;
  private final Queue<Operation<?>> inbox = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean isAwake = new AtomicBoolean();
  private final Set<Consumer<NoriException>> closeListeners = ConcurrentHashMap.newKeySet();
  private volatile boolean isClosed;

  // Event loop only.

  private final Set<Operation<?>> pending = new LinkedHashSet<>();
  private final LeaderQueues routed = new LeaderQueues();
  private final StaleGets staleGets = new StaleGets(routed);
  /** Queued for their first attempt, without a healthy leader. All can use the same connections. */
  private final Set<Operation<?>> fresh = new LinkedHashSet<>();
  /** Queued for a later attempt, or urgent. */
  private final Set<Operation<?>> retries = new LinkedHashSet<>();
  /** When the next tick is due, or 0 if the timer has stopped. */
  private long tickAt;
  /** Whether the current flush has given an operation to the endpoint whose turn it is. */
  private boolean isTurnUsed;
  private boolean closesWhenIdle;
  /** In successes. It keeps an overloaded leader from getting all its overdue operations a second time. */
  private int copyBudget = COPIES_MAX * SUCCESSES_PER_COPY;

  Dispatcher(EventLoop loop, List<String> endpoints, Security security, @Nullable ClusterId clusterId,
      Admission admission, Startup startup, FailureDetection detection, Upgrades upgrades) {
    this.loop = loop;
    this.upgrades = upgrades;
    this.detection = detection;
    this.security = security;
    this.admission = admission;
    this.startup = startup;
    nodes = new Nodes(this, endpoints, security, clusterId);
  }

  /**
   * Opens a dispatcher for the same cluster, with its own connections and client ID, and no limit on pending
   * operations. It shares the event loop, and closes with this one. Event loop only.
   */
  Dispatcher sibling() {
    var sibling = new Dispatcher(loop, nodes.names(), security, nodes.clusterId(),
        new Admission(Integer.MAX_VALUE, Long.MAX_VALUE), new Startup(0, SIBLING_STARTUP_MS), detection, upgrades);
    addCloseListener(reason -> sibling.close());
    sibling.wake();
    return sibling;
  }

  // From any thread.

  boolean isClosed() {
    return isClosed;
  }

  /** Throws if the operation is not admitted. */
  void submit(Operation<?> operation) {
    if (isClosed) throw NoriException.closed();
    admission.acquire(operation);
    inbox.add(operation);
    // The event loop may have emptied the inbox for the last time.
    if (isClosed && inbox.remove(operation)) {
      admission.release(operation);
      throw NoriException.closed();
    }
    wake();
  }

  /** Makes the event loop send what is queued. */
  void wake() {
    if (!isAwake.get() && isAwake.compareAndSet(false, true)) loop.execute(this::flush);
  }

  /** Fails an operation, unless it has already ended. */
  void abandon(Operation<?> operation, NoriException reason) {
    loop.execute(() -> {
      if (isClosed) return;
      readInbox();
      fail(operation, reason);
      wake();
    });
  }

  /** Calls the listener once when the client is closed, or now if it is. The listener must not block. */
  void addCloseListener(Consumer<NoriException> listener) {
    closeListeners.add(listener);
    if (isClosed) notifyClosed(listener);
  }

  void removeCloseListener(Consumer<NoriException> listener) {
    closeListeners.remove(listener);
  }

  private void notifyClosed(Consumer<NoriException> listener) {
    if (closeListeners.remove(listener)) listener.accept(NoriException.closed());
  }

  void close() {
    isClosed = true;
    closeListeners.forEach(this::notifyClosed);
    loop.execute(() -> {
      readInbox();
      for (Operation<?> operation : List.copyOf(pending)) fail(operation, NoriException.closed());
      nodes.closeAll(NoriException.closed());
      watches.disconnect();
      loop.stop();
    });
  }

  void closeWhenIdle() {
    loop.execute(() -> closesWhenIdle = true);
    wake();
  }

  // Sending.

  void wakeIfQueued() {
    if (!fresh.isEmpty() || !retries.isEmpty() || !routed.isEmpty()) wake();
  }

  private void readInbox() {
    for (Operation<?> operation = inbox.poll(); operation != null; operation = inbox.poll()) {
      pending.add(operation);
      staleGets.begin(operation);
      Connection first = staleGets.choose(operation, nodes.healthyLeader(operation), nodes.connections);
      if (operation.isUrgent) retries.add(operation);
      else if (first == null) fresh.add(operation);
      else routed.add(first, operation);
    }
  }

  private void flush() {
    isAwake.set(false);
    if (isClosed) return;
    readInbox();
    long now = Time.now();
    if (tickAt == 0) scheduleTick(now);
    for (var each = retries.iterator(); each.hasNext();) {
      if (send(each.next(), now)) each.remove();
    }
    routed.evictUnhealthy(fresh);
    for (var each = fresh.iterator(); each.hasNext() && send(each.next(), now);) each.remove();
    routed.send(now);
    for (Connection connection : nodes.connections) {
      if (connection.isReady()) connection.pipeline.flush();
    }
    // If empty flushes counted too, calls at a regular pace could all get the same node.
    if (isTurnUsed) nodes.rotate();
    isTurnUsed = false;
  }

  /** Returns false if the operation must stay queued. */
  private boolean send(Operation<?> operation, long now) {
    // The next tick fails it.
    if (now >= operation.deadline) return true;
    for (Connection next = nodes.choose(operation); next != null; next = nodes.choose(operation)) {
      isTurnUsed = next.pipeline.add(operation, now);
      if (isTurnUsed) return true;
      nodes.rotate();
    }
    return false;
  }

  // Results.

  void answered(Attempt attempt) {
    Operation<?> operation = attempt.operation;
    NoriException failure = attempt.failure;
    Connection connection = attempt.connection;
    operation.unanswered.remove(attempt);
    if (failure == null || !RetryPolicy.isRefusal(failure.code())) connection.health.answered(operation);
    else connection.health.refused();
    connection.replaceIfLast();
    if (failure == null) {
      // A copy that returns first was useful and costs nothing, so all operations can leave a stalled node.
      boolean isUsefulCopy = operation.stalls > 0 && attempt == operation.current && !operation.isDone();
      copyBudget = Math.min(copyBudget + (isUsefulCopy ? SUCCESSES_PER_COPY : 1), COPIES_MAX * SUCCESSES_PER_COPY);
      if (remove(operation)) operation.succeed(attempt.response);
      return;
    }
    switch (failure.code()) {
      case COMMIT_TIMEOUT -> operation.isAmbiguous = true;
      // The caller sees this code only from the current attempt.
      case INTERNAL -> operation.isAmbiguous |= attempt != operation.current;
      case UNAVAILABLE -> connection.health.avoid();
      case QUORUM_UNAVAILABLE -> {
        connection.health.avoid();
        if (!connection.isReplaced()) operation.noteNoQuorum(connection);
      }
      case UNAUTHENTICATED -> connection.retire();
      default -> {}
    }
    if (failure.code() == Code.OUTCOME_UNKNOWN && operation.fallBackFrom(attempt)) return;
    if (RetryPolicy.isDefinitive(failure.code())) fail(operation, failure);
    else retry(attempt, failure);
  }

  void lost(Attempt attempt, NoriException reason) {
    attempt.operation.unanswered.remove(attempt);
    attempt.operation.isAmbiguous = true;
    retry(attempt, reason);
  }

  private void retry(Attempt attempt, NoriException failure) {
    Operation<?> operation = attempt.operation;
    if (operation.isDone() || attempt != operation.current) return;
    operation.current = null;
    operation.failures++;
    long delay = RetryPolicy.delay(operation, failure);
    operation.lastFailure = failure;
    if (delay == RetryPolicy.NEVER) fail(operation, failure);
    else if (delay > 0) operation.retryAt = Time.now() + delay;
    else retries.add(operation);
  }

  /** A new connection has taken over. The attempts on the old one stay in flight. */
  void replaced(Connection old) {
    for (Operation<?> operation : pending) {
      if (operation.withoutQuorum.contains(old.node)) operation.withoutQuorum.remove(old.node);
      Connection awaited = operation.current == null ? null : operation.current.connection;
      if (awaited == null || awaited.node != old.node || operation.current.isLastResort) continue;
      operation.current = null;
      retries.add(operation);
    }
    watches.leaveReplaced(old.node);
    wake();
  }

  /** The successor does not know which writes the former cluster applied after its backup. */
  void clusterReplaced(NoriException reason) {
    watches.disconnect();
    for (Operation<?> operation : List.copyOf(pending)) {
      if (operation.mayBeApplied()) {
        fail(operation, reason);
      } else {
        // The successor might report an unknown outcome for a retry, so the next attempt is a new write.
        identities.end(operation.sequence);
        operation.sequence = 0;
      }
    }
  }

  private void fail(Operation<?> operation, NoriException failure) {
    if (!remove(operation)) return;
    boolean isUnknown = operation.mayBeApplied() && !RetryPolicy.isDefinitive(failure.code());
    // Each caller gets its own exception, because it fills in the stack trace.
    operation.fail(isUnknown ? failure.asUnknownOutcome() : failure.as(failure.code(), failure.getMessage()));
  }

  /** Releases all that an operation holds. Returns false if it has already ended. */
  private boolean remove(Operation<?> operation) {
    if (!pending.remove(operation)) return false;
    staleGets.end(operation);
    if (operation.current == null && !fresh.remove(operation) && !retries.remove(operation)) routed.remove(operation);
    if (operation.sequence != 0) identities.end(operation.sequence);
    for (Attempt attempt : operation.unanswered) attempt.connection.pipeline.cancel(attempt);
    admission.release(operation);
    return true;
  }

  // The timer.

  private void scheduleTick(long now) {
    // A tick visits every pending operation, so a long queue gets fewer.
    long delay = TICK + (pending.size() + watches.connectingCount()) / 2048 * Time.MS;
    tickAt = now + delay;
    loop.schedule(this::tick, delay);
  }

  private void tick() {
    if (isClosed) return;
    long now = Time.now();
    boolean wasPaused = now - tickAt > PAUSE;
    readInbox();
    boolean isIdle = pending.isEmpty() && !watches.needsTicks() && startup.isDone();
    if (isIdle) tickAt = 0;
    else scheduleTick(now);
    nodes.tick(now, wasPaused);
    if (!startup.isDone()) startup.check(nodes, now);
    Nodes.Refusal refusal = nodes.refusal(now);
    for (Operation<?> operation : pending.toArray(Operation<?>[]::new)) review(operation, now, refusal);
    watches.tick(now, refusal);
    if (!isIdle) wake();
    else if (closesWhenIdle) close();
  }

  private void review(Operation<?> operation, long now, Nodes.@Nullable Refusal refusal) {
    if (now >= operation.deadline) {
      fail(operation, timeoutOf(operation, now));
    } else if (operation.current != null) {
      hedgeIfStalled(operation);
    } else if (refusal != null && operation.startedAt <= refusal.since() && operation.unanswered.isEmpty()) {
      fail(operation, refusal.error());
    } else if (operation.retryAt != 0) {
      if (now < operation.retryAt) return;
      operation.retryAt = 0;
      requeue(operation);
    } else if (!operation.withoutQuorum.isEmpty() && !nodes.hasUnasked(operation, now)) {
      allLackQuorum(operation, now);
    }
  }

  /** What a node had no room for returns to the leader, because another node would only forward it there. */
  private void requeue(Operation<?> operation) {
    boolean lackedRoom = operation.lastFailure != null && operation.lastFailure.code() == Code.RESOURCE_EXHAUSTED;
    boolean isLikeFresh = !operation.isUrgent && operation.unanswered.isEmpty() && operation.withoutQuorum.isEmpty();
    Connection leader = lackedRoom && isLikeFresh ? nodes.healthyLeader(operation) : null;
    if (leader == null) retries.add(operation);
    else routed.add(leader, operation);
  }

  private void hedgeIfStalled(Operation<?> operation) {
    Health health = operation.current.connection.health;
    boolean isOverdue = operation.current.isOverdue();
    boolean isFrozen = health.state() == Health.State.FROZEN;
    boolean isHeld = health.holds(operation.current) && operation.current.resumedAt == 0;
    // Only the current connection can be replaced, so an operation must return to it even if it is not ready.
    boolean mustMove = isFrozen || isOverdue && operation.current.connection.isReplaced();
    Connection target = isOverdue || isFrozen || isHeld ? nodes.choose(operation) : null;
    if (target == null || !mustMove && target.health.state() == Health.State.UNREADY) {
      if (isHeld) operation.current.connection.stall();
      return;
    }
    health.avoid();
    if (!mustMove && !isHeld) {
      if (copyBudget < SUCCESSES_PER_COPY) return;
      copyBudget -= SUCCESSES_PER_COPY;
    }
    if (isOverdue) operation.stalls++;
    operation.current = null;
    retries.add(operation);
  }

  /** Lets an operation without a quorum wait for an earlier attempt, or for a new connection. */
  private boolean awaitsLastResort(Operation<?> operation) {
    boolean isOnlyEndpoint = operation.withoutQuorum.size() == 1;
    if (isOnlyEndpoint && (!operation.hasRedialed || !operation.unanswered.isEmpty())) operation.refusedBy.stall();
    for (Attempt earlier : operation.unanswered) {
      if (earlier.connection.health.state() == Health.State.FROZEN) continue;
      retries.remove(operation);
      operation.current = earlier;
      earlier.resumedAt = earlier.connection.health.now();
      // That attempt may never end, so the others are asked again once it is overdue.
      operation.withoutQuorum = Set.of();
      return true;
    }
    operation.hasRedialed = true;
    return isOnlyEndpoint && operation.refusedBy.node.replacer.isDialing();
  }

  private void allLackQuorum(Operation<?> operation, long now) {
    if (awaitsLastResort(operation)) return;
    if (!operation.mayBeApplied() && operation.lastFailure != null
        && operation.lastFailure.code() == Code.QUORUM_UNAVAILABLE) {
      fail(operation, operation.lastFailure);
      return;
    }
    // Only another round of attempts reveals the outcome.
    operation.withoutQuorum = Set.of();
    retries.remove(operation);
    operation.retryAt = now + RetryPolicy.backoff(operation);
  }

  private NoriException timeoutOf(Operation<?> operation, long now) {
    String summary = "Timed out after " + (now - operation.startedAt) / Time.MS + " ms: ";
    NoriException last = operation.lastFailure;
    String before = last == null ? "" : "; previous attempt: " + last.code() + ": " + last.getMessage();
    if (!operation.unanswered.isEmpty()) {
      var silent = operation.unanswered.stream().map(attempt -> attempt.connection.node.toString()).toList();
      return NoriException.timedOut(summary + "no response from " + String.join(", ", silent) + before);
    }
    if (!nodes.isConnected()) return nodes.describe(summary + "no node is reachable");
    if (last != null) return last.as(last.code(), last.getMessage() + " (no time left to retry)");
    return NoriException.timedOut(summary + "the operation was waiting to be sent");
  }
}
