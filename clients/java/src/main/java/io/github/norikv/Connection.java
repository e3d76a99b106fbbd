package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.ClusterView;
import io.github.norikv.v1.KvGrpc;
import io.github.norikv.v1.MetaGrpc;
import io.github.norikv.v1.NodeRole;
import io.github.norikv.v1.OperationFrame;
import io.github.norikv.v1.ResultFrame;
import io.github.norikv.v1.WatchClusterRequest;
import io.github.norikv.v1.WatchClusterResponse;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ClientStreamTracer;
import io.grpc.ConnectivityState;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * One channel to one node or worker, with one stream of operations and one of cluster views. The first view identifies
 * the cluster, and each view replaces the {@link Claims} and the {@link Workers}. A lost connection is replaced, never
 * reused. Event loop only.
 *
 * <pre>
 * HANDSHAKE --cluster ID accepted, stream open--> READY --token changed, worker dropped, or views lost--> RETIRED
 * READY --a candidate of the {@link Replacer} has taken over--> REPLACED
 * any state --stream or connection lost--> CLOSED
 * </pre>
 */
final class Connection {
  private enum State { HANDSHAKE, READY, RETIRED, REPLACED, CLOSED }

  /** A node sends no view until it has joined a cluster. */
  static final String NO_RESPONSE = "no response, or the node has not joined a cluster yet";
  /** A node of an earlier protocol revision would ignore fields of this client's requests. */
  static final int REVISION = 5;
  private static final Metadata.Key<String> CLUSTER_ID =
      Metadata.Key.of("norikv-cluster-id", Metadata.ASCII_STRING_MARSHALLER);
  private static final Metadata.Key<String> QUORUM_NOTICES =
      Metadata.Key.of("norikv-quorum-notices", Metadata.ASCII_STRING_MARSHALLER);
  private static final Metadata.Key<String> ROLE_NOTICES =
      Metadata.Key.of("norikv-role-notices", Metadata.ASCII_STRING_MARSHALLER);
  private static final Metadata.Key<String> IS_READY =
      Metadata.Key.of("norikv-ready", Metadata.ASCII_STRING_MARSHALLER);
  static final long HANDSHAKE_TIMEOUT = 10_000 * Time.MS;

  final Node node;
  final @Nullable String token;
  final Health health;
  final Distance distance;
  final Pipeline pipeline;
  Claims claims = Claims.NONE;
  /** From the node's latest notice. */
  NodeRole role = NodeRole.NODE_ROLE_UNSPECIFIED;
  private final Dispatcher dispatcher;
  private final ManagedChannel channel;
  private final Workers workers;
  private final HedgedCall<WatchClusterRequest, WatchClusterResponse> watch;
  private final HedgedCall<OperationFrame, ResultFrame> stream;
  private final Carriers carriers;
  private final long createdAt;
  private long streamStartedAt;
  private State state = State.HANDSHAKE;
  private boolean isCandidate;
  // From the first view.
  private String clusterIdHex = "";
  /** The latest view of the client's own cluster. */
  private ClusterView view = ClusterView.getDefaultInstance();

  Connection(Dispatcher dispatcher, Node node, ManagedChannel channel, @Nullable String token) {
    this.dispatcher = dispatcher;
    this.node = node;
    this.channel = channel;
    this.token = token;
    health = new Health(channel, dispatcher.detection.clock());
    distance = new Distance(health);
    workers = new Workers(dispatcher, this, channel);
    createdAt = health.now();
    watch = new HedgedCall<>(() -> channel.newCall(MetaGrpc.getWatchClusterMethod(), CallOptions.DEFAULT));
    var withProgress = CallOptions.DEFAULT.withStreamTracerFactory(new Progress());
    stream = new HedgedCall<>(() -> channel.newCall(KvGrpc.getPipelineMethod(), withProgress));
    carriers = new Carriers(dispatcher, node, health, stream, new StreamListener());
    pipeline = new Pipeline(this, carriers, dispatcher.identities);
  }

  void start() {
    watch.start(new WatchListener(), Security.headers(token));
    watch.sendMessage(WatchClusterRequest.getDefaultInstance());
    watch.halfClose();
    watch.request(Integer.MAX_VALUE);
  }

  boolean isReady() {
    return state == State.READY;
  }

  boolean isReplaced() {
    return state == State.REPLACED;
  }

  boolean isCandidate() {
    return isCandidate;
  }

  /** The connection stays in its handshake until {@link #takeOverFrom}, and its failure is not that of its node. */
  void markCandidate() {
    isCandidate = true;
  }

  void takeOverFrom(Connection old) {
    old.state = State.REPLACED;
    old.workers.dropAll();
    old.carriers.abandonUpgrade();
    isCandidate = false;
    state = State.READY;
    workers.follow(view);
  }

  /** A stalled node may accept a new connection too, so its operations go to another node first if there is one. */
  void replaceIfLast() {
    if (health.isSuspect() && !dispatcher.nodes.hasServing()) node.replacer.dial(this);
  }

  /** Declares the connection stalled, and tries to replace it. */
  void stall() {
    health.stall();
    node.replacer.dial(this);
  }

  boolean isHealthy() {
    return isReady() && health.state() == Health.State.HEALTHY;
  }

  /** The headers of a {@code Kv} call to this node. */
  Metadata headers(@Nullable String callToken) {
    Metadata headers = Security.headers(callToken);
    headers.put(CLUSTER_ID, clusterIdHex);
    return headers;
  }

  boolean holdsWorkWhileUnready() {
    return health.state() == Health.State.UNREADY && !pipeline.isIdle();
  }

  /** @param isSearching whether watches, or operations on other nodes, need to know if this one is ready */
  void tick(boolean isSearching) {
    if (state == State.REPLACED && !pipeline.isAwaited()) {
      close(new NoriException(Code.UNAVAILABLE, "a new connection has replaced it", null));
    } else if (state != State.HANDSHAKE && state != State.CLOSED) {
      health.tick(isSearching || !pipeline.isIdle(), pipeline.unansweredBytes());
      boolean isDue = pipeline.hasDue(health.state() == Health.State.FROZEN);
      health.owe(isDue, pipeline.unansweredBytes());
      if (isDue && health.state() == Health.State.FROZEN) node.replacer.dial(this);
      else if (isDue) replaceIfLast();
      else if (health.isSuspect() && !pipeline.hasDue(true) && health.takeStall()) node.replacer.dial(this);
      workers.dialIfDue(Time.now());
    } else if (health.now() - Math.max(createdAt, health.excusedUntil()) >= HANDSHAKE_TIMEOUT) {
      close(new NoriException(Code.UNAVAILABLE, NO_RESPONSE, null));
    } else if (state == State.HANDSHAKE && channel.getState(false) == ConnectivityState.READY) {
      watch.tick(health.now());
      stream.tick(health.now());
    }
  }

  /** Takes no more work. The node ends the stream when it has answered the rest. */
  void retire() {
    if (state != State.READY) return;
    state = State.RETIRED;
    carriers.halfClose();
    node.retired();
    workers.dropAll();
  }

  /** Retires the connection, or ends its handshake. */
  void drop() {
    if (state == State.HANDSHAKE) close(NoriException.closed());
    else retire();
  }

  /** Orders connections for operations without a healthy leader. Lower is better. */
  int rank() {
    int order = health.state().ordinal();
    // A worker comes after every endpoint that responds and is ready. Otherwise an operation might wait for each worker
    // of a failed node in turn.
    return node.isWorker ? 2 * Math.max(order, Health.State.AVOIDED.ordinal()) + 1 : 2 * order;
  }

  void close(NoriException reason) {
    if (state == State.CLOSED) return;
    boolean isCurrent = state != State.RETIRED && state != State.REPLACED && !isCandidate;
    state = State.CLOSED;
    channel.shutdownNow();
    carriers.close();
    dispatcher.nodes.connections.remove(this);
    workers.dropAll();
    node.replacer.closed(this);
    if (isCurrent) node.failed(reason);
    var lost = reason.as(Code.UNAVAILABLE, "The connection to " + node + " was lost: " + reason.getMessage());
    for (Attempt attempt : pipeline.drain()) dispatcher.lost(attempt, lost);
    dispatcher.wake();
  }

  private void ended(Status status, Metadata trailers) {
    var failure = status.asException(trailers);
    close(NoriException.fromNode(failure).orElseGet(() -> NoriException.ofTransport(failure)));
  }

  /** Views do not affect {@link Health}: a node that sends them may still fail to serve operations. */
  private final class WatchListener extends ClientCall.Listener<WatchClusterResponse> {
    /** Null until the first view is accepted. */
    private @Nullable ByteString clusterId;

    @Override
    public void onMessage(WatchClusterResponse response) {
      if (state == State.CLOSED) return;
      if (clusterId == null) openStreamIfAccepted(response.getView());
      boolean isOwn = response.getView().getClusterId().equals(clusterId);
      view = isOwn ? response.getView() : ClusterView.getDefaultInstance();
      claims = isOwn ? Claims.of(view, node) : Claims.NONE;
      if (!isCandidate && (state == State.HANDSHAKE || state == State.READY)) workers.follow(view);
      else workers.dropAll();
      dispatcher.watches.onView();
    }

    private void openStreamIfAccepted(ClusterView first) {
      if (first.getProtocolRevision() < REVISION) {
        close(new NoriException(Code.CLUSTER_MISMATCH, "it has protocol revision " + first.getProtocolRevision()
            + ", and this client needs " + REVISION + ". Upgrade the nodes first", null));
        return;
      }
      var id = ClusterId.of(first.getClusterId());
      if (!dispatcher.nodes.accept(Connection.this, id)) return;
      clusterId = first.getClusterId();
      clusterIdHex = id.hex();
      Metadata headers = headers(token);
      headers.put(QUORUM_NOTICES, "1");
      headers.put(ROLE_NOTICES, "1");
      streamStartedAt = health.now();
      carriers.start(headers);
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      claims = Claims.NONE;
      view = ClusterView.getDefaultInstance();
      workers.dropAll();
      carriers.abandonUpgrade();
      if (clusterId == null) {
        ended(status, trailers);
      } else if (carriers.hasMoved()) {
        // The socket would outlive the gRPC connection, and the client would never learn of leaders and workers again.
        // Closing it would lose the results that a draining node still sends.
        retire();
        dispatcher.wake();
      }
    }
  }

  private final class StreamListener extends ClientCall.Listener<ResultFrame> {
    @Override
    public void onHeaders(Metadata headers) {
      if (state != State.HANDSHAKE) return;
      // gRPC reconnects by itself, so the stream may lead to another node than the views.
      var socket = Grpc.TRANSPORT_ATTR_LOCAL_ADDR;
      if (!Objects.equals(watch.getAttributes().get(socket), stream.getAttributes().get(socket))) {
        close(new NoriException(Code.UNAVAILABLE, "the connection was replaced during the handshake", null));
        return;
      }
      health.measured(health.now() - streamStartedAt);
      if (isCandidate) {
        node.replacer.offer(Connection.this, !"false".equals(headers.get(IS_READY)));
        return;
      }
      state = State.READY;
      node.connected();
      dispatcher.wake();
    }

    @Override
    public void onMessage(ResultFrame results) {
      if (state == State.CLOSED) return;
      health.receivedFrame();
      if (results.hasRole()) role = results.getRole();
      // Without a notice or an offer, an empty frame reports that a slow upload is making progress.
      if (results.hasNoQuorum()) health.noteQuorum(results.getNoQuorum());
      else if (results.getIdsCount() == 0 && !results.hasRole() && !results.hasUpgradeOffer()) health.transferred();
      pipeline.read(results, dispatcher::answered);
      dispatcher.wakeIfQueued();
    }

    @Override
    public void onReady() {
      dispatcher.wakeIfQueued();
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      ended(status, trailers);
    }
  }

  /** Reports the bytes of a result frame as they arrive, so that a slow download does not look like a frozen node. */
  private final class Progress extends ClientStreamTracer.Factory {
    @Override
    public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
      return new ClientStreamTracer() {
        @Override
        public void inboundWireSize(long bytes) {
          if (!carriers.hasMoved()) health.receivedBytes();
        }
      };
    }
  }
}
