package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import java.time.Duration;

/**
 * An immutable request to add to a counter: {@code Increment.of("seats").by(-1).min(0)}. A counter is a {@code long}
 * that is stored as decimal text. An absent key counts as 0.
 */
@CheckReturnValue
public final class Increment implements TxnWrite {
  final io.github.norikv.v1.TxnWrite message;

  private Increment(io.github.norikv.v1.TxnWrite.Builder message) {
    this.message = message.build();
  }

  private static Increment of(ByteString key) {
    return new Increment(TxnCodec.write(io.github.norikv.v1.TxnWrite.Kind.KIND_INCREMENT, key).setBy(1));
  }

  /**
   * Creates an increment by 1.
   *
   * @param key the key
   * @return the request
   */
  public static Increment of(String key) {
    return of(Bytes.of(key));
  }

  /**
   * Creates an increment of a binary key by 1.
   *
   * @param key the key
   * @return the request
   */
  public static Increment of(byte[] key) {
    return of(Bytes.of(key));
  }

  /**
   * Sets the amount.
   *
   * @param amount what to add; it may be negative
   * @return a copy with this amount
   */
  public Increment by(long amount) {
    return new Increment(message.toBuilder().setBy(amount));
  }

  /**
   * Rejects a result below a bound.
   *
   * @param min the lowest result
   * @return a copy with this bound
   */
  public Increment min(long min) {
    if (message.hasMin() && message.getMin() != min) throw NoriException.givenTwice("min", message.getMin(), min);
    return new Increment(message.toBuilder().setMin(min));
  }

  /**
   * Rejects a result above a bound.
   *
   * @param max the highest result
   * @return a copy with this bound
   */
  public Increment max(long max) {
    if (message.hasMax() && message.getMax() != max) throw NoriException.givenTwice("max", message.getMax(), max);
    return new Increment(message.toBuilder().setMax(max));
  }

  /**
   * Makes the key expire if this increment creates it. An existing key keeps its expiry.
   *
   * @param ttl the time to live, which is rounded up to whole milliseconds
   * @return a copy with this TTL
   */
  public Increment ttl(Duration ttl) {
    return new Increment(message.toBuilder().setTtlMs(Bytes.millis("time to live", ttl)));
  }
}
