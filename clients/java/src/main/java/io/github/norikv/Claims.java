package io.github.norikv;

import io.github.norikv.v1.ClusterView;
import java.util.BitSet;
import java.util.List;

/** The shards that a node leads or stores according to its own view. They are only hints: any node forwards. */
final class Claims {
  static final long UNCLAIMED = -1;
  static final Claims NONE = new Claims(new long[0], new BitSet(), false);

  /** By shard. */
  private final long[] terms;
  private final BitSet replicas;
  /** Whether the node leads more than half of the shards, counting all its workers. */
  final boolean leadsMost;

  private Claims(long[] terms, BitSet replicas, boolean leadsMost) {
    this.replicas = replicas;
    this.leadsMost = leadsMost;
    this.terms = terms;
  }

  /** A view with an unknown mapping or inconsistent columns gives no claims. */
  static Claims of(ClusterView view, Node sender) {
    int count = view.getShardCount();
    if (!view.getKeyHash().equals(KeyHash.NAME) || view.getShardLeadersCount() != count
        || view.getShardTermsCount() != count) {
      return NONE;
    }
    List<Boolean> isSender = view.getStoresList().stream().map(store -> sender.isAt(store.getAddress())).toList();
    long[] terms = new long[count];
    for (int shard = 0; shard < count; shard++) {
      int leader = view.getShardLeaders(shard);
      if (leader < 0 || leader > isSender.size()) return NONE;
      terms[shard] = leader > 0 && isSender.get(leader - 1) ? view.getShardTerms(shard) : UNCLAIMED;
    }
    List<String> nodes = view.getStoresList().stream().map(store -> store.getNodeId().split("~", 2)[0]).toList();
    int own = isSender.indexOf(true);
    long led = view.getShardLeadersList().stream()
        .filter(leader -> own >= 0 && leader > 0 && nodes.get(leader - 1).equals(nodes.get(own))).count();
    return new Claims(terms, own < 0 ? new BitSet() : replicasOf(view, own + 1), 2 * led > count);
  }

  /** @param store a position in the view's stores, from 1 */
  private static BitSet replicasOf(ClusterView view, int store) {
    var shards = new BitSet();
    int at = 0;
    for (int shard = 0; shard < view.getShardReplicaCountsCount(); shard++) {
      for (int left = view.getShardReplicaCounts(shard); left > 0 && at < view.getShardReplicasCount(); left--) {
        if (view.getShardReplicas(at++) == store) shards.set(shard);
      }
    }
    return shards;
  }

  boolean hasReplica(int shard) {
    return replicas.get(shard);
  }

  /** Zero without a usable view. */
  int shardCount() {
    return terms.length;
  }

  /** The Raft term in which the node leads a shard, or {@link #UNCLAIMED}. */
  long termOf(int shard) {
    return shard < terms.length ? terms[shard] : UNCLAIMED;
  }
}
