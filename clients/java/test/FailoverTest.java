package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;
import static io.github.norikv.Checks.fails;

import io.github.norikv.NoriException.Code;
import io.github.norikv.ScriptedNode.Row;
import java.io.IOException;
import java.net.BindException;
import java.time.Duration;
import java.util.Collections;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Unhealthy, foreign and replaced nodes. */
@ExtendWith(ScriptedNodes.class)
final class FailoverTest {
  /** Returns once both nodes have served a get. Then both report their writes in the queue of the first. */
  private static NoriClient connect(NoriClient.Builder builder, ScriptedNode one, ScriptedNode two) {
    NoriClient db = builder.connect();
    awaitBothInUse(db, one, two);
    return db;
  }

  private static void awaitBothInUse(NoriClient db, ScriptedNode one, ScriptedNode two) {
    Set<ScriptedNode> used = ConcurrentHashMap.newKeySet();
    one.onRow = two.onRow = row -> {
      used.add(row.node());
      if (row.isGet()) row.succeed();
      else one.rows.add(row);
    };
    HealthClock.runUntil(db, "both nodes are used", () -> db.get("key").isEmpty() && used.size() == 2);
    // Otherwise the client would prefer one of them.
    HealthClock.runUntil(db, "both are healthy", () -> HealthClock.all(db, Health.State.HEALTHY));
  }

  private static Row awaitRetry(NoriClient db, ScriptedNode one) {
    HealthClock.runUntilRetry(db, true);
    return one.next();
  }

  @Test
  void nodesTakeTurnsHoweverOftenTheClientWakes(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(builder(one, two), one, two)) {
      ScriptedNode previous = null;
      for (int i = 0; i < 12; i++) {
        var put = db.putAsync("key", "value");
        Row row = one.next();
        check(row.node() != previous, "the nodes alternate");
        previous = row.node();
        row.succeed();
        put.join();
        for (int wakes = 0; wakes < i % 3; wakes++) HealthClock.pass(db, 0);
      }
    }
  }

  @Test
  void aFrozenNodeIsBypassedAndItsLateResultCounts(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(builder(one, two), one, two)) {
      var put = db.putAsync("key", "value");
      Row first = one.next();
      first.node().answersProbes = false;
      HealthClock.runUntilRetry(db, false);
      Row second = one.next();
      check(first.node() != second.node(), "the other node gets the retry");
      check(first.sequence() == second.sequence() && second.ageMs() > 0, "it is the same write");
      first.succeed();
      put.join();
    }
  }

  @Test
  void aSilentAttemptIsRetriedAndMayHaveBeenApplied(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(builder(one, two), one, two)) {
      var put = db.putAsync("key", "value");
      Row first = one.next();
      Row second = awaitRetry(db, one);
      check(first.node() != second.node(), "the other node gets the retry");
      second.refuse(Code.PERMISSION_DENIED);
      fails(Code.OUTCOME_UNKNOWN, put);
      awaitBothInUse(db, one, two);
    }
  }

  @Test
  void aRefusedCopyAtTheSameEndpointDoesNotMeanThatAWriteWasNotApplied(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var denied = db.putAsync("denied", "value");
      Row first = node.next();
      Row copy = awaitCopy(db, node);
      check(first.sequence() == copy.sequence() && copy.ageMs() > 0, "it is the same write");
      copy.refuse(Code.PERMISSION_DENIED);
      fails(Code.OUTCOME_UNKNOWN, denied);

      var put = db.putAsync("key", "value");
      first = node.next();
      awaitCopy(db, node).refuse(Code.QUORUM_UNAVAILABLE);
      HealthClock.pass(db, 0);
      first.succeed();
      put.join();
    }
  }

  private static Row awaitCopy(NoriClient db, ScriptedNode node) {
    eventually("a new connection takes over", () -> {
      HealthClock.pass(db, 200);
      return !node.rows.isEmpty();
    });
    return node.next();
  }

  @Test
  void aSlowAttemptOutlivesAnUnknownOutcomeOfItsRetry(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(builder(one, two), one, two)) {
      var put = db.putAsync("key", "value");
      Row first = one.next();
      Row second = awaitRetry(db, one);
      second.refuse(Code.OUTCOME_UNKNOWN);
      // Results on one stream are ordered, so a get from that node shows that the client has seen the error.
      second.node().onRow = row -> row.found("second");
      eventually("the retry's node serves a get", () -> db.get("key").isPresent());
      first.succeed();
      put.join();
    }
  }

  @Test
  void copiesOfOverdueOperationsAreBounded(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(builder(one, two), one, two)) {
      for (int i = 0; i < 1_100; i++) db.putAsync("key", "value");
      eventually("the puts arrive", () -> one.rows.size() == 1_100);
      // A new connection would take over all operations.
      one.clusterId = two.clusterId = ScriptedNode.FOREIGN;
      HealthClock.pass(db, 2_500);
      eventually("the copies arrive", () -> one.rows.size() >= 2_100);
      db.get("key");
      check(one.rows.size() == 2_100, "1,000 copies, not " + (one.rows.size() - 1_100));
    }
  }

  @Test
  void noQuorumIsFinalOnlyFromAllNodes(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(builder(one, two), one, two)) {
      var put = db.putAsync("key", "value");
      Row first = one.next();
      first.refuse(Code.QUORUM_UNAVAILABLE);
      Row second = one.next();
      check(first.node() != second.node(), "the other node is asked");
      second.succeed();
      put.join();
      one.onRow = two.onRow = row -> row.refuse(Code.QUORUM_UNAVAILABLE);
      fails(Code.QUORUM_UNAVAILABLE, db.putAsync("key", "value"));
      awaitBothInUse(db, one, two);
    }
  }

  @Test
  void aLostQuorumIsReportedWithoutAskingUnreadyNodes(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(builder(one, two), one, two)) {
      one.isReady = two.isReady = false;
      // A first put makes the client check both nodes. It may be retried before the client knows their state.
      var first = db.putAsync("first", "value");
      HealthClock.runUntil(db, "both nodes are unready", () -> HealthClock.all(db, Health.State.UNREADY));
      first.cancel(true);
      var put = db.putAsync("key", "value");
      Row held = one.next();
      while (held.key().equals("first")) held = one.next();
      HealthClock.pass(db, 2_500);
      held.refuse(Code.QUORUM_UNAVAILABLE);
      fails(Code.QUORUM_UNAVAILABLE, put);
      check(one.rows.stream().allMatch(row -> row.key().equals("first")), "the unready node gets no retry");
    }
  }

  @Test
  void anUploadThatMakesProgressIsNotOverdue(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(builder(one, two), one, two)) {
      var put = db.putAsync("key", "value");
      Row held = one.next();
      held.node().onRow = row -> row.found("held");
      for (int i = 0; i < 3; i++) {
        HealthClock.pass(db, 1_500);
        held.reportProgress();
        // Results on one stream are ordered, so the client has then seen the report.
        eventually("the node serves a get", () -> db.get("key").isPresent());
      }
      held.succeed();
      put.join();
      check(one.rows.isEmpty(), "the put is not retried");
    }
  }

  @Test
  void aTransactionThatWaitsForItsTurnIsNotOverdue(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = connect(builder(one, two), one, two)) {
      db.withTimeout(Duration.ofMinutes(1)).transactAsync(tx -> tx.get("key"));
      Row held = one.next();
      held.node().onRow = row -> row.found("held");
      for (int i = 0; i < 3; i++) {
        HealthClock.pass(db, 1_500);
        eventually("the node serves a get", () -> db.get("key").isPresent());
      }
      check(one.rows.isEmpty(), "the view is not opened elsewhere");
    }
  }

  @Test
  void anOutageNamesTheNodeAndAppliesNothing(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      node.stop();
      NoriClient hasty = db.withTimeout(Duration.ofMillis(100));
      eventually("the client notices the loss", () -> hasty.getAsync("key")
          .handle((entry, e) -> e.getMessage().contains("no node is reachable (" + node.address)).join());
      fails(Code.UNAVAILABLE, () -> hasty.put("key", "value"));
      var failures = fails(Code.UNAVAILABLE, () -> hasty.writeAll(Collections.nCopies(5_000, Delete.of("key"))));
      check(failures.failures().get(4_999).getMessage().startsWith("Not sent"), "a bulk call stops after a timeout");
    }
  }

  @Test
  void foreignNodesGetNothing(ScriptedNode own, ScriptedNode other) {
    String typed = " " + ScriptedNode.CLUSTER.toUpperCase(Locale.ROOT) + "\n";
    try (NoriClient db = connect(builder(own, other).clusterId(typed), own, other)) {
      check(ScriptedNode.header(own.streams.peek(), "norikv-cluster-id").equals(ScriptedNode.CLUSTER), "it is sent");
      other.clusterId = ScriptedNode.FOREIGN;
      own.onRow = Row::succeed;
      other.onRow = row -> {
        other.rows.add(row);
        row.endStream();
      };
      eventually("the stream ends", () -> db.get("key").isEmpty() && !other.rows.isEmpty());
      other.streams.clear();
      db.put("key", "value");
      own.stop();
      eventually("calls fail while only the foreign node is reachable",
          () -> db.withTimeout(Duration.ofMillis(200)).getAsync("key")
              .handle((entry, e) -> e instanceof NoriException known && known.code() == Code.CLUSTER_MISMATCH).join());
      fails(Code.CLUSTER_MISMATCH, () -> builder(other).clusterId(typed).connect());
      check(other.streams.isEmpty(), "no stream is opened to the foreign node");
    }
    fails(Code.INVALID_ARGUMENT, () -> builder().clusterId("aaaa"));
  }

  @Test
  void theClientFollowsASuccessorAndNeverReturns(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var put = db.putAsync("key", "value");
      node.next();
      var get = db.getAsync("key");
      Row row = node.next();
      node.clusterId = ScriptedNode.SUCCESSOR;
      row.endStream();
      check(fails(Code.OUTCOME_UNKNOWN, put).getMessage().contains("successor"), "the cause is named");
      row = node.next();
      check(row.isGet(), "only the read is sent again");
      node.clusterId = ScriptedNode.CLUSTER;
      row.endStream();
      fails(Code.CLUSTER_MISMATCH, get);
    }
  }

  /** The name is in the hosts file that pom.xml passes to the JVM. */
  @Test
  void eachAddressOfANameIsANode(ScriptedNode one) throws IOException {
    try (var two = new ScriptedNode("127.0.0.2", one.port)) {
      connect(builder().endpoints("headless_service.test:" + one.port), one, two).close();
    } catch (BindException e) {
      Assumptions.abort("This system has no loopback address 127.0.0.2");
    }
  }
}
