package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;
import static io.github.norikv.Checks.fails;

import com.google.protobuf.ByteString;
import io.github.norikv.Change.Kind;
import io.github.norikv.NoriException.Code;
import io.github.norikv.ScriptedNode.Feed;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Watches. Their silence is measured in virtual time. */
@ExtendWith(ScriptedNodes.class)
final class WatchTest {
  private static Watcher open(NoriClient db) {
    return db.watch().key("key").open(new VirtualTimer(db));
  }

  private static void expect(Watcher watcher, String cursor, boolean isSynced, Kind... kinds) {
    WatchBatch batch = watcher.poll(Checks.PATIENCE).orElseThrow();
    check(batch.cursor().orElse("").equals(cursor) && batch.isSynced() == isSynced
        && batch.changes().stream().map(Change::kind).toList().equals(List.of(kinds)), cursor + ", not " + batch);
  }

  @Test
  void aWatchResumesAndReportsEachInterruptionOnce(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Watcher watcher = db.watch().allKeys().withInitial().open(new VirtualTimer(db));
      node.nextFeed().fail(Code.UNAVAILABLE);
      Feed feed = node.nextFeed();
      feed.stream().onNext(Feed.response("", 1).setReset(true).build());
      feed.stream().onCompleted();
      check(watcher.next().isReset(), "a failure before the first batch is not reported");
      expect(watcher, "", false);

      feed = node.nextFeed();
      check(feed.request().getInitial() && feed.request().getCursor().isEmpty(), "the initial state starts over");
      feed.send("a", 1, 9, 2, 3);
      feed.send("a");
      feed.send("a", 9);
      feed.send("b");
      expect(watcher, "a", true, Kind.PUT, Kind.DELETE, Kind.TOUCH);
      expect(watcher, "b", true);
      feed.fail(Code.NOT_LEADER);
      expect(watcher, "b", false);
      for (Code code : List.of(Code.QUORUM_UNAVAILABLE, Code.RESOURCE_EXHAUSTED, Code.CANCELLED)) {
        node.nextFeed().fail(code);
      }

      feed = node.nextFeed();
      check(feed.request().getCursor().equals("b"), "it resumes after the last batch");
      feed.send("b");
      expect(watcher, "b", true);
      feed.fail(Code.COMPACTED);
      fails(Code.COMPACTED, watcher::next);
      fails(Code.COMPACTED, watcher.nextAsync());
    }
  }

  @Test
  void silenceCountsOnlyWhileWaitingAndItsLimitDoubles(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      Watcher watcher = db.watch().key("key").progressInterval(Duration.ofSeconds(1)).open(timer);
      Feed feed = node.nextFeed();
      feed.stream().onNext(Feed.response("a", 1).setValues(0, ByteString.copyFrom(new byte[1 << 20])).build());
      feed.send("b");
      eventually("both batches arrive", () -> !watcher.hasRoom());
      timer.advance(Duration.ofMinutes(1));
      // The consumer is behind, whatever the node said.
      expect(watcher, "a", false, Kind.PUT);
      expect(watcher, "b", true);
      timer.pause(Duration.ofMinutes(1));
      timer.advance(Duration.ZERO);
      feed.send("c");
      expect(watcher, "c", true);

      timer.advance(Duration.ofSeconds(6));
      expect(watcher, "c", false);
      node.nextFeed();
      timer.runTask(Duration.ofSeconds(6));
      feed = node.nextFeed();
      timer.awaitTask(Duration.ofSeconds(12));
      feed.stream().onNext(Feed.response("d").setSynced(false).build());
      expect(watcher, "d", false);
      timer.advance(Duration.ZERO);
      timer.awaitTask(Duration.ofSeconds(12));
      feed.send("d");
      timer.awaitTask(Duration.ofSeconds(3));
    }
  }

  private record Hedged(Watcher watcher, Feed first, Feed second) {
    static Hedged open(NoriClient db, ScriptedNode node) {
      var timer = new VirtualTimer(db);
      Watcher watcher = db.watch().key("key").progressInterval(Duration.ofSeconds(1)).open(timer);
      Feed first = node.nextFeed();
      timer.runTask(Duration.ofSeconds(3));
      var hedged = new Hedged(watcher, first, node.nextFeed());
      check(!first.stream().isCancelled(), "the first call stays open");
      return hedged;
    }

    void expectFrom(Feed feed) {
      for (String cursor : List.of("a", "b")) {
        feed.send(cursor);
        expect(watcher, cursor, true);
      }
    }
  }

  @Test
  void aSlowFirstCallIsKeptUntilEitherResponds(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Hedged hedged = Hedged.open(db, node);
      hedged.expectFrom(hedged.first);
      eventually("the second call is cancelled", hedged.second.stream()::isCancelled);

      hedged = Hedged.open(db, node);
      hedged.expectFrom(hedged.second);
      eventually("the first call is cancelled", hedged.first.stream()::isCancelled);

      hedged = Hedged.open(db, node);
      hedged.first.fail(Code.UNAVAILABLE);
      hedged.expectFrom(hedged.second);

      hedged = Hedged.open(db, node);
      hedged.first.fail(Code.COMPACTED);
      fails(Code.COMPACTED, hedged.watcher::next);

      hedged = Hedged.open(db, node);
      hedged.watcher.close();
      eventually("closing cancels the first call", hedged.first.stream()::isCancelled);
    }
  }

  @Test
  void aNewWatchLeavesAFrozenNode(ScriptedNode one, ScriptedNode two) {
    try (NoriClient db = builder(one, two).connect()) {
      var frozen = new AtomicReference<ScriptedNode>();
      one.onFeed = two.onFeed = feed -> {
        frozen.compareAndSet(null, feed.node());
        if (frozen.get() == feed.node()) feed.node().answersProbes = false;
        else feed.send("a");
      };
      var first = open(db).nextAsync();
      HealthClock.runDespiteProbesUntil(db, "the other node serves the watch", first::isDone);
      check(first.join().isSynced(), "the failed attempt is not reported");
    }
  }

  @Test
  void anExpiryIsADelete(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Watcher watcher = db.watch().key("key").open(new VirtualTimer(db));
      Feed feed = node.nextFeed();
      check(feed.request().getExpiries(), "the node is asked to mark expiries");
      feed.send("a", 4);
      Change change = watcher.next().changes().get(0);
      // Released programs have such switches, which a new constant would break.
      check(switch (change.kind()) {
        case PUT, TOUCH -> false;
        case DELETE -> change.isExpiry();
      }, "an expiry");
    }
  }

  @Test
  void openReturnsOnlyOnceTheWatchHasItsPosition(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var opened = new AtomicReference<Watcher>();
      var call = Checks.inThread(() -> opened.set(db.watch().key("key").open()));
      Feed feed = node.nextFeed();
      check(!call.isDone(), "open waits");
      feed.send("start");
      call.join();
      node.onRow = ScriptedNode.Row::succeed;
      db.put("other", "");
      expect(opened.get(), "start", false);
      Feed resumed = node.nextFeed();
      check(resumed.request().getCursor().equals("start"), "a new call says whether it is synced");
      resumed.send("start");
      expect(opened.get(), "start", true);
      fails(Code.DEADLINE_EXCEEDED, db.withTimeout(Duration.ofMillis(20)).watch().key("key").open()::next);
      Thread.currentThread().interrupt();
      fails(Code.CANCELLED, db.watch().key("key")::open);
      check(Thread.interrupted(), "the thread stays interrupted");
    }
  }

  @Test
  void aBatchIsNotSyncedOnceItsStreamHasFailed(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      Watcher watcher = db.watch().key("key").open(timer);
      Feed feed = node.nextFeed();
      feed.send("a", 1);
      feed.fail(Code.UNAVAILABLE);
      eventually("the call ends", () -> !watcher.isDrained() && timer.isIdle());
      timer.advance(Duration.ZERO);
      expect(watcher, "a", false, Kind.PUT);
    }
  }

  @Test
  void aWatchUsesTheConnectionOfOneThatHasJustEnded(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Watcher first = db.watch().key("key").withInitial().open();
      node.nextFeed();
      first.close();
      db.watch().key("key").withInitial().open();
      node.nextFeed();
      check(node.feedPeers.size() == 1, "the same connection");
    }
  }

  @Test
  void aWatchEndsWhenOnlyAForeignClusterResponds(ScriptedNode node, ScriptedNode down) {
    down.stop();
    try (NoriClient db = builder(node, down).connect()) {
      var timer = new VirtualTimer(db);
      Watcher watcher = db.watch().key("key").open(timer);
      Feed feed = node.nextFeed();
      feed.send("a");
      expect(watcher, "a", true);
      node.clusterId = ScriptedNode.FOREIGN;
      node.onFeed = each -> each.fail(Code.UNAVAILABLE);
      db.getAsync("key");
      node.next().endStream();
      feed.fail(Code.UNAVAILABLE);
      expect(watcher, "a", false);
      var next = watcher.nextAsync();
      eventually("the watch ends", () -> {
        timer.advance(Duration.ofSeconds(1));
        return next.isDone();
      });
      fails(Code.CLUSTER_MISMATCH, next);
      check(timer.now() >= Duration.ofSeconds(15).toNanos(), "its own cluster had time to return");
    }
  }

  @Test
  void theFirstBatchHasADeadline(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      fails(Code.DEADLINE_EXCEEDED, open(db.withTimeout(Duration.ofMillis(20))).nextAsync());
    }
  }

  @Test
  void anAbandonedWaitLosesNoBatch(ScriptedNode node) {
    NoriClient db = builder(node).connect();
    Watcher watcher = open(db);
    Feed feed = node.nextFeed();
    check(watcher.poll(Duration.ZERO).isEmpty() && watcher.nextAsync().cancel(true), "nothing has arrived");
    Thread caller = Thread.currentThread();
    var interrupter = Checks.inThread(() -> {
      eventually("the caller waits", () -> caller.getState() == Thread.State.TIMED_WAITING);
      caller.interrupt();
    });
    fails(Code.CANCELLED, watcher::next);
    check(Thread.interrupted(), "the thread stays interrupted");
    interrupter.join();
    for (int i = 0; i < 50; i++) {
      feed.send("cursor" + i);
      var raced = watcher.nextAsync();
      LockSupport.parkNanos(i * 10_000);
      var next = raced.cancel(true) ? watcher.nextAsync() : raced;
      check(next.join().cursor().equals(Optional.of("cursor" + i)), "a cancellation that races a batch loses none");
    }

    var loop = Checks.inThread(() -> watcher.forEach(batch -> check(false, "no further batch")));
    watcher.close();
    loop.join();
    eventually("the call is cancelled", feed.stream()::isCancelled);
    Watcher other = open(db);
    var pending = other.nextAsync();
    Feed otherFeed = node.nextFeed();
    db.close();
    fails(Code.CLIENT_CLOSED, pending);
    fails(Code.CLIENT_CLOSED, other.iterator()::hasNext);
    fails(Code.CLIENT_CLOSED, open(db).nextAsync());
    eventually("closing the client cancels the call", otherFeed.stream()::isCancelled);
  }

  @Test
  void aStalledWatchBlocksNoOtherAndManyShareConnections(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Watcher stalled = open(db);
      Feed feed = node.nextFeed();
      var large = Feed.response("a", 1).setValues(0, ByteString.copyFrom(new byte[1 << 20])).build();
      for (int i = 0; i < 3; i++) feed.stream().onNext(large);
      eventually("the window takes several MiB", () -> feed.stream().isReady());
      for (int i = 0; i < 7; i++) feed.stream().onNext(large);
      eventually("the first batch arrives", () -> !stalled.isDrained());
      node.onFeed = each -> each.send("b");
      for (Watcher watcher : Stream.generate(() -> open(db)).limit(300).toList()) expect(watcher, "b", true);
      check(!feed.stream().isReady(), "the node feels the backpressure");
      for (int i = 0; i < 10; i++) expect(stalled, "a", true, Kind.PUT);
    }
  }

  @Test
  void eachCallHasTheClusterIdAndAFreshToken(ScriptedNode node) {
    var token = new AtomicReference<>("first");
    try (NoriClient db = builder(node).token(token::get).connect()) {
      Watcher watcher = open(db);
      Feed feed = node.nextFeed();
      check(ScriptedNode.header(node.feedHeaders.remove(), "norikv-cluster-id").equals(ScriptedNode.CLUSTER), "the ID");
      token.set("second");
      feed.fail(Code.UNAUTHENTICATED);
      feed = node.nextFeed();
      check(ScriptedNode.header(node.feedHeaders.remove(), "authorization").equals("Bearer second"), "the new token");
      node.onFeed = each -> each.fail(Code.UNAUTHENTICATED);
      feed.fail(Code.UNAUTHENTICATED);
      fails(Code.UNAUTHENTICATED, watcher::next);
    }
  }

  @Test
  void invalidWatchesAndResponsesFail(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Watch watch = db.watch();
      for (Watch invalid : List.of(watch, watch.key(""), watch.prefix(new byte[1_025]),
          watch.key("key").prefixes(Collections.nCopies(1_024, "a")))) {
        fails(Code.INVALID_ARGUMENT, invalid::open);
      }
      fails(Code.INVALID_ARGUMENT, () -> watch.after("\n"));
      fails(Code.INVALID_ARGUMENT, () -> watch.progressInterval(Duration.ofMillis(199)));
      Watcher watcher = watch.key("key").after("\uFEFFsaved\r\n").open(new VirtualTimer(db));
      Feed feed = node.nextFeed();
      check(feed.request().getCursor().equals("saved"), "a cursor may come from a text file");
      feed.stream().onNext(Feed.response("a", 1).clearTerms().build());
      fails(Code.INTERNAL, watcher::next);
    }
  }
}
