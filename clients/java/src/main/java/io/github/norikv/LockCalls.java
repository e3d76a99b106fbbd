package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.LockWait;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The requests and durations of the protocol in clients/locks.md, for one key. Results are handled on the event loop.
 *
 * @param timeoutMs the deadline of each request
 * @param traceparent the span in which the lock was requested
 */
record LockCalls(Session session, Timer timer, LockRequest request, long timeoutMs, @Nullable String traceparent) {
  /** The shortest time between two attempts to claim or renew. */
  static final long RETRY_INTERVAL = 100 * Time.MS;
  private static final int POLL_MS_MAX = 2_000;
  private static final long PATIENCE_MIN_MS = 5_000;

  /** The deadline of the requests whose failure would lose the lock, or block it for a TTL. */
  long patientTimeoutMs() {
    return Math.max(timeoutMs, PATIENCE_MIN_MS);
  }

  Dispatcher dispatcher() {
    return session.dispatcher;
  }

  long ttl() {
    return Time.nanos(request.ttlMs);
  }

  long renewalInterval() {
    return ttl() / 3;
  }

  /** How long the holder trusts a successful request, from the moment it was sent. */
  long validity() {
    return ttl() / 10 * 9;
  }

  /** How long the leader may hold a poll. */
  int pollMs() {
    return (int) Math.min(request.ttlMs / 4, POLL_MS_MAX);
  }

  /** Only claims whose number and size are limited use the lock session, so that none delays a renewal. */
  void claim(LockWait wait, BiConsumer<TxnResult, @Nullable NoriException> then) {
    ByteString value = wait.getLeave() ? ByteString.EMPTY : request.value;
    Txn txn = Txn.create().check(Check.absent(request.key))
        .write(Put.of(request.key, value).ttl(Duration.ofMillis(request.ttlMs)));
    // Also opens the lock session, so that it is connected before the first renewal.
    Session forLocks = session.forLocks();
    Session via = wait.getWaitMs() > 0 || wait.getLeave() ? forLocks : session;
    boolean isLast = wait.getLeave() || wait.getWaiter().isEmpty();
    long deadline = Time.after(isLast ? patientTimeoutMs() : timeoutMs) + wait.getWaitMs() * Time.MS;
    onLoop(via.startAsync(TxnCodec.claim(txn, wait), deadline, traceparent), then);
  }

  Watch watch() {
    return new Watch(session.forLocks(), timeoutMs).key(request.key).progressInterval(Duration.ofSeconds(1));
  }

  /** @param within how long a result is of use */
  void renew(Version token, long within, BiConsumer<TxnResult, @Nullable NoriException> then) {
    Txn txn = Txn.create().check(Check.version(request.key, token)).write(new Touch(request.key, request.ttlMs, null));
    long deadline = Time.after(Math.min(patientTimeoutMs(), within / Time.MS + 1));
    onLoop(session.forLocks().startUrgent(TxnCodec.txn(txn), deadline, null), then);
  }

  /** Also succeeds if the lock has expired, has another holder, or was lost with the client. */
  CompletableFuture<Void> release(Version token, long withinMs) {
    var released = new CompletableFuture<Void>();
    var delete = Request.write(Delete.of(request.key).ifVersion(token));
    var deleted = session.forLocks().startUrgent(delete, Time.after(withinMs), Tracing.traceparent());
    deleted.whenComplete((result, failure) -> {
      if (failure instanceof NoriException e && e.code() != Code.VERSION_MISMATCH && e.code() != Code.CLIENT_CLOSED) {
        released.completeExceptionally(e);
      } else {
        released.complete(null);
      }
    });
    return released;
  }

  <R> void onLoop(CompletableFuture<R> future, BiConsumer<R, @Nullable NoriException> then) {
    future.whenComplete(
        (result, failure) -> dispatcher().loop.execute(() -> then.accept(result, (NoriException) failure)));
  }
}
