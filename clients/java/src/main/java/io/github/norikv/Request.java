package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * What an operation asks for: a get, a scan page, a write, an atomic batch or a transaction.
 *
 * @param key the key of a get
 * @param scan the request of a scan page
 * @param txn the transaction
 * @param writes the rows of a write or batch; otherwise empty
 * @param result converts the rows of the response, and may throw a {@link NoriException}
 * @param <R> the result for the caller
 */
record Request<R>(@Nullable ByteString key, Consistency consistency, @Nullable ScanRequest scan,
    TxnCodec.@Nullable Encoded txn, List<? extends Write> writes, Function<Row[], R> result) {
  /** One row of a response. {@code value} is empty for a put or delete. */
  record Row(boolean found, ByteString value, Version version, long expiresAtMs) {}

  static final int KEY_BYTES_MAX = 1 << 10;
  private static final int VALUE_BYTES_MAX = 1 << 20;
  private static final int BATCH_ROWS_MAX = 4096;

  static Request<Optional<Entry>> get(ByteString key, Consistency consistency) {
    return new Request<>(key, consistency, null, null, List.of(), rows -> rows[0].found
        ? Optional.of(new Entry(key, rows[0].value, rows[0].version, rows[0].expiresAtMs))
        : Optional.empty());
  }

  /** The result is the encoded page, which the caller's thread decodes. */
  static Request<ByteString> page(ScanRequest scan) {
    return new Request<>(null, Consistency.LINEARIZABLE, scan, null, List.of(), rows -> rows[0].value);
  }

  static <R> Request<R> txn(TxnCodec.Encoded txn, Function<Row[], R> result) {
    return new Request<>(null, Consistency.LINEARIZABLE, null, txn, List.of(), result);
  }

  static Request<Version> put(Put put) {
    return writing(List.of(put), rows -> rows[0].version);
  }

  static Request<WriteResult> write(Write write) {
    return writing(List.of(write), rows -> resultOf(write, rows[0]));
  }

  static Request<List<WriteResult>> batch(List<? extends Write> writes) {
    return writing(writes,
        rows -> IntStream.range(0, rows.length).mapToObj(i -> resultOf(writes.get(i), rows[i])).toList());
  }

  private static <R> Request<R> writing(List<? extends Write> writes, Function<Row[], R> result) {
    return new Request<>(null, Consistency.LINEARIZABLE, null, null, writes, result);
  }

  private static WriteResult resultOf(Write write, Row row) {
    return new WriteResult(row.version, write instanceof Delete && row.found);
  }

  /** The conversion runs on the event loop. */
  <T> Request<T> map(Function<R, T> convert) {
    return new Request<>(key, consistency, scan, txn, writes, result.andThen(convert));
  }

  /** This transaction or scan page at a client's level. It is never stale. */
  Request<R> at(Consistency level) {
    if (scan != null) {
      ScanRequest page = scan.toBuilder().setConsistency(level.notStale().message).build();
      return new Request<>(key, consistency, page, txn, writes, result);
    }
    // A transaction without a level is linearizable.
    if (level != Consistency.LEASE) return this;
    var message = txn.message().toBuilder().setConsistency(level.message).build();
    return txn(new TxnCodec.Encoded(message, txn.hasConditionalWrite()), result);
  }

  boolean isWrite() {
    return txn != null ? txn.isWrite() : key == null && scan == null;
  }

  /** The shard whose leader serves the request. A scan must have a routing key. */
  int shard(int shardCount) {
    if (writes.size() > 1 || txn != null && txn.size() > 0 && !txn.isViewRead()) {
      // The Raft group of the highest shard is the home of a transaction, and its leader coordinates the commit.
      return keys().stream().mapToInt(each -> KeyHash.shard(KeyHash.of(each), shardCount)).max().orElseThrow();
    }
    return KeyHash.shard(KeyHash.of(scan == null ? firstKey() : routingKeyOf(scan)), shardCount);
  }

  /** A key of the only shard that a scan needs, or null. In a view, its bounds can select that too. */
  static @Nullable ByteString routingKeyOf(ScanRequest scan) {
    if (KeyHash.hasTag(scan.getPrefix())) return scan.getPrefix();
    ByteString start = scan.getStart();
    ByteString end = scan.getEnd();
    if (scan.getView().isEmpty() || start.isEmpty()) return null;
    int common = 0;
    while (common < Math.min(start.size(), end.size()) && start.byteAt(common) == end.byteAt(common)) common++;
    return start.equals(end) || KeyHash.hasTag(start.substring(0, common)) ? start : null;
  }

  /** Null for a scan. */
  @Nullable ByteString firstKey() {
    if (txn != null) return txn.firstKey();
    return writes.isEmpty() ? key : keyOf(writes.get(0));
  }

  /** For the key of its error. The keys of writes are first, and a scan has none. */
  List<ByteString> keys() {
    if (txn == null) return key != null ? List.of(key) : writes.stream().map(Request::keyOf).toList();
    var keys = new ArrayList<ByteString>();
    for (var write : txn.message().getWritesList()) keys.add(write.getKey());
    for (var check : txn.message().getChecksList()) keys.add(check.getKey());
    keys.addAll(txn.message().getReadsList());
    return keys;
  }

  static ByteString keyOf(Write write) {
    return write instanceof Put put ? put.request.getKey() : ((Delete) write).request.getKey();
  }

  int rows() {
    if (txn != null) return txn.isViewRead() || txn.isWrite() ? 1 : Math.min(txn.size(), 1);
    return isWrite() ? writes.size() : 1;
  }

  /** The size of the keys and values. */
  long bytes() {
    if (key != null) return key.size();
    if (scan != null) return scan.getSerializedSize();
    if (txn != null) return txn.message().getSerializedSize();
    long bytes = 0;
    for (Write write : writes) {
      bytes += write instanceof Put put
          ? put.request.getKey().size() + put.request.getValue().size()
          : ((Delete) write).request.getKey().size();
    }
    return bytes;
  }

  /**
   * Throws {@code INVALID_ARGUMENT} if the request exceeds a limit of the protocol. A node would end the stream for
   * some of these, and other callers share that stream.
   */
  void check() {
    if (key != null) checkKey(key);
    if (scan != null) {
      for (ByteString bound : List.of(scan.getPrefix(), scan.getStart(), scan.getEnd())) {
        checkSize("A bound of the scan", bound.size(), KEY_BYTES_MAX);
      }
    }
    if (txn != null) {
      txn.check();
      if (!FrameWriter.fitsInFrame(this)) {
        throw NoriException.invalid("The transaction has " + bytes() + " bytes; the limit is 2 MiB with overhead");
      }
    }
    for (Write write : writes) {
      if (write instanceof Put put) {
        checkKey(put.request.getKey());
        checkValue(put.request.getValue());
        checkVersion(put.request.getIfVersion());
        if (put.contradiction() != null) throw NoriException.invalid(put.contradiction());
      } else if (write instanceof Delete delete) {
        checkKey(delete.request.getKey());
        checkVersion(delete.request.getIfVersion());
      }
    }
    if (writes.size() > BATCH_ROWS_MAX || writes.size() > 1 && !FrameWriter.fitsInFrame(this)) {
      throw NoriException.invalid("The batch has " + writes.size() + " writes and " + bytes()
          + " bytes; the limits are " + BATCH_ROWS_MAX + " writes and 2 MiB with overhead. Split it, or use writeAll");
    }
  }

  static void checkKey(ByteString key) {
    if (key.isEmpty()) throw NoriException.invalid("The key is empty; it must have 1 to " + KEY_BYTES_MAX + " bytes");
    checkSize("The key", key.size(), KEY_BYTES_MAX);
  }

  static void checkValue(ByteString value) {
    checkSize("The value", value.size(), VALUE_BYTES_MAX);
  }

  static void checkSize(String name, int bytes, int max) {
    if (bytes > max) throw NoriException.invalid(name + " has " + bytes + " bytes; the limit is " + max);
  }

  static void checkVersion(io.github.norikv.v1.Version version) {
    if ((version.getTerm() | version.getIndex()) >>> 53 == 0) return;
    throw NoriException.invalid("The version " + Version.of(version)
        + " is out of range; pass one that a read or write has returned");
  }
}
