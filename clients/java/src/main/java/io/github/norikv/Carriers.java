package io.github.norikv;

import io.github.norikv.v1.OperationFrame;
import io.github.norikv.v1.ResultFrame;
import io.grpc.ClientCall;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.Status;
import org.jspecify.annotations.Nullable;

/**
 * The carrier of one pipeline, which may change once. No call waits for the change, and its failure fails none. See
 * "Upgrading a pipeline" in the README of norikv-protocol. Event loop only.
 *
 * <pre>
 * GRPC --offer--> DIALING --first pong--> OPEN --a frame begins with nothing in flight--> MOVED
 * GRPC, DIALING or OPEN --socket ended, or upgrade abandoned--> STAYING
 * </pre>
 *
 * <p>The gRPC stream owes no result at the move. So only one connection ever counts, for results and for health.
 */
final class Carriers {
  private enum State { GRPC, DIALING, OPEN, MOVED, STAYING }

  private static final Metadata.Key<String> UPGRADE_NOTICES =
      Metadata.Key.of("norikv-upgrade-notices", Metadata.ASCII_STRING_MARSHALLER);

  /** To move with nothing in flight, the pipeline holds back operations for at most this long. */
  private static final long HOLD = 50 * Time.MS;

  private final Dispatcher dispatcher;
  private final Upgrades upgrades;
  private final Node node;
  private final Health health;
  private final ClientCall<OperationFrame, ResultFrame> stream;
  private final ClientCall.Listener<ResultFrame> listener;
  private final Metadata headers = new Metadata();
  /** The socket's notices before the move. Their copies on the gRPC stream may arrive too late. */
  private final ResultFrame.Builder notices = ResultFrame.newBuilder();
  private State state = State.GRPC;
  private @Nullable SocketCarrier socket;
  private long holdEnd = Time.now() - 1_000 * Time.MS;
  /** The pause doubles with each hold. */
  private long holdPause = 500 * Time.MS;
  private boolean isWakeDue;

  /** @param listener gets the events of the current carrier */
  Carriers(Dispatcher dispatcher, Node node, Health health, ClientCall<OperationFrame, ResultFrame> stream,
      ClientCall.Listener<ResultFrame> listener) {
    this.dispatcher = dispatcher;
    this.node = node;
    this.health = health;
    this.stream = stream;
    this.listener = listener;
    upgrades = dispatcher.upgrades;
  }

  void start(Metadata requestHeaders) {
    headers.merge(requestHeaders);
    if (upgrades.areWanted()) requestHeaders.put(UPGRADE_NOTICES, "1");
    else abandonUpgrade();
    stream.start(new GrpcListener(), requestHeaders);
    stream.request(Integer.MAX_VALUE);
  }

  boolean hasMoved() {
    return state == State.MOVED;
  }

  boolean isReady() {
    return hasMoved() ? socket.isReady() : stream.isReady();
  }

  void send(OperationFrame frame) {
    if (hasMoved()) socket.send(frame);
    else stream.sendMessage(frame);
  }

  /** Call while operations are in flight. If the next must wait for them, the listener is soon told to ask again. */
  boolean holdsForMove() {
    if (state != State.OPEN) return false;
    long now = Time.now();
    if (now - holdEnd >= holdPause) {
      holdEnd = now + HOLD;
      holdPause *= 2;
    }
    if (now - holdEnd >= 0) return false;
    if (!isWakeDue) {
      isWakeDue = true;
      dispatcher.loop.schedule(() -> {
        isWakeDue = false;
        listener.onReady();
      }, Time.MS);
    }
    return true;
  }

  /** Call before an operation is sent while nothing is in flight. */
  void moveIfOpen() {
    // A healthy connection has no health check in flight either.
    if (state != State.OPEN || !socket.isReady() || health.state() != Health.State.HEALTHY) return;
    state = State.MOVED;
    upgrades.suspect(node);
    health.checkWith(socket);
    stream.halfClose();
    if (notices.hasRole() || notices.hasNoQuorum()) listener.onMessage(notices.build());
  }

  /** Stays on gRPC, unless the pipeline has already moved. */
  void abandonUpgrade() {
    if (hasMoved()) return;
    // An upgrade that was cut short would count against its address.
    if (state == State.OPEN) socket.close();
    state = State.STAYING;
  }

  void halfClose() {
    abandonUpgrade();
    if (hasMoved()) socket.halfClose();
    else stream.halfClose();
  }

  /** The gRPC stream ends with its channel. */
  void close() {
    abandonUpgrade();
    if (socket != null) socket.close();
  }

  private void offered(int offer) {
    // If gRPC has connected elsewhere, something has put a proxy in its way.
    boolean isDirect = node.address.equals(stream.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR));
    if (state != State.GRPC || !isDirect || upgrades.isSuspect(node)) return;
    state = State.DIALING;
    upgrades.suspect(node);
    long keepaliveTimeoutMs = dispatcher.detection.keepaliveTimeoutMs();
    socket = new SocketCarrier(dispatcher.loop, keepaliveTimeoutMs, new SocketListener(), listener::onReady);
    upgrades.dial(node, offer, headers, socket);
  }

  private final class GrpcListener extends ClientCall.Listener<ResultFrame> {
    @Override
    public void onHeaders(Metadata responseHeaders) {
      listener.onHeaders(responseHeaders);
    }

    @Override
    public void onMessage(ResultFrame results) {
      if (hasMoved()) return;
      if (results.hasUpgradeOffer()) offered(results.getUpgradeOffer());
      listener.onMessage(results);
    }

    @Override
    public void onReady() {
      listener.onReady();
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      if (!hasMoved()) listener.onClose(status, trailers);
    }
  }

  private final class SocketListener implements SocketCarrier.Listener {
    private boolean hasDelivered;

    @Override
    public void onOpen() {
      if (state == State.DIALING) state = State.OPEN;
      else socket.close();
      // The move may never come, and a connection that replaces this one gets only one offer.
      upgrades.forgive(node);
    }

    @Override
    public void onBytes() {
      if (hasMoved()) health.receivedBytes();
    }

    @Override
    public void onMessageEnd() {
      if (hasMoved()) health.receivedFrame();
    }

    @Override
    public void onFrame(ResultFrame results) {
      if (!hasMoved()) {
        if (results.hasRole()) notices.setRole(results.getRole());
        if (results.hasNoQuorum()) notices.setNoQuorum(results.getNoQuorum());
        return;
      }
      listener.onMessage(results);
      if (hasDelivered || results.getIdsCount() == 0) return;
      hasDelivered = true;
      upgrades.forgive(node);
    }

    @Override
    public void onUnready() {
      if (hasMoved()) health.noteUnready();
    }

    @Override
    public void onEnd(Status status, Metadata trailers) {
      if (hasMoved()) {
        listener.onClose(status, trailers);
      } else {
        upgrades.suspect(node);
        abandonUpgrade();
      }
    }
  }
}
