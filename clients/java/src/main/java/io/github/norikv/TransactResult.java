package io.github.norikv;

import com.google.protobuf.ByteString;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The result of {@link NoriClient#transactWithVersions}.
 *
 * @param <R> the function's result
 */
public final class TransactResult<R extends @Nullable Object> {
  private final R value;
  private final Map<ByteString, Version> versions;

  TransactResult(R value, Map<ByteString, Version> versions) {
    this.value = value;
    this.versions = versions;
  }

  /** {@return what the last run of the function returned} */
  public R value() {
    return value;
  }

  /**
   * Finds the version that the commit wrote, as {@link TxnWriteResult#version} reports it.
   *
   * @param key the key
   * @return the version, or empty if the transaction did not write the key
   */
  public Optional<Version> version(String key) {
    return Optional.ofNullable(versions.get(Bytes.of(key)));
  }

  /**
   * Finds the version that the commit wrote for a binary key.
   *
   * @param key the key
   * @return the version, or empty if the transaction did not write the key
   */
  public Optional<Version> version(byte[] key) {
    return Optional.ofNullable(versions.get(Bytes.of(key)));
  }

  /** {@return the value and the number of writes} */
  @Override
  public String toString() {
    return "TransactResult[" + value + ", " + versions.size() + " writes]";
  }
}
