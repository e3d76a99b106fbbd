package io.github.norikv;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.stub.MetadataUtils;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** State shared by a client and its views: the channel to all nodes, its credentials, and the idempotency keys. */
final class Connection {
  private static final long RESET_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);

  final ManagedChannel channel;
  final Security security;
  final int endpointCount;
  final WriteIdentities writes = new WriteIdentities();
  private final AtomicLong lastResetNanos = new AtomicLong(System.nanoTime());

  Connection(ManagedChannel channel, Security security, int endpointCount) {
    this.channel = channel;
    this.security = security;
    this.endpointCount = endpointCount;
  }

  /** Creates a call that carries the current token. Throws {@code UNAUTHENTICATED} if the token supplier fails. */
  <Q, A> ClientCall<Q, A> newCall(MethodDescriptor<Q, A> method, CallOptions options) {
    Metadata headers = security.headers();
    if (headers == null) return channel.newCall(method, options);
    return MetadataUtils.newAttachHeadersInterceptor(headers).interceptCall(method, options, channel);
  }

  /** Reconnects to lost nodes, at most once a second. gRPC's own backoff grows to two minutes. */
  void resetBackoff() {
    long before = lastResetNanos.get();
    long now = System.nanoTime();
    if (now - before < RESET_INTERVAL_NANOS) return;
    if (lastResetNanos.compareAndSet(before, now)) channel.resetConnectBackoff();
  }
}
