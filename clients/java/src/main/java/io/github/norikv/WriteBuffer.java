package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.TxnWrite;
import io.github.norikv.v1.TxnWrite.Kind;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The writes of a {@link TransactRun}. A commit has one write per key, so a second one merges with the first. */
final class WriteBuffer {
  private final Map<ByteString, TxnWrite> writes = new LinkedHashMap<>();
  /** The keys whose touch a later write has replaced. They must still exist. */
  final List<ByteString> touched = new ArrayList<>();

  Collection<TxnWrite> all() {
    return writes.values();
  }

  void add(TxnWrite write) {
    TxnWrite first = writes.get(write.getKey());
    writes.merge(write.getKey(), write, WriteBuffer::merge);
    if (first != null && first.getKind() == Kind.KIND_TOUCH && changes(write.getKey())) touched.add(write.getKey());
  }

  /** Whether a write replaces the key's value. */
  boolean changes(ByteString key) {
    TxnWrite write = writes.get(key);
    return write != null && write.getKind() != Kind.KIND_TOUCH;
  }

  /** Reads a key that the buffer {@link #changes}. */
  Optional<Entry> get(ByteString key) {
    TxnWrite write = writes.get(key);
    if (write.getKind() == Kind.KIND_INCREMENT) throw unknownCounter(key);
    return isPut(write) ? Optional.of(new Entry(key, write.getValue(), null, 0)) : Optional.empty();
  }

  static NoriException unknownCounter(ByteString key) {
    return NoriException.invalid(
        "The transaction has incremented key " + Bytes.quote(key) + ". Read first, and then increment");
  }

  private static boolean isPut(TxnWrite write) {
    return write.getKind() == Kind.KIND_PUT || write.getKind() == Kind.KIND_PUT_KEEP_TTL;
  }

  private static TxnWrite merge(TxnWrite first, TxnWrite second) {
    return switch (second.getKind()) {
      case KIND_INCREMENT -> {
        if (first.getKind() != Kind.KIND_INCREMENT) throw cannotMerge(first);
        try {
          yield sum(first, second);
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
      default -> {
        if (first.hasMin() || first.hasMax()) throw cannotMerge(first);
        yield second;
      }
    };
  }

  /** The first's bounds apply before the second amount is added, so they move by it. */
  private static TxnWrite sum(TxnWrite first, TxnWrite second) {
    var sum = first.toBuilder().setBy(Math.addExact(first.getBy(), second.getBy()));
    if (first.hasMin()) sum.setMin(Math.addExact(first.getMin(), second.getBy()));
    if (first.hasMax()) sum.setMax(Math.addExact(first.getMax(), second.getBy()));
    if (second.hasMin() && (!sum.hasMin() || second.getMin() > sum.getMin())) sum.setMin(second.getMin());
    if (second.hasMax() && (!sum.hasMax() || second.getMax() < sum.getMax())) sum.setMax(second.getMax());
    if (sum.hasMin() && sum.hasMax() && sum.getMin() > sum.getMax()) {
      throw NoriException.invalid("No value of key " + Bytes.quote(first.getKey())
          + " is within the bounds of both increments. Read first, and then put the result");
    }
    return sum.build();
  }

  private static NoriException cannotMerge(TxnWrite first) {
    return NoriException.invalid("This write of key " + Bytes.quote(first.getKey())
        + " cannot follow the earlier one in one transaction. Read first, and then put the result");
  }
}
