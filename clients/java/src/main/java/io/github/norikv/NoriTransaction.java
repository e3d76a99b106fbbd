package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanRequest;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The argument of a {@link NoriClient#transact} function, valid until that returns. Writes are buffered until then.
 *
 * <p>Gets, scans, counts and pages see the puts and deletes that the transaction made before they began. A read of the
 * value or expiry of an incremented key fails with {@link NoriException.Code#INVALID_ARGUMENT}, unless it is a get and
 * the transaction has got the key before.
 *
 * <p>It is thread-safe, but runs one read at a time. {@link #getAll} reads several keys in one round trip. Threads are
 * not isolated from each other. An executor may lose an exception, so a call that fails on another thread than the
 * function's prevents the commit, even if it is caught. So does a call that is still running at the end.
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
     * @return the result for the caller. The commit waits for a future, and a lazy stream or iterator is refused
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
    return run.newSource();
  }

  @Override
  <R> R call(Supplier<R> method) {
    return run.call(method);
  }

  private void buffer(Supplier<TxnWrite> write) {
    run.add(() -> Txn.create().write(write.get()));
  }

  /**
   * Reads a key with its {@link Entry#expiresAt}. Unlike {@link #get}, it also conflicts with a concurrent touch.
   *
   * @param key the key
   * @return the entry, or empty if the key does not exist
   */
  public Optional<Entry> getWithExpiry(String key) {
    return call(() -> scanKey(Bytes.of(key)));
  }

  /**
   * Reads a binary key with its expiry. See {@link #getWithExpiry(String)}.
   *
   * @param key the key
   * @return the entry, or empty if the key does not exist
   */
  public Optional<Entry> getWithExpiry(byte[] key) {
    return call(() -> scanKey(Bytes.of(key)));
  }

  /** A touch keeps the version, so only a range can protect an expiry. */
  private Optional<Entry> scanKey(ByteString key) {
    Request.checkKey(key);
    var range = ScanRequest.newBuilder().setStart(key).setEnd(key).setEndInclusive(true).setWithExpiry(true).build();
    return new Scan(this::newSource, null, range, 1).stream().findFirst().map(Entry::withoutPendingVersion);
  }

  /**
   * Writes text.
   *
   * @param key the key
   * @param value its new value
   */
  public void put(String key, String value) {
    buffer(() -> Put.of(key, value));
  }

  /**
   * Writes bytes under a key.
   *
   * @param key the key
   * @param value its new value
   */
  public void put(String key, byte[] value) {
    buffer(() -> Put.of(key, value));
  }

  /**
   * Writes bytes under a binary key.
   *
   * @param key the key
   * @param value its new value
   */
  public void put(byte[] key, byte[] value) {
    buffer(() -> Put.of(key, value));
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
    buffer(() -> Put.of(key, value, codec));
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
    buffer(() -> Delete.of(key));
  }

  /**
   * Deletes a binary key.
   *
   * @param key the key
   */
  public void delete(byte[] key) {
    buffer(() -> Delete.of(key));
  }

  /**
   * Adds 1 to a counter. This does not read it, and so causes no conflict.
   *
   * @param key the key
   */
  public void increment(String key) {
    buffer(() -> Increment.of(key));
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
   * @param ttl the time to live from the commit, which is rounded up to whole milliseconds
   */
  public void touch(String key, Duration ttl) {
    buffer(() -> Touch.of(key, ttl));
  }

  /**
   * Adds a write of any kind. Use {@link #check} instead of its {@code ifAbsent} and {@code ifVersion}.
   *
   * @param write the write
   */
  public void write(TxnWrite write) {
    buffer(() -> write);
  }

  /**
   * Adds conditions, such as {@link NoriLock#check}. If one does not hold and no read has changed, the call
   * fails with {@code ALREADY_EXISTS} for an absence check, and otherwise with {@code VERSION_MISMATCH}. A check sees
   * the stored state, unless the function has put, deleted or incremented the key since its previous check.
   *
   * @param checks at least one condition
   */
  public void check(Check... checks) {
    if (checks.length == 0) throw NoriException.invalid("tx.check takes a condition, as in tx.check(lock.check())");
    run.add(() -> Txn.create().check(checks));
  }
}
