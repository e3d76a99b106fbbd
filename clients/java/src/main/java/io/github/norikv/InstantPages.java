package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The pages of a client's scan or count, all read at one instant.
 *
 * <p>Most scans fit in one page, and must not pay for a snapshot. So the first page opens one, and the node returns its
 * view only if a further page is needed. The scan then renews the snapshot, and closes it at its end.
 *
 * <p>If the snapshot is lost before any entry was returned, the scan starts again. Afterwards it fails, because the
 * remaining entries would be from another instant.
 */
final class InstantPages implements ScanSource {
  private final Direct direct;
  private final long limit;
  private final Restarts restarts = new Restarts();
  private ScanRequest first = ScanRequest.getDefaultInstance();
  private volatile @Nullable SnapshotPages pages;
  private volatile boolean isClosed;
  private boolean wasFirstPage;
  /** The consumer takes all entries of a page before it waits for the next one. */
  private @Nullable ByteString lastKey;
  private @Nullable NoriException failure;

  /** @param limit the most keys of the whole scan */
  InstantPages(Direct direct, long limit) {
    this.direct = direct;
    this.limit = limit;
  }

  @Override
  public Supplier<ScanResponse> fetch(ScanRequest request, @Nullable String traceparent) {
    if (request.getToken().isEmpty()) {
      boolean isTotal = request.getLimit() == limit && !request.hasCursor();
      first = request.toBuilder().setOpenSnapshot(true).setLimitIsTotal(isTotal).build();
      return () -> await(null, traceparent);
    }
    SnapshotPages open = pages;
    if (open == null) throw new NoriException(Code.INTERNAL, "The node has opened no snapshot", null);
    long timeoutMs = lastKey == null ? restarts.timeoutMs(direct.timeoutMs()) : direct.timeoutMs();
    Supplier<ScanResponse> later = open.fetch(request, traceparent, timeoutMs);
    return () -> await(later, traceparent);
  }

  /** @param later null for the first page */
  private ScanResponse await(@Nullable Supplier<ScanResponse> later, @Nullable String traceparent) {
    wasFirstPage = later == null;
    while (failure == null) {
      try {
        return note(wasFirstPage ? open(traceparent) : later.get());
      } catch (NoriException e) {
        closeSnapshot();
        boolean isLoss = e.code() == Code.COMPACTED || !wasFirstPage && Restarts.isUnresponsive(e);
        if (isClosed || lastKey != null || !restarts.allows(e, !wasFirstPage)) {
          failure = isLoss ? e.afterLosingSnapshot(lastKey) : e;
        }
        wasFirstPage = true;
      }
    }
    throw failure;
  }

  private ScanResponse open(@Nullable String traceparent) {
    Session session = direct.session();
    pages = null;
    ScanResponse page = direct.fetch(first, traceparent).get();
    if (page.getView().isEmpty()) return page;
    var view = new SnapshotView(session, page.getView(), first.getPrefix(), traceparent);
    pages = new SnapshotPages(direct, session.dispatcher.loop, view);
    // Another thread may have closed the stream meanwhile.
    if (isClosed) closeSnapshot();
    return page;
  }

  private ScanResponse note(ScanResponse page) {
    if (page.getEntriesCount() > 0) lastKey = page.getEntries(page.getEntriesCount() - 1).getKey();
    return page;
  }

  private void closeSnapshot() {
    SnapshotPages open = pages;
    if (open == null) return;
    open.close();
    open.view.close();
  }

  @Override
  public boolean wasFirstPage() {
    return wasFirstPage;
  }

  @Override
  public boolean needsClosing() {
    return true;
  }

  @Override
  public void onEntry() {
    SnapshotPages open = pages;
    if (open != null) open.onEntry();
  }

  @Override
  public void onLastPage() {
    close();
  }

  @Override
  public void close() {
    isClosed = true;
    closeSnapshot();
  }
}
