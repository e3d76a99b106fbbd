package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * An immutable transaction for {@link NoriClient#txn}. Each method returns a copy with more checks, reads or writes:
 *
 * <pre><code>
 * TxnResult result = db.txn(Txn.create()
 *     .check(Check.absent("show:7:booking:ann"))
 *     .write(Put.of("show:7:booking:ann", "row 4"), Increment.of("show:7:seats").by(-1).min(0)));
 * if (!result.isCommitted()) System.out.println("not booked");
 * </code></pre>
 *
 * <p>Checks and reads see the state before the writes, in whatever order they were added. The keys may be in any
 * shards; those with a common hash tag are faster.
 */
@CheckReturnValue
public final class Txn {
  private static final Txn EMPTY = new Txn(List.of(), List.of(), List.of());

  final List<Check> checks;
  final List<ByteString> reads;
  final List<TxnWrite> writes;

  private Txn(List<Check> checks, List<ByteString> reads, List<TxnWrite> writes) {
    this.checks = checks;
    this.reads = reads;
    this.writes = writes;
  }

  /** {@return a transaction without checks, reads and writes} */
  public static Txn create() {
    return EMPTY;
  }

  private static <T> List<T> concat(List<T> first, Stream<? extends T> second) {
    return Stream.<T>concat(first.stream(), second).map(Objects::requireNonNull).toList();
  }

  /**
   * Adds conditions. If one does not hold, the transaction writes nothing.
   *
   * @param more the conditions
   * @return the extended transaction
   */
  public Txn check(Check... more) {
    return check(List.of(more));
  }

  /**
   * Adds conditions.
   *
   * @param more the conditions
   * @return the extended transaction
   */
  public Txn check(Collection<Check> more) {
    return new Txn(concat(checks, more.stream()), reads, writes);
  }

  /**
   * Adds reads.
   *
   * @param keys the keys
   * @return the extended transaction
   */
  public Txn read(String... keys) {
    return read(List.of(keys));
  }

  /**
   * Adds reads.
   *
   * @param keys the keys
   * @return the extended transaction
   */
  public Txn read(Collection<String> keys) {
    return new Txn(checks, concat(reads, keys.stream().map(Bytes::of)), writes);
  }

  /**
   * Adds the read of a binary key.
   *
   * @param key the key
   * @return the extended transaction
   */
  public Txn read(byte[] key) {
    return new Txn(checks, concat(reads, Stream.of(Bytes.of(key))), writes);
  }

  /**
   * Adds writes, at most one per key. Use {@link #check} instead of their {@code ifAbsent} and {@code ifVersion}.
   *
   * @param more the writes
   * @return the extended transaction
   */
  public Txn write(TxnWrite... more) {
    return write(List.of(more));
  }

  /**
   * Adds writes. See {@link #write(TxnWrite...)}.
   *
   * @param more the writes
   * @return the extended transaction
   */
  public Txn write(Collection<? extends TxnWrite> more) {
    return new Txn(checks, reads, concat(writes, more.stream()));
  }
}
