package io.github.norikv;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;

/**
 * The operations that wait for their first attempt on their leader's connection. Each leader has its own queue, so a
 * full one delays no other, and a pass visits only the operations that it sends. Event loop only.
 */
final class LeaderQueues {
  private final Map<Connection, Set<Operation<?>>> queues = new HashMap<>();

  void add(Connection leader, Operation<?> operation) {
    queues.computeIfAbsent(leader, each -> new LinkedHashSet<>()).add(operation);
  }

  void remove(Operation<?> operation) {
    for (Set<Operation<?>> queue : queues.values()) queue.remove(operation);
  }

  int sizeOf(Connection connection) {
    return queues.getOrDefault(connection, Set.of()).size();
  }

  boolean isEmpty() {
    for (Set<Operation<?>> queue : queues.values()) {
      if (!queue.isEmpty()) return false;
    }
    return true;
  }

  /** Moves the operations of leaders that are no longer healthy to {@code others}. */
  void evictUnhealthy(Set<Operation<?>> others) {
    queues.entrySet().removeIf(entry -> {
      if (entry.getKey().isHealthy()) return false;
      others.addAll(entry.getValue());
      return true;
    });
  }

  /** Sends from each queue while its leader has room. */
  void send(long now) {
    queues.forEach((leader, queue) -> {
      while (!queue.isEmpty() && leader.pipeline.hasRoom()) {
        Operation<?> next = queue.iterator().next();
        // The next tick fails an expired operation.
        if (now >= next.deadline || leader.pipeline.add(next, now)) queue.remove(next);
      }
    });
  }
}
