package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.ScanEntry;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import java.util.List;

/** Scans the keys of a prefix, and deletes them in batches. It does not prefetch, so no request outlives a failure. */
final class PrefixDelete {
  /** A Raft group keeps 1,024 outcomes per client for retries, and other callers need some. */
  private static final int BATCH_KEYS = 768;

  private final Session session;
  private final long timeoutMs;
  private final ScanRequest.Builder request;
  private long deleted;

  PrefixDelete(Session session, ScanRequest.Builder range, Consistency consistency, long timeoutMs) {
    Request.checkSize("The prefix", range.getPrefix().size(), Request.KEY_BYTES_MAX);
    this.session = session;
    this.timeoutMs = timeoutMs;
    // A stale scan would miss keys that were written before the call.
    request = range.setKeysOnly(true).setForDelete(true).setLimit(BATCH_KEYS)
        .setConsistency(consistency.notStale().message);
  }

  long run() {
    try {
      do {
        ScanResponse page = Scan.decode(
            session.start(Request.page(request.build()), Time.after(timeoutMs), Tracing.traceparent()).await());
        delete(page.getEntriesList());
        request.setToken(page.getNextToken());
      } while (!request.getToken().isEmpty());
      return deleted;
    } catch (NoriException e) {
      throw e.afterDeleting(deleted);
    }
  }

  private void delete(List<ScanEntry> entries) {
    var deletes = entries.stream().map(entry -> Request.write(Delete.of(entry.getKey()))).toList();
    var failures = Bulk.runEach(session, deletes, timeoutMs, result -> deleted += result.deleted() ? 1 : 0);
    if (failures.isEmpty()) return;
    // Any other error implies that the count is exact.
    throw failures.values().stream().filter(each -> each.code() == Code.OUTCOME_UNKNOWN).findFirst()
        .orElse(failures.get(failures.firstKey()));
  }
}
