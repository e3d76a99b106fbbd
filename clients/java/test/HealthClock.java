package io.github.norikv;

import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * The clock by which a test's client judges its nodes. Only the test advances it, so on a busy machine no node looks
 * frozen and no attempt becomes overdue. A node that the client avoids stays avoided until then.
 */
final class HealthClock implements LongSupplier {
  private volatile long now = 1;

  @Override
  public long getAsLong() {
    return now;
  }

  private static boolean onLoop(NoriClient db, BooleanSupplier task) {
    return CompletableFuture.supplyAsync(task::getAsBoolean, db.session.dispatcher.loop).join();
  }

  /** Event loop only. Advances the clock, unless a handshake or a health check that should succeed would time out. */
  private static boolean step(NoriClient db, long ms, boolean waitsForProbes) {
    Dispatcher dispatcher = db.session.dispatcher;
    for (Connection connection : dispatcher.nodes.connections) {
      boolean isOpen = connection.isReady() || connection.isReplaced();
      if (!isOpen || waitsForProbes && connection.health.isProbing()) return false;
    }
    ((HealthClock) dispatcher.detection.clock()).now += ms * Time.MS;
    // An idle client has stopped its timer.
    dispatcher.wake();
    return true;
  }

  /** Short steps let a health check time out before an attempt is overdue. */
  private static boolean step(NoriClient db, boolean waitsForProbes) {
    return step(db, waitsForProbes ? 2_500 : 250, waitsForProbes);
  }

  /** Advances the clock once, and waits until the client's timer has run at the new time. */
  static void pass(NoriClient db, long ms) {
    Checks.eventually("the nodes respond", () -> onLoop(db, () -> step(db, ms, true)));
    var ticked = new CompletableFuture<Void>();
    // The event loop runs its timers in order, and the next tick is due before this one.
    db.session.dispatcher.loop.schedule(() -> ticked.complete(null), 30 * Time.MS);
    ticked.join();
  }

  /** Lets time pass until a condition holds. The nodes respond to every health check in time. */
  static void runUntil(NoriClient db, String what, BooleanSupplier condition) {
    run(db, what, condition, true);
  }

  /** The same, but an unanswered health check times out. */
  static void runDespiteProbesUntil(NoriClient db, String what, BooleanSupplier condition) {
    run(db, what, condition, false);
  }

  private static void run(NoriClient db, String what, BooleanSupplier condition, boolean waitsForProbes) {
    Checks.eventually(what, () -> {
      if (condition.getAsBoolean()) return true;
      onLoop(db, () -> step(db, waitsForProbes));
      return false;
    });
  }

  /** Lets time pass until two connections owe results. Any longer, and the retry could become overdue on its way. */
  static void runUntilRetry(NoriClient db, boolean waitsForProbes) {
    var connections = db.session.dispatcher.nodes.connections;
    Checks.eventually("the client sends a retry", () -> onLoop(db, () -> {
      if (connections.stream().filter(each -> !each.pipeline.isIdle()).count() > 1) return true;
      step(db, waitsForProbes);
      return false;
    }));
  }

  /** Whether the client sees all connected nodes in this state. */
  static boolean all(NoriClient db, Health.State state) {
    var connections = db.session.dispatcher.nodes.connections;
    return onLoop(db, () -> connections.stream().allMatch(each -> each.health.state() == state));
  }
}
