package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.OperationFrame;
import io.github.norikv.v1.ResultFrame;
import io.github.norikv.v1.WriteIdentity;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Encodes an atomic batch as an operation frame, and decodes its results. */
final class AtomicBatch {
  private static final int PUT = 2;
  private static final int DELETE = 3;
  private static final int NOT_FOUND = 1;

  private AtomicBatch() {}

  static OperationFrame encode(List<? extends Write> writes, WriteIdentity identity) {
    var frame = OperationFrame.newBuilder().setClientId(identity.getClientId()).setFloor(identity.getFloor());
    byte[] kinds = new byte[writes.size()];
    for (int row = 0; row < kinds.length; row++) {
      if (writes.get(row) instanceof Put put) {
        var request = put.request;
        kinds[row] = PUT;
        frame.addKeys(request.getKey()).addValues(request.getValue());
        if (request.getTtlMs() > 0) frame.addTtlRows(row).addTtlsMs(request.getTtlMs());
        if (request.getIfAbsent()) frame.addIfAbsentRows(row);
        if (request.hasIfVersion()) addIfVersion(frame, row, request.getIfVersion());
      } else if (writes.get(row) instanceof Delete delete) {
        kinds[row] = DELETE;
        frame.addKeys(delete.request.getKey());
        if (delete.request.hasIfVersion()) addIfVersion(frame, row, delete.request.getIfVersion());
      }
      frame.addSequences(identity.getSequence()).addAgesMs((int) identity.getAgeMs());
    }
    return frame.setKinds(ByteString.copyFrom(kinds)).addAtomicStarts(0).addAtomicCounts(kinds.length).build();
  }

  private static void addIfVersion(OperationFrame.Builder frame, int row, io.github.norikv.v1.Version version) {
    frame.addIfVersionRows(row).addIfVersionTerms(version.getTerm()).addIfVersionIndexes(version.getIndex());
  }

  /** Returns the results in the order of the writes. Throws the node's error if the batch was not applied. */
  static List<WriteResult> decode(List<? extends Write> writes, ResultFrame frame) {
    if (frame.getErrorsCount() > 0) throw NoriException.of(frame.getErrors(0));
    var results = new WriteResult[writes.size()];
    for (int row = 0; row < results.length; row++) {
      long term = frame.getTermsCount() == 0 ? frame.getTerm() : (long) frame.getTerms(row);
      int id = frame.getIds(row);
      boolean deleted = writes.get(id) instanceof Delete && frame.getStatuses().byteAt(row) != NOT_FOUND;
      results[id] = new WriteResult(new Version(term, (long) frame.getIndexes(row)), deleted);
    }
    return List.copyOf(new ArrayList<>(Arrays.asList(results)));
  }
}
