package io.github.norikv;

import io.github.norikv.NoriException.Code;
import org.jspecify.annotations.Nullable;

/**
 * Replaces the connection of one {@link Node} without ending it first. The address may lead to several nodes, or the
 * connection may be dead although its node is not. See "Replacing a connection" in docs/sdks/failures.md. Event loop
 * only.
 *
 * <ol>
 * <li>{@link #dial} opens a candidate. Each waits as long as all earlier ones have, up to 8 seconds.
 * <li>The candidate takes over once its stream is open, unless its node is not ready or the old connection has
 * recovered. Each unanswered operation is sent again.
 * <li>The results of the old connection still count. It closes when none is awaited.
 * </ol>
 */
final class Replacer {
  /** A candidate is abandoned when the next is due, so it gets this long, and the round trips of a handshake. */
  private static final long DELAY_MIN = 1_000 * Time.MS;
  private static final int HANDSHAKE_ROUND_TRIPS = 8;
  private static final long DELAY_MAX = 8_000 * Time.MS;
  /** The backoff starts over when no candidate has been wanted for this long. */
  private static final long RESET = 5_000 * Time.MS;

  private final Dispatcher dispatcher;
  private final Node node;
  /** The connection to replace, while a candidate is being opened. */
  private @Nullable Connection old;
  private @Nullable Connection candidate;
  private int dials;
  private long wantedAt;
  private long firstAt;
  private long dueAt;

  Replacer(Dispatcher dispatcher, Node node) {
    this.dispatcher = dispatcher;
    this.node = node;
  }

  boolean isDialing() {
    return old != null;
  }

  /** Opens a candidate for a connection, unless the backoff forbids it. */
  void dial(Connection suspect) {
    if (node.isWorker || !suspect.isReady() || !isDue(suspect.health)) return;
    cancel();
    old = suspect;
    int dial = dials;
    node.newConnection(connection -> {
      connection.markCandidate();
      if (dial == dials) candidate = connection;
      dispatcher.nodes.open(connection);
      if (dial != dials) connection.drop();
    }, failure -> {
      if (dial == dials) cancel();
    });
  }

  private boolean isDue(Health health) {
    long now = health.now();
    if (wantedAt == 0 || now - wantedAt > RESET) {
      firstAt = now;
      dueAt = now;
    }
    wantedAt = now;
    if (now < dueAt) return false;
    dueAt = now + Math.max(DELAY_MIN + HANDSHAKE_ROUND_TRIPS * health.roundTrip(), Math.min(now - firstAt, DELAY_MAX));
    return true;
  }

  /** The stream of a candidate is open. Any node that responds is better than a frozen one. */
  void offer(Connection opened, boolean isReady) {
    if (opened != candidate) return;
    Connection replaced = old;
    boolean isBetter = isReady || replaced.health.state() == Health.State.FROZEN;
    if (!isBetter || !replaced.isReady() || !replaced.health.isSuspect()) {
      cancel();
      return;
    }
    old = null;
    candidate = null;
    opened.takeOverFrom(replaced);
    dispatcher.replaced(replaced);
  }

  void closed(Connection connection) {
    if (connection == old || connection == candidate) cancel();
  }

  private void cancel() {
    Connection abandoned = candidate;
    dials++;
    old = null;
    candidate = null;
    if (abandoned != null) abandoned.close(new NoriException(Code.UNAVAILABLE, "it is no longer needed", null));
  }
}
