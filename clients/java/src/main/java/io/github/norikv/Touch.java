package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** An immutable request to replace the expiry of an existing key. The key keeps its value and version. */
@CheckReturnValue
public final class Touch implements TxnWrite {
  final ByteString key;
  /** 0 removes the expiry. */
  final long ttlMs;
  final @Nullable Version ifVersion;

  Touch(ByteString key, long ttlMs, @Nullable Version ifVersion) {
    this.key = key;
    this.ttlMs = ttlMs;
    this.ifVersion = ifVersion;
  }

  /**
   * Creates a touch that sets a new time to live.
   *
   * @param key the key
   * @param ttl the time to live from now, which is rounded up to whole milliseconds
   * @return the request
   */
  public static Touch of(String key, Duration ttl) {
    return new Touch(Bytes.of(key), Bytes.millis("time to live", ttl), null);
  }

  /**
   * Creates a touch that sets a new time to live for a binary key.
   *
   * @param key the key
   * @param ttl the time to live from now, which is rounded up to whole milliseconds
   * @return the request
   */
  public static Touch of(byte[] key, Duration ttl) {
    return new Touch(Bytes.of(key), Bytes.millis("time to live", ttl), null);
  }

  /**
   * Creates a touch after which the key no longer expires.
   *
   * @param key the key
   * @return the request
   */
  public static Touch persist(String key) {
    return new Touch(Bytes.of(key), 0, null);
  }

  /**
   * Creates a touch after which a binary key no longer expires.
   *
   * @param key the key
   * @return the request
   */
  public static Touch persist(byte[] key) {
    return new Touch(Bytes.of(key), 0, null);
  }

  /**
   * Touches only if the key has this version; otherwise {@link NoriException.Code#VERSION_MISMATCH}.
   *
   * @param version a version returned by a read or write
   * @return a copy with this condition
   */
  public Touch ifVersion(Version version) {
    if (ifVersion != null) version.checkRepeats(ifVersion);
    return new Touch(key, ttlMs, Objects.requireNonNull(version, "version"));
  }
}
