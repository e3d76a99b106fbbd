package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import java.time.Duration;

/** An immutable request for a {@link NoriLock}, with options: {@code LockRequest.of("leader").value("host-a")}. */
@CheckReturnValue
public final class LockRequest {
  static final long NO_TIMEOUT = 0;
  private static final long TTL_MS_MIN = 1_000;
  private static final long TTL_MS_DEFAULT = 10_000;

  final ByteString key;
  final ByteString value;
  final long ttlMs;
  final long timeoutMs;

  private LockRequest(ByteString key, ByteString value, long ttlMs, long timeoutMs) {
    this.key = key;
    this.value = value;
    this.ttlMs = ttlMs;
    this.timeoutMs = timeoutMs;
  }

  /**
   * Creates a request with default options.
   *
   * @param key the key of the lock
   * @return the request
   */
  public static LockRequest of(String key) {
    return new LockRequest(Bytes.of(key), ByteString.EMPTY, TTL_MS_DEFAULT, NO_TIMEOUT);
  }

  /**
   * Creates a request for a binary key.
   *
   * @param key the key of the lock
   * @return the request
   */
  public static LockRequest of(byte[] key) {
    return new LockRequest(Bytes.of(key), ByteString.EMPTY, TTL_MS_DEFAULT, NO_TIMEOUT);
  }

  /**
   * Sets how long the lock outlives a holder that has stopped. Choose several times the duration of a failover.
   *
   * @param ttl at least 1 s; 10 s by default
   * @return a copy with this TTL
   */
  public LockRequest ttl(Duration ttl) {
    if (ttl.compareTo(Duration.ofMillis(TTL_MS_MIN)) < 0) {
      throw NoriException.invalid("The time to live of the lock is " + ttl + "; it must be at least 1 s");
    }
    return new LockRequest(key, value, Bytes.millis("time to live", ttl), timeoutMs);
  }

  /**
   * Stores text in the lock's key, so that others can see who holds it.
   *
   * @param text the value; empty by default
   * @return a copy with this value
   */
  public LockRequest value(String text) {
    return new LockRequest(key, Bytes.of(text), ttlMs, timeoutMs);
  }

  /**
   * Stores bytes in the lock's key.
   *
   * @param bytes the value
   * @return a copy with this value
   */
  public LockRequest value(byte[] bytes) {
    return new LockRequest(key, Bytes.of(bytes), ttlMs, timeoutMs);
  }

  /**
   * Limits the wait, which then fails with {@link NoriException.Code#DEADLINE_EXCEEDED}. The client's timeout applies
   * only to each request.
   *
   * @param timeout the longest wait; unlimited by default
   * @return a copy with this limit
   */
  public LockRequest timeout(Duration timeout) {
    return new LockRequest(key, value, ttlMs, Bytes.timeoutMillis(timeout));
  }
}
