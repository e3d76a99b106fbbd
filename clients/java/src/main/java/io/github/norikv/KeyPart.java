package io.github.norikv;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.temporal.ChronoUnit;
import java.util.HexFormat;
import java.util.Locale;
import java.util.regex.Pattern;

/** A type of value in a {@link KeyFormat}. docs/formats/key-format.md specifies the bytes. */
public enum KeyPart {
  /** Any {@code String}, in the order of its code points. */
  TEXT("[^!]*!", "a String"),
  /** A {@code String} that is also the key's hash tag. Use it once, before the parts that you scan by. */
  TAG("\\{[^}]+\\}", "a String that is not empty"),
  /** A {@code long} or {@code int} whose magnitude is below 2^53. It is parsed as a {@code Long}. */
  INTEGER("-?\\d{16}", "a long or int whose magnitude is below 2^53"),
  /** Any number but NaN. It is not readable in the key, and is parsed as a {@code Double}. */
  FLOAT("[0-9a-f]{16}", "a number"),
  /** An {@link Instant} in the years 0 to 9999, rounded down to milliseconds. */
  DATE(".{24}", "an Instant in the years 0 to 9999");

  private static final long TEN_TO_16 = 10_000_000_000_000_000L;
  private static final long INTEGER_MAX = (1L << 53) - 1;
  private static final int DATE_LENGTH = 24;
  private static final DateTimeFormatter MILLIS =
      new DateTimeFormatterBuilder().appendInstant(3).toFormatter(Locale.ROOT);
  private static final Pattern BELOW_AMPERSAND = Pattern.compile("[\\x00-%]");
  private static final Pattern BRACE_OR_BAR = Pattern.compile("[{|]");
  private static final Pattern TAG_ESCAPES = Pattern.compile("[%{}]");

  final String pattern;
  private final String expected;

  KeyPart(String pattern, String expected) {
    this.pattern = pattern;
    this.expected = expected;
  }

  String encode(Object value) {
    if (this == TEXT && value instanceof String text) {
      return escape(BRACE_OR_BAR, escape(BELOW_AMPERSAND, Bytes.text(Bytes.of(text)), ""), "|") + "!";
    }
    if (this == TAG && value instanceof String text && !text.isEmpty()) {
      return "{" + escape(TAG_ESCAPES, Bytes.text(Bytes.of(text)), "") + "}";
    }
    if (this == INTEGER && (value instanceof Long || value instanceof Integer)) {
      long number = ((Number) value).longValue();
      if (number >= 0 && number <= INTEGER_MAX) return String.format(Locale.ROOT, "%016d", number);
      if (number < 0 && number >= -INTEGER_MAX) return String.format(Locale.ROOT, "-%016d", TEN_TO_16 + number);
    }
    if (this == FLOAT && value instanceof Number number && !Double.isNaN(number.doubleValue())) {
      long bits = Double.doubleToLongBits(number.doubleValue());
      return HexFormat.of().toHexDigits(number.doubleValue() < 0 ? ~bits : bits | Long.MIN_VALUE);
    }
    if (this == DATE && value instanceof Instant instant) {
      String text = MILLIS.format(instant.truncatedTo(ChronoUnit.MILLIS));
      if (text.length() == DATE_LENGTH) return text;
    }
    throw NoriException.invalid("A key part must be " + expected + ", but is " + value);
  }

  Object decode(String encoded) {
    return switch (this) {
      case TEXT -> unescape(encoded.substring(0, encoded.length() - 1).replace("|", ""));
      case TAG -> unescape(encoded.substring(1, encoded.length() - 1));
      case INTEGER -> encoded.startsWith("-") ? -Long.parseLong(encoded) - TEN_TO_16 : Long.parseLong(encoded);
      case FLOAT -> {
        long bits = HexFormat.fromHexDigitsToLong(encoded);
        yield Double.longBitsToDouble(bits < 0 ? bits ^ Long.MIN_VALUE : ~bits);
      }
      case DATE -> Instant.parse(encoded);
    };
  }

  private static String escape(Pattern characters, String text, String lead) {
    return characters.matcher(text)
        .replaceAll(found -> lead + "%" + HexFormat.of().withUpperCase().toHexDigits((byte) found.group().charAt(0)));
  }

  private static String unescape(String text) {
    return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
  }
}
