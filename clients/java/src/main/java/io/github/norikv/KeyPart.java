package io.github.norikv;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.temporal.ChronoUnit;
import java.util.HexFormat;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** A type of value in a {@link KeyFormat}. docs/formats/key-format.md specifies the bytes. */
public enum KeyPart {
  /** Any {@code String}, in the order of its code points. */
  TEXT("[^!]*!", "a String"),
  /** A {@code String} that is also the key's hash tag. Use it once, before the parts that you scan by. */
  TAG("\\{[^}]+\\}", "a String that is not empty"),
  /** A {@code long} or {@code int} whose magnitude is below 2^53. It is parsed as a {@code Long}. */
  INTEGER("-?\\d{16}", "a long or int whose magnitude is below 2^53"),
  /**
   * Any number but NaN and an integer that a {@code double} would round. It is not readable in the key, and is parsed
   * as a {@code Double}.
   */
  FLOAT("[0-9a-f]{16}", "a number, but not NaN or an integer that a double would round (INT64 holds any long)"),
  /** An {@link Instant} in the years 0 to 9999, rounded down to milliseconds. */
  DATE(".{24}", "an Instant in the years 0 to 9999"),
  /** Any {@code long} or {@code int}, such as a Snowflake ID. It is parsed as a {@code Long}. */
  INT64("-?\\d{19}", "a long or int");

  private static final long TEN_TO_16 = 10_000_000_000_000_000L;
  private static final BigInteger TEN_TO_19 = BigInteger.TEN.pow(19);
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
    if (this == INT64 && (value instanceof Long || value instanceof Integer)) {
      long number = ((Number) value).longValue();
      if (number >= 0) return String.format(Locale.ROOT, "%019d", number);
      return String.format(Locale.ROOT, "-%019d", TEN_TO_19.add(BigInteger.valueOf(number)));
    }
    if (this == FLOAT && value instanceof Number number && fitsDouble(number)) {
      long bits = Double.doubleToLongBits(number.doubleValue());
      return HexFormat.of().toHexDigits(number.doubleValue() < 0 ? ~bits : bits | Long.MIN_VALUE);
    }
    if (this == DATE && value instanceof Instant instant) {
      String text = MILLIS.format(instant.truncatedTo(ChronoUnit.MILLIS));
      if (text.length() == DATE_LENGTH) return text;
    }
    String type = value == null ? "null" : value.getClass().getSimpleName();
    throw NoriException.invalid("A key part must be " + expected + ", and this " + type + " is not");
  }

  private static boolean fitsDouble(Number number) {
    double rounded = number.doubleValue();
    boolean isWideInteger = number instanceof Long || number instanceof BigInteger || number instanceof AtomicLong;
    if (!isWideInteger) return !Double.isNaN(rounded);
    return Double.isFinite(rounded) && new BigDecimal(rounded).compareTo(new BigDecimal(number.toString())) == 0;
  }

  /** Null for a tag, which has no order. */
  @Nullable Object lowest() {
    return switch (this) {
      case TEXT -> "";
      case TAG -> null;
      case INTEGER -> -INTEGER_MAX;
      case FLOAT -> Double.NEGATIVE_INFINITY;
      case DATE -> Instant.parse("0000-01-01T00:00:00Z");
      case INT64 -> Long.MIN_VALUE;
    };
  }

  /** Null for a tag or a text. */
  @Nullable Object highest() {
    return switch (this) {
      case TEXT, TAG -> null;
      case INTEGER -> INTEGER_MAX;
      case FLOAT -> Double.POSITIVE_INFINITY;
      case DATE -> Instant.parse("9999-12-31T23:59:59.999Z");
      case INT64 -> Long.MAX_VALUE;
    };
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
      case INT64 -> {
        var digits = new BigInteger(encoded).abs();
        yield (encoded.startsWith("-") ? digits.subtract(TEN_TO_19) : digits).longValue();
      }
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
