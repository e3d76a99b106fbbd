package io.github.norikv;

import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Fetches the pages of one iteration or count, from current data, a snapshot or a transaction. */
interface ScanSource extends AutoCloseable {
  /** Reads current data, or the view that a request names. */
  record Direct(Session session, long timeoutMs) implements ScanSource {
    @Override
    public Supplier<ScanResponse> fetch(ScanRequest request, @Nullable String traceparent) {
      var operation = session.start(Request.page(request), Time.after(timeoutMs), traceparent);
      return () -> Scan.decode(operation.await());
    }
  }

  /** Returns a function that waits for the page. The source decides whether to send the request before that call. */
  Supplier<ScanResponse> fetch(ScanRequest request, @Nullable String traceparent);

  /** Called before the first page, with the range as the caller has given it. */
  default void checkRange(ScanRequest range) {
    ScanBounds.check(range);
  }

  /** Whether the latest page starts the scan, perhaps again. The counts of earlier pages are then void. */
  default boolean wasFirstPage() {
    return false;
  }

  /** Whether it holds or renews a snapshot until {@link #close}. */
  default boolean needsClosing() {
    return false;
  }

  /** Called before the consumer gets an entry. It may throw. */
  default void onEntry() {}

  /** Called when the last page has arrived, before the consumer gets its entries. */
  default void onLastPage() {}

  /** Frees what the scan holds. It is idempotent and thread-safe, and does not block. */
  @Override
  default void close() {}
}
