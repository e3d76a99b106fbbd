package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.TxnCheck;
import io.github.norikv.v1.TxnWrite;
import io.github.norikv.v1.TxnWrite.Kind;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The writes and checks of a {@link TransactRun}. A commit has one write per key, so a second one merges with the
 * first. The nodes judge checks by the state before all writes, but a function expects each step to follow the earlier
 * ones. So the buffer itself judges the checks and increments that depend on its writes.
 */
final class WriteBuffer {
  private static final int BYTES_MAX = 2 << 20;
  private static final Pattern COUNTER = Pattern.compile("-?[0-9]{1,20}");

  /** For each checked key: whether it was put, deleted or incremented after its latest check. */
  private final Map<ByteString, Boolean> isWrittenSinceCheck = new HashMap<>();
  private final Map<ByteString, TxnWrite> writes = new LinkedHashMap<>();
  /** The keys whose touch or {@code keepTtl} a later write has replaced. They must still exist. */
  final List<ByteString> touched = new ArrayList<>();
  /** The function's conditions on the stored state. */
  final List<TxnCheck> checks = new ArrayList<>();
  private @Nullable NoriException rejection;
  private long valueBytes;

  /** The first check, increment or {@code keepTtl} that has failed against the function's own writes. */
  @Nullable NoriException rejection() {
    return rejection;
  }

  Collection<TxnWrite> all() {
    return writes.values();
  }

  void check(TxnCheck check) {
    ByteString key = check.getKey();
    boolean followsOwnWrite = Boolean.TRUE.equals(isWrittenSinceCheck.put(key, false));
    // The call reports the first condition that fails.
    if (rejection != null) return;
    if (!followsOwnWrite) {
      checks.add(check);
      return;
    }
    boolean isDeleted = writes.get(key).getKind() == Kind.KIND_DELETE;
    if (check.getKind() == (isDeleted ? TxnCheck.Kind.KIND_ABSENT : TxnCheck.Kind.KIND_PRESENT)) return;
    rejection = new NoriException(
        check.getKind() == TxnCheck.Kind.KIND_ABSENT ? Code.ALREADY_EXISTS : Code.VERSION_MISMATCH,
        "The check of a key failed after the transaction's own write", null).at(key);
  }

  void add(TxnWrite write) {
    ByteString key = write.getKey();
    TxnWrite first = writes.get(key);
    boolean incrementsOwn = write.getKind() == Kind.KIND_INCREMENT && first != null && isPutOrDelete(first);
    TxnWrite merged = writes.merge(key, write, incrementsOwn ? this::incrementOwn : WriteBuffer::merge);
    if (write.getKind() != Kind.KIND_TOUCH) isWrittenSinceCheck.replace(key, true);
    // The write stays, so that the commit fails too if the function catches the error.
    valueBytes += merged.getValue().size() - (first == null ? 0 : first.getValue().size());
    if (valueBytes > BYTES_MAX) {
      throw NoriException.invalid("The transaction has at least " + valueBytes + " bytes; the limit is 2 MiB");
    }
    if (first == null) return;
    if (needsKey(first) && !needsKey(merged)) touched.add(key);
    if (first.getKind() == Kind.KIND_DELETE && write.getKind() == Kind.KIND_PUT_KEEP_TTL && rejection == null) {
      rejection = new NoriException(Code.VERSION_MISMATCH,
          Put.KEEP_NEEDS_KEY + ". The transaction has deleted the key", null).at(key);
    }
  }

  /** Whether a node rejects the write for an absent key. */
  private static boolean needsKey(TxnWrite write) {
    return write.getKind() == Kind.KIND_TOUCH || write.getKind() == Kind.KIND_PUT_KEEP_TTL;
  }

  /** Returns the put that has the effect of a put or delete and the increment that follows it. */
  private TxnWrite incrementOwn(TxnWrite first, TxnWrite increment) {
    try {
      if (isPut(first)) return first.toBuilder().setValue(addTo(first.getValue(), increment)).build();
      return TxnCodec.write(Kind.KIND_PUT, first.getKey()).setValue(addTo(null, increment))
          .setTtlMs(increment.getTtlMs()).build();
    } catch (NoriException e) {
      if (rejection == null) rejection = e;
      return first;
    }
  }

  /** Returns the value after an increment, as a node computes it. {@code stored} is null for an absent key. */
  private static ByteString addTo(@Nullable ByteString stored, TxnWrite increment) {
    String text = stored == null ? "0" : stored.toStringUtf8();
    if (!COUNTER.matcher(text).matches() || new BigInteger(text).bitLength() >= Long.SIZE) {
      throw new NoriException(Code.NOT_A_NUMBER, "The incremented key is not a 64-bit integer", null)
          .at(increment.getKey());
    }
    BigInteger sum = new BigInteger(text).add(BigInteger.valueOf(increment.getBy()));
    if (sum.bitLength() >= Long.SIZE || increment.hasMin() && sum.longValue() < increment.getMin()
        || increment.hasMax() && sum.longValue() > increment.getMax()) {
      throw new NoriException(Code.OUT_OF_RANGE, "An increment would leave its bounds", null)
          .at(increment.getKey());
    }
    return ByteString.copyFromUtf8(sum.toString());
  }

  /** Whether a write replaces the key's value. */
  boolean changes(ByteString key) {
    TxnWrite write = writes.get(key);
    return write != null && write.getKind() != Kind.KIND_TOUCH;
  }

  /** Reads a key that the buffer {@link #changes}. {@code stored} has what the run has read. */
  Optional<Entry> get(ByteString key, Map<ByteString, Optional<Entry>> stored) {
    TxnWrite write = writes.get(key);
    if (write.getKind() == Kind.KIND_INCREMENT) {
      if (!stored.containsKey(key)) throw unknownCounter(key);
      ByteString before = stored.get(key).map(entry -> Bytes.of(entry.valueBytes())).orElse(null);
      // The commit reports the bounds, because only it knows when the counter expires.
      return Optional.of(new Entry(key, addTo(before, write.toBuilder().clearMin().clearMax().build()), null, 0));
    }
    return isPut(write) ? Optional.of(new Entry(key, write.getValue(), null, 0)) : Optional.empty();
  }

  static NoriException unknownCounter(ByteString key) {
    return NoriException.invalid("The transaction has incremented this key. Read first, and then increment").at(key);
  }

  private static boolean isPut(TxnWrite write) {
    return write.getKind() == Kind.KIND_PUT || write.getKind() == Kind.KIND_PUT_KEEP_TTL
        || write.getKind() == Kind.KIND_PUT_EXPIRES_AT;
  }

  private static boolean isPutOrDelete(TxnWrite write) {
    return isPut(write) || write.getKind() == Kind.KIND_DELETE;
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
        yield first.toBuilder().setKind(Kind.KIND_PUT).clearExpiresAtMs().setTtlMs(second.getTtlMs()).build();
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
      throw NoriException.invalid("No value of the key is within the bounds of both increments."
          + " Read first, and then put the result").at(first.getKey());
    }
    return sum.build();
  }

  private static NoriException cannotMerge(TxnWrite first) {
    return NoriException.invalid("This write of a key cannot follow the earlier one in one transaction."
        + " Read first, and then put the result").at(first.getKey());
  }
}
