package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import org.jspecify.annotations.Nullable;

/**
 * An immutable result of {@link KeyFormat#range}, for {@link Scan#range}. Its methods limit the next part, and its type
 * supplies a missing bound. A tag has no order, and takes no bounds. If the format starts with a part and the range has
 * no values, {@link NoriClient#deleteRange} needs both bounds.
 */
@CheckReturnValue
public final class KeyRange {
  final String prefix;
  private final KeyPart next;
  /** The fixed names that follow the next part, each after its separator. */
  private final String names;
  private final boolean isLastPart;
  // The bounds that the caller has given.
  private final @Nullable String start;
  private final @Nullable String end;

  KeyRange(String prefix, KeyPart next, String names, boolean isLastPart, @Nullable String start,
      @Nullable String end) {
    this.prefix = prefix;
    this.next = next;
    this.names = names;
    this.isLastPart = isLastPart;
    this.start = start;
    this.end = end;
  }

  /**
   * Sets an inclusive lower bound.
   *
   * @param value the lowest value
   * @return the modified range
   */
  public KeyRange from(Object value) {
    return new KeyRange(prefix, next, names, isLastPart, startOf(value), end);
  }

  /**
   * Sets an inclusive upper bound.
   *
   * @param value the highest value
   * @return the modified range
   */
  public KeyRange to(Object value) {
    return withEnd(endOf(value));
  }

  /**
   * Sets an exclusive upper bound.
   *
   * @param value the value above the highest
   * @return the modified range
   */
  public KeyRange before(Object value) {
    return withEnd(encode(value));
  }

  private KeyRange withEnd(String bound) {
    if (end != null) throw NoriException.invalid("The upper bound is given twice; pass only one");
    return new KeyRange(prefix, next, names, isLastPart, start, bound);
  }

  private String encode(Object value) {
    if (next != KeyPart.TAG) return prefix + next.encode(value);
    throw NoriException.invalid("A tag has no order, so it takes no bounds; pass it as a value, or use TEXT");
  }

  private String startOf(Object value) {
    return encode(value) + names + (isLastPart ? "" : ":");
  }

  /** A semicolon follows the colon, so this includes the keys that continue after the value. */
  private String endOf(Object value) {
    return encode(value) + names + (isLastPart ? "\0" : ";");
  }

  /** The inclusive lower bound. */
  String start() {
    if (next == KeyPart.TAG) return prefix + "{";
    return start != null ? start : startOf(next.lowest());
  }

  /** The exclusive upper bound, or null for the end of the prefix. */
  @Nullable String end() {
    if (next == KeyPart.TAG) return prefix + "|";
    Object highest = next.highest();
    return end != null || highest == null ? end : endOf(highest);
  }

  /** Whether it has no prefix, and takes a bound from its type. It may then hold the keys of other formats. */
  boolean isOpen() {
    return prefix.isEmpty() && (start == null || end == null);
  }
}
