package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** An immutable read-modify-write request, for binary values and TTLs. See {@link NoriClient#update(Update)}. */
@CheckReturnValue
public final class Update {
  final ByteString key;
  /** Calls the function. */
  final Function<Optional<Entry>, UpdateAction> decide;

  private Update(ByteString key, Function<Optional<Entry>, UpdateAction> decide) {
    this.key = key;
    this.decide = decide;
  }

  /**
   * Creates an update of text.
   *
   * @param key the key
   * @param change computes the new value from the entry, which is empty if the key does not exist
   * @return the request
   */
  public static Update of(String key, Function<Optional<Entry>, String> change) {
    return new Update(Bytes.of(key), change.andThen(value -> UpdateAction.put(required(value))));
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
    return new Update(Bytes.of(key), change.andThen(value -> UpdateAction.put(required(value))));
  }

  static <T> T required(@Nullable T value) {
    if (value != null) return value;
    throw NoriException.invalid("The function of the update returned null, so it was not applied. Return the value. "
        + "To delete the key, return UpdateAction.delete() from compute");
  }

  /**
   * Makes the key expire. Without this or {@link #persist}, it keeps its expiry.
   *
   * @param ttl the time to live, which is rounded up to whole milliseconds
   * @return a copy with this TTL
   */
  public Update ttl(Duration ttl) {
    Bytes.millis("time to live", ttl);
    return new Update(key, decide.andThen(action -> action.ttl(ttl)));
  }

  /**
   * Makes the key expire at a time, like {@link Put#expiresAt}.
   *
   * @param time the expiry
   * @return a copy with this expiry
   */
  public Update expiresAt(Instant time) {
    Put.expiryMillis(time);
    return new Update(key, decide.andThen(action -> action.expiresAt(time)));
  }

  /**
   * Keeps the key's expiry, which is the default. It excludes {@link #ttl} and {@link #persist}.
   *
   * @return a copy that keeps the expiry
   */
  public Update keepTtl() {
    return new Update(key, decide.andThen(UpdateAction::keepTtl));
  }

  /**
   * Removes the key's expiry. It excludes {@link #ttl} and {@link #keepTtl}.
   *
   * @return a copy after which the key does not expire
   */
  public Update persist() {
    return new Update(key, decide.andThen(UpdateAction::persist));
  }
}
