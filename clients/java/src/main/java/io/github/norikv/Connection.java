package io.github.norikv;

import io.grpc.ManagedChannel;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** State shared by a client and its views: the channel to all nodes, and the idempotency keys. */
final class Connection {
  private static final long RESET_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);

  final ManagedChannel channel;
  final WriteIdentities writes = new WriteIdentities();
  private final AtomicLong lastResetNanos = new AtomicLong(System.nanoTime());

  Connection(ManagedChannel channel) {
    this.channel = channel;
  }

  /** Reconnects to lost nodes, at most once a second. gRPC's own backoff grows to two minutes. */
  void resetBackoff() {
    long before = lastResetNanos.get();
    long now = System.nanoTime();
    if (now - before < RESET_INTERVAL_NANOS) return;
    if (lastResetNanos.compareAndSet(before, now)) channel.resetConnectBackoff();
  }
}
