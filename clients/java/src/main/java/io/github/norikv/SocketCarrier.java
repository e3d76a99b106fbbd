package io.github.norikv;

import com.google.protobuf.CodedOutputStream;
import io.github.norikv.v1.OperationFrame;
import io.github.norikv.v1.ResultFrame;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelInboundHandlerAdapter;
import io.grpc.netty.shaded.io.netty.handler.codec.ByteToMessageDecoder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Carries a pipeline on an upgraded connection, with the flow control and the pings that HTTP/2 would supply. Event
 * loop only.
 */
final class SocketCarrier {
  interface Listener {
    /** The first pong has arrived, so messages pass in both directions. */
    void onOpen();

    /** Bytes have arrived, perhaps only part of a TLS record. */
    void onBytes();

    /** A message of any type is complete. */
    void onMessageEnd();

    /** May throw, which ends the connection. */
    void onFrame(ResultFrame results);

    /** A pong, which may be a heartbeat, says that the node is not ready. */
    void onUnready();

    /** Not called after {@link SocketCarrier#close}, and never from within a method of the carrier. */
    void onEnd(Status status, Metadata trailers);
  }

  private static final int INITIAL_CREDIT_BYTES = 65_535;
  /** As in gRPC, a new frame may begin while fewer bytes than this are waiting. */
  private static final int BACKLOG_BYTES_MAX = 32 << 10;
  /** The node's ping may be far behind large results. So a client that only receives says that it is alive. */
  private static final long SIGN_OF_LIFE = 5_000 * Time.MS;

  private final Timer timer;
  private final long keepaliveTimeout;
  private final Listener listener;
  private final Runnable onReady;
  /** The messages that wait for credit. The first may have been sent in part. */
  private final Queue<ByteBuf> backlog = new ArrayDeque<>();
  /** Who waits for the ping in flight. There is only one, because a pong does not say which pings it answers. */
  private List<Consumer<Boolean>> pinged = List.of();
  /** Who waits for the next ping. An earlier ping would give them too short a round trip. */
  private List<Consumer<Boolean>> unpinged = new ArrayList<>();
  private @Nullable Channel channel;
  /** The timeout of the upgrade, then the keepalive, and last the report of the end. */
  private Timer.Task task;
  private long backlogBytes;
  private long creditBytes = INITIAL_CREDIT_BYTES;
  private long heardAt;
  private long wroteAt;
  private boolean isClosed;

  /** @param onReady called when {@link #isReady} may have become true */
  SocketCarrier(Timer timer, long keepaliveTimeoutMs, Listener listener, Runnable onReady) {
    this.timer = timer;
    this.listener = listener;
    this.onReady = onReady;
    keepaliveTimeout = Time.nanos(keepaliveTimeoutMs);
    task = timer.schedule(() -> fail("no response to the upgrade"), Connection.HANDSHAKE_TIMEOUT);
  }

  /** Takes a channel that has not connected yet. */
  void attach(Channel socket, @Nullable ChannelHandler tls, String request) {
    channel = socket;
    socket.pipeline().addLast(new Arrivals());
    if (tls != null) socket.pipeline().addLast(tls);
    socket.pipeline().addLast(new Decoder(request));
  }

  boolean isClosed() {
    return isClosed;
  }

  boolean isReady() {
    return !isClosed && backlogBytes < BACKLOG_BYTES_MAX;
  }

  void send(OperationFrame frame) {
    if (isClosed) return;
    int bytes = frame.getSerializedSize();
    ByteBuf message = prefix(UpgradeReader.FRAME, bytes).writerIndex(UpgradeReader.PREFIX_BYTES + bytes);
    try {
      var body = CodedOutputStream.newInstance(message.nioBuffer(UpgradeReader.PREFIX_BYTES, bytes));
      frame.writeTo(body);
      body.flush();
    } catch (IOException wrongSize) {
      message.release();
      throw new UncheckedIOException(wrongSize);
    }
    write(message);
  }

  /** No more frames follow. The node ends the connection when it has answered the rest. */
  void halfClose() {
    sendControl(UpgradeReader.END);
  }

  /** Finds out whether the node is ready and has a quorum. There is no result if the connection ends first. */
  void ping(Consumer<Boolean> onPong) {
    unpinged.add(onPong);
    pingIfDue();
  }

  /** The node cancels the operations in flight. */
  void close() {
    isClosed = true;
    task.cancel();
    while (!backlog.isEmpty()) backlog.remove().release();
    // Closing above TLS would write, and wait for a node that may not be reading.
    ChannelHandlerContext belowTls = channel == null ? null : channel.pipeline().firstContext();
    if (belowTls != null) belowTls.close();
  }

  void fail(Throwable cause) {
    end(Status.UNAVAILABLE.withCause(cause).asException(new Metadata()));
  }

  private void fail(String reason) {
    end(Status.UNAVAILABLE.withDescription(reason).asException(new Metadata()));
  }

  private void end(StatusException end) {
    if (isClosed) return;
    close();
    // A write can fail at once, while the dispatcher iterates over its connections.
    task = timer.schedule(() -> listener.onEnd(end.getStatus(), end.getTrailers()), 0);
  }

  private ByteBuf prefix(int type, int bodyBytes) {
    return channel.alloc().ioBuffer(UpgradeReader.PREFIX_BYTES + bodyBytes).writeByte(type).writeInt(bodyBytes);
  }

  private void sendControl(int type) {
    if (!isClosed) write(prefix(type, 0));
  }

  private void write(ByteBuf message) {
    backlog.add(message);
    backlogBytes += message.readableBytes();
    writeBacklog();
  }

  private void writeBacklog() {
    if (creditBytes == 0 || backlog.isEmpty()) return;
    while (creditBytes > 0 && !backlog.isEmpty()) {
      ByteBuf next = backlog.element();
      ByteBuf part = next.readableBytes() <= creditBytes ? backlog.remove() : next.readRetainedSlice((int) creditBytes);
      creditBytes -= part.readableBytes();
      backlogBytes -= part.readableBytes();
      channel.write(part, channel.voidPromise());
    }
    wroteAt = timer.now();
    channel.flush();
  }

  private void pingIfDue() {
    if (!pinged.isEmpty() || unpinged.isEmpty()) return;
    pinged = unpinged;
    unpinged = new ArrayList<>();
    sendControl(UpgradeReader.PING);
  }

  private void ponged(boolean isNodeReady) {
    List<Consumer<Boolean>> answered = pinged;
    pinged = List.of();
    if (!isNodeReady) listener.onUnready();
    answered.forEach(each -> each.accept(isNodeReady));
    pingIfDue();
  }

  private void opened() {
    task.cancel();
    keepAlive();
    listener.onOpen();
  }

  /** Pings a quiet node, and fails if that stays quiet. */
  private void keepAlive() {
    if (isClosed) return;
    long quietSince = heardAt;
    long delay = quietSince + Time.nanos(EventLoop.KEEPALIVE_MS) - timer.now();
    if (delay > 0) {
      task = timer.schedule(this::keepAlive, delay);
      return;
    }
    task = timer.schedule(() -> {
      if (heardAt == quietSince) fail("no response to a ping");
      else keepAlive();
    }, keepaliveTimeout);
    ping(isNodeReady -> {});
  }

  private void receive(UpgradeReader.Message message) throws IOException {
    listener.onMessageEnd();
    ByteBuf body = message.body();
    switch (message.type()) {
      case UpgradeReader.FRAME -> listener.onFrame(ResultFrame.parseFrom(body.nioBuffer()));
      case UpgradeReader.PING -> sendControl(UpgradeReader.PONG);
      case UpgradeReader.PONG -> ponged(body.readByte() == 1);
      case UpgradeReader.CREDIT -> {
        boolean wasReady = isReady();
        creditBytes += body.readUnsignedInt();
        writeBacklog();
        if (!wasReady) onReady.run();
      }
      default -> end(UpgradeReader.readTrailers(body));
    }
  }

  /** Lies below TLS, so that every byte of a slow download counts. */
  private final class Arrivals extends ChannelInboundHandlerAdapter {
    @Override
    public void channelRead(ChannelHandlerContext context, Object bytes) {
      heardAt = timer.now();
      listener.onBytes();
      context.fireChannelRead(bytes);
      boolean isAccepted = wroteAt != 0;
      if (isAccepted && heardAt - wroteAt >= SIGN_OF_LIFE && backlog.isEmpty()) sendControl(UpgradeReader.PONG);
    }
  }

  private final class Decoder extends ByteToMessageDecoder {
    private final String request;
    private boolean isAccepted;

    Decoder(String request) {
      this.request = request;
    }

    @Override
    public void channelActive(ChannelHandlerContext context) {
      // With TLS, nothing is sent before the node's certificate has been verified.
      context.writeAndFlush(Unpooled.copiedBuffer(request, StandardCharsets.US_ASCII), context.voidPromise());
    }

    @Override
    protected void decode(ChannelHandlerContext context, ByteBuf in, List<Object> unused) {
      try {
        if (isClosed) {
          in.skipBytes(in.readableBytes());
        } else if (isAccepted) {
          UpgradeReader.Message message = UpgradeReader.readMessage(in);
          if (message != null) receive(message);
        } else if (UpgradeReader.readAcceptance(in)) {
          isAccepted = true;
          ping(isNodeReady -> opened());
        }
      } catch (IOException | RuntimeException e) {
        fail(e);
      }
    }

    @Override
    public void channelInactive(ChannelHandlerContext context) throws Exception {
      super.channelInactive(context);
      fail("the connection was closed");
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
      fail(cause);
    }
  }
}
