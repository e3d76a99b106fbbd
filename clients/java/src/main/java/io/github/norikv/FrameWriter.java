package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.OperationFrame;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Builds one {@code OperationFrame}. The frame refers to keys and values without copying them. */
final class FrameWriter {
  private static final int GET = 1;
  private static final int PUT = 2;
  private static final int DELETE = 3;
  private static final int SCAN = 4;
  private static final int TXN = 5;
  private static final int READ_ONLY_TXN = 6;
  private static final int PUT_KEEP_TTL = 7;
  private static final int PUT_EXPIRES_AT = 8;
  /** Larger frames add no throughput and delay the operations behind them. */
  private static final int ROWS_PREFERRED = 512;
  private static final int BYTES_PREFERRED = 128 << 10;
  private static final int BYTES_MAX = 2 << 20;
  /** An upper bound on the encoded size of a row without key and value. */
  private static final int ROW_OVERHEAD = 64;

  private final OperationFrame.Builder frame = OperationFrame.newBuilder();
  private final ByteString.Output kinds = ByteString.newOutput();
  private final ByteString.Output consistencies = ByteString.newOutput();
  private int rows;
  private long bytes;
  private int shortestMs = Integer.MAX_VALUE;
  private int longestMs;
  private boolean hasAges;
  private boolean hasStaleness;

  /** Whether a node accepts a frame with only this request, in any attempt. */
  static boolean fitsInFrame(Request<?> request) {
    if (request.bytes() > BYTES_MAX) return false;
    // The row of a transaction repeats one of its keys.
    if (request.bytes() + (request.rows() + 4L) * ROW_OVERHEAD + Request.KEY_BYTES_MAX <= BYTES_MAX) return true;
    var writer = new FrameWriter();
    writer.add(request, Integer.MAX_VALUE, 1, Integer.MAX_VALUE, null);
    // The rest is for the ID, the client ID, the floor and a traceparent.
    return writer.build(0, ByteString.EMPTY, 0).getSerializedSize() <= BYTES_MAX - 128;
  }

  boolean hasRoomFor(Operation<?> operation) {
    return rows + operation.rows <= ROWS_PREFERRED && bytes + operation.bytes <= BYTES_PREFERRED;
  }

  /** @param ageMs 0 for the first attempt of a write */
  void add(Request<?> request, int timeoutMs, long sequence, int ageMs, @Nullable String traceparent) {
    shortestMs = Math.min(shortestMs, timeoutMs);
    longestMs = Math.max(longestMs, timeoutMs);
    bytes += request.bytes();
    if (traceparent != null) frame.addTraceRows(rows).addTraceparents(traceparent);
    if (request.key() != null) {
      consistencies.write(request.consistency().message.getNumber());
      frame.addMaxStalenessesMs(request.consistency().maxStalenessMs);
      hasStaleness |= request.consistency().maxStalenessMs > 0;
      addRow(GET, request.key(), timeoutMs);
    } else if (request.scan() != null) {
      frame.addScans(request.scan().toByteString());
      addRow(SCAN, ByteString.EMPTY, timeoutMs);
    } else if (request.txn() != null) {
      if (request.isWrite()) addIdentity(sequence, ageMs);
      frame.addTxns(request.txn().message().toByteString());
      addRow(request.isWrite() ? TXN : READ_ONLY_TXN, request.firstKey(), timeoutMs);
    } else {
      addWrites(request.writes(), timeoutMs, sequence, ageMs);
    }
  }

  private void addWrites(List<? extends Write> writes, int timeoutMs, long sequence, int ageMs) {
    if (writes.size() > 1) frame.addAtomicStarts(rows).addAtomicCounts(writes.size());
    for (Write write : writes) {
      addIdentity(sequence, ageMs);
      if (write instanceof Put put) {
        var request = put.request;
        frame.addValues(request.getValue());
        long expiryMs = Math.max(request.getTtlMs(), request.getExpiresAtMs());
        if (expiryMs > 0) frame.addTtlRows(rows).addTtlsMs(expiryMs);
        if (request.getIfAbsent()) frame.addIfAbsentRows(rows);
        if (request.hasIfVersion()) addIfVersion(request.getIfVersion());
        int kind = request.getKeepTtl() ? PUT_KEEP_TTL : request.getExpiresAtMs() > 0 ? PUT_EXPIRES_AT : PUT;
        addRow(kind, request.getKey(), timeoutMs);
      } else if (write instanceof Delete delete) {
        if (delete.request.hasIfVersion()) addIfVersion(delete.request.getIfVersion());
        addRow(DELETE, delete.request.getKey(), timeoutMs);
      }
    }
  }

  private void addIdentity(long sequence, int ageMs) {
    hasAges |= ageMs > 0;
    frame.addSequences(sequence).addAgesMs(ageMs);
  }

  private void addIfVersion(io.github.norikv.v1.Version version) {
    frame.addIfVersionRows(rows).addIfVersionTerms(version.getTerm()).addIfVersionIndexes(version.getIndex());
  }

  private void addRow(int kind, ByteString key, int timeoutMs) {
    kinds.write(kind);
    frame.addKeys(key).addTimeoutsMs(timeoutMs);
    rows++;
  }

  /** Omits the columns that have only defaults, and sends one timeout if all are nearly equal. */
  OperationFrame build(int firstId, ByteString clientId, long floor) {
    if (longestMs - shortestMs <= shortestMs / 32) frame.clearTimeoutsMs().addTimeoutsMs(shortestMs);
    if (!hasAges) frame.clearAgesMs();
    if (!hasStaleness) frame.clearMaxStalenessesMs();
    if (frame.getSequencesCount() > 0) frame.setClientId(clientId).setFloor(floor);
    return frame.setFirstId(firstId).setKinds(kinds.toByteString()).setConsistencies(consistencies.toByteString())
        .build();
  }
}
