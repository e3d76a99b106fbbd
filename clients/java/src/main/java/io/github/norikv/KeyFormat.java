package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.DateTimeException;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Builds readable keys that sort like the values in them: by their first part, then by their second, and so on. A wrong
 * type or number of values is {@link NoriException.Code#INVALID_ARGUMENT}.
 *
 * <pre>{@code KeyFormat orders = KeyFormat.of("shop", KeyPart.TAG, "order", KeyPart.DATE, KeyPart.INTEGER);}</pre>
 */
@CheckReturnValue
public final class KeyFormat {
  private final List<Object> layout;
  private final List<KeyPart> parts;
  private final Pattern pattern;

  private KeyFormat(List<Object> layout) {
    this.layout = layout;
    this.parts = layout.stream().filter(KeyPart.class::isInstance).map(KeyPart.class::cast).toList();
    this.pattern = Pattern.compile(layout.stream().map(each -> {
      if (each instanceof KeyPart part) return "(" + part.pattern + ")";
      if (each instanceof String name && name.matches("[\\w-]+")) return name;
      throw NoriException.invalid("Element " + layout.indexOf(each) + " of a key format must be a type or a word");
    }).collect(Collectors.joining(":")));
  }

  /**
   * Defines one kind of key.
   *
   * @param layout each a {@link KeyPart}, or a fixed name of ASCII letters, digits, _ and -
   * @return the format
   */
  public static KeyFormat of(Object... layout) {
    return new KeyFormat(List.of(layout));
  }

  /**
   * Builds a key.
   *
   * @param values one for each part
   * @return the key
   */
  public String key(Object... values) {
    if (values.length != parts.size()) {
      throw NoriException.invalid("The key has " + parts.size() + " parts, not " + values.length);
    }
    String prefix = prefixOf(values);
    return prefix.substring(0, prefix.length() - 1);
  }

  /**
   * Selects keys: {@code db.scan().range(orders.range("ann").before(cutoff))}.
   *
   * @param values those of the first parts, but not of all
   * @return the keys that begin with these values
   */
  public KeyRange range(Object... values) {
    if (values.length >= parts.size()) {
      throw NoriException.invalid("A range takes fewer than " + parts.size() + " parts");
    }
    KeyPart next = parts.get(values.length);
    var names = new StringBuilder();
    int at = IntStream.range(0, layout.size()).filter(each -> layout.get(each) instanceof KeyPart)
        .skip(values.length).findFirst().orElseThrow();
    while (++at < layout.size() && layout.get(at) instanceof String name) names.append(':').append(name);
    return new KeyRange(prefixOf(values), next, names.toString(), at == layout.size(), null, null);
  }

  /**
   * Reads a key, and refuses one of another format.
   *
   * @param key the key
   * @return its values
   */
  public List<Object> parse(String key) {
    Matcher match = pattern.matcher(key);
    try {
      if (match.matches()) {
        var values =
            IntStream.range(0, parts.size()).mapToObj(at -> parts.get(at).decode(match.group(at + 1))).toList();
        if (key(values.toArray()).equals(key)) return values;
      }
    } catch (IllegalArgumentException | DateTimeException | NoriException e) {
      // It is no cause, because its message may quote the key.
    }
    throw NoriException.invalid("The key has another format").at(Bytes.of(key));
  }

  /** The key up to the first part that has no value, with its separator. */
  private String prefixOf(Object[] values) {
    var prefix = new StringBuilder();
    int used = 0;
    for (Object each : layout) {
      if (each instanceof KeyPart && used == values.length) break;
      prefix.append(each instanceof KeyPart part ? part.encode(values[used++]) : each).append(':');
    }
    return prefix.toString();
  }
}
