package io.github.norikv;

import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The pages of one scan in a snapshot. It renews the snapshot while a slow consumer works through a page.
 *
 * <p>A loop that was left early looks like an idle consumer, and a node does not displace a snapshot for 16 s after a
 * renewal. So idle scans renew their own snapshots at longer, random intervals, and some can always be displaced.
 */
final class SnapshotPages implements ScanSource {
  private static final long TICK_MS = 5_000;
  /** How long a consumer must have taken no entry to count as idle, and as gone. */
  private static final long IDLE_MS = 10_000;
  private static final long ABANDONED_MS = 600_000;
  private static final long IDLE_RENEW_MS_MIN = 20_000;
  /** A snapshot ends after 60 s, and a renewal may take 15 s. */
  private static final long IDLE_RENEW_MS_MAX = 45_000;

  private final Direct direct;
  private final Timer timer;
  private final boolean ownsView;
  private final AtomicInteger idleTicks = new AtomicInteger();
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
      if (ownsView) view = SnapshotView.open(direct.session(), direct.timeoutMs(), true, traceparent);
      // Another thread may have closed the stream meanwhile.
      if (isClosed) close();
      renewLater(0, idleInterval());
      return send(request, traceparent).get();
    });
  }

  private Supplier<ScanResponse> send(ScanRequest request, @Nullable String traceparent) {
    try {
      return direct.fetch(request.toBuilder().setView(view.bytes()).build(), traceparent);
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

  private long idleInterval() {
    if (!ownsView) return SnapshotView.RENEW_MS;
    return ThreadLocalRandom.current().nextLong(IDLE_RENEW_MS_MIN, IDLE_RENEW_MS_MAX);
  }

  private void renewLater(long sinceRenewalMs, long idleIntervalMs) {
    renewal = timer.schedule(() -> {
      long idleMs = idleTicks.incrementAndGet() * TICK_MS;
      if (isClosed || idleMs > ABANDONED_MS) return;
      long elapsedMs = sinceRenewalMs + TICK_MS;
      long intervalMs = idleMs > IDLE_MS ? idleIntervalMs : SnapshotView.RENEW_MS;
      if (elapsedMs < intervalMs) renewLater(elapsedMs, idleIntervalMs);
      else if (view.renew()) renewLater(0, idleInterval());
    }, TICK_MS * Time.MS);
  }

  @Override
  public void onEntry() {
    idleTicks.lazySet(0);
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
