package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.TxnResponse;
import io.github.norikv.v1.ViewKind;
import java.util.List;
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
  /** Limits the reads, and routes renewals and the close. */
  private final ByteString prefix;
  private final @Nullable String traceparent;
  private final AtomicBoolean isClosed = new AtomicBoolean();
  private final CompletableFuture<Void> closed = new CompletableFuture<>();

  SnapshotView(Session session, ByteString view, ByteString prefix, @Nullable String traceparent) {
    this.session = session;
    this.view = view;
    this.prefix = prefix;
    this.traceparent = traceparent;
    session.snapshots.add(this);
  }

  static Request<SnapshotView> opening(Session session, ByteString prefix, Consistency consistency,
      @Nullable String traceparent) {
    var request = TxnRequest.newBuilder().setOpenView(ViewKind.VIEW_KIND_SNAPSHOT);
    return TxnCodec.raw(request.setSnapshotPrefix(prefix)).at(consistency)
        .map(response -> new SnapshotView(session, ViewRequests.opened(response), prefix, traceparent));
  }

  static SnapshotView open(Session session, long timeoutMs, ByteString prefix, Consistency consistency,
      @Nullable String traceparent) {
    var request = opening(session, prefix, consistency, traceparent);
    var operation = session.start(request, Time.after(timeoutMs), traceparent);
    if (operation.awaitDone()) return operation.await();
    CompletableFuture.supplyAsync(operation::await, Callbacks::execute).thenAccept(SnapshotView::close);
    throw NoriException.interrupted();
  }

  /** Throws if the snapshot or its client is closed. */
  private ByteString bytes() {
    session.checkOpen();
    if (isClosed.get()) throw NoriException.invalid("The snapshot is closed. Finish its reads before you close it");
    return view;
  }

  /** Throws also if a key is outside the prefix. */
  ByteString bytesFor(List<ByteString> keys) {
    if (keys.stream().allMatch(key -> key.startsWith(prefix))) return bytes();
    throw NoriException.invalid(
        "A key is outside the snapshot's prefix. To read it, open a snapshot with a shorter prefix, or none");
  }

  /** Throws also unless the scan's prefix, or both its bounds, have the snapshot's prefix. */
  ByteString bytesFor(ScanRequest scan) {
    boolean isBounded = scan.getStart().startsWith(prefix) && scan.getEnd().startsWith(prefix);
    if (isBounded || scan.getPrefix().startsWith(prefix)) return bytes();
    throw NoriException.invalid("The range reaches outside the snapshot's prefix. Give the scan that prefix, or open a "
        + "snapshot with a shorter one");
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
    request.setView(view).setSnapshotPrefix(prefix);
    return session.startUrgent(TxnCodec.raw(request), Time.after(timeoutMs), traceparent);
  }
}
