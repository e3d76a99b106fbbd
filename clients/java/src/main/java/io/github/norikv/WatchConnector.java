package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.grpc.ChannelCredentials;
import io.grpc.ManagedChannel;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Starts the calls of watches, on channels that carry no operations. Event loop only.
 *
 * <p>A call goes only to a node that has a ready {@link Connection}, which vouches for its cluster and health.
 * gRPC refills a connection's flow control window whether or not its streams are read, so a stalled watch does
 * not block the others on its channel.
 */
final class WatchConnector {
  /** A node accepts 256 per connection. The rest is for cancelled streams that it has not released yet. */
  private static final int CALLS_MAX = 200;
  /** Calls that are started at a time. Thousands at once would make the nodes look frozen. */
  private static final int STARTING_MAX = 256;
  /** A call without a response no longer counts as starting after this time, so that it delays no others. */
  private static final long STARTING_TIME = 1_000 * Time.MS;
  /** How long after a new cluster view silence causes health checks. */
  private static final long SUSPICION_TIME = 1_000 * Time.MS;
  /** What a stalled watch buffers at most. */
  private static final int WINDOW_BYTES = 256 << 10;
  /** One channel to each node has windows that fill a long link. It takes few calls, which bounds their memory. */
  private static final int WIDE_WINDOW_BYTES = 4 << 20;
  private static final int WIDE_CALLS_MAX = 16;
  /** How long a wide channel outlives its last call. Connecting costs more than a small initial state. */
  private static final long IDLE_MAX = 5_000 * Time.MS;

  /** A connection for watches. */
  static final class Channel {
    final Node node;
    final ManagedChannel grpc;
    /** Takes no more calls. */
    boolean isRetired;
    final long openedAt = Time.now();
    private final boolean isWide;
    private int calls;
    private Timer.Task idleTimeout = Timer.Task.NONE;

    private Channel(Node node, ManagedChannel grpc, boolean isWide) {
      this.node = node;
      this.grpc = grpc;
      this.isWide = isWide;
    }
  }

  private final Dispatcher dispatcher;
  /** The streams that need a call, or whose call has had no response yet. */
  private final Set<WatchStream> connecting = new LinkedHashSet<>();
  /** The streams that leave a frozen node. One that is not synced yet may only be slow. */
  private final Set<WatchStream> synced = new LinkedHashSet<>();
  private final List<Channel> channels = new ArrayList<>();
  private boolean isFetchingToken;
  private long suspectsUntil;

  WatchConnector(Dispatcher dispatcher) {
    this.dispatcher = dispatcher;
  }

  int connectingCount() {
    return connecting.size();
  }

  /** Whether the dispatcher's timer must run. */
  boolean needsTicks() {
    if (!connecting.isEmpty() || Time.now() < suspectsUntil) return true;
    return !synced.isEmpty() && dispatcher.nodes.connections.stream()
        .anyMatch(each -> each.health.isProbing() && each.health.state() != Health.State.FROZEN);
  }

  /** An idle client sends no health checks. The view may have changed because a node that serves watches is frozen. */
  void onView() {
    if (synced.isEmpty()) return;
    suspectsUntil = Time.now() + SUSPICION_TIME;
    dispatcher.wake();
  }

  void setSynced(WatchStream stream, boolean isSynced) {
    if (isSynced) synced.add(stream);
    else synced.remove(stream);
  }

  void leaveFrozen(Node node) {
    if (synced.isEmpty() || !dispatcher.nodes.shouldLeave(node)) return;
    synced.stream().filter(stream -> stream.node == node).toList().forEach(this::leaveIfUnhealthy);
  }

  /** The connection for operations has been replaced, and those of the watches may lead to the same node. */
  void leaveReplaced(Node node) {
    for (Channel channel : channels) channel.isRetired |= channel.node == node;
    var reason = new NoriException(Code.UNAVAILABLE, node + " has returned no results", null);
    synced.stream().filter(stream -> stream.node == node).toList().forEach(stream -> stream.interrupt(reason));
  }

  /** Whether the health of the nodes matters, as it does while a call awaits its first response. */
  boolean needsHealthChecks() {
    return Time.now() < suspectsUntil || connecting.stream().anyMatch(WatchStream::hasCall);
  }

  void connect(WatchStream stream) {
    if (!connecting.add(stream)) return;
    stream.searchingSince = Time.now();
    if (connecting.size() <= STARTING_MAX && isDue(stream, stream.searchingSince)) fetchToken(List.of(stream));
    dispatcher.wake();
  }

  void remove(WatchStream stream) {
    connecting.remove(stream);
  }

  void release(Channel channel) {
    if (--channel.calls > 0) return;
    if (channel.isRetired || !channel.isWide) close(channel);
    else channel.idleTimeout = dispatcher.loop.schedule(() -> close(channel), IDLE_MAX);
  }

  private void close(Channel channel) {
    channel.isRetired = true;
    channel.idleTimeout.cancel();
    channels.remove(channel);
    channel.grpc.shutdownNow();
  }

  /** Ends all calls. Their watches connect again. */
  void disconnect() {
    List.copyOf(channels).forEach(this::close);
  }

  void tick(long now, Nodes.@Nullable Refusal refusal) {
    if (connecting.isEmpty()) return;
    var due = new ArrayList<WatchStream>();
    int room = STARTING_MAX;
    for (WatchStream stream : List.copyOf(connecting)) {
      if (stream.failIfOverdueOrRefused(now, refusal)) continue;
      if (stream.hasCall()) {
        if (now - stream.openedAt < STARTING_TIME) room--;
        leaveIfUnhealthy(stream);
      } else if (isDue(stream, now)) {
        due.add(stream);
      }
    }
    int count = Math.max(0, Math.min(room, due.size()));
    due.subList(count, due.size()).forEach(WatchStream::noteQueued);
    if (count > 0) fetchToken(due.subList(0, count));
  }

  private boolean isDue(WatchStream stream, long now) {
    return !isFetchingToken && now >= stream.retryAt && dispatcher.nodes.isConnected();
  }

  /** Three silent progress intervals can be longer than the deadline of the first batch. */
  private void leaveIfUnhealthy(WatchStream stream) {
    if (dispatcher.nodes.shouldLeave(stream.node)) {
      stream.leaveSilent(new NoriException(Code.UNAVAILABLE, stream.node + " is frozen or not ready", null));
    }
  }

  /** One fetch serves all streams that are due. It may block, so it runs outside the event loop. */
  private void fetchToken(List<WatchStream> streams) {
    isFetchingToken = true;
    Executor executor = dispatcher.security.token == null ? Runnable::run : Callbacks::executeUrgently;
    executor.execute(() -> {
      try {
        String token = dispatcher.security.currentToken();
        ChannelCredentials credentials = dispatcher.security.credentials();
        dispatcher.loop.execute(() -> stillWaiting(streams).forEach(stream -> open(stream, token, credentials)));
      } catch (RuntimeException | Error e) {
        NoriException failure = e instanceof NoriException known ? known : NoriException.ofSetup(e);
        dispatcher.loop.execute(() -> stillWaiting(streams).forEach(stream -> stream.interrupt(failure)));
      }
    });
  }

  private List<WatchStream> stillWaiting(List<WatchStream> streams) {
    isFetchingToken = false;
    return streams.stream().filter(connecting::contains).toList();
  }

  private void open(WatchStream stream, @Nullable String token, ChannelCredentials credentials) {
    Connection connection = dispatcher.nodes.chooseForWatch(stream.node);
    if (connection == null) return;
    Channel channel = channelTo(connection.node, credentials);
    channel.calls++;
    channel.idleTimeout.cancel();
    stream.open(channel, connection.headers(token));
  }

  private Channel channelTo(Node node, ChannelCredentials credentials) {
    List<Channel> open = channels.stream().filter(each -> each.node == node && !each.isRetired).toList();
    boolean needsWide = open.isEmpty() || !open.get(0).isWide;
    for (Channel channel : open) {
      if (!needsWide && channel.calls < (channel.isWide ? WIDE_CALLS_MAX : CALLS_MAX)) return channel;
    }
    int window = needsWide ? WIDE_WINDOW_BYTES : WINDOW_BYTES;
    String authority = dispatcher.security.authority(node.endpoint);
    var channel = new Channel(node,
        dispatcher.loop.newChannel(node.address, authority, credentials, window), needsWide);
    channels.add(needsWide ? 0 : channels.size(), channel);
    return channel;
  }
}
