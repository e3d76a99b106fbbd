package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.ClusterView;
import io.github.norikv.v1.NodeRole;
import io.github.norikv.v1.ResultFrame;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.StoreView;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** The mapping from keys to shards, and routing to leaders. */
@ExtendWith(ScriptedNodes.class)
final class RoutingTest {
  /** Keys in the shards 0 and 1 of 3. */
  private static final String KEY_0 = "user:42";
  private static final String KEY_1 = "a";

  @Test
  void keysMapAsInTheProtocolsVectors() throws IOException {
    String json = Files.readString(Path.of("../../packages/norikv-protocol/vectors.json")).replaceAll("[\"\\s]", "");
    var vectors = Pattern.compile("key:(\\w*),hash:(\\d+),shards:\\{3:(\\d+),16:(\\d+),1024:(\\d+)").matcher(json)
        .results().toList();
    check(vectors.size() > 200, "the vectors are read");
    for (var vector : vectors) {
      long hash = KeyHash.of(ByteString.copyFrom(HexFormat.of().parseHex(vector.group(1))));
      check(hash == Long.parseUnsignedLong(vector.group(2)), vector.group());
      int group = 3;
      for (int count : List.of(3, 16, 1024)) {
        check(KeyHash.shard(hash, count) == Integer.parseInt(vector.group(group++)), vector.group());
      }
    }
  }

  /** A view in which the node leads one of three shards. */
  private static ClusterView.Builder leading(ScriptedNode node, int shard, long term) {
    var view = node.view().setKeyHash("xxh64-jump-v1").setShardCount(3)
        .addStores(StoreView.newBuilder().setAddress(node.address));
    for (int i = 0; i < 3; i++) view.addShardLeaders(i == shard ? 1 : 0).addShardTerms(term);
    return view;
  }

  /** Gets then return the address of the node. */
  private static NoriClient connect(ScriptedNode one, ScriptedNode two) {
    one.onRow = two.onRow = row -> {
      if (row.isGet()) row.found(row.node().address);
      else row.succeed();
    };
    NoriClient db = builder(one, two).connect();
    one.publish(leading(one, 0, 1));
    two.publish(leading(two, 1, 1));
    awaitRoute(db, KEY_0, one);
    awaitRoute(db, KEY_1, two);
    return db;
  }

  /** Waits until a series of gets is served by exactly these nodes. */
  private static void awaitRoute(NoriClient db, String key, ScriptedNode... nodes) {
    var expected = Stream.of(nodes).map(node -> node.address).sorted().toList();
    HealthClock.runUntil(db, key + " goes to " + expected,
        () -> Stream.generate(() -> db.get(key).orElseThrow().value()).limit(20).distinct().sorted().toList()
            .equals(expected));
  }

  @Test
  void operationsFollowUsableViews(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(one, two)) {
      for (UnaryOperator<ClusterView.Builder> spoil : List.<UnaryOperator<ClusterView.Builder>>of(
          view -> view.setKeyHash("other"), view -> view.setClusterId(ByteString.copyFrom(new byte[16])),
          view -> view.clearShardTerms(), view -> view.setShardLeaders(2, 9))) {
        two.publish(leading(two, 0, 2));
        awaitRoute(db, KEY_0, two);
        two.publish(spoil.apply(leading(two, 0, 2)));
        awaitRoute(db, KEY_0, one);
      }
      one.endWatch();
      awaitRoute(db, KEY_0, one, two);
      check(one.streams.size() == 1, "the connection outlives its watch");
    }
  }

  /** Sends a notice ahead of the result for a key that the node leads. */
  private static void announce(NoriClient db, ScriptedNode node, String key, NodeRole role) {
    node.onRow = row -> {
      row.stream().onNext(ResultFrame.newBuilder().setRole(role).build());
      row.found("");
    };
    db.get(key);
  }

  /** How many of some concurrent gets the follower serves. */
  private static long followerShare(NoriClient db, ScriptedNode leader, ScriptedNode follower, int count) {
    leader.onRow = follower.onRow = leader.rows::add;
    var gets = Stream.generate(() -> db.getAsync(KEY_0)).limit(count).toList();
    var rows = Stream.generate(leader::next).limit(count).toList();
    rows.forEach(row -> row.found(""));
    gets.forEach(CompletableFuture::join);
    return rows.stream().filter(row -> row.node() == follower).count();
  }

  @Test
  void staleGetsAreSpreadOverCurrentReplicasUnderLoad(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(one, two)) {
      NoriClient stale = db.withConsistency(Consistency.STALE);
      announce(db, two, KEY_1, NodeRole.NODE_ROLE_FOLLOWER);
      eventually("no node leads every group", () -> followerShare(stale, one, two, 192) == 96);
      announce(db, one, KEY_0, NodeRole.NODE_ROLE_LEADER);
      check(followerShare(stale, one, two, 192) == 96, "a heavy caller");
      check(followerShare(stale, one, two, 64) == 0, "a light caller");
      check(followerShare(db, one, two, 192) == 0, "lease reads");
      for (int boundMs : List.of(999, 1000)) {
        NoriClient bounded = db.withConsistency(Consistency.staleBy(Duration.ofMillis(boundMs)));
        check(followerShare(bounded, one, two, 192) == (boundMs < 1000 ? 0 : 96), "a bound of " + boundMs);
      }
      announce(db, two, KEY_1, NodeRole.NODE_ROLE_UNSPECIFIED);
      check(followerShare(stale, one, two, 192) == 0, "a lagging replica");
    }
  }

  /** Waits until a series of requests arrives at exactly these nodes, which add themselves to {@code seen}. */
  private static void awaitReceivers(NoriClient db, Set<ScriptedNode> seen, Runnable request, ScriptedNode... nodes) {
    HealthClock.runUntil(db, "the requests go to the expected nodes", () -> {
      seen.clear();
      for (int i = 0; i < 20; i++) request.run();
      return seen.equals(Set.of(nodes));
    });
  }

  @Test
  void scansAndTransactionsGoToTheNodeThatLeadsThem(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(one, two)) {
      Set<ScriptedNode> seen = ConcurrentHashMap.newKeySet();
      one.onRow = two.onRow = row -> {
        seen.add(row.node());
        if (row.key().isEmpty()) row.found("");
        else row.commit(0);
      };
      awaitReceivers(db, seen, () -> db.txn(Txn.create().check(Check.absent(KEY_0)).write(Delete.of(KEY_1))), two);
      awaitReceivers(db, seen, () -> db.scan().count(), one, two);
      two.publish(leading(two, 1, 1).setShardLeaders(2, 1));
      awaitReceivers(db, seen, () -> db.scan().count(), two);
      awaitReceivers(db, seen, () -> db.scan().prefix("{" + KEY_0 + "}").count(), one);
      awaitReceivers(db, seen, () -> db.withConsistency(Consistency.STALE).scan().count(), one, two);
    }
  }

  @Test
  void whatALeaderHadNoRoomForReturnsToIt(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(one, two)) {
      one.onRow = two.onRow = one.rows::add;
      db.putAsync(KEY_0, "value");
      for (int i = 0; i < 4; i++) {
        var row = one.next();
        check(row.node() == one, "no follower has to forward the retry");
        row.refuse(Code.RESOURCE_EXHAUSTED, 1);
      }
    }
  }

  @Test
  void boundsInAViewSelectAShard() {
    for (String bounds : List.of("a a", "x{a}1 x{a}9", "{a}1 {b}", "a ab", "{}1 {}2")) {
      var scan = ScanRequest.newBuilder().setStart(ByteString.copyFromUtf8(bounds.split(" ")[0]))
          .setEnd(ByteString.copyFromUtf8(bounds.split(" ")[1]));
      check(Request.routingKeyOf(scan.build()) == null, bounds);
      boolean isRouted = Request.routingKeyOf(scan.setView(ByteString.copyFromUtf8("view")).build()) != null;
      check(isRouted == (bounds.equals("a a") || bounds.startsWith("x")), bounds);
    }
  }

  @Test
  void aFullLeaderBlocksNoOtherAndIsLeftWhenUnhealthy(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(one, two)) {
      one.onRow = one.rows::add;
      var puts = IntStream.range(0, 2_100).mapToObj(i -> db.putAsync("{" + KEY_0 + "}" + i, "value")).toList();
      eventually("the leader's stream fills", () -> one.rows.size() == 2_048);
      db.put(KEY_1, "value");
      check(puts.stream().noneMatch(CompletableFuture::isDone), "a put overtakes the queue of a full leader");
      one.isReady = false;
      one.next().refuse(Code.UNAVAILABLE);
      // The last one was waiting for room.
      puts.get(puts.size() - 1).join();
      check(one.rows.size() == 2_047, "an avoided leader gets nothing more");
      one.onRow = row -> row.found(one.address);
      one.rows.forEach(ScriptedNode.Row::succeed);
      puts.forEach(CompletableFuture::join);
      awaitRoute(db, KEY_0, two);
      one.isReady = true;
      awaitRoute(db, KEY_0, one);
    }
  }
}
