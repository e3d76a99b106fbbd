package io.github.norikv;

import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The version of a key. Each write assigns a greater one. Pass it unchanged to {@code ifVersion}.
 *
 * @param term the Raft term of the write
 * @param index the index of the write in its Raft group's log
 */
public record Version(long term, long index) {
  private static final Pattern QUOTED_OR_SPACE = Pattern.compile("\"([\\w.]+)\"|\\s");
  private static final List<Pattern> FORMS = Stream.of("T\\.I", "\\[ *T *, *I *\\]",
          "\\{ *term *: *T *, *index *: *I *\\}", "\\{ *index *: *I *, *term *: *T *\\}")
      .map(form -> Pattern.compile(form.replace("T", "(?<term>\\d{1,18})").replace("I", "(?<index>\\d{1,18})")))
      .toList();

  /**
   * Parses the format of {@link #toString}, or a version in the JSON of any SDK.
   *
   * @param text a version such as {@code 3.17}
   * @return the version
   */
  public static Version parse(String text) {
    String bare = QUOTED_OR_SPACE.matcher(text).replaceAll(" $1 ").strip();
    for (Pattern form : FORMS) {
      Matcher parts = form.matcher(bare);
      if (!parts.matches()) continue;
      return new Version(Long.parseLong(parts.group("term")), Long.parseLong(parts.group("index")));
    }
    throw NoriException.invalid("'" + text + "' is not a version; expected term.index, such as 3.17");
  }

  static Version of(io.github.norikv.v1.Version version) {
    return new Version(version.getTerm(), version.getIndex());
  }

  /** A second {@code ifVersion} must not replace the first. */
  void checkRepeats(Version first) {
    if (!equals(first)) throw NoriException.givenTwice("ifVersion", first, this);
  }

  io.github.norikv.v1.Version toMessage() {
    return io.github.norikv.v1.Version.newBuilder().setTerm(term).setIndex(index).build();
  }

  /** {@return the version as text, like {@code 3.17}} */
  @Override
  public String toString() {
    return term + "." + index;
  }
}
