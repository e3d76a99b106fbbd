package io.github.norikv;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Conversions between API arguments and wire values. */
final class Bytes {
  static final Comparator<ByteString> ORDER = ByteString.unsignedLexicographicalComparator();
  private static final int KEY_TEXT_MAX = 100;
  /** Includes the characters that terminals and log viewers interpret. */
  private static final Pattern ESCAPED = Pattern.compile("[\"\\\\\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]");

  private Bytes() {}

  /** Rejects lone surrogates, which would make different keys collide. */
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
    throw NoriException.invalid("The bytes " + quote(bytes) + " are not valid UTF-8; use keyBytes");
  }

  static String valueText(ByteString key, ByteString value) {
    if (value.isValidUtf8()) return value.toStringUtf8();
    throw NoriException.invalid("The value of key " + quote(key) + " is not valid UTF-8; use valueBytes");
  }

  /** Quotes, escapes and shortens a key for a message. */
  static String quote(ByteString key) {
    String text = key.isValidUtf8()
        ? '"' + ESCAPED.matcher(key.toStringUtf8()).replaceAll(found -> Matcher.quoteReplacement(escape(found.group())))
            + '"'
        : "0x" + HexFormat.of().formatHex(key.toByteArray());
    if (text.codePointCount(0, text.length()) <= KEY_TEXT_MAX) return text;
    return text.substring(0, text.offsetByCodePoints(0, KEY_TEXT_MAX)) + "...";
  }

  private static String escape(String character) {
    if (character.equals("\"") || character.equals("\\")) return "\\" + character;
    return character.chars().mapToObj(unit -> "\\u" + HexFormat.of().toHexDigits((char) unit))
        .collect(Collectors.joining());
  }

  /** 0 means that the key does not expire. */
  static Optional<Instant> expiry(long unixMs) {
    return unixMs == 0 ? Optional.empty() : Optional.of(Instant.ofEpochMilli(unixMs));
  }

  static long millis(String name, Duration duration) {
    long millis;
    try {
      millis = duration.toMillis();
    } catch (ArithmeticException e) {
      millis = Long.MAX_VALUE;
    }
    if (millis >= 1 && millis < 1L << 53) return millis;
    throw NoriException.invalid("The " + name + " is " + duration + "; it must be at least 1 ms and below 2^53 ms");
  }
}
