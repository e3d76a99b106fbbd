package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import io.github.norikv.v1.DeleteRange;
import io.github.norikv.v1.ScanRequest;
import java.time.Duration;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A thread-safe client for one NoriKV cluster. Share one instance per process.
 *
 * <pre>{@code
 * try (NoriClient db = NoriClient.connect("127.0.0.1:7447")) {
 *   db.put("user:42", "alice");
 * }
 * }</pre>
 *
 * <p>Any node serves any key. Concurrent calls share frames, which are distributed over the healthy nodes. Transient
 * errors are retried until the timeout, and a write is applied at most once. Failures are thrown as
 * {@link NoriException}, and futures complete exceptionally with it.
 */
public final class NoriClient implements AutoCloseable {
  final Session session;
  private final long timeoutMs;
  private final Consistency consistency;
  /** 0 means no limit. */
  private final int maxAttempts;

  NoriClient(Session session, long timeoutMs, Consistency consistency, int maxAttempts) {
    this.maxAttempts = maxAttempts;
    this.session = session;
    this.timeoutMs = timeoutMs;
    this.consistency = consistency;
  }

  /**
   * Connects to a cluster with default options. {@code NORIKV_CERTS_DIR} selects TLS, and {@code NORIKV_TOKEN} or
   * {@code NORIKV_TOKEN_FILE} supplies a token.
   *
   * @param endpoints node addresses such as {@code 127.0.0.1:7447}; the client uses only these nodes
   * @return the client, once a node has responded
   */
  public static NoriClient connect(String... endpoints) {
    return builder().endpoints(endpoints).connect();
  }

  /** {@return a builder for a client with custom options} */
  public static Builder builder() {
    return new Builder();
  }

  /** Options of a client. */
  public static final class Builder extends ClientOptions {
    private Builder() {}
  }

  /**
   * Returns a view with another timeout: {@code db.withTimeout(Duration.ofSeconds(1)).get("a")}.
   *
   * @param timeout the deadline of each operation, and of each page of a scan
   * @return a view that shares this client's connections, and is closed with it
   */
  @CheckReturnValue
  public NoriClient withTimeout(Duration timeout) {
    return new NoriClient(session, Bytes.timeoutMillis(timeout), consistency, maxAttempts);
  }

  /**
   * Returns a view with another consistency level: {@code db.withConsistency(Consistency.STALE).get("a")}.
   *
   * @param consistency the level for all reads. Transactions, updates and snapshots are never stale: they take a stale
   *     level for {@link Consistency#LINEARIZABLE}
   * @return a view that shares this client's connections, and is closed with it
   */
  @CheckReturnValue
  public NoriClient withConsistency(Consistency consistency) {
    return new NoriClient(session, timeoutMs, Objects.requireNonNull(consistency, "consistency"), maxAttempts);
  }

  /**
   * Returns a view that limits how often {@link #transact}, an update or {@code compute} runs its function. By default,
   * only the timeout does. A conflict of the last run fails the call with {@link NoriException.Code#CONFLICT}.
   *
   * @param maxAttempts the most runs; at least 1
   * @return a view that shares this client's connections, and is closed with it
   */
  @CheckReturnValue
  public NoriClient withMaxAttempts(int maxAttempts) {
    if (maxAttempts < 1) throw NoriException.invalid("maxAttempts is " + maxAttempts + "; it must be at least 1");
    return new NoriClient(session, timeoutMs, consistency, maxAttempts);
  }

  /**
   * Lets the function of a transaction or update call this client: {@code db.outside(() -> db.increment("runs"))}. Such
   * a call is independent: the commit does not check what it has read, a rollback does not undo it, and each run
   * repeats it.
   *
   * @param <R> the result
   * @param <E> the checked exception, if any
   * @param calls runs at once, on this thread
   * @return its result
   * @throws E if it throws that
   */
  public <R extends @Nullable Object, E extends Throwable> R outside(ScopedValue.CallableOp<R, E> calls) throws E {
    return OwnCalls.outside(session, calls);
  }

  /** Every operation starts here. An asynchronous one throws too, because its future may be ignored. */
  private Session checked() {
    return OwnCalls.check(session);
  }

  private <R> R call(Request<R> request) {
    return checked().start(request, Time.after(timeoutMs), Tracing.traceparent()).await();
  }

  private <R> CompletableFuture<R> callAsync(Request<R> request) {
    return checked().startAsync(request, Time.after(timeoutMs), Tracing.traceparent());
  }

  // Reading.

  /**
   * Reads a key: {@code db.get("user:42").map(Entry::value).orElse("unknown")}.
   *
   * @param key the key
   * @return the entry, or empty if the key does not exist
   */
  public Optional<Entry> get(String key) {
    return call(Request.get(Bytes.of(key), consistency));
  }

  /**
   * Reads a binary key.
   *
   * @param key the key
   * @return the entry, or empty if the key does not exist
   */
  public Optional<Entry> get(byte[] key) {
    return call(Request.get(Bytes.of(key), consistency));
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
    return get(key).map(entry -> entry.valueAs(codec));
  }

  /**
   * Reads a key asynchronously.
   *
   * @param key the key
   * @return a future of the entry, which is empty if the key does not exist
   */
  public CompletableFuture<Optional<Entry>> getAsync(String key) {
    return callAsync(Request.get(Bytes.of(key), consistency));
  }

  /**
   * Reads a binary key asynchronously.
   *
   * @param key the key
   * @return a future of the entry, which is empty if the key does not exist
   */
  public CompletableFuture<Optional<Entry>> getAsync(byte[] key) {
    return callAsync(Request.get(Bytes.of(key), consistency));
  }

  /**
   * Reads many keys at one instant. At a stale level, it reads them like {@link #getEach}.
   *
   * @param keys the keys
   * @return the entries that exist, in the order of {@code keys}
   */
  public Map<String, Entry> getAll(Collection<String> keys) {
    if (keys.size() <= 1 || consistency.message == Consistency.STALE.message) return getEach(keys);
    List<ByteString> distinct = keys.stream().distinct().map(Bytes::of).toList();
    return byKey(new InstantGets().read(checked(), distinct, consistency, timeoutMs));
  }

  /**
   * Reads many keys concurrently and separately, so it may see a part of a transaction.
   *
   * @param keys the keys
   * @return the entries that exist, in the order of {@code keys}
   */
  public Map<String, Entry> getEach(Collection<String> keys) {
    var gets = keys.stream().distinct().map(key -> Request.get(Bytes.of(key), consistency)).toList();
    return byKey(Bulk.run(checked(), gets, timeoutMs));
  }

  static Map<String, Entry> byKey(List<Optional<Entry>> entries) {
    var found = new LinkedHashMap<String, Entry>();
    for (Optional<Entry> each : entries) each.ifPresent(entry -> found.put(entry.key(), entry));
    return found;
  }

  /**
   * Scans keys in byte order: {@code for (Entry entry : db.scan().prefix("user:")) …}.
   *
   * @return a scan of all keys, which its methods can narrow
   */
  @CheckReturnValue
  public Scan scan() {
    var all = ScanRequest.newBuilder().setConsistency(consistency.message).setMaxStalenessMs(consistency.maxStalenessMs)
        .build();
    return new Scan(() -> new ScanSource.Direct(session, timeoutMs), Tracing.traceparent(), all, Long.MAX_VALUE);
  }

  /**
   * Opens a snapshot, in which any number of reads see one instant. It has every write that was acknowledged before
   * this call, even if the consistency of this client is stale.
   *
   * @return the snapshot, which must be closed
   */
  @CheckReturnValue
  public NoriSnapshot snapshot() {
    return openSnapshot(ByteString.EMPTY);
  }

  /**
   * Opens a snapshot asynchronously. See {@link #snapshot}.
   *
   * @return a future of the snapshot, which must be closed
   */
  @CheckReturnValue
  public CompletableFuture<NoriSnapshot> snapshotAsync() {
    return NoriSnapshot.openAsync(checked(), timeoutMs, ByteString.EMPTY, consistency);
  }

  /**
   * Opens a {@link #snapshot} of the keys with a prefix. Other reads fail with
   * {@link NoriException.Code#INVALID_ARGUMENT}. With a whole hash tag in the prefix, the snapshot needs only that
   * tag's Raft group.
   *
   * @param prefix the prefix, which must not be empty
   * @return the snapshot, which must be closed
   */
  @CheckReturnValue
  public NoriSnapshot snapshotPrefix(String prefix) {
    return openSnapshot(snapshotted(Bytes.of(prefix)));
  }

  /**
   * Opens a snapshot of a binary prefix. See {@link #snapshotPrefix(String)}.
   *
   * @param prefix the prefix, which must not be empty
   * @return the snapshot, which must be closed
   */
  @CheckReturnValue
  public NoriSnapshot snapshotPrefix(byte[] prefix) {
    return openSnapshot(snapshotted(Bytes.of(prefix)));
  }

  /**
   * Opens a snapshot of a prefix asynchronously. See {@link #snapshotPrefix(String)}.
   *
   * @param prefix the prefix, which must not be empty
   * @return a future of the snapshot, which must be closed
   */
  @CheckReturnValue
  public CompletableFuture<NoriSnapshot> snapshotPrefixAsync(String prefix) {
    return NoriSnapshot.openAsync(checked(), timeoutMs, snapshotted(Bytes.of(prefix)), consistency);
  }

  /**
   * Opens a snapshot of a binary prefix asynchronously. See {@link #snapshotPrefix(String)}.
   *
   * @param prefix the prefix, which must not be empty
   * @return a future of the snapshot, which must be closed
   */
  @CheckReturnValue
  public CompletableFuture<NoriSnapshot> snapshotPrefixAsync(byte[] prefix) {
    return NoriSnapshot.openAsync(checked(), timeoutMs, snapshotted(Bytes.of(prefix)), consistency);
  }

  private static ByteString snapshotted(ByteString prefix) {
    return Bytes.prefix(prefix, "call snapshot()");
  }

  private NoriSnapshot openSnapshot(ByteString prefix) {
    var view = SnapshotView.open(checked(), timeoutMs, prefix, consistency, Tracing.traceparent());
    return new NoriSnapshot(session, timeoutMs, view);
  }

  // Writing.

  /**
   * Writes text: {@code db.put("user:42", "alice")}.
   *
   * @param key the key
   * @param value its new value
   * @return its new version
   */
  public Version put(String key, String value) {
    return put(Put.of(key, value));
  }

  /**
   * Writes bytes.
   *
   * @param key the key
   * @param value its new value
   * @return its new version
   */
  public Version put(String key, byte[] value) {
    return put(Put.of(key, value));
  }

  /**
   * Writes bytes under a binary key.
   *
   * @param key the key
   * @param value its new value
   * @return its new version
   */
  public Version put(byte[] key, byte[] value) {
    return put(Put.of(key, value));
  }

  /**
   * Writes an object, for example as JSON.
   *
   * @param <T> the type of the object
   * @param key the key
   * @param value its new value
   * @param codec the conversion
   * @return its new version
   */
  public <T> Version put(String key, T value, ValueCodec<T> codec) {
    return put(Put.of(key, value, codec));
  }

  /**
   * Writes with conditions or a time to live: {@code db.put(Put.of("user:42", "bob").ifVersion(version))}.
   *
   * @param put the key, value and options
   * @return the new version of the key
   */
  public Version put(Put put) {
    return call(Request.put(put));
  }

  /**
   * Writes text asynchronously.
   *
   * @param key the key
   * @param value its new value
   * @return a future of the new version
   */
  public CompletableFuture<Version> putAsync(String key, String value) {
    return putAsync(Put.of(key, value));
  }

  /**
   * Writes asynchronously.
   *
   * @param put the key, value and options
   * @return a future of the new version
   */
  public CompletableFuture<Version> putAsync(Put put) {
    return callAsync(Request.put(put));
  }

  /**
   * Deletes a key.
   *
   * @param key the key
   * @return whether the key existed, and the version of the deletion
   */
  public WriteResult delete(String key) {
    return delete(Delete.of(key));
  }

  /**
   * Deletes a binary key.
   *
   * @param key the key
   * @return whether the key existed, and the version of the deletion
   */
  public WriteResult delete(byte[] key) {
    return delete(Delete.of(key));
  }

  /**
   * Deletes conditionally: {@code db.delete(Delete.of("user:42").ifVersion(version))}.
   *
   * @param delete the key and its condition
   * @return whether the key existed, and the version of the deletion
   */
  public WriteResult delete(Delete delete) {
    return call(Request.write(delete));
  }

  /**
   * Deletes a key asynchronously.
   *
   * @param key the key
   * @return a future of the result
   */
  public CompletableFuture<WriteResult> deleteAsync(String key) {
    return deleteAsync(Delete.of(key));
  }

  /**
   * Deletes asynchronously.
   *
   * @param delete the key and its condition
   * @return a future of the result
   */
  public CompletableFuture<WriteResult> deleteAsync(Delete delete) {
    return callAsync(Request.write(delete));
  }

  /**
   * Deletes exactly the keys that had a prefix at one instant, so a key that is written later stays. Up to 1,000 keys
   * are deleted atomically, and more in steps. The timeout applies to each step. After a failure,
   * {@link NoriException#deleted} has the count so far, and another call deletes the remaining keys.
   *
   * @param prefix the prefix, which must not be empty; see {@link #deleteAllKeys}
   * @return the number of keys deleted
   */
  public long deletePrefix(String prefix) {
    return deleteNonEmptyPrefix(Bytes.of(prefix));
  }

  /**
   * Deletes the keys with a binary prefix. See {@link #deletePrefix(String)}.
   *
   * @param prefix the prefix, which must not be empty
   * @return the number of keys deleted
   */
  public long deletePrefix(byte[] prefix) {
    return deleteNonEmptyPrefix(Bytes.of(prefix));
  }

  private long deleteNonEmptyPrefix(ByteString prefix) {
    return deleteKeys(DeleteRange.newBuilder().setPrefix(Bytes.prefix(prefix, "call deleteAllKeys()")));
  }

  /**
   * Deletes the keys of a scan, in the manner of {@link #deletePrefix(String)}:
   * {@code db.deleteRange(db.scan().prefix("log:").before("log:2026"))}.
   *
   * @param keys a scan with a prefix or both bounds, and without a limit
   * @return the number of keys deleted
   */
  public long deleteRange(Scan keys) {
    return deleteKeys(keys.rangeToDelete());
  }

  private long deleteKeys(DeleteRange.Builder range) {
    return PrefixDelete.run(checked(), range, timeoutMs);
  }

  /**
   * Deletes every key of the cluster, in the manner of {@link #deletePrefix(String)}.
   *
   * @return the number of keys deleted
   */
  public long deleteAllKeys() {
    return deleteKeys(DeleteRange.newBuilder());
  }

  /**
   * Applies all writes or none. With several hash tags or {@link Put#keepTtl}, it has the limits of a {@link #txn}.
   *
   * @param writes puts and deletes; conditions are evaluated against the state before the batch
   * @return the result of each write
   */
  public List<WriteResult> batch(Collection<? extends Write> writes) {
    return call(Request.batch(List.copyOf(writes)));
  }

  /**
   * Applies an atomic batch asynchronously. See {@link #batch}.
   *
   * @param writes puts and deletes; conditions are evaluated against the state before the batch
   * @return a future of the result of each write
   */
  public CompletableFuture<List<WriteResult>> batchAsync(Collection<? extends Write> writes) {
    return callAsync(Request.batch(List.copyOf(writes)));
  }

  /**
   * Applies writes to any shards concurrently and independently. If any fails, {@link NoriException#failures}
   * identifies which.
   *
   * @param writes puts and deletes
   * @return the result of each write
   */
  public List<WriteResult> writeAll(Collection<? extends Write> writes) {
    return Bulk.run(checked(), writes.stream().map(Request::write).toList(), timeoutMs);
  }

  /**
   * Changes text without losing concurrent writes. See {@link #update(Update)}.
   *
   * @param key the key
   * @param change computes the new value from the entry, which is empty if the key does not exist
   * @return the stored entry
   */
  public Entry update(String key, Function<Optional<Entry>, String> change) {
    return update(Update.of(key, change));
  }

  /**
   * Reads a key, calls the function, and writes its result if the key is unchanged. Otherwise it starts again, until
   * the timeout. The function may run several times. If it throws, nothing is written and its exception propagates.
   * The key keeps its expiry, unless the update has {@link Update#ttl} or {@link Update#persist}. The function may
   * call this client only through {@link #outside}.
   *
   * @param update the key, function and time to live
   * @return the stored entry
   */
  public Entry update(Update update) {
    return updateLoop(update).run();
  }

  /**
   * Changes text asynchronously. See {@link #update(Update)}.
   *
   * @param key the key
   * @param change computes the new value from the entry, which is empty if the key does not exist
   * @return a future of the stored entry
   */
  public CompletableFuture<Entry> updateAsync(String key, Function<Optional<Entry>, String> change) {
    return updateAsync(Update.of(key, change));
  }

  /**
   * Changes a key asynchronously. The function runs on a virtual thread. See {@link #update(Update)}.
   *
   * @param update the key, function and time to live
   * @return a future of the stored entry
   */
  public CompletableFuture<Entry> updateAsync(Update update) {
    return updateLoop(update).runAsync();
  }

  private UpdateLoop<Entry> updateLoop(Update update) {
    return new UpdateLoop<>(checked(), update.key, update.decide, Optional::orElseThrow, consistency, timeoutMs,
        maxAttempts);
  }

  /**
   * Updates a key like {@link #update(Update)}, with a function that can also delete or keep it.
   *
   * @param key the key
   * @param change chooses the action from the entry, which is empty if the key does not exist
   * @return the entry afterwards, or empty if the key is then absent
   */
  public Optional<Entry> compute(String key, Function<Optional<Entry>, UpdateAction> change) {
    return computeLoop(Bytes.of(key), change).run();
  }

  /**
   * Updates a binary key like {@link #update(Update)}, with a function that can also delete or keep it.
   *
   * @param key the key
   * @param change chooses the action from the entry, which is empty if the key does not exist
   * @return the entry afterwards, or empty if the key is then absent
   */
  public Optional<Entry> compute(byte[] key, Function<Optional<Entry>, UpdateAction> change) {
    return computeLoop(Bytes.of(key), change).run();
  }

  /**
   * Updates, deletes or keeps a key asynchronously. The function runs on a virtual thread.
   *
   * @param key the key
   * @param change chooses the action from the entry, which is empty if the key does not exist
   * @return a future of the entry afterwards
   */
  public CompletableFuture<Optional<Entry>> computeAsync(String key, Function<Optional<Entry>, UpdateAction> change) {
    return computeLoop(Bytes.of(key), change).runAsync();
  }

  /**
   * Updates, deletes or keeps a binary key asynchronously. The function runs on a virtual thread.
   *
   * @param key the key
   * @param change chooses the action from the entry, which is empty if the key does not exist
   * @return a future of the entry afterwards
   */
  public CompletableFuture<Optional<Entry>> computeAsync(byte[] key, Function<Optional<Entry>, UpdateAction> change) {
    return computeLoop(Bytes.of(key), change).runAsync();
  }

  private UpdateLoop<Optional<Entry>> computeLoop(ByteString key, Function<Optional<Entry>, UpdateAction> change) {
    return new UpdateLoop<>(checked(), key, change, Function.identity(), consistency, timeoutMs, maxAttempts);
  }

  // Transactions and counters.

  /**
   * Runs a function on this thread as a strictly serializable transaction, and commits its writes at most once. After a
   * conflict the function runs again, so it should have no other effects. One timeout covers all runs. It does not
   * interrupt the function, but fails its next request or the commit.
   *
   * <p>If the function returns a future, or a collection with futures, the commit waits for them, and their failure
   * counts as its exception. A lazy result, such as a stream, is {@link NoriException.Code#INVALID_ARGUMENT}. So is any
   * call of this client or its views on the function's thread: use the function's argument, or {@link #outside}.
   *
   * @param <R> the function's result
   * @param <E> the function's checked exception, if any
   * @param work reads and writes through its argument
   * @return the result of the last run
   * @throws E if the function throws it; nothing is written
   */
  public <R extends @Nullable Object, E extends Exception> R transact(NoriTransaction.Work<R, E> work) throws E {
    return transactWithVersions(work).value();
  }

  /**
   * Like {@link #transact}, and also returns the versions that the commit wrote, for example for an ETag.
   *
   * @param <R> the function's result
   * @param <E> the function's checked exception, if any
   * @param work reads and writes through its argument
   * @return the result of the last run, and the versions
   * @throws E if the function throws it; nothing is written
   */
  public <R extends @Nullable Object, E extends Exception> TransactResult<R> transactWithVersions(
      NoriTransaction.Work<R, E> work) throws E {
    return new TransactLoop(checked(), timeoutMs, maxAttempts, consistency).run(work);
  }

  /**
   * Like {@link #transact}, for a function without a result. Java discards a future that a lambda's expression yields,
   * so the commit cannot wait for it: use {@link #transact} for asynchronous work.
   *
   * @param <E> the function's checked exception, if any
   * @param work reads and writes through its argument
   * @throws E if the function throws it; nothing is written
   */
  public <E extends Exception> void transactVoid(NoriTransaction.VoidWork<E> work) throws E {
    transact(tx -> {
      work.run(tx);
      return null;
    });
  }

  /**
   * Runs {@link #transact} on a virtual thread. Up to 256 calls run at a time, and the others wait within their
   * timeouts. Cancelling the future prevents a commit that has not been sent.
   *
   * @param <R> the function's result
   * @param work reads and writes through its argument, and may block
   * @return a future of the result of the last run, or of its exception
   */
  public <R extends @Nullable Object> CompletableFuture<R> transactAsync(NoriTransaction.Work<R, ?> work) {
    return new TransactLoop(checked(), timeoutMs, maxAttempts, consistency).runAsync(work, TransactResult::value);
  }

  /**
   * Runs {@link #transactWithVersions} like {@link #transactAsync}.
   *
   * @param <R> the function's result
   * @param work reads and writes through its argument, and may block
   * @return a future of the result of the last run and the versions, or of its exception
   */
  public <R extends @Nullable Object> CompletableFuture<TransactResult<R>> transactWithVersionsAsync(
      NoriTransaction.Work<R, ?> work) {
    return new TransactLoop(checked(), timeoutMs, maxAttempts, consistency).runAsync(work, Function.identity());
  }

  /**
   * Checks, reads and writes keys of any shards atomically. A condition that does not hold is a result, not an
   * exception. Reads are never stale, whatever the consistency of this view.
   *
   * @param txn the checks, reads and writes
   * @return the results, or the first condition that did not hold
   */
  public TxnResult txn(Txn txn) {
    return call(TxnCodec.txn(txn).at(consistency));
  }

  /**
   * Runs a transaction asynchronously. See {@link #txn}.
   *
   * @param txn the checks, reads and writes
   * @return a future of the result
   */
  public CompletableFuture<TxnResult> txnAsync(Txn txn) {
    return callAsync(TxnCodec.txn(txn).at(consistency));
  }

  /**
   * Adds 1 to a counter. An absent key counts as 0.
   *
   * @param key the key
   * @return the new value
   */
  public long increment(String key) {
    return increment(Increment.of(key));
  }

  /**
   * Adds to a counter: {@code db.increment(Increment.of("seats").by(-1).min(0))}. A result beyond the bounds fails with
   * {@link NoriException.Code#OUT_OF_RANGE}.
   *
   * @param increment the key, amount, bounds and time to live
   * @return the new value
   */
  public long increment(Increment increment) {
    return call(TxnCodec.increment(increment, TxnWriteResult::value));
  }

  /**
   * Adds 1 to a counter asynchronously.
   *
   * @param key the key
   * @return a future of the new value
   */
  public CompletableFuture<Long> incrementAsync(String key) {
    return incrementAsync(Increment.of(key));
  }

  /**
   * Adds to a counter asynchronously. See {@link #increment(Increment)}.
   *
   * @param increment the key, amount, bounds and time to live
   * @return a future of the new value
   */
  public CompletableFuture<Long> incrementAsync(Increment increment) {
    return callAsync(TxnCodec.increment(increment, TxnWriteResult::value));
  }

  /**
   * Adds to a counter like {@link #increment(Increment)}, and also returns when it expires.
   *
   * @param increment the key, amount, bounds and time to live
   * @return the new value and the expiry
   */
  public TxnWriteResult incrementWithExpiry(Increment increment) {
    return call(TxnCodec.increment(increment, Function.identity()));
  }

  /**
   * Adds to a counter asynchronously. See {@link #incrementWithExpiry}.
   *
   * @param increment the key, amount, bounds and time to live
   * @return a future of the new value and the expiry
   */
  public CompletableFuture<TxnWriteResult> incrementWithExpiryAsync(Increment increment) {
    return callAsync(TxnCodec.increment(increment, Function.identity()));
  }

  /**
   * Gives a key a new time to live, and keeps its value and version.
   *
   * @param key the key
   * @param ttl the time to live from now, which is rounded up to whole milliseconds
   * @return false if the key does not exist
   */
  public boolean touch(String key, Duration ttl) {
    return touch(Touch.of(key, ttl));
  }

  /**
   * Replaces or removes the expiry of a key: {@code db.touch(Touch.persist("session:ann"))}.
   *
   * @param touch the key, time to live and condition
   * @return false if the key does not exist
   */
  public boolean touch(Touch touch) {
    return call(TxnCodec.touch(touch));
  }

  /**
   * Gives a key a new time to live asynchronously.
   *
   * @param key the key
   * @param ttl the time to live from now, which is rounded up to whole milliseconds
   * @return a future of whether the key exists
   */
  public CompletableFuture<Boolean> touchAsync(String key, Duration ttl) {
    return touchAsync(Touch.of(key, ttl));
  }

  /**
   * Replaces or removes the expiry of a key asynchronously.
   *
   * @param touch the key, time to live and condition
   * @return a future of whether the key exists
   */
  public CompletableFuture<Boolean> touchAsync(Touch touch) {
    return callAsync(TxnCodec.touch(touch));
  }

  // Watches and locks.

  /**
   * Streams changes: {@code db.watch().prefix("config:").open()}.
   *
   * @return a watch without keys, to which its methods add some
   */
  @CheckReturnValue
  public Watch watch() {
    return new Watch(session, timeoutMs);
  }

  /**
   * Waits for a lock with default options. See {@link #lock(LockRequest)}.
   *
   * @param key the key of the lock
   * @return the lock, which must be closed
   */
  public NoriLock lock(String key) {
    return lock(LockRequest.of(key));
  }

  /**
   * Waits for a lock, by default without a limit and also through an outage. An interrupt ends the wait with
   * {@link NoriException.Code#CANCELLED}, and the thread stays interrupted.
   *
   * @param request the key and options
   * @return the lock, which must be closed
   */
  public NoriLock lock(LockRequest request) {
    if (Thread.currentThread().isInterrupted()) throw NoriException.interrupted();
    return LockAcquisition.lock(lockCalls(request)).await();
  }

  /**
   * Waits for a lock asynchronously. Cancelling this future ends the wait, but cancelling a dependent one does not.
   *
   * @param request the key and options
   * @return a future of the lock
   */
  public CompletableFuture<NoriLock> lockAsync(LockRequest request) {
    return LockAcquisition.lock(lockCalls(request));
  }

  /**
   * Acquires a lock with default options if it is free.
   *
   * @param key the key of the lock
   * @return the lock, or empty if it is held
   */
  public Optional<NoriLock> tryLock(String key) {
    return tryLock(LockRequest.of(key));
  }

  /**
   * Acquires a lock if it is free. It never waits for the holder.
   *
   * @param request the key and options
   * @return the lock, or empty if it is held
   */
  public Optional<NoriLock> tryLock(LockRequest request) {
    if (Thread.currentThread().isInterrupted()) throw NoriException.interrupted();
    return LockAcquisition.tryLock(lockCalls(request)).await();
  }

  /**
   * Acquires a lock asynchronously if it is free.
   *
   * @param request the key and options
   * @return a future of the lock, which is empty if it is held
   */
  public CompletableFuture<Optional<NoriLock>> tryLockAsync(LockRequest request) {
    return LockAcquisition.tryLock(lockCalls(request));
  }

  private LockCalls lockCalls(LockRequest request) {
    Objects.requireNonNull(request, "request");
    return new LockCalls(checked(), session.dispatcher.loop, request, timeoutMs, Tracing.traceparent());
  }

  /**
   * Closes all connections. Pending operations fail, so wait for your futures first. Watches fail too, and locks are
   * lost without being released. Waits up to a second for lock waiters to leave their queues, and for
   * snapshots to close.
   */
  @Override
  public void close() {
    session.close();
  }
}
