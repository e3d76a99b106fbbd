package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanResponse;
import io.github.norikv.v1.TxnCheck;
import io.github.norikv.v1.TxnRequest;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * What one run of a {@code transact} function has read through its client. If it then puts or deletes such a key, the
 * commit checks the first read. {@link OwnWrites} attributes the reads. See "Reads through the client" in
 * clients/views.md.
 *
 * <p>A read no longer counts once the function has written its key through the client. Its check would fail in every
 * run, and each would apply that write again.
 */
final class ClientReads {
  /** Records the results of one read for the runs that have made it. */
  record Recorder(List<ClientReads> runs, long startedAt) {
    private static final Recorder NONE = new Recorder(List.of(), 0);

    /** For a read that starts now, on this thread. */
    static Recorder of(Session session) {
      List<ClientReads> runs = OwnWrites.runsOf(session);
      return runs.isEmpty() ? NONE : new Recorder(runs, WRITE_CLOCK.get());
    }

    boolean isEmpty() {
      return runs.isEmpty();
    }

    void addAll(ScanResponse page) {
      if (isEmpty()) return;
      for (var entry : page.getEntriesList()) add(entry.getKey(), Version.of(entry.getVersion()));
    }

    /** @param version null if the key was absent */
    void add(ByteString key, @Nullable Version version) {
      for (ClientReads run : runs) {
        run.isMissed.replace(key, true);
        run.reads.merge(key, new Read(version, startedAt), (first, next) -> run.counts(key, first) ? first : next);
      }
    }
  }

  private record Read(@Nullable Version version, long startedAt) {}

  /** Advances when a function's write through a client has ended. */
  private static final AtomicLong WRITE_CLOCK = new AtomicLong();

  private final Map<ByteString, Read> reads = new ConcurrentHashMap<>();
  private final Map<ByteString, Long> writtenAt = new ConcurrentHashMap<>();
  /** For each key that {@code tx} has changed: whether a read through the client has followed. */
  private final Map<ByteString, Boolean> isMissed = new ConcurrentHashMap<>();
  /** The reads of the keys that the function has then put or deleted. The run's lock guards it. */
  private final Map<ByteString, Read> checked = new LinkedHashMap<>();

  /** A get whose result is recorded for the functions on this thread. */
  static Request<Optional<Entry>> get(Session session, ByteString key, Consistency consistency) {
    var request = Request.get(key, consistency);
    var recorder = Recorder.of(session);
    if (recorder.isEmpty() || consistency.message == Consistency.STALE.message) return request;
    return request.map(found -> {
      recorder.add(key, found.map(Entry::version).orElse(null));
      return found;
    });
  }

  /** The same for the keys that a transaction reads and does not write. */
  static Request<TxnResult> txn(Session session, Txn txn) {
    var request = TxnCodec.txn(txn);
    TxnRequest message = request.txn().message();
    var recorder = message.getReadsCount() == 0 ? Recorder.NONE : Recorder.of(session);
    if (recorder.isEmpty()) return request;
    var written = message.getWritesList().stream().map(write -> write.getKey()).collect(Collectors.toSet());
    return request.map(result -> {
      for (int i = 0; result.isCommitted() && i < message.getReadsCount(); i++) {
        ByteString key = message.getReads(i);
        if (!written.contains(key)) recorder.add(key, result.reads().get(i).map(Entry::version).orElse(null));
      }
      return result;
    });
  }

  /** Notes a change through {@code tx}. Returns whether it replaces one that a read has not seen. */
  boolean noteBuffered(ByteString key, boolean replaces) {
    Read read = replaces ? reads.get(key) : null;
    if (read != null) checked.put(key, read);
    return Boolean.TRUE.equals(isMissed.putIfAbsent(key, false)) && replaces;
  }

  /** Notes the end of a write through the client that has changed the key, or may have. */
  void noteWritten(OwnWrites.Key key) {
    if (!key.isTouch()) writtenAt.merge(key.bytes(), WRITE_CLOCK.incrementAndGet(), Math::max);
  }

  /** @param pending the keys of the function's writes in flight, which may overtake the commit */
  List<TxnCheck> checks(Set<ByteString> pending) {
    if (checked.isEmpty()) return List.of();
    return checked.keySet().stream().filter(key -> !pending.contains(key) && counts(key, checked.get(key))).map(key -> {
      Version version = checked.get(key).version;
      return (version == null ? Check.absent(key) : Check.version(key, version)).message;
    }).toList();
  }

  private boolean counts(ByteString key, Read read) {
    return read.startedAt >= writtenAt.getOrDefault(key, 0L);
  }
}
