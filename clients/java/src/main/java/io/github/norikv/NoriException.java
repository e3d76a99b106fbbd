package io.github.norikv;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.github.norikv.v1.ErrorDetail;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import java.nio.channels.ClosedChannelException;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The exception for every failure of this package. Match on {@link #code}, which is stable. Neither its message nor
 * that of a cause quotes a key or a value, so it is safe to log. {@link #key} has the key.
 */
public final class NoriException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** The error code. The names are the same in all SDKs. */
  public enum Code {
    /** The call is invalid, and retrying cannot help. */
    INVALID_ARGUMENT,
    /** The {@code ifVersion} condition failed, or {@code keepTtl} found no key. The write was not applied. */
    VERSION_MISMATCH,
    /** The {@code ifAbsent} condition failed. The write was not applied. */
    ALREADY_EXISTS,
    /** A code of the protocol that no call fails with. */
    CROSS_SHARD,
    /** No leader was found before the deadline. Retry later. */
    NOT_LEADER,
    /** The key's Raft group has no quorum. The request was not applied. */
    QUORUM_UNAVAILABLE,
    /** Callers never see this code: the write is retried, or fails with {@link #OUTCOME_UNKNOWN}. */
    COMMIT_TIMEOUT,
    /** The operation timed out. A write was not applied. */
    DEADLINE_EXCEEDED,
    /** The thread was interrupted before a write was sent or during a read or wait, or the watch was closed. */
    CANCELLED,
    /** The client's queue is full, or a node's disk, memory or queue. The request was not applied. */
    RESOURCE_EXHAUSTED,
    /** The write may or may not have been applied. Read the key before you retry. */
    OUTCOME_UNKNOWN,
    /** A node rejected a delayed copy of a write that the client had abandoned. */
    STALE_SEQUENCE,
    /** No node could serve the request before the deadline, or TLS failed with every node. */
    UNAVAILABLE,
    /** Stored data failed its checksum. Restore the node's data. */
    CORRUPTION,
    /** A bug. Please report it. */
    INTERNAL,
    /** The server does not support the request: it is another version, or not a NoriKV node. */
    UNIMPLEMENTED,
    /** {@link NoriClient#close} was called. */
    CLIENT_CLOSED,
    /** The token is missing, unknown or dropped, or the node requires TLS. The request was not applied. */
    UNAUTHENTICATED,
    /** The user has no grant for a key or range. The request was not applied. */
    PERMISSION_DENIED,
    /** The reachable nodes belong to another cluster, or to several. The request was not applied. */
    CLUSTER_MISMATCH,
    /** An incremented key holds something other than a 64-bit integer. Nothing was written. */
    NOT_A_NUMBER,
    /** An increment would overflow, or end beyond its bounds. Nothing was written. */
    OUT_OF_RANGE,
    /** The changes after a watch's cursor are no longer available, or a snapshot has ended or is lost. Start again. */
    COMPACTED,
    /**
     * A read inside {@link NoriClient#transact} met a concurrent write. Let it propagate: the function runs again. The
     * call itself fails with this code after the last run that {@link NoriClient#withMaxAttempts} allows.
     */
    CONFLICT
  }

  /** The code. */
  private final Code code;

  /** The key's current version, if a condition failed. */
  private final transient @Nullable Version current;

  /** The failures of a bulk call, by index. */
  private final TreeMap<Integer, NoriException> failures = new TreeMap<>();

  /** The keys that a prefix delete had deleted. */
  private long deleted;

  /** When the counter of a rejected increment expires, or 0. */
  private long expiresAtMs;

  /** The last key that a failed scan had delivered. */
  private @Nullable ByteString lastKey;

  /** The key that the error concerns. */
  private @Nullable ByteString failedKey;

  /** The position of the failed write in its request, or -1. */
  private int writeIndex = -1;

  private transient @Nullable Exception codecFailure;

  /** The retry delay that the node requested, or 0. */
  final int retryAfterMs;

  private NoriException(Code code, String message, @Nullable Version current, int retryAfterMs,
      @Nullable Throwable cause) {
    super(message, cause);
    this.code = code;
    this.current = current;
    this.retryAfterMs = retryAfterMs;
  }

  NoriException(Code code, String message, @Nullable Throwable cause) {
    this(code, message, null, 0, cause);
  }

  static NoriException invalid(String message) {
    return new NoriException(Code.INVALID_ARGUMENT, message, null);
  }

  /** For a condition that would replace another. */
  static NoriException givenTwice(String name, Object first, Object second) {
    return invalid(name + " is given with both " + first + " and " + second + "; pass only one");
  }

  static NoriException timedOut(String message) {
    return new NoriException(Code.DEADLINE_EXCEEDED, message, null);
  }

  static NoriException interrupted() {
    return new NoriException(Code.CANCELLED, "The thread was interrupted", new InterruptedException());
  }

  static NoriException cancelled() {
    return new NoriException(Code.CANCELLED, "The future was cancelled", null);
  }

  static NoriException closed() {
    return new NoriException(Code.CLIENT_CLOSED, "The client was closed", null);
  }

  /** The error for a rejected transaction. */
  static NoriException rejected(Code code, String message, TxnResult result) {
    TxnFailure failure = result.failure().orElseThrow();
    var error = new NoriException(code, message, failure.current().orElse(null), 0, null);
    error.expiresAtMs = failure.expiresAtMs;
    return error.at(Bytes.of(failure.keyBytes()));
  }

  /** Sets the key of a new error. */
  NoriException at(@Nullable ByteString key) {
    failedKey = key;
    return this;
  }

  /** The exception of a JSON library may quote the value, so the cause has only its class and stack trace. */
  static NoriException ofCodec(String verb, ByteString key, Exception failure) {
    String reason = failure instanceof NoriException ? failure.getMessage()
        : "the codec threw a " + failure.getClass().getName() + ", which codecFailure() returns";
    var cause = new Exception(failure.getClass().getName());
    cause.setStackTrace(failure.getStackTrace());
    var error = new NoriException(Code.INVALID_ARGUMENT, "Cannot " + verb + " the value: " + reason, cause);
    error.codecFailure = failure;
    return error.at(key);
  }

  /** Gives a new error the key of the one that has led to it. */
  NoriException atKeyOf(@Nullable Throwable other) {
    return failedKey == null && other instanceof NoriException e ? at(e.failedKey) : this;
  }

  /** A channel could not be created, for example because the application mixes versions of gRPC. */
  static NoriException ofSetup(Throwable failure) {
    return new NoriException(Code.UNAVAILABLE, "Cannot create a gRPC channel: " + failure, failure);
  }

  static NoriException of(ErrorDetail detail) {
    String name = detail.getCode().name();
    Code code = Arrays.stream(Code.values()).filter(each -> name.equals("ERROR_CODE_" + each)).findAny()
        .orElse(Code.INTERNAL);
    Version current = detail.hasCurrent() ? Version.of(detail.getCurrent()) : null;
    var error = new NoriException(code, detail.getMessage(), current, detail.getRetryAfterMs(), null);
    if (detail.hasWriteIndex()) error.writeIndex = detail.getWriteIndex();
    return error;
  }

  /** @param count the number of operations, including those that succeeded */
  static NoriException of(SortedMap<Integer, NoriException> failures, int count) {
    NoriException first = failures.get(failures.firstKey());
    if (count == 1) return first;
    NoriException all =
        first.as(first.code, failures.size() + " of " + count + " failed; the first: " + first.getMessage());
    all.failures.putAll(failures);
    return all;
  }

  /** Extracts the node's error from a failed call. Empty for a transport failure. */
  static Optional<NoriException> fromNode(Throwable failure) {
    var status = StatusProto.fromThrowable(failure);
    if (status == null) return Optional.empty();
    for (Any detail : status.getDetailsList()) {
      if (!detail.is(ErrorDetail.class)) continue;
      try {
        return Optional.of(of(detail.unpack(ErrorDetail.class)));
      } catch (InvalidProtocolBufferException e) {
        return Optional.empty();
      }
    }
    return Optional.empty();
  }

  /** Converts the gRPC status of a transport failure. */
  static NoriException ofTransport(Throwable failure) {
    Status status = Status.fromThrowable(failure);
    Code code = switch (status.getCode()) {
      // A draining node also cancels the calls that it has not started.
      case UNAVAILABLE, CANCELLED -> Code.UNAVAILABLE;
      case DEADLINE_EXCEEDED -> Code.DEADLINE_EXCEEDED;
      case INVALID_ARGUMENT -> Code.INVALID_ARGUMENT;
      case RESOURCE_EXHAUSTED -> Code.RESOURCE_EXHAUSTED;
      case UNIMPLEMENTED -> Code.UNIMPLEMENTED;
      case UNAUTHENTICATED -> Code.UNAUTHENTICATED;
      case PERMISSION_DENIED -> Code.PERMISSION_DENIED;
      // gRPC reports a call that races with the end of its connection as UNKNOWN.
      case UNKNOWN -> status.getCause() instanceof ClosedChannelException ? Code.UNAVAILABLE : Code.INTERNAL;
      default -> Code.INTERNAL;
    };
    Throwable cause = status.getCause();
    // A status with a cause is only described as "io exception".
    String text = cause == null || cause.getMessage() == null ? status.getDescription() : cause.getMessage();
    // Netty lists its handlers on further lines.
    return new NoriException(code, text == null ? status.getCode().name() : text.split("\n", 2)[0], failure);
  }

  /** {@return the error code} */
  public Code code() {
    return code;
  }

  /**
   * {@return the key, if the error concerns a single one} After a conflict on a range, it is the prefix, or else the
   * lower bound. For one that is not UTF-8, use {@link #keyBytes}.
   */
  public Optional<String> key() {
    return Optional.ofNullable(failedKey).map(Bytes::text);
  }

  /** {@return the bytes of {@link #key}} */
  public Optional<byte[]> keyBytes() {
    return Optional.ofNullable(failedKey).map(ByteString::toByteArray);
  }

  /** {@return the exception of a {@link ValueCodec}'s conversion} Its message may quote the value. */
  public Optional<Exception> codecFailure() {
    return Optional.ofNullable(codecFailure);
  }

  /** {@return the key's current version, if a condition failed and the key exists} */
  public Optional<Version> current() {
    return Optional.ofNullable(current);
  }

  /** {@return when the counter expires, on the cluster's clock, if an increment would have left its bounds} */
  public Optional<Instant> expiresAt() {
    return Bytes.expiry(expiresAtMs);
  }

  /** {@return the time until {@link #expiresAt}, at least 1 ms, or else the delay that a node has requested} */
  public Optional<Duration> retryAfter() {
    long millis = expiresAtMs == 0 ? retryAfterMs : Math.max(1, expiresAtMs - System.currentTimeMillis());
    return millis == 0 ? Optional.empty() : Optional.of(Duration.ofMillis(millis));
  }

  /**
   * Identifies the failed operations of a bulk call. All others succeeded.
   *
   * @return the failures by zero-based index in the input; empty for a single operation
   */
  public Map<Integer, NoriException> failures() {
    return Collections.unmodifiableMap(failures);
  }

  /**
   * {@return how many keys a prefix delete had deleted when it failed} With {@link Code#OUTCOME_UNKNOWN}, this is a
   * lower bound. It is 0 for other calls.
   */
  public long deleted() {
    return deleted;
  }

  /** {@return the last key that a scan had delivered when it lost its snapshot} Pass it to {@link Scan#after}. */
  public Optional<byte[]> lastKey() {
    return Optional.ofNullable(lastKey).map(ByteString::toByteArray);
  }

  /** Returns the error of a scan or count whose snapshot this failure has ended. */
  NoriException afterLosingSnapshot(@Nullable ByteString key) {
    String what = key == null ? "The read lost its snapshot, also after starting again. Read current data"
        : "The scan lost its snapshot. Scan again, or read current data after lastKey()";
    var lost = as(code, what + " with snapshot(false). Cause: " + getMessage());
    lost.lastKey = key;
    return lost;
  }

  /** Returns the error of a prefix delete that this failure has stopped. */
  NoriException afterDeleting(long keys) {
    String count = (code == Code.OUTCOME_UNKNOWN ? "at least " : "") + keys;
    var stopped = as(code, "The prefix delete stopped after deleting " + count + " of the keys: " + getMessage());
    stopped.deleted = keys;
    return stopped;
  }

  /** Returns a copy with another code and message. */
  NoriException as(Code other, String message) {
    var copy = new NoriException(other, message, current, retryAfterMs, getCause());
    copy.failedKey = failedKey;
    copy.writeIndex = writeIndex;
    copy.codecFailure = codecFailure;
    return copy;
  }

  /** Returns the error for a write that may have been applied before this failure. */
  NoriException asUnknownOutcome() {
    return as(Code.OUTCOME_UNKNOWN,
        "The write may or may not have been applied; read the key before you retry. " + code + ": " + getMessage());
  }

  /**
   * Returns the error with the key of its request, if it concerns one. A node names no key, because its logs must not
   * contain any. It gives the position of the write that has failed.
   *
   * @param keys those of the request, starting with its writes
   */
  NoriException withKeys(List<ByteString> keys) {
    if (keys.isEmpty() || failedKey != null) return this;
    if (writeIndex >= 0 && writeIndex < keys.size()) return as(code, getMessage()).at(keys.get(writeIndex));
    return keys.stream().allMatch(keys.getFirst()::equals) ? as(code, getMessage()).at(keys.getFirst()) : this;
  }

  /** {@return class, code and message} */
  @Override
  public String toString() {
    return getClass().getName() + ": " + code + ": " + getMessage();
  }
}
