package io.github.norikv;

import io.github.norikv.v1.NodeRole;
import java.util.List;

/**
 * Spreads stale gets over the replicas. A node that leads every group would limit the reads of the whole cluster to one
 * event loop. But it has the freshest data, so its followers get a share only while many gets are pending. Event loop
 * only.
 */
final class StaleGets {
  private static final int LIGHT_GETS = 64;
  /** A connection's load is counted in steps of this many operations, so that consecutive gets share a frame. */
  private static final int LOAD_STEP = 32;
  /** How far a node with the role of a follower may be behind. */
  private static final int FOLLOWER_STALENESS_MS = 1000;

  private final LeaderQueues queues;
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

  /** The connection for the first attempt of an operation whose leader is healthy. */
  Connection choose(Operation<?> operation, Connection leader, List<Connection> connections) {
    if (!operation.suitsFollower || pending <= LIGHT_GETS || leader.role != NodeRole.NODE_ROLE_LEADER) return leader;
    Connection best = leader;
    for (Connection other : connections) {
      boolean isCurrent = other.role == NodeRole.NODE_ROLE_FOLLOWER && other.isHealthy();
      if (isCurrent && loadOf(other) < loadOf(best)) best = other;
    }
    return best;
  }

  private int loadOf(Connection connection) {
    return (connection.pipeline.unansweredRows() + queues.sizeOf(connection)) / LOAD_STEP;
  }
}
