package io.github.norikv;

import io.grpc.ChannelCredentials;
import io.grpc.LoadBalancerRegistry;
import io.grpc.ManagedChannel;
import io.grpc.internal.PickFirstLoadBalancerProvider;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.bootstrap.Bootstrap;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelInitializer;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.epoll.Epoll;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollIoHandler;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.net.InetSocketAddress;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** The daemon thread of a client, which runs its sockets, its gRPC listeners and its {@link Dispatcher}. */
final class EventLoop implements Executor, Timer {
  static final String USER_AGENT = "norikv-java";
  static final int MESSAGE_BYTES_MAX = 8 << 20;
  /** How long a connection may be quiet before it gets a ping. */
  static final long KEEPALIVE_MS = 10_000;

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

  /** Chooses the transport as gRPC does. */
  private static EventLoopGroup newThread() {
    var daemons = new DefaultThreadFactory("norikv-client", true);
    var transport = Epoll.isAvailable() ? EpollIoHandler.newFactory() : NioIoHandler.newFactory();
    return new MultiThreadIoEventLoopGroup(1, daemons, transport);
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
        .channelType(socketType())
        .executor(this)
        .userAgent(USER_AGENT)
        // gRPC would resend the same bytes, but a retried write must carry its age.
        .disableRetry()
        .maxInboundMessageSize(MESSAGE_BYTES_MAX)
        .flowControlWindow(window)
        .keepAliveTime(KEEPALIVE_MS, TimeUnit.MILLISECONDS)
        .keepAliveTimeout(keepaliveTimeoutMs, TimeUnit.MILLISECONDS)
        .build();
  }

  /** Opens a connection without gRPC. {@code setUp} adds the handlers before it connects. */
  void connect(InetSocketAddress address, Consumer<Throwable> onFailed, Consumer<Channel> setUp) {
    var initializer = new ChannelInitializer<Channel>() {
      @Override
      protected void initChannel(Channel socket) {
        setUp.accept(socket);
      }

      @Override
      public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
        context.close();
        onFailed.accept(cause);
      }
    };
    new Bootstrap().group(thread).channel(socketType()).option(ChannelOption.TCP_NODELAY, true).handler(initializer)
        .connect(address).addListener(outcome -> {
          // Netty reports a failure to create the socket on another thread.
          if (!outcome.isSuccess()) execute(() -> onFailed.accept(outcome.cause()));
        });
  }

  private static Class<? extends Channel> socketType() {
    return Epoll.isAvailable() ? EpollSocketChannel.class : NioSocketChannel.class;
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
