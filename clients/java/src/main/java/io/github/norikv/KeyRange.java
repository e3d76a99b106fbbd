package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import org.jspecify.annotations.Nullable;

/** An immutable result of {@link KeyFormat#range}, for {@link Scan#range}. Its methods limit the next part. */
@CheckReturnValue
public final class KeyRange {
  final String prefix;
  final @Nullable String start;
  final @Nullable String end;
  private final KeyPart next;

  KeyRange(String prefix, KeyPart next, @Nullable String start, @Nullable String end) {
    this.prefix = prefix;
    this.next = next;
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
    return new KeyRange(prefix, next, prefix + next.encode(value), end);
  }

  /**
   * Sets an inclusive upper bound.
   *
   * @param value the highest value
   * @return the modified range
   */
  public KeyRange to(Object value) {
    // A semicolon follows the colon, so this includes the keys that continue after the value.
    return withEnd(next.encode(value) + ";");
  }

  /**
   * Sets an exclusive upper bound.
   *
   * @param value the value above the highest
   * @return the modified range
   */
  public KeyRange before(Object value) {
    return withEnd(next.encode(value));
  }

  private KeyRange withEnd(String encoded) {
    if (end != null) throw NoriException.givenTwice("The upper bound", end, prefix + encoded);
    return new KeyRange(prefix, next, start, prefix + encoded);
  }
}
