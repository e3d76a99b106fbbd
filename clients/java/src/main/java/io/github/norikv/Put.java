package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import io.github.norikv.v1.PutRequest;
import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/** An immutable put request, for conditions, TTLs and batches: {@code Put.of("a", "1").ifAbsent()}. */
@CheckReturnValue
public final class Put implements Write {
  private static final Instant LAST_EXPIRY = Instant.parse("9999-12-31T23:59:59.999Z");
  static final String KEEP_NEEDS_KEY = "keepTtl needs an existing key; create it with a TTL";

  final PutRequest request;

  private Put(PutRequest.Builder request) {
    this.request = request.build();
  }

  static Put of(ByteString key, ByteString value) {
    return new Put(PutRequest.newBuilder().setKey(key).setValue(value));
  }

  /** How many of its options set the expiry. */
  int expiryOptions() {
    return (request.getKeepTtl() ? 1 : 0) + (request.getTtlMs() > 0 ? 1 : 0) + (request.getExpiresAtMs() > 0 ? 1 : 0);
  }

  /** Why its options exclude each other, or null. */
  @Nullable String contradiction() {
    if (expiryOptions() > 1) return "A put can have only one of ttl, expiresAt and keepTtl";
    if (!request.getIfAbsent()) return null;
    if (request.hasIfVersion()) return "A put cannot have both ifAbsent and ifVersion; remove one of them";
    return request.getKeepTtl() ? "A put cannot have both ifAbsent and keepTtl. " + KEEP_NEEDS_KEY : null;
  }

  /** A key that an update creates has no expiry to keep. */
  Put creating() {
    return new Put(request.toBuilder().clearKeepTtl()).ifAbsent();
  }

  /**
   * Creates a put of a string.
   *
   * @param key the key
   * @param value its new value
   * @return the request
   */
  public static Put of(String key, String value) {
    return of(Bytes.of(key), Bytes.of(value));
  }

  /**
   * Creates a put of bytes.
   *
   * @param key the key
   * @param value its new value
   * @return the request
   */
  public static Put of(String key, byte[] value) {
    return of(Bytes.of(key), Bytes.of(value));
  }

  /**
   * Creates a put of bytes under a binary key.
   *
   * @param key the key
   * @param value its new value
   * @return the request
   */
  public static Put of(byte[] key, byte[] value) {
    return of(Bytes.of(key), Bytes.of(value));
  }

  /**
   * Creates a put of an object, for example as JSON.
   *
   * @param <T> the type of the object
   * @param key the key
   * @param value its new value
   * @param codec the conversion
   * @return the request
   */
  public static <T> Put of(String key, T value, ValueCodec<T> codec) {
    ByteString bytes = Bytes.of(key);
    return of(bytes, codec.encode(bytes, value));
  }

  /**
   * Makes the key expire.
   *
   * @param ttl the time to live, which is rounded up to whole milliseconds
   * @return a copy with this TTL
   */
  public Put ttl(Duration ttl) {
    return new Put(request.toBuilder().setTtlMs(Bytes.millis("time to live", ttl)));
  }

  /**
   * Makes the key expire at a time, by the cluster's clock. If the time has passed, the put still replaces the old
   * value, and the key is then absent. It excludes {@link #ttl} and {@link #keepTtl}.
   *
   * @param time before the year 10000; it is rounded up to whole milliseconds
   * @return a copy with this expiry
   */
  public Put expiresAt(Instant time) {
    return new Put(request.toBuilder().setExpiresAtMs(expiryMillis(time)));
  }

  /** The protocol takes 1 for any earlier time. */
  static long expiryMillis(Instant time) {
    if (time.isAfter(LAST_EXPIRY)) throw NoriException.invalid("The expiry is " + time + "; it must be before 10000");
    return time.isAfter(Instant.EPOCH) ? time.plusNanos(999_999).toEpochMilli() : 1;
  }

  /**
   * Keeps the key's expiry instead of removing it. If the key does not exist, the put fails with
   * {@link NoriException.Code#VERSION_MISMATCH}, and a {@link Txn} is rejected. It excludes {@link #ttl} and
   * {@link #ifAbsent}.
   *
   * @return a copy that keeps the expiry
   */
  public Put keepTtl() {
    return new Put(request.toBuilder().setKeepTtl(true));
  }

  /**
   * Writes only if the key does not exist; otherwise {@link NoriException.Code#ALREADY_EXISTS}.
   *
   * @return a copy with this condition
   */
  public Put ifAbsent() {
    return new Put(request.toBuilder().setIfAbsent(true));
  }

  /**
   * Writes only if the key has this version; otherwise {@link NoriException.Code#VERSION_MISMATCH}.
   *
   * @param version a version returned by a read or write
   * @return a copy with this condition
   */
  public Put ifVersion(Version version) {
    if (request.hasIfVersion()) version.checkRepeats(Version.of(request.getIfVersion()));
    return new Put(request.toBuilder().setIfVersion(version.toMessage()));
  }
}
