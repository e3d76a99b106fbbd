package io.github.norikv;

import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * The callers' handle on a {@link Dispatcher}, shared by a client, its views and its scans. The dispatcher refers to it
 * only through open watches and locks, so a client that the application drops is collected, and then closed.
 */
final class Session {
  static final Cleaner CLEANER = Cleaner.create();
  private static final AtomicBoolean HAS_WARNED_OF_LEAK = new AtomicBoolean();
  /** How long closing waits for lock waiters to leave their queues, and for snapshots to close. */
  private static final long LEAVE_TIMEOUT_MS = 1_000;

  final Dispatcher dispatcher;
  final LockPolls lockPolls = new LockPolls();
  final ThreadPoolExecutor transactThreads = TransactLoop.newThreads();
  volatile TransactLoop.@Nullable Contention latestConflict;
  /** Weak, because a snapshot that the application drops ends by itself. */
  final Set<SnapshotView> snapshots = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));
  private final Set<LockAcquisition<?>> acquisitions = ConcurrentHashMap.newKeySet();
  private volatile boolean isClosing;
  private volatile @Nullable Session lockSession;

  private Session(Dispatcher dispatcher) {
    this.dispatcher = dispatcher;
  }

  /** Returns once a node has responded, or without {@code startup} at once. */
  Session(Dispatcher dispatcher, @Nullable Startup startup) {
    this.dispatcher = dispatcher;
    dispatcher.wake();
    try {
      if (startup != null) startup.await();
    } catch (NoriException e) {
      dispatcher.close();
      throw e;
    }
    CLEANER.register(this, () -> dropped(dispatcher));
  }

  private static void dropped(Dispatcher dispatcher) {
    if (dispatcher.isClosed()) return;
    dispatcher.closeWhenIdle();
    if (HAS_WARNED_OF_LEAK.getAndSet(true)) return;
    warn("A NoriClient was garbage-collected without close(). Share one client per process, or close each one");
  }

  /** Logs outside the event loop, because the application's log handler may block. */
  static void warn(String message) {
    Callbacks.execute(() -> System.getLogger(Session.class.getPackageName()).log(System.Logger.Level.WARNING, message));
  }

  /** Starts an operation for {@link Operation#await}. Waits for room if the client is at its limit. */
  <R> Operation<R> start(Request<R> request, long deadline, @Nullable String traceparent) {
    return submit(new Operation<>(dispatcher, request, deadline, traceparent, false));
  }

  /** Starts an operation without ever blocking. */
  <R> OperationFuture<R> startAsync(Request<R> request, long deadline, @Nullable String traceparent) {
    return submit(new Operation<>(dispatcher, request, deadline, traceparent, true)).future;
  }

  /** Starts an operation that the application's load must not delay, such as the renewal of a lock. */
  <R> OperationFuture<R> startUrgent(Request<R> request, long deadline, @Nullable String traceparent) {
    var operation = new Operation<>(dispatcher, request, deadline, traceparent, true);
    operation.isUrgent = true;
    return submit(operation).future;
  }

  private <R> Operation<R> submit(Operation<R> operation) {
    try {
      if (operation.future == null && Thread.currentThread().isInterrupted()) throw NoriException.interrupted();
      operation.request.check();
      if (operation.rows == 0) operation.succeed(new Request.Row[0]);
      else dispatcher.submit(operation);
    } catch (NoriException e) {
      operation.fail(e);
      // A producer can check isDone to notice a full queue.
      if (operation.future != null) operation.future.settle(null, operation.failure());
    } finally {
      Reference.reachabilityFence(this);
    }
    return operation;
  }

  /** The session for renewals and polls (clients/locks.md, "Isolation"). The first call must be on the event loop. */
  Session forLocks() {
    if (lockSession == null) lockSession = new Session(dispatcher.sibling());
    return lockSession;
  }

  void register(LockAcquisition<?> acquisition) {
    acquisitions.add(acquisition);
    acquisition.finished.thenRun(() -> acquisitions.remove(acquisition));
    if (!isClosing) return;
    acquisition.fail(NoriException.closed());
    acquisition.finished.complete(null);
  }

  void checkOpen() {
    if (isClosing) throw NoriException.closed();
  }

  void close() {
    isClosing = true;
    var waiters = acquisitions.stream().filter(each -> !each.hasResult()).toList();
    waiters.forEach(each -> each.fail(NoriException.closed()));
    // A claim that was cut off could block its lock for a whole TTL.
    var ends = new ArrayList<CompletableFuture<?>>(waiters.stream().map(each -> each.finished).toList());
    for (SnapshotView snapshot : new ArrayList<>(snapshots)) ends.add(snapshot.close());
    var left = CompletableFuture.allOf(ends.toArray(CompletableFuture<?>[]::new));
    // Not the JDK's timer, on whose thread the caller may be.
    Timer.Task timeout = dispatcher.loop.schedule(() -> left.complete(null), LEAVE_TIMEOUT_MS * Time.MS);
    dispatcher.addCloseListener(reason -> left.complete(null));
    left.join();
    timeout.cancel();
    acquisitions.clear();
    dispatcher.close();
  }
}
