package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.KvGrpc;
import io.github.norikv.v1.WriteIdentity;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Grpc;
import io.grpc.MethodDescriptor;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.net.SocketAddress;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A call that is repeated until it has an outcome, or no time is left. gRPC's own retries would not do: they send a message again as it was,
 * and a node must be told the age of a write that it may know already.
 *
 * @param <Q> what is sent
 * @param <A> what is answered
 * @param <R> what the caller gets
 */
final class Operation<Q, A, R> {
  /** What is asked of a node. A write has an identity, a read has none. */
  record Request<Q, A, R>(MethodDescriptor<Q, A> method, Function<@Nullable WriteIdentity, Q> message, Function<A, R> result, boolean writes) {}

  private static final long DELAY_MAX_MS = 1_000;
  /** With less time than twice this there is no further attempt after one that is not answered. */
  private static final long LAST_ATTEMPT_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  final CompletableFuture<R> future = new CompletableFuture<>();
  private final Connection connection;
  private final Request<Q, A, R> request;
  private final long startedNanos = System.nanoTime();
  private final long timeoutNanos;
  private final long patienceNanos;
  /** 0: a read. */
  private final long sequence;
  private volatile @Nullable ClientCall<Q, A> call;
  private int failures;
  private @Nullable NoriException lastFailure;
  /** A write that an earlier attempt may have applied. */
  private volatile boolean unsettled;
  /** From the start of an attempt until {@code unsettled} reflects its result. Guarded by this. */
  private boolean inFlight;
  /** The caller was interrupted, so no further attempt starts. Guarded by this. */
  private boolean abandoned;

  Operation(Connection connection, Request<Q, A, R> request, long timeoutMs) {
    this(connection, request, timeoutMs, timeoutMs);
  }

  /** @param patienceMs how long refusals are followed by another attempt */
  Operation(Connection connection, Request<Q, A, R> request, long timeoutMs, long patienceMs) {
    this.connection = connection;
    this.request = request;
    timeoutNanos = TimeUnit.MILLISECONDS.toNanos(timeoutMs);
    patienceNanos = TimeUnit.MILLISECONDS.toNanos(patienceMs);
    sequence = request.writes() ? connection.writes.begin() : 0;
    // Also when the caller ends the future.
    future.whenComplete((result, error) -> {
      connection.writes.end(sequence);
      if (error != null) cancelCall();
    });
    attempt();
  }

  private void cancelCall() {
    ClientCall<Q, A> running = call;
    if (running != null) running.cancel("The caller does not wait any more", null);
  }

  private long spentNanos() {
    return System.nanoTime() - startedNanos;
  }

  private void attempt() {
    synchronized (this) {
      if (abandoned || future.isDone()) return;
      inFlight = true;
    }
    long ageMs = failures == 0 ? 0 : TimeUnit.NANOSECONDS.toMillis(spentNanos()) + 1;
    Q message = request.message().apply(request.writes() ? connection.writes.of(sequence, ageMs) : null);
    var options = CallOptions.DEFAULT.withDeadlineAfter(attemptNanos(), TimeUnit.NANOSECONDS);
    ClientCall<Q, A> next = connection.channel.newCall(request.method(), options);
    call = next;
    ClientCalls.asyncUnaryCall(next, message, new StreamObserver<A>() {
      private @Nullable A answer;

      @Override
      public void onNext(A value) {
        answer = value;
      }

      @Override
      public void onError(Throwable failure) {
        // It may not even have been sent yet, and must not be cancelled then.
        call = null;
        failed(next, failure);
      }

      @Override
      public void onCompleted() {
        try {
          R result = request.result().apply(Objects.requireNonNull(answer, "The answer is empty"));
          // Before the caller hears of it, whose next write tells the nodes.
          connection.writes.end(sequence);
          future.complete(result);
        } catch (NoriException refusal) {
          refused(refusal);
        } catch (RuntimeException defect) {
          unsettled = true;
          refused(new NoriException(Code.INTERNAL, "The answer makes no sense: " + defect.getMessage(), defect));
        }
      }
    });
    if (future.isDone()) cancelCall();
  }

  /** Half of the time that is left, so that another node can be asked if this one is frozen. Scans may take their time. */
  private long attemptNanos() {
    long left = timeoutNanos - spentNanos();
    return left / 2 < LAST_ATTEMPT_NANOS || request.method() == KvGrpc.getScanMethod() ? left : left / 2;
  }

  private void failed(ClientCall<Q, A> attempt, Throwable failure) {
    var verdict = NoriException.verdict(failure);
    if (verdict.isPresent()) {
      refused(verdict.get());
      return;
    }
    SocketAddress node = attempt.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR);
    if (node != null) unsettled = true;
    NoriException said = NoriException.ofTransport(failure);
    if (said.code() == Code.DEADLINE_EXCEEDED) {
      String before = lastFailure == null ? "" : "; before that " + lastFailure.code() + ": " + lastFailure.getMessage();
      said = said.as(said.code(), "Timed out after " + TimeUnit.NANOSECONDS.toMillis(spentNanos()) + " ms: "
          + (node == null ? "not connected" : "no answer from " + node) + before);
    }
    retry(said);
  }

  /** A node has said why not. */
  private void refused(NoriException refusal) {
    // Logged, but perhaps not committed: only a retry with the same sequence can tell.
    if (refusal.code() == Code.COMMIT_TIMEOUT) unsettled = true;
    retry(refusal);
  }

  private void retry(NoriException failure) {
    synchronized (this) {
      inFlight = false;
    }
    failures++;
    lastFailure = failure;
    if (connection.channel.isShutdown()) {
      end(failure.as(Code.CLIENT_CLOSED, "The client was closed"));
      return;
    }
    long delayMs = delayMs(failure);
    boolean isSlow = failure.code() == Code.DEADLINE_EXCEEDED;
    if (delayMs < 0) {
      end(failure);
    } else if (spentNanos() + TimeUnit.MILLISECONDS.toNanos(delayMs) >= (isSlow ? timeoutNanos : patienceNanos)) {
      end(isSlow ? failure : failure.as(failure.code(), failure.getMessage() + " (no time left to try again)"));
    } else {
      if (failure.code() == Code.UNAVAILABLE) connection.hurry();
      CompletableFuture.delayedExecutor(delayMs, TimeUnit.MILLISECONDS, Runnable::run).execute(this::attempt);
    }
  }

  /** Until the next attempt; -1: there is none. */
  private long delayMs(NoriException failure) {
    var random = ThreadLocalRandom.current();
    return switch (failure.code()) {
      // Of this attempt.
      case DEADLINE_EXCEEDED -> 0;
      case NOT_LEADER -> random.nextLong(10, 100);
      case UNAVAILABLE, COMMIT_TIMEOUT -> {
        long most = Math.min(DELAY_MAX_MS, 10L << Math.min(failures - 1, 10));
        yield failure.retryAfterMs > 0 ? failure.retryAfterMs : random.nextLong(most / 2, most + 1);
      }
      // This attempt was not done, but an earlier one may have been: only another can tell.
      case QUORUM_UNAVAILABLE -> unsettled ? random.nextLong(10, 100) : -1;
      case RESOURCE_EXHAUSTED -> failure.retryAfterMs > 0 ? failure.retryAfterMs + random.nextLong(failure.retryAfterMs / 5 + 1) : -1;
      default -> -1;
    };
  }

  private void end(NoriException failure) {
    boolean isSettled = switch (failure.code()) {
      case INVALID_ARGUMENT, VERSION_MISMATCH, ALREADY_EXISTS, CROSS_SHARD, OUTCOME_UNKNOWN -> true;
      default -> !request.writes() || !unsettled;
    };
    connection.writes.end(sequence);
    future.completeExceptionally(isSettled ? failure : failure.as(Code.OUTCOME_UNKNOWN,
        "The write may or may not have been applied: read the key before you go on. " + failure.code() + ": " + failure.getMessage()));
  }

  /** Waits until it has ended, in whichever way. An interrupted thread stays interrupted, and ends it. */
  void settle() {
    try {
      future.get();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      synchronized (this) {
        abandoned = true;
        // gRPC may send an attempt that is still waiting for its connection before the cancellation takes effect.
        if (inFlight) unsettled = true;
      }
      end(new NoriException(Code.CANCELLED, "The thread was interrupted", e));
    } catch (ExecutionException e) {
      // Told by those who want to know.
    }
  }

  /** Waits for the result. */
  R await() {
    settle();
    try {
      return future.join();
    } catch (CompletionException e) {
      // The stack that callers want to see is their own, not that of the thread which heard of the failure.
      if (e.getCause() instanceof NoriException failure) failure.fillInStackTrace();
      throw e.getCause() instanceof NoriException failure ? failure : e;
    }
  }
}
