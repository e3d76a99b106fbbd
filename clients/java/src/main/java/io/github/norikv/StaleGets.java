package io.github.norikv;

import io.github.norikv.v1.NodeRole;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Keeps stale gets near the client, and spreads a heavy load of them. The README of norikv-protocol has the rule, under
 * "Stale gets". Event loop only.
 */
final class StaleGets {
  /** With at most this many pending, a near leader gets all, because it has the freshest data. */
  private static final int LIGHT_GETS = 64;
  /** A replica is near if it can respond within this time of the nearest one. */
  private static final long NEAR = 5 * Time.MS;
  /** A connection's load is counted in steps of this many operations, so that consecutive gets share a frame. */
  private static final int LOAD_STEP = 32;
  /** How far a node with the role of a follower may be behind. */
  private static final int FOLLOWER_STALENESS_MS = 1000;

  private final LeaderQueues queues;
  /** The result of {@link #findCurrent}, which is reused for each get. */
  private final List<Connection> current = new ArrayList<>();
  private int pending;

  StaleGets(LeaderQueues queues) {
    this.queues = queues;
  }

  /** Whether a current follower can serve the request. */
  static boolean suitsFollower(Request<?> request) {
    if (request.key() == null || request.consistency().message != Consistency.STALE.message) return false;
    int boundMs = request.consistency().maxStalenessMs;
    return boundMs == 0 || boundMs >= FOLLOWER_STALENESS_MS;
  }

  void begin(Operation<?> operation) {
    if (operation.suitsFollower) pending++;
  }

  void end(Operation<?> operation) {
    if (operation.suitsFollower) pending--;
  }

  /**
   * The connection for a first attempt, or null if any will do. For a stale get, that is the leader if it is near and
   * the load is light, and otherwise the least loaded of the near replicas.
   *
   * @param leader null unless it is healthy
   */
  @Nullable Connection choose(Operation<?> operation, @Nullable Connection leader, List<Connection> connections) {
    if (!operation.suitsFollower || connections.size() < 2) return leader;
    findCurrent(operation.request, leader, connections);
    long limit = Long.MAX_VALUE;
    boolean isHeavy = pending > LIGHT_GETS;
    // Under load, the times of equally near replicas differ by as much as the times themselves.
    for (Connection each : current) limit = Math.min(limit, (isHeavy ? 2 : 1) * each.distance.median + NEAR);
    Connection best = leader != null && leader.distance.fastest <= limit ? leader : null;
    if (best != null && !isHeavy) return best;
    for (Connection other : current) {
      if (other.distance.fastest > limit) continue;
      int order = best == null ? -1 : loadOf(other) - loadOf(best);
      if (order < 0 || order == 0 && best != leader && other.distance.median < best.distance.median) best = other;
    }
    if (best != null && isHeavy) best.distance.isLoaded = true;
    return best;
  }

  /** Finds the healthy connections with a current replica and a known distance, and keeps the distances up to date. */
  private void findCurrent(Request<?> request, @Nullable Connection leader, List<Connection> connections) {
    current.clear();
    long now = connections.get(0).health.now();
    int shard = -1;
    for (Connection each : connections) {
      if (!each.isHealthy()) continue;
      if (each != leader && each.role == NodeRole.NODE_ROLE_PARTIAL_FOLLOWER) {
        if (each.claims.shardCount() == 0) continue;
        if (shard < 0) shard = request.shard(each.claims.shardCount());
        if (!each.claims.hasReplica(shard)) continue;
      }
      each.distance.refresh(now);
      boolean hasRole = each.role != NodeRole.NODE_ROLE_UNSPECIFIED && each.role != NodeRole.UNRECOGNIZED;
      if (each.distance.isKnown() && (each == leader || hasRole)) current.add(each);
    }
  }

  private int loadOf(Connection connection) {
    return (connection.pipeline.unansweredRows() + queues.sizeOf(connection)) / LOAD_STEP;
  }
}
