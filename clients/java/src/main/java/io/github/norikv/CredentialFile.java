package io.github.norikv;

import java.io.FileInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/**
 * A token or CA file that can be read again. While it is unusable, as in mid-rotation, its last good value applies.
 *
 * @param <T> the parsed content
 */
final class CredentialFile<T> {
  private static final int BYTES_MAX = 1 << 20;

  /** Names the file in messages. */
  final String name;
  private final Path path;
  private final BiFunction<String, String, T> parse;
  private volatile T value;
  private volatile @Nullable String problem;

  /**
   * Reads the file, and throws {@code INVALID_ARGUMENT} if it is unusable.
   *
   * @param parse receives the name and the text
   */
  CredentialFile(String name, Path path, BiFunction<String, String, T> parse) {
    this.name = name;
    this.path = path;
    this.parse = parse;
    value = load();
  }

  private T load() {
    byte[] data;
    // Unlike a channel, this stream also works in an interrupted thread.
    try (var input = new FileInputStream(path.toFile())) {
      data = input.readNBytes(BYTES_MAX + 1);
    } catch (IOException e) {
      throw NoriException.invalid(name + " cannot be read: " + e.getMessage() + ". Check the path and its permissions");
    }
    if (data.length > BYTES_MAX) throw NoriException.invalid(name + " is larger than 1 MiB; check the path");
    try {
      return parse.apply(name, StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(data)).toString());
    } catch (CharacterCodingException e) {
      throw NoriException.invalid(name + " is not UTF-8 text; save it as UTF-8");
    }
  }

  /** Reads the file again, and returns the last good value. */
  synchronized T reload() {
    try {
      value = load();
      problem = null;
    } catch (NoriException e) {
      problem = e.getMessage();
    }
    return value;
  }

  /** The last good value. */
  T value() {
    return value;
  }

  /** Why the latest read failed. */
  @Nullable String problem() {
    return problem;
  }
}
