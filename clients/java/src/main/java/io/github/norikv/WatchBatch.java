package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.WatchResponse;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/** Changes from a {@link Watcher}, and its state after them. A transaction's changes in one shard are in one batch. */
public final class WatchBatch {
  /** In the order of the protocol's numbers, which start at 1. */
  private static final List<Change.Kind> KINDS =
      List.of(Change.Kind.PUT, Change.Kind.DELETE, Change.Kind.TOUCH, Change.Kind.DELETE);
  private static final int EXPIRE = 4;

  private final List<Change> changes;
  private final String cursor;
  private final String resume;
  private final boolean isSynced;
  private final boolean isReset;
  private final boolean isWhole;
  private final int unreachableGroups;

  /** Skips changes of unknown kinds. Throws {@code INTERNAL} if the columns differ in length. */
  WatchBatch(WatchResponse response) {
    int count = response.getKinds().size();
    boolean hasExpiries = response.getExpiriesMsCount() > 0;
    if (response.getKeysCount() != count || response.getValuesCount() != count || response.getTermsCount() != count
        || response.getIndexesCount() != count || hasExpiries && response.getExpiriesMsCount() != count) {
      throw new NoriException(Code.INTERNAL, "Malformed watch response: its columns differ in length", null);
    }
    var known = new ArrayList<Change>(count);
    for (int i = 0; i < count; i++) {
      int kind = response.getKinds().byteAt(i);
      if (kind < 1 || kind > KINDS.size()) continue;
      var version = new Version((long) response.getTerms(i), (long) response.getIndexes(i));
      long expiresAtMs = hasExpiries ? (long) response.getExpiriesMs(i) : 0;
      known.add(new Change(KINDS.get(kind - 1), kind == EXPIRE, response.getKeys(i), response.getValues(i), version,
          expiresAtMs));
    }
    changes = Collections.unmodifiableList(known);
    cursor = response.getCursor();
    resume = response.getResume();
    isSynced = response.getSynced();
    isReset = response.getReset();
    isWhole = response.getWhole();
    unreachableGroups = response.getUnreachableGroups();
  }

  private WatchBatch(WatchBatch original, boolean isSynced) {
    changes = original.changes;
    cursor = original.cursor;
    resume = original.resume;
    this.isSynced = isSynced;
    isReset = original.isReset;
    isWhole = original.isWhole;
    unreachableGroups = original.unreachableGroups;
  }

  WatchBatch unsynced() {
    return new WatchBatch(this, false);
  }

  /** {@return the changes, in order per shard} There may be none. */
  public List<Change> changes() {
    return changes;
  }

  /** {@return the position after this batch, for {@link Watch#after}} Empty until the initial state is complete. */
  public Optional<String> cursor() {
    return cursor.isEmpty() ? Optional.empty() : Optional.of(cursor);
  }

  /** {@return the position within the initial state, for {@link Watch#after}} Empty if the batch has a cursor. */
  public Optional<String> resume() {
    return resume.isEmpty() ? Optional.empty() : Optional.of(resume);
  }

  /** {@return whether the watch is connected, has caught up, and reaches all watched Raft groups} */
  public boolean isSynced() {
    return isSynced;
  }

  /** {@return whether the initial state starts, or starts over, with this batch} If so, discard what you have. */
  public boolean isReset() {
    return isReset;
  }

  /** {@return whether transactions arrive whole} Several groups need feature level 15, and no {@link Watch#partial}. */
  public boolean isWhole() {
    return isWhole;
  }

  /** {@return the number of watched Raft groups whose changes are delayed} */
  public int unreachableGroups() {
    return unreachableGroups;
  }

  /** {@return the number of changes, and the state} */
  @Override
  public String toString() {
    return "WatchBatch[" + changes.size() + " changes, synced " + isSynced + ", reset " + isReset + ", "
        + unreachableGroups + " unreachable groups]";
  }
}
