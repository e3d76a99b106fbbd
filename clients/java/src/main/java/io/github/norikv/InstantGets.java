package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.TxnRequest;
import java.util.List;
import java.util.Optional;

/** Reads the keys of a {@code getAll} at one instant. Each request has the whole timeout, so any number can finish. */
final class InstantGets {
  private InstantGets() {}

  /** Uses one read-only transaction if the keys and their values fit in one, and otherwise a snapshot. */
  static List<Optional<Entry>> read(Session session, List<ByteString> keys, Consistency consistency, long timeoutMs) {
    keys.forEach(Request::checkKey);
    String traceparent = Tracing.traceparent();
    if (keys.size() <= TxnCodec.OPERATIONS_MAX) {
      try {
        var txn = TxnCodec.raw(TxnRequest.newBuilder().addAllReads(keys)).at(consistency);
        return ViewRequests.entries(keys, session.start(txn, Time.after(timeoutMs), traceparent).await());
      } catch (NoriException e) {
        // The keys are valid, so a refusal means that their values are too large for one response.
        if (e.code() != NoriException.Code.INVALID_ARGUMENT) throw e;
      }
    }
    var restarts = new Restarts();
    while (true) {
      var view = SnapshotView.open(session, timeoutMs, ByteString.EMPTY, consistency, traceparent);
      try {
        return new NoriSnapshot(session, restarts.timeoutMs(timeoutMs), view).read(keys);
      } catch (NoriException e) {
        if (!restarts.allows(e, true)) throw e;
      } finally {
        view.close();
      }
    }
  }
}
