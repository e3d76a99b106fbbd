package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.GetMany;
import java.util.List;
import java.util.Optional;

/** Reads the keys of a {@code getAll} at one instant. Each request has the whole timeout, so any number can finish. */
final class InstantGets {
  private ByteString view = ByteString.EMPTY;

  /** If one response does not hold all values, the node opens a snapshot, and closes it with the last. */
  List<Optional<Entry>> read(Session session, List<ByteString> keys, Consistency consistency, long timeoutMs) {
    keys.forEach(Request::checkKey);
    String traceparent = Tracing.traceparent();
    for (var restarts = new Restarts();; view = ByteString.EMPTY) {
      try {
        return ViewRequests.readInParts(keys, GetMany.GET_MANY_LAST, part -> {
          long deadline = Time.after(view.isEmpty() ? timeoutMs : restarts.timeoutMs(timeoutMs));
          var response = session.start(TxnCodec.raw(part.setView(view)).at(consistency), deadline, traceparent).await();
          if (view.isEmpty()) view = response.getView();
          return response;
        });
      } catch (NoriException e) {
        if (!view.isEmpty()) new SnapshotView(session, view, ByteString.EMPTY, traceparent).close();
        if (!restarts.allows(e, !view.isEmpty())) throw e;
      }
    }
  }
}
