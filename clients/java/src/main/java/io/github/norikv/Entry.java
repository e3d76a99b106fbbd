package io.github.norikv;

import com.google.protobuf.ByteString;
import java.time.Instant;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A key with its value, version and expiry. After {@link Scan#keysOnly}, asking for the value or version throws
 * {@link NoriException.Code#INVALID_ARGUMENT}.
 */
public final class Entry {
  private final ByteString key;
  private final @Nullable ByteString value;
  private final @Nullable Version version;
  private final long expiresAtMs;

  Entry(ByteString key, @Nullable ByteString value, @Nullable Version version, long expiresAtMs) {
    this.key = key;
    this.value = value;
    this.version = version;
    this.expiresAtMs = expiresAtMs;
  }

  private static <T> T require(@Nullable T field) {
    if (field != null) return field;
    throw NoriException.invalid("The entry has no value and no version, because its scan has keysOnly()");
  }

  /** A scan gives a transaction's own put the version 0.0, whereas a get gives it none. */
  Entry withoutPendingVersion() {
    return new Version(0, 0).equals(version) ? new Entry(key, value, null, expiresAtMs) : this;
  }

  /** {@return the key, decoded as UTF-8} */
  public String key() {
    return Bytes.text(key);
  }

  /** {@return a copy of the key's bytes} */
  public byte[] keyBytes() {
    return key.toByteArray();
  }

  /**
   * {@return the value, decoded as UTF-8} Throws {@link NoriException.Code#INVALID_ARGUMENT} if it is not valid UTF-8.
   */
  public String value() {
    return Bytes.valueText(key, require(value));
  }

  /**
   * Decodes the value, for example from JSON.
   *
   * @param <T> the type of the object
   * @param codec the conversion
   * @return the object
   */
  public <T> T valueAs(ValueCodec<T> codec) {
    return codec.decode(key, require(value));
  }

  /** {@return a copy of the value's bytes} */
  public byte[] valueBytes() {
    return require(value).toByteArray();
  }

  /**
   * {@return the version, for use in a compare-and-set} A transaction's own put has none yet: after a get this throws,
   * and in a scan it is 0.0. See {@link NoriClient#transactWithVersions}.
   */
  public Version version() {
    if (version == null && value != null) {
      throw NoriException.invalid("The put has no version before it is committed").at(key);
    }
    return require(version);
  }

  /**
   * {@return when the key expires, on the cluster's clock} Empty if it does not expire, and also if the expiry was not
   * read: in a scan without {@link Scan#withExpiry}, in an update, and in a transaction's plain get.
   */
  public Optional<Instant> expiresAt() {
    return Bytes.expiry(expiresAtMs);
  }

  /** {@return whether the other entry has the same key, value and version} */
  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof Entry entry && Objects.equals(version, entry.version) && key.equals(entry.key)
        && Objects.equals(value, entry.value);
  }

  /** {@return a hash of key and version} */
  @Override
  public int hashCode() {
    return Objects.hash(key, version);
  }

  /** {@return key, size of the value, and version} */
  @Override
  public String toString() {
    if (value == null) return "Entry[" + key.toStringUtf8() + "]";
    return "Entry[" + key.toStringUtf8() + ", " + value.size() + " bytes, version " + version + "]";
  }
}
