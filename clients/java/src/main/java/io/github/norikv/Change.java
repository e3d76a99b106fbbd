package io.github.norikv;

import com.google.protobuf.ByteString;
import java.time.Instant;
import java.util.Optional;

/** One change of a watched key. */
public final class Change {
  /** What happened to the key. */
  // A further constant would break the exhaustive switches of existing programs.
  public enum Kind {
    /** A put or an increment has set the value, or the key is part of the initial state. */
    PUT,
    /** An existing key was deleted, or has expired: see {@link Change#isExpiry}. */
    DELETE,
    /** The key has a new expiry. Its value and version are unchanged. */
    TOUCH
  }

  private final Kind kind;
  private final boolean isExpiry;
  private final ByteString key;
  private final ByteString value;
  private final Version version;
  private final long expiresAtMs;

  Change(Kind kind, boolean isExpiry, ByteString key, ByteString value, Version version, long expiresAtMs) {
    this.kind = kind;
    this.isExpiry = isExpiry;
    this.key = key;
    this.value = value;
    this.version = version;
    this.expiresAtMs = expiresAtMs;
  }

  /** {@return what happened to the key} */
  public Kind kind() {
    return kind;
  }

  /**
   * Tells an expiry from a deletion. Its kind is {@link Kind#DELETE}, and it has the version and the expiry of the
   * value that expired.
   *
   * @return whether the key has expired
   */
  public boolean isExpiry() {
    return isExpiry;
  }

  /** {@return the key, decoded as UTF-8} */
  public String key() {
    return Bytes.text(key);
  }

  /** {@return a copy of the key's bytes} */
  public byte[] keyBytes() {
    return key.toByteArray();
  }

  /** {@return the value of a put, decoded as UTF-8} Other kinds have an empty string. */
  public String value() {
    return Bytes.valueText(key, value);
  }

  /**
   * Decodes the value of a put, for example from JSON.
   *
   * @param <T> the type of the object
   * @param codec the conversion
   * @return the object, or empty for other kinds
   */
  public <T> Optional<T> valueAs(ValueCodec<T> codec) {
    return kind == Kind.PUT ? Optional.of(codec.decode(key, value)) : Optional.empty();
  }

  /** {@return a copy of the value of a put} Other kinds have an empty array. */
  public byte[] valueBytes() {
    return value.toByteArray();
  }

  /** {@return the version of the write, or the unchanged version of a touched key} */
  public Version version() {
    return version;
  }

  /** {@return when the key now expires, or empty if it does not} */
  public Optional<Instant> expiresAt() {
    return Bytes.expiry(expiresAtMs);
  }

  /** {@return kind, key, size of the value, and version} */
  @Override
  public String toString() {
    return "Change[" + (isExpiry ? "EXPIRE" : kind) + " " + key.toStringUtf8() + ", " + value.size()
        + " bytes, version " + version + "]";
  }
}
