package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.TxnResponse;
import io.github.norikv.v1.ViewKind;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** Opens, renews and closes one snapshot. A cancelled opening continues, so that its snapshot can be closed. */
final class SnapshotView {
  static final long RENEW_MS = 15_000;
  /** A snapshot that cannot be closed ends by itself, so nobody waits long for that. */
  private static final long CLOSE_TIMEOUT_MS = 1_000;

  private final Session session;
  private final ByteString view;
  private final @Nullable String traceparent;
  private final AtomicBoolean isClosed = new AtomicBoolean();
  private final CompletableFuture<Void> closed = new CompletableFuture<>();

  private SnapshotView(Session session, ByteString view, @Nullable String traceparent) {
    this.session = session;
    this.view = view;
    this.traceparent = traceparent;
    session.snapshots.add(this);
  }

  /** @param isImplicit whether it serves one scan, so that a node may end it to make room for another */
  static Request<SnapshotView> opening(Session session, boolean isImplicit, @Nullable String traceparent) {
    return TxnCodec.raw(TxnRequest.newBuilder().setOpenView(ViewKind.VIEW_KIND_SNAPSHOT).setImplicit(isImplicit))
        .map(response -> new SnapshotView(session, ViewRequests.opened(response), traceparent));
  }

  static SnapshotView open(Session session, long timeoutMs, boolean isImplicit, @Nullable String traceparent) {
    var operation = session.start(opening(session, isImplicit, traceparent), Time.after(timeoutMs), traceparent);
    if (operation.awaitDone()) return operation.await();
    CompletableFuture.supplyAsync(operation::await, Callbacks::execute).thenAccept(SnapshotView::close);
    throw NoriException.interrupted();
  }

  /** Throws if the snapshot or its client is closed. */
  ByteString bytes() {
    session.checkOpen();
    if (isClosed.get()) throw NoriException.invalid("The snapshot is closed. Finish its reads before you close it");
    return view;
  }

  /** Returns false if it is closed. The next read reports a lost snapshot. */
  boolean renew() {
    if (isClosed.get()) return false;
    send(TxnRequest.newBuilder(), RENEW_MS);
    return true;
  }

  /** The future never fails. */
  CompletableFuture<Void> close() {
    if (isClosed.getAndSet(true)) return closed;
    send(TxnRequest.newBuilder().setCloseView(true), CLOSE_TIMEOUT_MS).whenComplete((response, failure) -> {
      session.snapshots.remove(this);
      closed.complete(null);
    });
    return closed;
  }

  private CompletableFuture<TxnResponse> send(TxnRequest.Builder request, long timeoutMs) {
    return session.startUrgent(TxnCodec.raw(request.setView(view)), Time.after(timeoutMs), traceparent);
  }
}
