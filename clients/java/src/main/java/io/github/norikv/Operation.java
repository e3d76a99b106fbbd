package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.KvGrpc;
import io.github.norikv.v1.WriteIdentity;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Grpc;
import io.grpc.MethodDescriptor;
import io.grpc.netty.shaded.io.netty.handler.ssl.NotSslRecordException;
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
 * One operation, from its first attempt to its result.
 *
 * <ol>
 * <li>Admit. The constructor gives a write its sequence number and starts the first attempt.
 * <li>Route. gRPC picks a connected node round-robin. The client does not track leaders: any node forwards to the
 * leader.
 * <li>Send. Each attempt is one unary call, without batching. It gets half of the remaining time, so that a hung node
 * leaves time for another.
 * <li>Retry. After a retryable error, the next attempt starts after a backoff, until the deadline. gRPC's own retries
 * are disabled because they resend the same bytes, and a retried write must carry its age.
 * </ol>
 *
 * <p>Invariants:
 *
 * <ul>
 * <li>Attempts run one at a time, and none starts after the future has completed.
 * <li>Every attempt of a write carries the same client ID and sequence, so nodes apply it at most once.
 * <li>A write that may have been applied fails with {@code OUTCOME_UNKNOWN}, unless a node returns its definitive
 * outcome. A denial is not definitive: it says nothing about an earlier attempt.
 * <li>A rejected token is retried once, if its source may have another. A TLS failure is retried until it has occurred
 * as many times in a row as there are endpoints: gRPC reports the nodes' failures in turn, and only while none works.
 * </ul>
 *
 * @param <Q> the request message
 * @param <A> the response message
 * @param <R> the result for the caller
 */
final class Operation<Q, A, R> {
  /** The RPC of an operation. {@code message} receives the idempotency key of a write, or null for a read. */
  record Request<Q, A, R>(MethodDescriptor<Q, A> method, Function<@Nullable WriteIdentity, Q> message,
      Function<A, R> result, boolean writes) {}

  private static final long DELAY_MAX_MS = 1_000;
  /** With less than twice this time left, an attempt gets all of it. */
  private static final long LAST_ATTEMPT_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  final CompletableFuture<R> future = new CompletableFuture<>();
  private final Connection connection;
  private final Request<Q, A, R> request;
  private final long startedNanos = System.nanoTime();
  private final long timeoutNanos;
  private final long retryWindowNanos;
  /** 0 for reads. */
  private final long sequence;
  private volatile @Nullable ClientCall<Q, A> call;
  private int failures;
  /** Consecutive attempts that failed in a TLS handshake. */
  private int tlsFailures;
  private boolean hasRefreshedToken;
  private @Nullable NoriException lastFailure;
  /** An earlier attempt of the write may have been applied. */
  private volatile boolean ambiguous;
  /** From the start of an attempt until {@code ambiguous} reflects its result. Guarded by this. */
  private boolean inFlight;
  /** The caller was interrupted, so no further attempt starts. Guarded by this. */
  private boolean abandoned;

  Operation(Connection connection, Request<Q, A, R> request, long timeoutMs) {
    this(connection, request, timeoutMs, timeoutMs);
  }

  /** @param retryWindowMs how long errors other than timeouts are retried */
  Operation(Connection connection, Request<Q, A, R> request, long timeoutMs, long retryWindowMs) {
    this.connection = connection;
    this.request = request;
    timeoutNanos = TimeUnit.MILLISECONDS.toNanos(timeoutMs);
    retryWindowNanos = TimeUnit.MILLISECONDS.toNanos(retryWindowMs);
    sequence = request.writes() ? connection.writes.begin() : 0;
    // This also runs when the caller cancels the future.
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
    ClientCall<Q, A> next;
    try {
      next = connection.newCall(request.method(), options);
    } catch (NoriException noToken) {
      retry(noToken);
      return;
    }
    call = next;
    ClientCalls.asyncUnaryCall(next, message, new StreamObserver<A>() {
      private @Nullable A response;

      @Override
      public void onNext(A value) {
        response = value;
      }

      @Override
      public void onError(Throwable failure) {
        // The call may not have been started yet, and must not be cancelled in that state.
        call = null;
        failed(next, failure);
      }

      @Override
      public void onCompleted() {
        try {
          R result = request.result().apply(Objects.requireNonNull(response, "The response is empty"));
          // Advance the floor before the caller resumes, so that its next write reports it.
          connection.writes.end(sequence);
          future.complete(result);
        } catch (NoriException rejection) {
          rejected(rejection);
        } catch (RuntimeException defect) {
          ambiguous = true;
          rejected(new NoriException(Code.INTERNAL, "Malformed response: " + defect.getMessage(), defect));
        }
      }
    });
    if (future.isDone()) cancelCall();
  }

  /** Half of the remaining time, so that a hung node leaves time for another. Scans get all of it. */
  private long attemptNanos() {
    long left = timeoutNanos - spentNanos();
    return left / 2 < LAST_ATTEMPT_NANOS || request.method() == KvGrpc.getScanMethod() ? left : left / 2;
  }

  private void failed(ClientCall<Q, A> attempt, Throwable failure) {
    var nodeError = NoriException.fromNode(failure);
    if (nodeError.isPresent()) {
      rejected(nodeError.get());
      return;
    }
    SocketAddress node = attempt.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR);
    NoriException error = NoriException.ofTransport(failure);
    if (error.code() == Code.UNAUTHENTICATED || error.code() == Code.PERMISSION_DENIED) {
      rejected(error);
      return;
    }
    if (node != null) ambiguous = true;
    else error = withTlsCause(error);
    if (error.code() == Code.DEADLINE_EXCEEDED) {
      String before =
          lastFailure == null ? "" : "; previous attempt: " + lastFailure.code() + ": " + lastFailure.getMessage();
      error = error.as(error.code(), "Timed out after " + TimeUnit.NANOSECONDS.toMillis(spentNanos()) + " ms: "
          + (node == null ? "not connected" : "no response from " + node) + before);
    }
    retry(error);
  }

  /** If the connection failed because of TLS, counts that and returns an error that names the fix. */
  private NoriException withTlsCause(NoriException error) {
    for (Throwable cause = error; cause != null; cause = cause.getCause()) {
      if (cause instanceof NodeTrustManager.Rejection rejection) {
        // The certificate or the CA may have been replaced since an older handshake.
        if (rejection.nanos - startedNanos >= 0) tlsFailures++;
        return error.as(Code.UNAVAILABLE, rejection.getMessage());
      }
      if (cause instanceof NotSslRecordException) {
        tlsFailures++;
        return error.as(Code.UNAVAILABLE,
            "The endpoint does not use TLS. Start the node with --certs-dir, or connect in plaintext with tls(false)");
      }
    }
    tlsFailures = 0;
    return error;
  }

  /** Whether TLS has failed with every node. */
  boolean isTlsRefused() {
    return tlsFailures >= connection.endpointCount;
  }

  /** Handles an error returned by a node. */
  private void rejected(NoriException rejection) {
    // The write is in the log and may still commit. Only a retry with the same sequence reveals the outcome.
    if (rejection.code() == Code.COMMIT_TIMEOUT) ambiguous = true;
    tlsFailures = 0;
    retry(rejection.code() == Code.UNAUTHENTICATED ? connection.security.explain(rejection) : rejection);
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
    boolean isTimeout = failure.code() == Code.DEADLINE_EXCEEDED;
    if (failure.code() == Code.UNAVAILABLE) connection.resetBackoff();
    if (delayMs < 0) {
      end(failure);
    } else if (spentNanos() + TimeUnit.MILLISECONDS.toNanos(delayMs) >= (isTimeout ? timeoutNanos : retryWindowNanos)) {
      end(isTimeout ? failure : failure.as(failure.code(), failure.getMessage() + " (no time left to retry)"));
    } else {
      CompletableFuture.delayedExecutor(delayMs, TimeUnit.MILLISECONDS, Runnable::run).execute(this::attempt);
    }
  }

  /** Returns the delay before the next attempt, or -1 if the error is not retryable. */
  private long delayMs(NoriException failure) {
    if (isTlsRefused()) return -1;
    var random = ThreadLocalRandom.current();
    return switch (failure.code()) {
      // Only this attempt timed out.
      case DEADLINE_EXCEEDED -> 0;
      case NOT_LEADER -> random.nextLong(10, 100);
      case UNAVAILABLE, COMMIT_TIMEOUT -> {
        long most = Math.min(DELAY_MAX_MS, 10L << Math.min(failures - 1, 10));
        yield failure.retryAfterMs > 0 ? failure.retryAfterMs : random.nextLong(most / 2, most + 1);
      }
      // This attempt was not applied, but an earlier one may have been. Only a retry reveals the outcome.
      case QUORUM_UNAVAILABLE -> ambiguous ? random.nextLong(10, 100) : -1;
      case RESOURCE_EXHAUSTED -> failure.retryAfterMs > 0
          ? failure.retryAfterMs + random.nextLong(failure.retryAfterMs / 5 + 1)
          : -1;
      case UNAUTHENTICATED -> {
        TokenSource token = connection.security.token;
        boolean mayDiffer = !hasRefreshedToken && token != null && token.refresh();
        hasRefreshedToken = true;
        yield mayDiffer ? 0 : -1;
      }
      default -> -1;
    };
  }

  private void end(NoriException failure) {
    boolean isDefinitive = switch (failure.code()) {
      case INVALID_ARGUMENT, VERSION_MISMATCH, ALREADY_EXISTS, CROSS_SHARD, OUTCOME_UNKNOWN -> true;
      default -> !request.writes() || !ambiguous;
    };
    connection.writes.end(sequence);
    future.completeExceptionally(isDefinitive ? failure : failure.as(Code.OUTCOME_UNKNOWN,
        "The write may or may not have been applied; read the key before you retry. " + failure.code() + ": "
            + failure.getMessage()));
  }

  /** Waits for completion without throwing. An interrupt fails the operation, and the thread stays interrupted. */
  void settle() {
    try {
      future.get();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      synchronized (this) {
        abandoned = true;
        // gRPC may send an attempt that is still waiting for its connection before the cancellation takes effect.
        if (inFlight) ambiguous = true;
      }
      end(new NoriException(Code.CANCELLED, "The thread was interrupted", e));
    } catch (ExecutionException e) {
      // Reported by await.
    }
  }

  /** Waits for the result. */
  R await() {
    settle();
    try {
      return future.join();
    } catch (CompletionException e) {
      // Show the caller's stack, not that of the thread that received the failure.
      if (e.getCause() instanceof NoriException failure) failure.fillInStackTrace();
      throw e.getCause() instanceof NoriException failure ? failure : e;
    }
  }
}
