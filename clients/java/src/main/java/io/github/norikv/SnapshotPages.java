package io.github.norikv;

import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The pages of one scan in a snapshot. It renews the snapshot while a slow consumer works through a page. */
final class SnapshotPages implements ScanSource {
  /** A scan whose consumer takes no entry for a day counts as abandoned, even if its iterator is still reachable. */
  static final int IDLE_RENEWALS_MAX = (int) (86_400_000 / SnapshotView.RENEW_MS);

  final SnapshotView view;
  private final Direct direct;
  private final Timer timer;
  private final AtomicInteger idleRenewals = new AtomicInteger();
  private volatile Timer.@Nullable Task renewal;
  private volatile boolean isClosed;

  SnapshotPages(Direct direct, Timer timer, SnapshotView view) {
    this.direct = direct;
    this.timer = timer;
    this.view = view;
  }

  @Override
  public Supplier<ScanResponse> fetch(ScanRequest request, @Nullable String traceparent) {
    return fetch(request, traceparent, direct.timeoutMs());
  }

  Supplier<ScanResponse> fetch(ScanRequest request, @Nullable String traceparent, long timeoutMs) {
    if (renewal == null) renewLater();
    try {
      ScanRequest inView = request.toBuilder().setView(view.bytesFor(request)).build();
      Supplier<ScanResponse> page = new Direct(direct.session(), timeoutMs).fetch(inView, traceparent);
      return () -> {
        try {
          return page.get();
        } catch (NoriException e) {
          close();
          throw e;
        }
      };
    } catch (NoriException refused) {
      close();
      return () -> {
        throw refused;
      };
    }
  }

  private void renewLater() {
    renewal = timer.schedule(() -> {
      if (!isClosed && idleRenewals.incrementAndGet() <= IDLE_RENEWALS_MAX && view.renew()) renewLater();
    }, SnapshotView.RENEW_MS * Time.MS);
  }

  @Override
  public boolean needsClosing() {
    return true;
  }

  @Override
  public void onEntry() {
    idleRenewals.lazySet(0);
  }

  /** Ends the renewals, but not the snapshot. */
  @Override
  public void close() {
    isClosed = true;
    Timer.Task latest = renewal;
    if (latest != null) latest.cancel();
  }
}
