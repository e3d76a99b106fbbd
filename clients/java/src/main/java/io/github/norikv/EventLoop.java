package io.github.norikv;

import io.grpc.ChannelCredentials;
import io.grpc.LoadBalancerRegistry;
import io.grpc.ManagedChannel;
import io.grpc.internal.PickFirstLoadBalancerProvider;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.epoll.Epoll;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.nio.NioEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.net.InetSocketAddress;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;

/** The daemon thread of a client, which runs its sockets, its gRPC listeners and its {@link Dispatcher}. */
final class EventLoop implements Executor, Timer {
  static {
    // A fat jar may have lost gRPC's service files. A channel to one address needs no other registration.
    var registry = LoadBalancerRegistry.getDefaultRegistry();
    if (registry.getProvider("pick_first") == null) registry.register(new PickFirstLoadBalancerProvider());
  }

  private final EventLoopGroup thread = newThread();
  private final long keepaliveTimeoutMs;

  EventLoop(long keepaliveTimeoutMs) {
    this.keepaliveTimeoutMs = keepaliveTimeoutMs;
  }

  /** Chooses the transport as gRPC does. The classes' replacements are missing from older versions of gRPC. */
  @SuppressWarnings("deprecation")
  private static EventLoopGroup newThread() {
    var daemons = new DefaultThreadFactory("norikv-client", true);
    return Epoll.isAvailable() ? new EpollEventLoopGroup(1, daemons) : new NioEventLoopGroup(1, daemons);
  }

  /**
   * Creates a channel to one address.
   *
   * @param authority the name that the node's certificate must have
   * @param window the flow control window of each stream, in bytes
   */
  ManagedChannel newChannel(InetSocketAddress address, String authority, ChannelCredentials credentials, int window) {
    return NettyChannelBuilder.forAddress(address, credentials)
        .overrideAuthority(authority)
        .eventLoopGroup(thread)
        .channelType(Epoll.isAvailable() ? EpollSocketChannel.class : NioSocketChannel.class)
        .executor(this)
        .userAgent("norikv-java")
        // gRPC would resend the same bytes, but a retried write must carry its age.
        .disableRetry()
        .maxInboundMessageSize(8 << 20)
        .flowControlWindow(window)
        .keepAliveTime(10, TimeUnit.SECONDS)
        .keepAliveTimeout(keepaliveTimeoutMs, TimeUnit.MILLISECONDS)
        .build();
  }

  @Override
  public void execute(Runnable task) {
    try {
      thread.execute(task);
    } catch (RejectedExecutionException stopped) {
      // The client is closed, and all its operations have ended.
    }
  }

  @Override
  public long now() {
    return Time.now();
  }

  @Override
  public long wallMs() {
    return System.currentTimeMillis();
  }

  @Override
  public Task schedule(Runnable task, long delayNanos) {
    try {
      var scheduled = thread.schedule(task, delayNanos, TimeUnit.NANOSECONDS);
      return () -> scheduled.cancel(false);
    } catch (RejectedExecutionException stopped) {
      return Task.NONE;
    }
  }

  /** Ends the thread once gRPC has had time to release its channels. */
  void stop() {
    thread.shutdownGracefully(1, 10, TimeUnit.SECONDS);
  }
}
