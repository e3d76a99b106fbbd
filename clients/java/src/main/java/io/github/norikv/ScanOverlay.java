package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanEntry;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import io.github.norikv.v1.TxnWrite;
import io.github.norikv.v1.TxnWrite.Kind;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;

/** Shows a scan the writes that were buffered at its start. The node merges their keys into its pages. */
final class ScanOverlay {
  private final Map<ByteString, TxnWrite> writes = new HashMap<>();
  private final boolean withExpiry;

  /** Throws if the scan needs the result of an increment. */
  ScanOverlay(ScanRequest scan, Collection<TxnWrite> buffered) {
    withExpiry = scan.getWithExpiry();
    boolean needsCounters = withExpiry || !scan.getKeysOnly() && !scan.getCountOnly();
    for (TxnWrite write : buffered) {
      if (!contains(scan, write.getKey())) continue;
      if (write.getKind() == Kind.KIND_INCREMENT && needsCounters) throw WriteBuffer.unknownCounter(write.getKey());
      writes.put(write.getKey(), write);
    }
    if (writes.size() > TxnCodec.OPERATIONS_MAX) {
      throw NoriException.invalid(
          "The transaction has " + writes.size() + " writes; the limit is " + TxnCodec.OPERATIONS_MAX);
    }
  }

  static boolean contains(ScanRequest range, ByteString key) {
    int fromStart = Bytes.ORDER.compare(key, range.getStart());
    int fromEnd = range.hasEnd() ? Bytes.ORDER.compare(key, range.getEnd()) : -1;
    return key.startsWith(range.getPrefix()) && (range.getStartExclusive() ? fromStart > 0 : fromStart >= 0)
        && (range.getEndInclusive() ? fromEnd <= 0 : fromEnd < 0);
  }

  ScanRequest withKeys(ScanRequest page) {
    var request = page.toBuilder();
    for (TxnWrite write : writes.values()) {
      if (write.getKind() == Kind.KIND_DELETE) request.addRemovedKeys(write.getKey());
      else if (write.getKind() != Kind.KIND_TOUCH) request.addAddedKeys(write.getKey());
    }
    return request.build();
  }

  ScanResponse apply(ScanResponse page) {
    if (writes.isEmpty()) return page;
    return page.toBuilder().clearEntries().addAllEntries(page.getEntriesList().stream().map(this::apply).toList())
        .build();
  }

  private ScanEntry apply(ScanEntry stored) {
    TxnWrite write = writes.get(stored.getKey());
    if (write == null) return stored;
    var entry = stored.toBuilder();
    if (write.getKind() != Kind.KIND_TOUCH) entry.setValue(write.getValue()).clearVersion();
    if (!withExpiry || write.getKind() == Kind.KIND_PUT_KEEP_TTL) return entry.build();
    long expiresAtMs = write.getTtlMs() == 0 ? write.getExpiresAtMs() : System.currentTimeMillis() + write.getTtlMs();
    return entry.setExpiresAtMs(expiresAtMs).build();
  }
}
