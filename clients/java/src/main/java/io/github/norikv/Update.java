package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** An immutable read-modify-write request, for binary values and TTLs. See {@link NoriClient#update(Update)}. */
@CheckReturnValue
public final class Update {
  final ByteString key;
  private final Function<Optional<Entry>, ByteString> change;
  private final @Nullable Duration ttl;
  private final boolean keepsTtl;

  private Update(ByteString key, Function<Optional<Entry>, ByteString> change, @Nullable Duration ttl,
      boolean keepsTtl) {
    this.key = key;
    this.change = change;
    this.ttl = ttl;
    this.keepsTtl = keepsTtl;
  }

  /**
   * Creates an update of text.
   *
   * @param key the key
   * @param change computes the new value from the entry, which is empty if the key does not exist
   * @return the request
   */
  public static Update of(String key, Function<Optional<Entry>, String> change) {
    return new Update(Bytes.of(key), change.andThen(value -> Bytes.of(required(value))), null, false);
  }

  /**
   * Creates an update of bytes.
   *
   * @param key the key
   * @param change computes the new value from the entry, which is empty if the key does not exist
   * @return the request
   */
  public static Update ofBytes(String key, Function<Optional<Entry>, byte[]> change) {
    return ofBytes(Bytes.of(key).toByteArray(), change);
  }

  /**
   * Creates an update of bytes under a binary key.
   *
   * @param key the key
   * @param change computes the new value from the entry, which is empty if the key does not exist
   * @return the request
   */
  public static Update ofBytes(byte[] key, Function<Optional<Entry>, byte[]> change) {
    return new Update(Bytes.of(key), change.andThen(value -> Bytes.of(required(value))), null, false);
  }

  static <T> T required(@Nullable T value) {
    if (value != null) return value;
    throw NoriException.invalid("The function of the update returned null, so it was not applied. Return the value");
  }

  /**
   * Makes the key expire. Without this or {@link #keepTtl}, the updated key no longer expires.
   *
   * @param ttl the time to live; at least 1 ms
   * @return a copy with this TTL
   */
  public Update ttl(Duration ttl) {
    Bytes.millis("time to live", ttl);
    return new Update(key, change, ttl, keepsTtl);
  }

  /**
   * Keeps the key's expiry, as {@link Put#keepTtl} does. It excludes {@link #ttl}.
   *
   * @return a copy that keeps the expiry
   */
  public Update keepTtl() {
    return new Update(key, change, ttl, true);
  }

  /** Calls the function. */
  UpdateAction decide(Optional<Entry> found) {
    ByteString value = change.apply(found);
    var action = new UpdateAction(each -> Put.of(each, value));
    if (ttl != null) action = action.ttl(ttl);
    return keepsTtl ? action.keepTtl() : action;
  }
}
