package io.github.norikv;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.Optional;

/** Conversions between API arguments and wire values. */
final class Bytes {
  static final Comparator<ByteString> ORDER = ByteString.unsignedLexicographicalComparator();

  private Bytes() {}

  /** Rejects lone surrogates, which UTF-8 would silently replace. */
  static ByteString of(String text) {
    for (int i = 0; i < text.length(); i++) {
      if (Character.isSurrogate(text.charAt(i)) && !Character.isSupplementaryCodePoint(text.codePointAt(i++))) {
        throw NoriException.invalid("The string contains a lone surrogate, which UTF-8 cannot encode");
      }
    }
    return ByteString.copyFromUtf8(text);
  }

  static ByteString of(byte[] bytes) {
    return ByteString.copyFrom(bytes);
  }

  /** @param forAllKeys what to do instead of passing the empty prefix */
  static ByteString prefix(ByteString prefix, String forAllKeys) {
    if (prefix.isEmpty()) throw NoriException.invalid("The prefix is empty; for all keys, " + forAllKeys);
    return prefix;
  }

  static String text(ByteString bytes) {
    if (bytes.isValidUtf8()) return bytes.toStringUtf8();
    throw NoriException.invalid("The key is not valid UTF-8; use keyBytes").at(bytes);
  }

  static String valueText(ByteString key, ByteString value) {
    if (value.isValidUtf8()) return value.toStringUtf8();
    throw NoriException.invalid("The value is not valid UTF-8; use valueBytes").at(key);
  }

  /** 0 means that the key does not expire. */
  static Optional<Instant> expiry(long unixMs) {
    return unixMs == 0 ? Optional.empty() : Optional.of(Instant.ofEpochMilli(unixMs));
  }

  /** Rounds up, so that a positive duration stays positive. */
  static long millis(String name, Duration duration) {
    long millis;
    try {
      millis = duration.plusNanos(Time.MS - 1).toMillis();
    } catch (ArithmeticException e) {
      millis = Long.MAX_VALUE;
    }
    if (millis >= 1 && millis < 1L << 53) return millis;
    throw NoriException.invalid("The " + name + " is " + duration + "; it must be positive and below 2^53 ms");
  }

  /** A longer timeout than the protocol allows, such as that of {@code ChronoUnit.FOREVER}, becomes its 49 days. */
  static long timeoutMillis(Duration timeout) {
    Duration longest = Duration.ofMillis(0xffff_ffffL);
    return millis("timeout", timeout.compareTo(longest) > 0 ? longest : timeout);
  }
}
