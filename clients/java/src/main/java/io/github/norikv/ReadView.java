package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanRequest;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;

/** Reads that all see one state of the cluster: that of a snapshot, or of a transaction. */
public abstract sealed class ReadView permits NoriSnapshot, NoriTransaction {
  ReadView() {}

  /** Returns one result for each of the distinct, valid keys. */
  abstract List<Optional<Entry>> read(List<ByteString> keys);

  abstract ScanSource newSource();

  /** Runs a public method, with its conversions. */
  <R> R call(Supplier<R> method) {
    return method.get();
  }

  private List<Optional<Entry>> checkAndRead(List<ByteString> keys) {
    keys.forEach(Request::checkKey);
    return read(keys);
  }

  /**
   * Reads a key.
   *
   * @param key the key
   * @return the entry, or empty if the key does not exist
   */
  public Optional<Entry> get(String key) {
    return call(() -> checkAndRead(List.of(Bytes.of(key))).get(0));
  }

  /**
   * Reads a binary key.
   *
   * @param key the key
   * @return the entry, or empty if the key does not exist
   */
  public Optional<Entry> get(byte[] key) {
    return call(() -> checkAndRead(List.of(Bytes.of(key))).get(0));
  }

  /**
   * Reads an object, for example from JSON. {@link Entry#valueAs} decodes the results of other reads.
   *
   * @param <T> the type of the object
   * @param key the key
   * @param codec the conversion
   * @return the object, or empty if the key does not exist
   */
  public <T> Optional<T> get(String key, ValueCodec<T> codec) {
    Objects.requireNonNull(codec, "codec");
    return call(() -> get(key).map(entry -> entry.valueAs(codec)));
  }

  /**
   * Reads many keys, with one request per 1,000.
   *
   * @param keys the keys
   * @return the entries that exist, in the order of {@code keys}
   */
  public Map<String, Entry> getAll(Collection<String> keys) {
    return NoriClient.byKey(call(() -> checkAndRead(keys.stream().distinct().map(Bytes::of).toList())));
  }

  /** {@return a scan of all keys in this view, which its methods can narrow or count} */
  @CheckReturnValue
  public Scan scan() {
    var all = ScanRequest.newBuilder().setConsistency(Consistency.LINEARIZABLE.message).build();
    return new Scan(this::newSource, Tracing.traceparent(), all, Long.MAX_VALUE);
  }
}
