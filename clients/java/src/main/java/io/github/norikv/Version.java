package io.github.norikv;

/**
 * The version of a key. Each write assigns a greater one. Pass it unchanged to {@code ifVersion}.
 *
 * @param term the Raft term of the write
 * @param index the index of the write in its Raft group's log
 */
public record Version(long term, long index) {
  /**
   * Parses the format of {@link #toString}.
   *
   * @param text a version such as {@code 3.17}
   * @return the version
   */
  public static Version parse(String text) {
    String bare = text.strip();
    int dot = bare.indexOf('.');
    try {
      return new Version(Long.parseLong(bare.substring(0, Math.max(dot, 0))), Long.parseLong(bare.substring(dot + 1)));
    } catch (NumberFormatException e) {
      throw NoriException.invalid("'" + text + "' is not a version; expected term.index, such as 3.17");
    }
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
