package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.TxnCheck;
import io.github.norikv.v1.TxnRequest;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * What one run of a {@code transact} function has read through its client. If it then puts or deletes such a key, the
 * commit checks the first read. {@link OwnWrites} attributes the reads. See "Reads through the client" in
 * clients/views.md.
 */
final class ClientReads {
  /** The function's write through the client that has changed a key since it was read. */
  record Overwrite(ByteString key, OwnWrites.Sent write) {}

  private static final class Read {
    private final @Nullable Version version;
    private volatile boolean isChecked;
    private volatile @Nullable Overwrite overwrite;

    private Read(@Nullable Version version) {
      this.version = version;
    }
  }

  private final Map<ByteString, Read> reads = new ConcurrentHashMap<>();

  /** A get whose result is recorded for the functions on this thread. */
  static Request<Optional<Entry>> get(Session session, ByteString key, Consistency consistency) {
    var request = Request.get(key, consistency);
    List<ClientReads> runs = OwnWrites.runsOf(session);
    if (runs.isEmpty() || consistency.message == Consistency.STALE.message) return request;
    return request.map(found -> {
      record(runs, key, found.map(Entry::version).orElse(null));
      return found;
    });
  }

  /** The same for the keys that a transaction reads and does not write. */
  static Request<TxnResult> txn(Session session, Txn txn) {
    var request = TxnCodec.txn(txn);
    TxnRequest message = request.txn().message();
    List<ClientReads> runs = message.getReadsCount() == 0 ? List.of() : OwnWrites.runsOf(session);
    if (runs.isEmpty()) return request;
    var written = message.getWritesList().stream().map(write -> write.getKey()).collect(Collectors.toSet());
    return request.map(result -> {
      for (int i = 0; result.isCommitted() && i < message.getReadsCount(); i++) {
        ByteString key = message.getReads(i);
        if (!written.contains(key)) record(runs, key, result.reads().get(i).map(Entry::version).orElse(null));
      }
      return result;
    });
  }

  /** @param version null if the key was absent */
  static void record(List<ClientReads> runs, ByteString key, @Nullable Version version) {
    for (ClientReads run : runs) run.reads.putIfAbsent(key, new Read(version));
  }

  /** Returns the check for a key that the function puts or deletes, or null if it has not read the key. */
  @Nullable TxnCheck check(ByteString key) {
    Read read = reads.get(key);
    if (read == null) return null;
    read.isChecked = true;
    return (read.version == null ? Check.absent(key) : Check.version(key, read.version)).message;
  }

  boolean isChecked(OwnWrites.Key key) {
    Read read = reads.get(key.bytes());
    return read != null && read.isChecked && !key.isTouch();
  }

  void noteWritten(OwnWrites.Key key, OwnWrites.Sent write) {
    Read read = reads.get(key.bytes());
    if (read != null && !key.isTouch()) read.overwrite = new Overwrite(key.bytes(), write);
  }

  /** A write with which the commit's checks of these reads must conflict. */
  Optional<Overwrite> checkedOverwrite() {
    return reads.values().stream().filter(read -> read.isChecked && read.overwrite != null)
        .map(read -> read.overwrite).findFirst();
  }
}
