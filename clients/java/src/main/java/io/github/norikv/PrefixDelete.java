package io.github.norikv;

import io.github.norikv.v1.DeleteRange;
import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.TxnResponse;
import java.util.List;

/** Has a node delete a range, one step for each request. */
final class PrefixDelete {
  private PrefixDelete() {}

  /** Returns the number of deleted keys. */
  static long run(Session session, DeleteRange.Builder range, long timeoutMs) {
    for (var bound : List.of(range.getPrefix(), range.getStart(), range.getEnd())) {
      Request.checkSize("The prefix or a bound", bound.size(), Request.KEY_BYTES_MAX);
    }
    long deleted = 0;
    try {
      do {
        var step = TxnCodec.raw(TxnRequest.newBuilder().setDeleteRange(range));
        TxnResponse response = session.start(step, Time.after(timeoutMs), Tracing.traceparent()).await();
        deleted += response.getDeleted();
        range.setStep(response.getNextStep());
      } while (!range.getStep().isEmpty());
      return deleted;
    } catch (NoriException e) {
      throw e.afterDeleting(deleted);
    }
  }
}
