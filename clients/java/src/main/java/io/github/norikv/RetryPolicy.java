package io.github.norikv;

import io.github.norikv.NoriException.Code;
import java.util.concurrent.ThreadLocalRandom;

/** What each error of an attempt means for its operation. See "Retries" in the README of norikv-protocol. */
final class RetryPolicy {
  static final long NEVER = -1;
  /** Each node's stream may still have the dropped token. A new stream is checked during its handshake. */
  private static final int TOKEN_RETRIES_MAX = 8;
  /** An overloaded node requests at least this delay. */
  private static final int OVERLOAD_MS = 500;
  private static final int OVERLOAD_MAX_MS = 4_000;

  private RetryPolicy() {}

  /** Whether the code is the outcome of a write, whatever its other attempts do. A denial is not. */
  static boolean isDefinitive(Code code) {
    return switch (code) {
      case INVALID_ARGUMENT, VERSION_MISMATCH, ALREADY_EXISTS, CROSS_SHARD, NOT_A_NUMBER, OUT_OF_RANGE,
          OUTCOME_UNKNOWN -> true;
      default -> false;
    };
  }

  /** Whether the code says nothing about an operation, only that this node cannot serve it now. */
  static boolean isRefusal(Code code) {
    return code == Code.COMMIT_TIMEOUT || isTransient(code) && code != Code.RESOURCE_EXHAUSTED;
  }

  /** Whether a watch, or a wait for a lock, continues after this error. */
  static boolean isTransient(Code code) {
    return switch (code) {
      case UNAVAILABLE, NOT_LEADER, QUORUM_UNAVAILABLE, RESOURCE_EXHAUSTED, DEADLINE_EXCEEDED, CANCELLED -> true;
      default -> false;
    };
  }

  /** The delay before the next attempt, or {@link #NEVER}. Counts a refusal for overload. */
  static long delay(Operation<?> operation, NoriException failure) {
    long requested = failure.retryAfterMs * Time.MS;
    if (requested > 0) requested += ThreadLocalRandom.current().nextLong(requested / 5);
    if (failure.code() == Code.RESOURCE_EXHAUSTED && failure.retryAfterMs >= OVERLOAD_MS) {
      long backoff = Time.backoff(++operation.overloads, 2 * OVERLOAD_MS, OVERLOAD_MAX_MS);
      return Math.max(requested, Math.min(backoff, (operation.deadline - Time.now()) / 2));
    }
    return switch (failure.code()) {
      case UNAVAILABLE, NOT_LEADER, COMMIT_TIMEOUT, DEADLINE_EXCEEDED -> requested > 0 ? requested : backoff(operation);
      // The dispatcher asks the other nodes first.
      case QUORUM_UNAVAILABLE -> 0;
      // If an earlier attempt may have been applied, only a retry reveals the outcome.
      case RESOURCE_EXHAUSTED -> requested > 0 ? requested : operation.mayBeApplied() ? backoff(operation) : NEVER;
      case CANCELLED -> operation.mayBeApplied() ? backoff(operation) : NEVER;
      case UNAUTHENTICATED -> operation.failures <= TOKEN_RETRIES_MAX
          || operation.lastFailure.code() != Code.UNAUTHENTICATED ? 0 : NEVER;
      default -> NEVER;
    };
  }

  /** The first retry is immediate. */
  static long backoff(Operation<?> operation) {
    return operation.failures <= 1 ? 0 : Time.backoff(operation.failures - 1, 10, 1_000);
  }
}
