package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;
import static io.github.norikv.Checks.fails;
import static io.github.norikv.ScriptedNode.VERSION;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofMinutes;

import io.github.norikv.NoriException.Code;
import io.github.norikv.ScriptedNode.Feed;
import io.github.norikv.ScriptedNode.Row;
import io.github.norikv.v1.TxnFailure.Reason;
import io.github.norikv.v1.TxnWrite.Kind;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Locks, in virtual time. The TTL is so long that no request reaches its deadline in real time. */
@ExtendWith(ScriptedNodes.class)
final class LockTest {
  private static final LockRequest REQUEST = LockRequest.of("key").ttl(ofMinutes(30));

  private static CompletableFuture<NoriLock> lock(NoriClient db, VirtualTimer timer, LockRequest request) {
    return LockAcquisition.lock(new LockCalls(db.session, timer, request, Checks.PATIENCE.toMillis(), null));
  }

  private static NoriLock hold(NoriClient db, VirtualTimer timer, ScriptedNode node) {
    var lock = lock(db, timer, REQUEST);
    next(node, Kind.KIND_PUT).commit(0);
    return lock.join();
  }

  private static Row next(ScriptedNode node, Kind kind) {
    Row row = node.next();
    check(row.txn().getWrites(0).getKind() == kind, kind + ", not " + row.txn());
    return row;
  }

  private static Row nextRelease(ScriptedNode node) {
    Row row = node.next();
    check(row.frame().getKinds().byteAt(0) == 3 && row.frame().getIfVersionIndexes(0) == 14, "a conditional delete");
    return row;
  }

  @Test
  void aLockIsLostOnTimeWhileARenewalHangs(ScriptedNode node) {
    try (NoriClient db = builder(node).pendingOperationsMax(1).connect()) {
      var timer = new VirtualTimer(db);
      NoriLock lock = hold(db, timer, node);
      var lost = lock.lost();
      check(lock.token().equals(VERSION) && lock.lost().cancel(true), "each caller gets its own future");
      db.getAsync("fills the queue");
      Row get = node.next();
      timer.advance(ofMinutes(10));
      next(node, Kind.KIND_TOUCH).refuse(Code.INTERNAL);
      timer.runTask(ofMillis(100));
      Row renewal = next(node, Kind.KIND_TOUCH);
      check(renewal.stream() != get.stream(), "renewals have their own connection");
      timer.advance(ofMinutes(1));
      renewal.commit(0);
      timer.awaitTask(ofMillis(250));
      timer.advance(ofMinutes(9));
      next(node, Kind.KIND_TOUCH);
      timer.advance(ofMinutes(17).minusNanos(1));
      check(lock.isHeld() && !lost.isDone(), "it is held for 90 % of the TTL since the last request was sent");
      timer.advance(Duration.ofNanos(1));
      lost.join();
    }
  }

  @Test
  void aLockIsLostByAPauseAFailedCheckOrClosingTheClient(ScriptedNode node) {
    NoriClient db = builder(node).connect();
    var timer = new VirtualTimer(db);
    NoriLock paused = hold(db, timer, node);
    timer.pause(ofMinutes(27));
    check(paused.lost().isDone() && !paused.isHeld(), "no timer has to run first");
    var released = paused.releaseAsync();
    nextRelease(node).refuse(Code.VERSION_MISMATCH);
    released.join();

    var lost = hold(db, timer, node).lost();
    timer.advance(ofMinutes(10));
    next(node, Kind.KIND_TOUCH).reject(Reason.REASON_CHECK, 0);
    lost.join();

    NoriLock last = hold(db, timer, node);
    lost = last.lost();
    var waiting = lock(db, timer, REQUEST);
    db.close();
    lost.join();
    last.release();
    fails(Code.CLIENT_CLOSED, waiting);
  }

  @Test
  void aLockEndsByWhicheverClockIsAhead(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      var lost = hold(db, timer, node).lost();
      timer.shiftWallClock(ofMinutes(27));
      timer.advance(ofMillis(250));
      lost.join();
      NoriLock lock = hold(db, timer, node);
      timer.shiftWallClock(ofMinutes(-60));
      timer.pause(ofMinutes(27));
      check(!lock.isHeld(), "a clock that is set back does not extend the lock");
    }
  }

  @Test
  void aHolderLearnsOfItsExpiryFromAWatch(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      NoriLock lock = hold(db, timer, node);
      timer.advance(ofMillis(250));
      Feed feed = node.nextFeed();
      check(feed.request().getExpiries() && feed.request().getInitial() && lock.isHeld(), "it asks for expiries");
      feed.stream().onNext(Feed.response("b", 1, 4).setExpiries(true).build());
      lock.lost().join();
      eventually("the watch is closed", feed.stream()::isCancelled);
    }
  }

  @Test
  void aWaiterKeepsItsTicketAndLeaves(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      var lock = lock(db, timer, REQUEST);
      Row first = node.next();
      first.enqueue(7);
      node.next().refuse(Code.OUTCOME_UNKNOWN);
      timer.runTask(ofMillis(100));
      Row poll = node.next();
      var waiter = first.txn().getLock().toBuilder().setTicket(7);
      check(poll.txn().getLock().equals(waiter.setWaitMs(2_000).build()), "the same waiter and ticket");
      check(!poll.frame().getClientId().equals(first.frame().getClientId()), "polls hold back no other floor");
      lock.cancel(true);
      Row leave = node.next();
      check(leave.txn().getLock().equals(waiter.clearWaitMs().setLeave(true).build()), "it leaves");
      leave.reject(Reason.REASON_CHECK, 0);
      poll.commit(0);
      nextRelease(node).succeed();
    }
  }

  @Test
  void largePollsDoNotFillTheLockSession(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      for (int waitMs : new int[] {2_000, 0}) {
        lock(db, timer, REQUEST.value(new byte[600_000]));
        node.next().enqueue(1);
        Row poll = node.next();
        check(poll.txn().getLock().getWaitMs() == waitMs, "only the first poll is held");
        if (waitMs == 0) poll.enqueue(1);
      }
      timer.awaitTask(ofMillis(250));
    }
  }

  @Test
  void anInterruptedThreadStillReleasesOnce(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      NoriLock lock = hold(db, timer, node);
      var response = Checks.inThread(() -> nextRelease(node).succeed());
      Thread.currentThread().interrupt();
      lock.close();
      lock.release();
      fails(Code.CANCELLED, () -> db.tryLock("key"));
      check(Thread.interrupted() && !lock.isHeld(), "the thread stays interrupted");
      response.join();
      eventually("the renewals stop", timer::isIdle);
      var attempt = db.tryLockAsync(REQUEST);
      next(node, Kind.KIND_PUT).reject(Reason.REASON_CHECK, 0);
      check(attempt.join().isEmpty(), "tryLock does not wait");
    }
  }

  @Test
  void anInterruptedWaitReleasesWhatItAcquires(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Thread caller = Thread.currentThread();
      node.onRow = row -> {
        node.onRow = node.rows::add;
        node.rows.add(row);
        caller.interrupt();
      };
      fails(Code.CANCELLED, () -> db.lock(REQUEST));
      check(Thread.interrupted(), "the thread stays interrupted");
      next(node, Kind.KIND_PUT).commit(0);
      nextRelease(node).succeed();
    }
  }

  @Test
  void aSlowAcquisitionIsRenewedFirst(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      var lock = lock(db, timer, REQUEST);
      Row acquisition = node.next();
      timer.advance(ofMinutes(28));
      acquisition.commit(0);
      Row renewal = next(node, Kind.KIND_TOUCH);
      check(!lock.isDone(), "the caller still waits");
      renewal.commit(0);
      check(lock.join().isHeld(), "the renewal counts");
    }
  }

  @Test
  void aWaiterEndsAtItsTimeout(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      var lock = lock(db, timer, REQUEST.ttl(Duration.ofSeconds(1)).timeout(ofMillis(400)));
      node.next().enqueue(7);
      next(node, Kind.KIND_PUT);
      timer.runTask(ofMillis(400));
      fails(Code.DEADLINE_EXCEEDED, lock);
      eventually("nothing is left running", timer::isIdle);
      fails(Code.INVALID_ARGUMENT, () -> REQUEST.ttl(ofMillis(999)));
      fails(Code.INVALID_ARGUMENT, () -> db.lock(""));
    }
  }
}
