package io.github.norikv;

import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The pages of one scan in a snapshot. It renews the snapshot while a slow consumer works through a page. */
final class SnapshotPages implements ScanSource {
  /** A scan whose consumer takes no entry during this many renewals, or ten minutes, counts as abandoned. */
  private static final int IDLE_RENEWALS_MAX = 40;

  private final Direct direct;
  private final Timer timer;
  private final boolean ownsView;
  private final AtomicInteger idleRenewals = new AtomicInteger();
  private volatile @Nullable SnapshotView view;
  private volatile Timer.Task renewal = Timer.Task.NONE;
  private volatile boolean isClosed;
  private @Nullable NoriException failure;

  /** Without a view, the first page opens a snapshot, and the end of the scan closes it. */
  SnapshotPages(Direct direct, Timer timer, @Nullable SnapshotView view) {
    this.direct = direct;
    this.timer = timer;
    this.view = view;
    ownsView = view == null;
  }

  @Override
  public Supplier<ScanResponse> fetch(ScanRequest request, @Nullable String traceparent) {
    if (!request.getToken().isEmpty()) return closingOnFailure(send(request, traceparent));
    return closingOnFailure(() -> {
      var prefix = request.getPrefix();
      if (ownsView && KeyHash.hasTag(prefix)) {
        // Within one hash tag, a short scan takes a single request.
        ScanResponse page = direct.fetch(request.toBuilder().setOpenSnapshot(true).build(), traceparent).get();
        if (!page.getView().isEmpty()) start(new SnapshotView(direct.session(), page.getView(), prefix, traceparent));
        return page;
      }
      start(ownsView ? SnapshotView.open(direct.session(), direct.timeoutMs(), prefix, true, traceparent) : view);
      return send(request, traceparent).get();
    });
  }

  private void start(SnapshotView opened) {
    view = opened;
    // Another thread may have closed the stream meanwhile.
    if (isClosed) close();
    renewLater();
  }

  private Supplier<ScanResponse> send(ScanRequest request, @Nullable String traceparent) {
    try {
      return direct.fetch(request.toBuilder().setView(view.bytesFor(request)).build(), traceparent);
    } catch (NoriException closed) {
      return () -> {
        throw closed;
      };
    }
  }

  /** A failure is final, so that the scan never continues in another snapshot. */
  private Supplier<ScanResponse> closingOnFailure(Supplier<ScanResponse> page) {
    return () -> {
      if (failure != null) throw failure;
      try {
        return page.get();
      } catch (NoriException e) {
        failure = e;
        close();
        throw e;
      }
    };
  }

  private void renewLater() {
    renewal = timer.schedule(() -> {
      if (!isClosed && idleRenewals.incrementAndGet() <= IDLE_RENEWALS_MAX && view.renew()) renewLater();
    }, SnapshotView.RENEW_MS * Time.MS);
  }

  @Override
  public void onEntry() {
    idleRenewals.lazySet(0);
  }

  @Override
  public void onLastPage() {
    // The application may read its own snapshot again after the scan, so the renewals continue.
    if (ownsView) close();
  }

  @Override
  public void close() {
    isClosed = true;
    renewal.cancel();
    if (ownsView && view != null) view.close();
  }
}
