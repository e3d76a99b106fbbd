package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.KeyRange;
import io.github.norikv.v1.ScanEntry;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import io.github.norikv.v1.TxnWrite;
import io.github.norikv.v1.TxnWrite.Kind;
import java.util.Collection;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** Merges the writes that a transaction had buffered at the start of one scan or count into its pages. */
final class ScanOverlay {
  /** The writes in the scan's range that no page has covered yet. */
  private final Map<ByteString, TxnWrite> pending = new TreeMap<>(Bytes.ORDER);
  private final boolean hasWrites;

  /** Throws if the scan needs the result of an increment. */
  ScanOverlay(ScanRequest scan, Collection<TxnWrite> writes) {
    boolean needsCounters = scan.getWithExpiry() || !scan.getKeysOnly() && !scan.getCountOnly();
    for (TxnWrite write : writes) {
      if (!contains(scan, write.getKey()) || write.getKind() == Kind.KIND_TOUCH && !scan.getWithExpiry()) continue;
      if (write.getKind() == Kind.KIND_INCREMENT && needsCounters) throw WriteBuffer.unknownCounter(write.getKey());
      pending.put(write.getKey(), write);
    }
    hasWrites = !pending.isEmpty();
  }

  static boolean contains(ScanRequest range, ByteString key) {
    int fromStart = Bytes.ORDER.compare(key, range.getStart());
    int fromEnd = range.hasEnd() ? Bytes.ORDER.compare(key, range.getEnd()) : -1;
    return key.startsWith(range.getPrefix()) && (range.getStartExclusive() ? fromStart > 0 : fromStart >= 0)
        && (range.getEndInclusive() ? fromEnd <= 0 : fromEnd < 0);
  }

  private static boolean contains(KeyRange range, ByteString key) {
    return Bytes.ORDER.compare(key, range.getStart()) >= 0
        && (range.getEnd().isEmpty() || Bytes.ORDER.compare(key, range.getEnd()) < 0);
  }

  /** A count needs the keys, to know which writes change it. Deleted keys must cost no further requests. */
  ScanRequest widen(ScanRequest page) {
    if (!hasWrites) return page;
    long deletes = pending.values().stream().filter(write -> write.getKind() == Kind.KIND_DELETE).count();
    long limit = page.getLimit() == 0 ? Scan.PAGE_KEYS : Math.min(page.getLimit() + deletes, Scan.PAGE_KEYS);
    return page.toBuilder().setLimit((int) limit).setKeysOnly(page.getKeysOnly() || page.getCountOnly())
        .clearCountOnly().build();
  }

  /** The result may have more entries than the request's limit. */
  ScanResponse merge(ScanRequest request, ScanResponse page) {
    if (pending.isEmpty()) return page;
    var entries = new TreeMap<ByteString, ScanEntry>(Bytes.ORDER);
    for (ScanEntry entry : page.getEntriesList()) entries.put(entry.getKey(), entry);
    for (var each = pending.values().iterator(); each.hasNext();) {
      TxnWrite write = each.next();
      if (!contains(page.getCovered(), write.getKey())) continue;
      entries.compute(write.getKey(), (key, stored) -> apply(write, stored, request.getWithExpiry()));
      each.remove();
    }
    var ordered = request.getReverse() ? entries.descendingMap() : entries;
    return page.toBuilder().clearEntries().addAllEntries(ordered.values()).build();
  }

  private static @Nullable ScanEntry apply(TxnWrite write, @Nullable ScanEntry stored, boolean withExpiry) {
    if (write.getKind() == Kind.KIND_DELETE) return null;
    long expiresAtMs = write.getTtlMs() == 0 ? write.getExpiresAtMs() : System.currentTimeMillis() + write.getTtlMs();
    if (write.getKind() == Kind.KIND_TOUCH) {
      return stored == null ? null : stored.toBuilder().setExpiresAtMs(expiresAtMs).build();
    }
    if (write.getKind() == Kind.KIND_PUT_KEEP_TTL && stored != null) expiresAtMs = stored.getExpiresAtMs();
    var entry = ScanEntry.newBuilder().setKey(write.getKey()).setValue(write.getValue());
    return (withExpiry ? entry.setExpiresAtMs(expiresAtMs) : entry).build();
  }
}
