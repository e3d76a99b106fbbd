package io.github.norikv;

import com.google.protobuf.ByteString;
import java.util.Objects;
import java.util.Optional;

/**
 * Converts objects to and from text, usually JSON, with the application's own library:
 *
 * <pre>{@code ValueCodec<Show> shows = ValueCodec.of(gson::toJson, json -> gson.fromJson(json, Show.class));}</pre>
 *
 * <p>A conversion that throws or returns null causes {@link NoriException.Code#INVALID_ARGUMENT}. So does a value that
 * is an {@link Entry}, a future, or a collection with one. {@link NoriException#codecFailure} has what it has thrown.
 *
 * @param <T> the type of the objects
 */
public final class ValueCodec<T> {
  /**
   * A thread-safe function that may throw checked exceptions.
   *
   * @param <A> the input
   * @param <B> the output
   */
  @FunctionalInterface
  public interface Conversion<A, B> {
    /**
     * Converts one value.
     *
     * @param value the input
     * @return the output
     * @throws Exception if the input is invalid
     */
    B apply(A value) throws Exception;
  }

  private final Conversion<T, String> encoder;
  private final Conversion<String, T> decoder;

  private ValueCodec(Conversion<T, String> encoder, Conversion<String, T> decoder) {
    this.encoder = Objects.requireNonNull(encoder, "encoder");
    this.decoder = Objects.requireNonNull(decoder, "decoder");
  }

  /**
   * Creates a codec.
   *
   * @param <T> the type of the objects
   * @param encoder converts an object to text
   * @param decoder converts text, without any byte order mark, to an object
   * @return the codec
   */
  public static <T> ValueCodec<T> of(Conversion<T, String> encoder, Conversion<String, T> decoder) {
    return new ValueCodec<>(encoder, decoder);
  }

  ByteString encode(ByteString key, T value) {
    return convert("encode", key, value, each -> {
      if (each == null) throw NoriException.invalid("it is null");
      UnfinishedWork.refuseFutures(each);
      if ((each instanceof Optional<?> found ? found.orElse(null) : each) instanceof Entry) {
        throw NoriException.invalid("it is an Entry; pass its value");
      }
      String text = encoder.apply(each);
      return text == null ? null : Bytes.of(text);
    });
  }

  T decode(ByteString key, ByteString value) {
    String text = Bytes.valueText(key, value);
    return convert("decode", key, text.startsWith("\ufeff") ? text.substring(1) : text, decoder);
  }

  private static <A, B> B convert(String verb, ByteString key, A value, Conversion<A, B> conversion) {
    try {
      B converted = conversion.apply(value);
      if (converted == null) throw NoriException.invalid("the codec returned null");
      return converted;
    } catch (Exception e) {
      if (e instanceof InterruptedException) Thread.currentThread().interrupt();
      throw NoriException.ofCodec(verb, key, e);
    }
  }
}
