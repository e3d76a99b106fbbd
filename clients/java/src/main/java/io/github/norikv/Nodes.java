package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.ScanRequest;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The nodes of a client: keeps them connected and in one cluster, and chooses among them. Event loop only. */
final class Nodes {
  /** An error that waiting cannot cure, for the calls that began before {@code since}. Later calls try again. */
  record Refusal(NoriException error, long since) {}

  private static final long TOKEN_INTERVAL = 1_000 * Time.MS;
  /** A handshake that takes longer does not delay an error of the other nodes. */
  private static final long SLOW_HANDSHAKE = 2_000 * Time.MS;

  /** All that are not closed. */
  final List<Connection> connections = new ArrayList<>();
  private final Dispatcher dispatcher;
  private final Security security;
  private final List<Endpoint> endpoints = new ArrayList<>();
  private @Nullable ClusterId clusterId;
  private int turn;
  private int watchTurn;
  private int scanTurn;
  private long tokenCheckAt;

  Nodes(Dispatcher dispatcher, List<String> names, Security security, @Nullable ClusterId clusterId) {
    this.dispatcher = dispatcher;
    this.security = security;
    this.clusterId = clusterId;
    for (String name : names) {
      endpoints.add(new Endpoint(name, dispatcher.loop, address -> new Node(dispatcher, security, name, address)));
    }
  }

  private Stream<Node> all() {
    return endpoints.stream().flatMap(endpoint -> endpoint.nodes.stream());
  }

  List<String> names() {
    return endpoints.stream().map(endpoint -> endpoint.name).toList();
  }

  @Nullable ClusterId clusterId() {
    return clusterId;
  }

  /** Whether an endpoint belongs to another cluster, and none responds as the client's own. */
  boolean isClusterGone() {
    return !isConnected() && isRefusedWith(Code.CLUSTER_MISMATCH);
  }

  boolean isConnected() {
    return readyEndpoints().findAny().isPresent();
  }

  /** Whether an endpoint is neither frozen, unready nor stalled. */
  boolean hasServing() {
    return readyEndpoints().anyMatch(each -> each.health.isUsable() && !each.health.isSuspect());
  }

  private Stream<Connection> readyEndpoints() {
    return connections.stream().filter(each -> each.isReady() && !each.node.isWorker);
  }

  /** @param wasPaused whether the client itself has not run for a while, so that silence is not the nodes' fault */
  void tick(long now, boolean wasPaused) {
    boolean isSearching =
        dispatcher.watches.needsHealthChecks() || connections.stream().anyMatch(Connection::holdsWorkWhileUnready);
    for (Connection connection : List.copyOf(connections)) {
      if (wasPaused) connection.health.excuse();
      connection.tick(isSearching);
      if (connection.health.state() == Health.State.FROZEN) dispatcher.watches.leaveFrozen(connection.node);
    }
    boolean isUrgent = !isConnected();
    for (Endpoint endpoint : endpoints) endpoint.maintain(now, isUrgent);
    if (security.token != null && !isUrgent && now >= tokenCheckAt) checkToken();
  }

  /** A stream keeps the token with which it was opened, so a new token needs new connections. */
  private void checkToken() {
    tokenCheckAt = Long.MAX_VALUE;
    List<Connection> open = List.copyOf(connections);
    Callbacks.executeUrgently(() -> {
      try {
        String token = security.currentToken();
        dispatcher.loop.execute(() -> open.stream().filter(each -> !token.equals(each.token))
            .forEach(Connection::retire));
      } catch (NoriException e) {
        // The open streams still work. The next connection reports the failure.
      } finally {
        dispatcher.loop.execute(() -> tokenCheckAt = Time.now() + TOKEN_INTERVAL);
      }
    });
  }

  void open(Connection connection) {
    connections.add(connection);
    if (dispatcher.isClosed()) closeAll(NoriException.closed());
    else if (connection.node.isDropped) connection.drop();
    else connection.start();
  }

  /** Stops using a worker. Its operations in flight still get their results. */
  void drop(Node worker) {
    worker.isDropped = true;
    for (Connection connection : List.copyOf(connections)) {
      if (connection.node == worker) connection.drop();
    }
  }

  void closeAll(NoriException reason) {
    for (Connection connection : List.copyOf(connections)) connection.close(reason);
  }

  /** Checks the cluster ID of a new connection, and closes the connection if the node is foreign. */
  boolean accept(Connection connection, ClusterId id) {
    if (clusterId == null) clusterId = id;
    if (id.succeeds(clusterId) && !connection.node.isWorker) {
      var replaced = new NoriException(Code.UNAVAILABLE,
          "Cluster " + clusterId.hex() + " was replaced by its successor " + id.hex(), null);
      clusterId = id;
      for (Connection other : List.copyOf(connections)) {
        if (other != connection) other.close(replaced);
      }
      dispatcher.clusterReplaced(replaced);
    }
    if (id.equals(clusterId)) return true;
    String problem = "The node belongs to cluster " + id.hex() + ", not to " + clusterId.hex()
        + ", so nothing was sent to it. Check the endpoints, clusterId() and the node's --join";
    if (!id.equals(connection.node.foreignId)) Session.warn("Skipping " + connection.node + ". " + problem);
    connection.node.foreignId = id;
    connection.close(new NoriException(Code.CLUSTER_MISMATCH, problem, null));
    return false;
  }

  /** Moves on to the next endpoint, for the next frame. */
  void rotate() {
    for (int i = 0; i < connections.size(); i++) {
      turn = (turn + 1) % connections.size();
      if (!connections.get(turn).node.isWorker) return;
    }
  }

  /** The connection that claims the operation's shard in the highest term. Null if there is none or it is unhealthy. */
  @Nullable Connection healthyLeader(Operation<?> operation) {
    ScanRequest scan = operation.request.scan();
    if (connections.size() < 2 || scan != null && scan.getConsistency() == Consistency.STALE.message) return null;
    if (scan != null && Request.routingKeyOf(scan) == null) return leadingNode();
    if (operation.isTxn && operation.request.txn().isKeyless()) return leadingNode();
    int shardCount = 0;
    for (Connection connection : connections) shardCount = Math.max(shardCount, connection.claims.shardCount());
    if (shardCount == 0) return null;
    int shard = operation.request.shard(shardCount);
    Connection leader = null;
    long highest = Claims.UNCLAIMED;
    for (Connection connection : connections) {
      long term = connection.isReady() ? connection.claims.termOf(shard) : Claims.UNCLAIMED;
      if (term <= highest) continue;
      highest = term;
      leader = connection;
    }
    return leader != null && leader.isHealthy() ? leader : null;
  }

  /** The node that leads most shards, or its workers in turn. Null if there is none or it is unhealthy. */
  private @Nullable Connection leadingNode() {
    var leading = connections.stream().filter(each -> each.claims.leadsMost && each.isHealthy()).toList();
    return leading.isEmpty() ? null : leading.get(Math.floorMod(scanTurn++, leading.size()));
  }

  /** The healthiest connection for an operation. Null if it must wait: a worse node is not used for lack of room. */
  @Nullable Connection choose(Operation<?> operation) {
    Connection best = null;
    for (int i = 0; i < connections.size(); i++) {
      Connection next = connections.get((turn + i) % connections.size());
      if (!next.isReady() || lacksQuorum(next, operation) || operation.isInFlightOn(next)) continue;
      int order = best == null ? -1 : next.rank() - best.rank();
      if (order < 0 || order == 0 && !best.pipeline.hasRoom()) best = next;
    }
    if (best == null || !best.pipeline.hasRoom()) return null;
    // One unanswered attempt on a frozen node is enough.
    return best.health.state() == Health.State.FROZEN && !operation.unanswered.isEmpty() ? null : best;
  }

  /** The healthiest endpoint, in turn. The node of the watch's previous call is used only if no other is usable. */
  @Nullable Connection chooseForWatch(@Nullable Node previous) {
    var ready = new ArrayList<>(readyEndpoints().toList());
    Collections.rotate(ready, watchTurn++);
    return ready.stream().min(Comparator.comparing((Connection each) -> !each.health.isUsable())
        .thenComparing(each -> each.node == previous).thenComparing(each -> each.health.state())).orElse(null);
  }

  /** Whether a node is frozen, unready or disconnected while another is usable. */
  boolean shouldLeave(Node node) {
    boolean hasOther = false;
    for (Connection connection : connections) {
      if (!connection.isReady() || connection.node.isWorker || !connection.health.isUsable()) continue;
      if (connection.node == node) return false;
      hasOther = true;
    }
    return hasOther;
  }

  /**
   * Once a node has reported {@code QUORUM_UNAVAILABLE}, an unready one would take seconds to report the same. Each
   * endpoint responds for the workers of its node.
   */
  private static boolean lacksQuorum(Connection connection, Operation<?> operation) {
    return operation.withoutQuorum.contains(connection.node)
        || !operation.withoutQuorum.isEmpty()
            && (connection.node.isWorker || connection.health.state() == Health.State.UNREADY);
  }

  /** Whether a node that may have a quorum is reachable, or is about to be. */
  boolean hasUnasked(Operation<?> operation, long now) {
    return connections.stream().anyMatch(each -> each.isReady() && each.health.state() != Health.State.FROZEN
            && !lacksQuorum(each, operation))
        || all().anyMatch(node -> !operation.withoutQuorum.contains(node) && node.connectingFor(now) >= 0
            && node.connectingFor(now) < SLOW_HANDSHAKE && node.failedDialAt < operation.startedAt);
  }

  /** Whether every node has connected or failed at least once. */
  boolean haveAllResponded() {
    return endpoints.stream().allMatch(Endpoint::isResolved)
        && all().allMatch(node -> node.failure != null
            || connections.stream().anyMatch(each -> each.node == node && each.isReady()));
  }

  /** Whether a node has reported a cluster that is neither the client's nor one that it has replaced. */
  boolean hasForeign() {
    return all().anyMatch(node -> node.foreignId != null && !clusterId.succeeds(node.foreignId));
  }

  /** Non-null if no node is connected, and either one rejects the token or every endpoint is refused. */
  @Nullable Refusal refusal(long now) {
    if (isConnected()) return null;
    boolean areAllRefused = endpoints.stream().allMatch(each -> each.nodes.stream().anyMatch(node -> node.isRefused));
    if (!areAllRefused && !isRefusedWith(Code.UNAUTHENTICATED)) return null;
    long since = all().filter(node -> node.isRefused || node.connectingFor(now) < SLOW_HANDSHAKE)
        .mapToLong(node -> node.failedDialAt).min().orElse(0);
    return since == 0 ? null : new Refusal(describe("No node can be used"), since);
  }

  private boolean isRefusedWith(Code code) {
    return all().anyMatch(node -> node.isRefused && node.failure.code() == code);
  }

  /** An error that names each unusable node with its last error. */
  NoriException describe(String summary) {
    var reasons = new ArrayList<String>();
    Throwable cause = null;
    for (Endpoint endpoint : endpoints) {
      if (endpoint.nodes.isEmpty()) {
        reasons.add(endpoint.name + (endpoint.isResolved() ? ": unknown host" : ": no response from DNS"));
      }
      for (Node node : endpoint.nodes) {
        if (node.failure != null) reasons.add(node + ": " + node.failure.getMessage());
        else if (node.connectingFor(Time.now()) >= 0) reasons.add(node + ": " + Connection.NO_RESPONSE);
        if (node.failure != null && (cause == null || node.isRefused)) cause = node.failure.getCause();
      }
    }
    Code code = Stream.of(Code.UNAUTHENTICATED, Code.CLUSTER_MISMATCH).filter(this::isRefusedWith).findFirst()
        .orElse(Code.UNAVAILABLE);
    return new NoriException(code, summary + " (" + String.join("; ", reasons) + ")", cause);
  }
}
