package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.GetMany;
import io.github.norikv.v1.TxnRequest;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * All keys at one instant, from {@link NoriClient#snapshot}, or those with a prefix, from
 * {@link NoriClient#snapshotPrefix(String)}. It is thread-safe, and must be closed.
 *
 * <p>It ends after 60 seconds without a read or a running scan. Once it has ended or is lost, reads fail with
 * {@link NoriException.Code#COMPACTED}. Each request has the timeout of the client that opened it.
 */
public final class NoriSnapshot extends ReadView implements AutoCloseable {
  private final Session session;
  private final long timeoutMs;
  private final SnapshotView view;

  NoriSnapshot(Session session, long timeoutMs, SnapshotView view) {
    this.session = session;
    this.timeoutMs = timeoutMs;
    this.view = view;
  }

  static CompletableFuture<NoriSnapshot> openAsync(Session session, long timeoutMs, ByteString prefix,
      Consistency consistency) {
    var future = new OperationFuture<NoriSnapshot>(NoriException::cancelled);
    String traceparent = Tracing.traceparent();
    var opening = SnapshotView.opening(session, prefix, consistency, traceparent);
    session.startAsync(opening, Time.after(timeoutMs), traceparent).whenComplete((view, failure) -> {
      if (failure != null) future.settle(null, failure);
      else if (!future.settle(new NoriSnapshot(session, timeoutMs, view), null)) view.close();
    });
    return future;
  }

  @Override
  List<Optional<Entry>> read(List<ByteString> keys) {
    ByteString bytes = view.bytesFor(keys);
    return ViewRequests.readInParts(keys, GetMany.GET_MANY_KEEP,
        part -> session.start(TxnCodec.raw(part.setView(bytes)), Time.after(timeoutMs), Tracing.traceparent()).await());
  }

  @Override
  ScanSource newSource() {
    return new SnapshotPages(new ScanSource.Direct(session, timeoutMs), session.dispatcher.loop, view);
  }

  /**
   * Reads a key asynchronously.
   *
   * @param key the key
   * @return a future of the entry, which is empty if the key does not exist
   */
  public CompletableFuture<Optional<Entry>> getAsync(String key) {
    return readAsync(Bytes.of(key));
  }

  /**
   * Reads a binary key asynchronously.
   *
   * @param key the key
   * @return a future of the entry, which is empty if the key does not exist
   */
  public CompletableFuture<Optional<Entry>> getAsync(byte[] key) {
    return readAsync(Bytes.of(key));
  }

  private CompletableFuture<Optional<Entry>> readAsync(ByteString key) {
    try {
      var request = TxnRequest.newBuilder().setView(view.bytesFor(List.of(key))).addReads(key);
      var get = TxnCodec.raw(request).map(response -> TxnCodec.decode(request.build(), response).reads().getFirst());
      return session.startAsync(get, Time.after(timeoutMs), Tracing.traceparent());
    } catch (NoriException closed) {
      return CompletableFuture.failedFuture(closed);
    }
  }

  /**
   * Ends the snapshot without blocking.
   *
   * @return a future that completes within a second, and never fails
   */
  public CompletableFuture<Void> closeAsync() {
    return view.close().copy();
  }

  /** Ends the snapshot, also on an interrupted thread. It is idempotent, waits up to a second, and never throws. */
  @Override
  public void close() {
    view.close().join();
  }
}
