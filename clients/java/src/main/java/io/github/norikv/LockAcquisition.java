package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.LockWait;
import java.security.SecureRandom;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * One call of {@code lock} or {@code tryLock} (clients/locks.md, "Acquiring"). Event loop only, except where noted.
 *
 * <ol>
 * <li>Claim the key. If that succeeds after more than a third of the TTL, renew before returning.
 * <li>After a rejection with a ticket, poll: the leader holds each further claim until it is this waiter's turn.
 * <li>To give up, leave the queue. The claim in flight continues, so that a lock that it acquires can be released.
 * </ol>
 *
 * @param <R> the result for the caller
 */
final class LockAcquisition<R> {
  /** The pause between polls that the leader may not hold. */
  private static final long SHORT_POLL_INTERVAL = 250 * Time.MS;
  private static final SecureRandom RANDOM = new SecureRandom();

  /** Completes once the call has ended, and has no request in flight that may leave the lock blocked. */
  final CompletableFuture<Void> finished = new CompletableFuture<>();
  private final LockCalls calls;
  private final LockPolls polls;
  private final Timer timer;
  private final Function<NoriLock, R> toResult;
  /** The result if the lock is held. Null to wait instead. */
  private final @Nullable R whenHeld;
  private final OperationFuture<R> future = new OperationFuture<>(this::cancel);
  private volatile boolean hasEnded;
  private int requests;
  private ByteString waiter = ByteString.EMPTY;
  private long ticket;
  /** The leader may have queued this waiter, or given it the lock. */
  private boolean mustLeave;
  private LockPolls.@Nullable Place place;
  /** Waits, without polling, behind other waiters of this client. */
  private boolean isParked;
  private Timer.Task deadline = Timer.Task.NONE;
  private Timer.Task pause = Timer.Task.NONE;
  private @Nullable NoriException lastFailure;
  /** Since when all requests have met only a foreign cluster. */
  private long mismatchSince;

  private LockAcquisition(LockCalls calls, Function<NoriLock, R> toResult, @Nullable R whenHeld) {
    this.calls = calls;
    this.toResult = toResult;
    this.whenHeld = whenHeld;
    polls = calls.session().lockPolls;
    timer = calls.timer();
  }

  // From any thread.

  static OperationFuture<NoriLock> lock(LockCalls calls) {
    return new LockAcquisition<NoriLock>(calls, lock -> lock, null).start();
  }

  static OperationFuture<Optional<NoriLock>> tryLock(LockCalls calls) {
    return new LockAcquisition<Optional<NoriLock>>(calls, Optional::of, Optional.empty()).start();
  }

  private OperationFuture<R> start() {
    calls.session().register(this);
    calls.dispatcher().loop.execute(() -> {
      if (hasEnded) return;
      long timeoutMs = waitMs();
      if (timeoutMs != LockRequest.NO_TIMEOUT) deadline = timer.schedule(this::timeOut, Time.nanos(timeoutMs));
      becomeNewWaiter();
      claim();
    });
    return future;
  }

  private NoriException cancel() {
    end();
    return new NoriException(Code.CANCELLED, "The wait for the lock was cancelled", null);
  }

  /** Whether the caller has its lock, or knows that another has it. Its callbacks may still be running. */
  boolean hasResult() {
    return future.isDone() && !future.isCompletedExceptionally();
  }

  void fail(NoriException error) {
    if (hasEnded) return;
    end();
    Callbacks.execute(() -> future.settle(null, error));
  }

  private void end() {
    hasEnded = true;
    calls.dispatcher().loop.execute(this::cleanUp);
  }

  // Claiming.

  private void becomeNewWaiter() {
    var id = new byte[whenHeld == null ? 16 : 0];
    RANDOM.nextBytes(id);
    waiter = ByteString.copyFrom(id);
    ticket = 0;
    vacatePlace();
  }

  private LockWait.Builder lockWait() {
    return LockWait.newBuilder().setWaiter(waiter).setTicket(ticket);
  }

  private void claim() {
    if (hasEnded) return;
    pause.cancel();
    isParked = place != null && !polls.isInFront(place);
    if (isParked) return;
    boolean isLongPoll = ticket != 0 && polls.tryOpen(calls.request().value);
    boolean isShortPoll = ticket != 0 && !isLongPoll;
    Timer.Moment sentAt = timer.moment();
    calls.claim(lockWait().setWaitMs(isLongPoll ? calls.pollMs() : 0).build(), counted((result, failure) -> {
      if (isLongPoll) polls.close(calls.request().value);
      if (failure == null) lastFailure = null;
      if (failure != null) claimFailed(failure);
      else if (result.isCommitted()) granted(result.writes().get(0).version(), sentAt);
      else rejected(result.failure().orElseThrow(), isShortPoll);
    }));
  }

  private void granted(Version token, Timer.Moment sentAt) {
    mustLeave = false;
    if (hasEnded || timer.since(sentAt) <= calls.renewalInterval()) {
      acquired(token, sentAt);
      return;
    }
    Timer.Moment renewedAt = timer.moment();
    calls.renew(token, calls.validity(), counted((result, failure) -> {
      if (failure == null && result.isCommitted()) {
        acquired(token, renewedAt);
        return;
      }
      becomeNewWaiter();
      if (failure != null) {
        calls.onLoop(calls.release(token, calls.timeoutMs()), counted((nothing, ignored) -> claimFailed(failure)));
      } else if (whenHeld == null) {
        claim();
      } else {
        rejected(result.failure().orElseThrow(), false);
      }
    }));
  }

  private void acquired(Version token, Timer.Moment sentAt) {
    if (hasEnded) {
      release(token);
      return;
    }
    end();
    var lock = new NoriLock(calls, token, sentAt);
    BiConsumer<Void, @Nullable NoriException> done = counted((nothing, failure) -> {});
    Callbacks.execute(() -> {
      if (future.settle(toResult.apply(lock), null)) finished.complete(null);
      else calls.onLoop(lock.releaseAsync(), done);
    });
  }

  private void claimFailed(NoriException failure) {
    mustLeave |= whenHeld == null && failure.code() == Code.OUTCOME_UNKNOWN;
    noteFailure(failure);
    if (!hasEnded) pause = timer.schedule(this::claim, LockCalls.RETRY_INTERVAL);
  }

  private void noteFailure(NoriException failure) {
    if (lastFailure == null || lastFailure.code() != Code.CLUSTER_MISMATCH) mismatchSince = timer.now();
    lastFailure = failure;
    Code code = failure.code();
    boolean isSurvivable = RetryPolicy.isTransient(code) || code == Code.OUTCOME_UNKNOWN
        || code == Code.CLUSTER_MISMATCH && ticket != 0 && timer.now() - mismatchSince < WatchStream.CLUSTER_GONE_MAX;
    if (whenHeld != null || !isSurvivable) fail(failure);
  }

  // Waiting.

  private void rejected(TxnFailure rejection, boolean wasShortPoll) {
    if (rejection.ticket != ticket) vacatePlace();
    ticket = rejection.ticket;
    mustLeave |= ticket != 0;
    if (hasEnded) return;
    if (whenHeld != null) {
      end();
      Callbacks.execute(() -> future.settle(whenHeld, null));
      return;
    }
    if (place == null && ticket != 0) place = polls.join(calls.request().key, ticket, this::unpark);
    if (wasShortPoll) pause = timer.schedule(this::claim, SHORT_POLL_INTERVAL);
    else claim();
  }

  private void unpark() {
    if (isParked) claim();
  }

  private void vacatePlace() {
    if (place != null) polls.leave(place);
    place = null;
  }

  // Ending.

  /** A {@code tryLock} also ends at the client's timeout, which its claim may outlast. */
  private long waitMs() {
    long given = calls.request().timeoutMs;
    if (whenHeld == null || calls.timeoutMs() == calls.patientTimeoutMs()) return given;
    return given == LockRequest.NO_TIMEOUT ? calls.timeoutMs() : Math.min(given, calls.timeoutMs());
  }

  private void timeOut() {
    fail(NoriException.timedOut("The lock was not acquired within " + waitMs() + " ms"
        + (lastFailure == null ? "" : "; last error: " + lastFailure.code() + ": " + lastFailure.getMessage()))
        .withKeys(List.of(calls.request().key)));
  }

  /** Runs at the end, and after each later response. */
  private void cleanUp() {
    deadline.cancel();
    pause.cancel();
    vacatePlace();
    if (mustLeave) {
      mustLeave = false;
      calls.claim(lockWait().setLeave(true).build(), counted((result, failure) -> {}));
    }
    if (requests == 0) finished.complete(null);
  }

  private void release(Version token) {
    calls.onLoop(calls.release(token, calls.patientTimeoutMs()), counted((nothing, failure) -> {}));
  }

  /** Counts a request as in flight until its result has been handled. */
  private <T> BiConsumer<T, @Nullable NoriException> counted(BiConsumer<T, @Nullable NoriException> then) {
    requests++;
    return (result, failure) -> {
      requests--;
      then.accept(result, failure);
      if (hasEnded) cleanUp();
    };
  }
}
