package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.TxnWrite;
import io.github.norikv.v1.TxnWrite.Kind;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/** The writes of a {@link TransactRun}. A commit has one write per key, so a second one merges with the first. */
final class WriteBuffer {
  private final Map<ByteString, TxnWrite> writes = new LinkedHashMap<>();

  Collection<TxnWrite> all() {
    return writes.values();
  }

  void add(TxnWrite write) {
    writes.merge(write.getKey(), write, WriteBuffer::merge);
  }

  /** Whether a write replaces the key's value. */
  boolean changes(ByteString key) {
    TxnWrite write = writes.get(key);
    return write != null && write.getKind() != Kind.KIND_TOUCH;
  }

  /** Reads a key that the buffer {@link #changes}. */
  Optional<Entry> get(ByteString key) {
    TxnWrite write = writes.get(key);
    if (write.getKind() == Kind.KIND_INCREMENT) {
      throw NoriException.invalid(
          "The transaction has incremented key " + Bytes.quote(key) + ". Read first, and then increment");
    }
    return isPut(write) ? Optional.of(new Entry(key, write.getValue(), null, 0)) : Optional.empty();
  }

  /** Throws if a scan of the range would miss a write. */
  void checkUnwritten(ScanRequest range) {
    for (ByteString key : writes.keySet()) {
      if (!contains(range, key) || !changes(key)) continue;
      throw NoriException.invalid("The transaction has written key " + Bytes.quote(key)
          + ", which this scan or count would miss. Read first, and then write");
    }
  }

  private static boolean contains(ScanRequest range, ByteString key) {
    int fromStart = Bytes.ORDER.compare(key, range.getStart());
    return key.startsWith(range.getPrefix()) && (range.getStartExclusive() ? fromStart > 0 : fromStart >= 0)
        && (!range.hasEnd() || Bytes.ORDER.compare(key, range.getEnd()) < 0);
  }

  private static boolean isPut(TxnWrite write) {
    return write.getKind() == Kind.KIND_PUT || write.getKind() == Kind.KIND_PUT_KEEP_TTL;
  }

  private static TxnWrite merge(TxnWrite first, TxnWrite second) {
    if (first.hasMin() || first.hasMax() || second.hasMin() || second.hasMax()) throw cannotMerge(first);
    return switch (second.getKind()) {
      case KIND_INCREMENT -> {
        if (first.getKind() != Kind.KIND_INCREMENT) throw cannotMerge(first);
        try {
          yield first.toBuilder().setBy(Math.addExact(first.getBy(), second.getBy())).build();
        } catch (ArithmeticException e) {
          throw cannotMerge(first);
        }
      }
      case KIND_TOUCH -> {
        if (first.getKind() == Kind.KIND_TOUCH) yield second;
        if (!isPut(first)) throw cannotMerge(first);
        yield first.toBuilder().setKind(Kind.KIND_PUT).setTtlMs(second.getTtlMs()).build();
      }
      case KIND_PUT_KEEP_TTL -> {
        if (first.getKind() == Kind.KIND_INCREMENT) throw cannotMerge(first);
        yield first.toBuilder().setKind(isPut(first) ? first.getKind() : Kind.KIND_PUT).setValue(second.getValue())
            .build();
      }
      default -> second;
    };
  }

  private static NoriException cannotMerge(TxnWrite first) {
    return NoriException.invalid("This write of key " + Bytes.quote(first.getKey())
        + " cannot follow the earlier one in one transaction. Read first, and then put the result");
  }
}
