package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;
import static io.github.norikv.Checks.fails;

import io.github.norikv.NoriException.Code;
import io.github.norikv.ScriptedNode.Row;
import io.github.norikv.v1.ErrorCode;
import io.github.norikv.v1.ErrorDetail;
import io.github.norikv.v1.ResultFrame;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Retries, outcomes, tokens and updates, against one node. */
@ExtendWith(ScriptedNodes.class)
final class RetryTest {
  @Test
  void aLostWriteIsRetriedWithItsIdentity(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var put = db.putAsync("key", "value");
      Row first = node.next();
      first.endStream();
      Row second = node.next();
      second.succeed();
      check(put.join().equals(new Version(3, 14)), "the retry's result counts");
      check(first.ageMs() == 0 && second.ageMs() > 0, "only a retry has an age");
      check(first.sequence() == second.sequence() && first.frame().getClientId().equals(second.frame().getClientId()),
          "the idempotency key is the same");
    }
  }

  private static Operation<Version> put(NoriClient db) {
    var request = Request.put(Put.of("key", "value"));
    return new Operation<>(db.session.dispatcher, request, Time.after(600_000), null, true);
  }

  @Test
  void retriesBackOffToASecond(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var put = put(db);
      put.failures = 20;
      long ms = RetryPolicy.backoff(put) / Time.MS;
      check(ms >= 500 && ms <= 1_000, "a delay of 500 to 1,000 ms, not " + ms);
    }
  }

  @Test
  void overloadBacksOffButAShortHintDoesNot(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var put = put(db);
      var refusal = ErrorDetail.newBuilder().setCode(ErrorCode.ERROR_CODE_RESOURCE_EXHAUSTED);
      for (int[] step : new int[][] {{50, 50}, {500, 500}, {500, 1_000}, {500, 2_000}, {500, 2_000}, {50, 50}}) {
        long ms = RetryPolicy.delay(put, NoriException.of(refusal.setRetryAfterMs(step[0]).build())) / Time.MS;
        check(ms >= step[1] && ms <= 2 * step[1], "a delay from " + step[1] + " ms, not " + ms);
      }
    }
  }

  @Test
  void aQueuedWriteThatCannotCompleteInTimeIsNotSent(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Dispatcher dispatcher = db.session.dispatcher;
      var late = put(db);
      for (int i = 0; i < 2; i++) {
        var earlier = db.putAsync("earlier", "value");
        Row row = node.next();
        HealthClock.pass(db, 800);
        row.succeed();
        earlier.join();
      }
      dispatcher.loop.execute(() -> {
        // The late call's turn comes 700 ms before its deadline.
        dispatcher.nodes.connections.iterator().next().pipeline.add(late, late.deadline - 700 * Time.MS);
        dispatcher.submit(late);
      });
      fails(Code.DEADLINE_EXCEEDED, late.future);
      check(node.rows.isEmpty(), "it is not sent");
    }
  }

  @Test
  void aMalformedResultEndsOnlyTheStream(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var get = db.getAsync("key");
      node.next().send(0, ResultFrame.newBuilder());
      node.next().found("value");
      check(get.join().orElseThrow().value().equals("value"), "the get is retried");
    }
  }

  @Test
  void aSlowSingleNodeKeepsItsStreamUntilAnotherOpens(ScriptedNode node) {
    node.answersProbes = false;
    try (NoriClient db = builder(node).connect()) {
      var first = db.putAsync("first", "value");
      Row abandoned = node.next();
      node.clusterId = ScriptedNode.FOREIGN;
      HealthClock.runDespiteProbesUntil(db, "the node looks frozen", () -> HealthClock.all(db, Health.State.FROZEN));
      long overdueAt = 3_000 * Time.MS;
      HealthClock.runDespiteProbesUntil(db, "the put is overdue",
          () -> db.session.dispatcher.detection.clock().getAsLong() > overdueAt);
      first.cancel(true);
      Checks.take(node.cancels);
      var put = db.putAsync("second", "value");
      Row next = node.next();
      check(next.key().equals("second"), "the first put was sent once, and the node is still used");
      check(next.frame().getFloor() == abandoned.sequence() + 1, "the floor passes an abandoned write");
      abandoned.succeed();
      next.succeed();
      put.join();
      check(node.probes.get() <= 1 && node.streams.size() == 1, "the client neither probes again nor leaves");
    }
  }

  @Test
  void onlyTransientErrorsAreRetried(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      for (Code code : List.of(Code.UNAVAILABLE, Code.NOT_LEADER, Code.COMMIT_TIMEOUT, Code.RESOURCE_EXHAUSTED)) {
        var put = db.putAsync("key", "value");
        node.next().refuse(code, 1);
        node.next().succeed();
        put.join();
      }
      // A new connection gets no copy.
      node.isReady = false;
      for (Code code : List.of(Code.QUORUM_UNAVAILABLE, Code.RESOURCE_EXHAUSTED, Code.VERSION_MISMATCH)) {
        var put = db.putAsync("key", "value");
        node.next().refuse(code);
        fails(code, put);
      }
      var put = db.putAsync("key", "value");
      node.next().endStream();
      node.next().refuse(Code.QUORUM_UNAVAILABLE);
      node.next().refuse(Code.PERMISSION_DENIED);
      fails(Code.OUTCOME_UNKNOWN, put);
    }
  }

  @Test
  void tokensRotate(ScriptedNode node) {
    var token = new AtomicReference<Supplier<String>>(() -> "first");
    try (NoriClient db = builder(node).token(() -> token.get().get()).connect()) {
      var put = db.putAsync("key", "value");
      Row onFirstStream = node.next();
      token.set(() -> "second");
      eventually("a new token opens a new stream", () -> node.streams.size() == 2);
      onFirstStream.succeed();
      put.join();

      put = db.putAsync("key", "value");
      Row row = node.next();
      token.set(() -> "third");
      node.token = "third";
      row.refuse(Code.UNAUTHENTICATED);
      node.next().succeed();
      put.join();

      put = db.putAsync("key", "value");
      row = node.next();
      node.token = "fourth";
      row.endStream();
      fails(Code.OUTCOME_UNKNOWN, put);
      fails(Code.UNAUTHENTICATED, db.putAsync("key", "value"));
      token.set(() -> {
        throw new IllegalStateException("the vault is sealed");
      });
      check(fails(Code.UNAUTHENTICATED, db.getAsync("key")).getMessage().contains("sealed"), "the cause is named");
      token.set(() -> "fourth");
      node.onRow = Row::succeed;
      db.put("key", "value");
    }
  }

  @Test
  void anUpdateRepeatsOnlyAfterAConflict(ScriptedNode node) {
    var append = Update.of("key", found -> found.map(Entry::value).orElse("") + "x").ttl(Duration.ofSeconds(5));
    try (NoriClient db = builder(node).connect()) {
      var update = db.withConsistency(Consistency.STALE).updateAsync(append);
      Row row = node.next();
      check(row.frame().getConsistencies().byteAt(0) == 2, "the read is not stale");
      row.succeed();
      row = node.next();
      check(row.frame().getIfAbsentRowsCount() == 1, "an absent key is created with ifAbsent");
      row.refuse(Code.ALREADY_EXISTS);
      node.next().found("a");
      row = node.next();
      check(row.frame().getIfVersionIndexes(0) == 14 && row.frame().getTtlsMs(0) == 5_000, "version and TTL are sent");
      row.succeed();
      check(update.join().equals(new Entry(Bytes.of("key"), Bytes.of("ax"), new Version(3, 14), 0)), "it is returned");

      update = db.updateAsync(append);
      node.next().succeed();
      node.next().refuse(Code.OUTCOME_UNKNOWN);
      fails(Code.OUTCOME_UNKNOWN, update);

      node.onRow = each -> {
        if (each.isGet()) each.succeed();
        else node.rows.add(each);
      };
      var conflict = new NoriException(Code.VERSION_MISMATCH, "from the function", null);
      var failing = Update.of("key", found -> {
        throw conflict;
      });
      check(fails(Code.VERSION_MISMATCH, () -> db.update(failing)) == conflict, "the function's error propagates");
      check(fails(Code.VERSION_MISMATCH, db.updateAsync(failing)) == conflict, "also to a future");
      fails(Code.INVALID_ARGUMENT, () -> db.update("key", found -> null));
      fails(Code.DEADLINE_EXCEEDED, () -> db.withTimeout(Duration.ofMillis(50)).update("key", found -> {
        long end = Time.after(50);
        eventually("the deadline passes", () -> Time.now() > end);
        return "late";
      }));
      db.get("key");
      check(node.rows.isEmpty(), "none of these has written");
    }
  }
}
