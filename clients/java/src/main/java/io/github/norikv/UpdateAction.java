package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** What the function of {@link NoriClient#compute(String, Function)} asks for. It is immutable. */
@CheckReturnValue
public final class UpdateAction {
  private static final UpdateAction DELETE = new UpdateAction(null, false);
  private static final UpdateAction KEEP = new UpdateAction(null, false);

  private final @Nullable Function<ByteString, Put> putOfKey;
  private final boolean persists;

  private UpdateAction(Function<ByteString, Put> putOfKey) {
    this(putOfKey, false);
  }

  private UpdateAction(@Nullable Function<ByteString, Put> putOfKey, boolean persists) {
    this.putOfKey = putOfKey;
    this.persists = persists;
  }

  /** {@return the action that deletes the key, if it exists} */
  public static UpdateAction delete() {
    return DELETE;
  }

  /** {@return the action that writes nothing} */
  public static UpdateAction keep() {
    return KEEP;
  }

  /**
   * Writes text.
   *
   * @param value the new value
   * @return the action
   */
  public static UpdateAction put(String value) {
    return new UpdateAction(key -> Put.of(key, Bytes.of(value)));
  }

  /**
   * Writes bytes.
   *
   * @param value the new value
   * @return the action
   */
  public static UpdateAction put(byte[] value) {
    ByteString copy = Bytes.of(value);
    return new UpdateAction(key -> Put.of(key, copy));
  }

  /**
   * Writes an object, for example as JSON.
   *
   * @param <T> the type of the object
   * @param value the new value
   * @param codec the conversion
   * @return the action
   */
  public static <T> UpdateAction put(T value, ValueCodec<T> codec) {
    return new UpdateAction(key -> Put.of(key, codec.encode(key, value)));
  }

  /**
   * Makes the key of a put expire. Without this or {@link #persist}, it keeps its expiry.
   *
   * @param ttl the time to live, which is rounded up to whole milliseconds
   * @return a copy with this TTL
   */
  public UpdateAction ttl(Duration ttl) {
    return with(put -> put.ttl(ttl));
  }

  /**
   * Makes the key of a put expire at a time, like {@link Put#expiresAt}.
   *
   * @param time the expiry
   * @return a copy with this expiry
   */
  public UpdateAction expiresAt(Instant time) {
    return with(put -> put.expiresAt(time));
  }

  /** {@return a copy of a put that keeps the key's expiry} That is the default. */
  public UpdateAction keepTtl() {
    return with(Put::keepTtl);
  }

  /** {@return a copy of a put after which the key does not expire} */
  public UpdateAction persist() {
    return new UpdateAction(requirePut(), true);
  }

  private UpdateAction with(Function<Put, Put> option) {
    return new UpdateAction(requirePut().andThen(option), persists);
  }

  private Function<ByteString, Put> requirePut() {
    if (putOfKey != null) return putOfKey;
    throw NoriException.invalid("Only a put can have ttl, expiresAt, keepTtl or persist; to renew a key, use touch");
  }

  /** Returns a write that succeeds only if the key is still as it was read, or null if none is needed. */
  @Nullable Write toWrite(ByteString key, Optional<Entry> found) {
    if (this == KEEP) return null;
    if (this == DELETE) return found.map(entry -> Delete.of(key).ifVersion(entry.version())).orElse(null);
    Put put = putOfKey.apply(key);
    boolean hasExpiryOption = put.expiryOptions() > 0;
    if (persists && hasExpiryOption) throw NoriException.invalid("persist excludes ttl, expiresAt and keepTtl");
    if (put.request.getKeepTtl() && put.request.getTtlMs() > 0) throw NoriException.invalid("ttl excludes keepTtl");
    if (put.contradiction() != null) throw NoriException.invalid(put.contradiction());
    if (found.isEmpty()) return put.creating();
    // A touch keeps the version, so even a key that was read without an expiry may have one by now.
    return (persists || hasExpiryOption ? put : put.keepTtl()).ifVersion(found.get().version());
  }
}
