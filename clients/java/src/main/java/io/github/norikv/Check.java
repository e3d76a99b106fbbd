package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.TxnCheck;

/** A condition of a {@link Txn}. The transaction need not write the key. */
public final class Check {
  final TxnCheck message;

  private Check(TxnCheck.Builder message) {
    this.message = message.build();
  }

  static Check version(ByteString key, Version version) {
    return new Check(of(TxnCheck.Kind.KIND_VERSION, key).setVersion(version.toMessage()));
  }

  static Check absent(ByteString key) {
    return new Check(of(TxnCheck.Kind.KIND_ABSENT, key));
  }

  static Check present(ByteString key) {
    return new Check(of(TxnCheck.Kind.KIND_PRESENT, key));
  }

  private static TxnCheck.Builder of(TxnCheck.Kind kind, ByteString key) {
    return TxnCheck.newBuilder().setKind(kind).setKey(key);
  }

  /**
   * Requires that a key has a version.
   *
   * @param key the key
   * @param version a version returned by a read or write
   * @return the check
   */
  public static Check version(String key, Version version) {
    return version(Bytes.of(key), version);
  }

  /**
   * Requires that a binary key has a version.
   *
   * @param key the key
   * @param version a version returned by a read or write
   * @return the check
   */
  public static Check version(byte[] key, Version version) {
    return version(Bytes.of(key), version);
  }

  /**
   * Requires that a key does not exist.
   *
   * @param key the key
   * @return the check
   */
  public static Check absent(String key) {
    return absent(Bytes.of(key));
  }

  /**
   * Requires that a binary key does not exist.
   *
   * @param key the key
   * @return the check
   */
  public static Check absent(byte[] key) {
    return absent(Bytes.of(key));
  }

  /**
   * Requires that a key exists.
   *
   * @param key the key
   * @return the check
   */
  public static Check present(String key) {
    return present(Bytes.of(key));
  }

  /**
   * Requires that a binary key exists.
   *
   * @param key the key
   * @return the check
   */
  public static Check present(byte[] key) {
    return present(Bytes.of(key));
  }
}
