package io.github.norikv;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The argument of a {@link NoriClient#transact} function, valid until that returns. Writes are buffered until then.
 *
 * <p>Gets see the transaction's own puts and deletes. A scan or count over a written key, and a get of an incremented
 * one, fail with {@link NoriException.Code#INVALID_ARGUMENT}: read first. Reads return no expiry.
 *
 * <p>It is thread-safe, but runs one read at a time. {@link #getAll} reads several keys in one round trip.
 */
public final class NoriTransaction extends ReadView {
  /**
   * The function of a transaction.
   *
   * @param <R> its result
   * @param <E> its checked exception, if any
   */
  @FunctionalInterface
  public interface Work<R extends @Nullable Object, E extends Exception> {
    /**
     * Reads and writes. It runs again after each conflict.
     *
     * @param tx the transaction
     * @return the result for the caller
     * @throws E to end the transaction without a write
     */
    R run(NoriTransaction tx) throws E;
  }

  /**
   * The function of a transaction without a result.
   *
   * @param <E> its checked exception, if any
   */
  @FunctionalInterface
  public interface VoidWork<E extends Exception> {
    /**
     * Reads and writes. It runs again after each conflict.
     *
     * @param tx the transaction
     * @throws E to end the transaction without a write
     */
    void run(NoriTransaction tx) throws E;
  }

  private final TransactRun run;

  NoriTransaction(TransactRun run) {
    this.run = run;
  }

  @Override
  List<Optional<Entry>> read(List<ByteString> keys) {
    return run.read(keys);
  }

  @Override
  ScanSource newSource() {
    return run;
  }

  /**
   * Writes text.
   *
   * @param key the key
   * @param value its new value
   */
  public void put(String key, String value) {
    write(Put.of(key, value));
  }

  /**
   * Writes bytes under a key.
   *
   * @param key the key
   * @param value its new value
   */
  public void put(String key, byte[] value) {
    write(Put.of(key, value));
  }

  /**
   * Writes bytes under a binary key.
   *
   * @param key the key
   * @param value its new value
   */
  public void put(byte[] key, byte[] value) {
    write(Put.of(key, value));
  }

  /**
   * Writes an object, for example as JSON.
   *
   * @param <T> the type of the object
   * @param key the key
   * @param value its new value
   * @param codec the conversion
   */
  public <T> void put(String key, T value, ValueCodec<T> codec) {
    write(Put.of(key, value, codec));
  }

  /**
   * Writes with a time to live.
   *
   * @param put the key, value and options, without a condition
   */
  public void put(Put put) {
    write(put);
  }

  /**
   * Deletes a key.
   *
   * @param key the key
   */
  public void delete(String key) {
    write(Delete.of(key));
  }

  /**
   * Deletes a binary key.
   *
   * @param key the key
   */
  public void delete(byte[] key) {
    write(Delete.of(key));
  }

  /**
   * Adds 1 to a counter. This does not read it, and so causes no conflict.
   *
   * @param key the key
   */
  public void increment(String key) {
    write(Increment.of(key));
  }

  /**
   * Adds to a counter. Beyond its bounds, the commit fails with {@link NoriException.Code#OUT_OF_RANGE}.
   *
   * @param increment the key, amount, bounds and time to live
   */
  public void increment(Increment increment) {
    write(increment);
  }

  /**
   * Renews a key. If it is absent, the commit fails with {@link NoriException.Code#VERSION_MISMATCH}.
   *
   * @param key the key
   * @param ttl the time to live from the commit; at least 1 ms
   */
  public void touch(String key, Duration ttl) {
    write(Touch.of(key, ttl));
  }

  /**
   * Adds a write of any kind. Use {@link #check} instead of its {@code ifAbsent} and {@code ifVersion}.
   *
   * @param write the write
   */
  public void write(TxnWrite write) {
    run.add(Txn.create().write(write));
  }

  /**
   * Adds conditions, such as {@link NoriLock#check}. If one does not hold and no read has changed, the call
   * fails with {@code ALREADY_EXISTS} for an absence check, and otherwise with {@code VERSION_MISMATCH}.
   *
   * @param checks at least one condition
   */
  public void check(Check... checks) {
    if (checks.length == 0) throw NoriException.invalid("tx.check takes a condition, as in tx.check(lock.check())");
    run.add(Txn.create().check(checks));
  }
}
