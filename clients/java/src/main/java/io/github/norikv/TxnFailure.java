package io.github.norikv;

import com.google.protobuf.ByteString;
import java.time.Instant;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The first condition of a transaction that did not hold. Nothing was written. */
public final class TxnFailure {
  /** The kind of condition. */
  public enum Reason {
    /** A {@link Check} does not hold. */
    CHECK,
    /** An {@link Increment} would end below its minimum or above its maximum. */
    BOUNDS,
    /** The key of a {@link Touch} does not exist. */
    ABSENT
  }

  /** A lock waiter's place in its queue, or 0. */
  final long ticket;
  final long expiresAtMs;
  private final Reason reason;
  private final int index;
  private final ByteString key;
  private final @Nullable Version current;

  TxnFailure(Reason reason, int index, ByteString key, @Nullable Version current, long ticket, long expiresAtMs) {
    this.expiresAtMs = expiresAtMs;
    this.ticket = ticket;
    this.reason = reason;
    this.index = index;
    this.key = key;
    this.current = current;
  }

  /** {@return the kind of condition} */
  public Reason reason() {
    return reason;
  }

  /** {@return the zero-based position among the checks for {@link Reason#CHECK}, and otherwise among the writes} */
  public int index() {
    return index;
  }

  /** {@return the key, decoded as UTF-8} */
  public String key() {
    return Bytes.text(key);
  }

  /** {@return a copy of the key's bytes} */
  public byte[] keyBytes() {
    return key.toByteArray();
  }

  /** {@return the key's version, or empty if it does not exist} */
  public Optional<Version> current() {
    return Optional.ofNullable(current);
  }

  /** {@return for {@link Reason#BOUNDS}, when the counter expires, or empty if it does not} */
  public Optional<Instant> expiresAt() {
    return Bytes.expiry(expiresAtMs);
  }

  /** {@return reason, index and key} */
  @Override
  public String toString() {
    return "TxnFailure[" + reason + " at " + index + ", " + key.toStringUtf8() + "]";
  }
}
