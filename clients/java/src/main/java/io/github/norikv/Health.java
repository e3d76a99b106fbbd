package io.github.norikv;

import com.google.protobuf.Empty;
import com.google.protobuf.Int32Value;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.protobuf.ProtoUtils;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether the node of one connection is frozen, and whether to avoid it. Event loop only.
 *
 * <p>A node that owes results and sends nothing gets a health check. It is frozen from the timeout of that check until
 * it sends anything. It is unready after a negative check, as it is without a quorum. In both cases, it is avoided
 * until a later check returns {@code SERVING}.
 *
 * <p>A proxy may send health checks to other nodes. So the connection is also stalled if it has owed a result for two
 * seconds and returned none.
 */
final class Health {
  /** From best to worst. */
  enum State { HEALTHY, SUSPECT, AVOIDED, UNREADY, FROZEN }

  /** These two messages have the wire format of the health protocol's, so the client needs no generated classes. */
  static final MethodDescriptor<Empty, Int32Value> CHECK = MethodDescriptor
      .newBuilder(ProtoUtils.marshaller(Empty.getDefaultInstance()),
          ProtoUtils.marshaller(Int32Value.getDefaultInstance()))
      .setType(MethodDescriptor.MethodType.UNARY).setFullMethodName("grpc.health.v1.Health/Check").build();
  private static final int SERVING = 1;
  private static final long SILENCE = 200 * Time.MS;
  private static final long PROBE_TIMEOUT = 400 * Time.MS;
  private static final long AVOIDANCE = 1_000 * Time.MS;
  private static final long SLOW_FRAME = 50 * Time.MS;
  private static final Metadata.Key<String> NO_QUORUM =
      Metadata.Key.of("norikv-quorum", Metadata.ASCII_STRING_MARSHALLER);
  /** How long a connection may return no result, and the most that uploads add to that. */
  private static final long STALL = 2_000 * Time.MS;
  /** The time between two refusals counts towards a stall if it is shorter than this. */
  private static final long REFUSAL_GAP_MAX = 1_500 * Time.MS;
  /** Operations leave a node that is not ready only after this time, in which the other nodes are checked. */
  private static final long UNREADY_WAIT = 150 * Time.MS;

  private final Channel channel;
  private final LongSupplier clock;
  /** Set once the pipeline has left gRPC. A check of one connection says nothing about another. */
  private @Nullable SocketCarrier socket;
  private long roundTrip = Long.MAX_VALUE;
  private long silentSince;
  private long excusedUntil;
  /** When the first bytes of an incomplete result frame arrived, or 0. */
  private long frameStartedAt;
  /** When the unanswered health check was sent, or 0. */
  private long probedAt;
  private long probeTimeout;
  /** When to check whether the node is ready again, or 0 if it is not avoided. */
  private long recheckAt;
  private boolean isFrozen;
  private boolean isUnready;
  private long unreadySince;
  /** The node's latest notice on the stream. */
  private boolean lacksQuorum;
  private boolean isStalled;
  /** Stale reads prove nothing, because another operation has been sent since the last result. */
  private boolean needsQuorum;
  /** How long a result has been due since the last one. */
  private long owed;
  private boolean hasOwed;
  private long tickedAt;
  /** When the node last refused an operation, or 0 after a result. */
  private long refusedAt;

  Health(Channel channel, LongSupplier clock) {
    this.channel = channel;
    this.clock = clock;
  }

  /** The time by which the node's responses are judged. See {@link FailureDetection}. */
  long now() {
    return clock.getAsLong();
  }

  /** The time that a slow link needs for a request. Socket buffers hide the real progress of an upload. */
  static long uploadTime(long bytes) {
    return Math.min(bytes / 256, 4_000) * Time.MS;
  }

  State state() {
    if (isFrozen) return State.FROZEN;
    if (isUnready || lacksQuorum) return State.UNREADY;
    if (recheckAt != 0) return State.AVOIDED;
    return isProbing() ? State.SUSPECT : State.HEALTHY;
  }

  boolean isProbing() {
    return probedAt != 0;
  }

  boolean isUsable() {
    return !isFrozen && !isUnready && !lacksQuorum;
  }

  /** Whether the connection should be replaced. */
  boolean isSuspect() {
    return isFrozen || isStalled;
  }

  /** Whether the node holds an attempt because it has no quorum or is not ready. */
  boolean holds(Attempt attempt) {
    long now = now();
    if (lacksQuorum) return now - attempt.sentAt >= SILENCE;
    return isUnready && owed >= SILENCE && now - attempt.dueAt >= SILENCE && now - unreadySince >= UNREADY_WAIT;
  }

  /** 0 until it has been measured. */
  long roundTrip() {
    return roundTrip == Long.MAX_VALUE ? 0 : roundTrip;
  }

  void noteQuorum(boolean isLost) {
    lacksQuorum = isLost;
    if (isLost) avoid();
  }

  void sent(Operation<?> operation) {
    needsQuorum |= !operation.mayBeStale;
  }

  /** A result has arrived, or an error that is the operation's own. */
  void answered(Operation<?> operation) {
    if (needsQuorum && operation.mayBeStale) return;
    needsQuorum = false;
    isStalled = false;
    owed = 0;
    refusedAt = 0;
  }

  /** The node could not serve an operation. */
  void refused() {
    long now = now();
    if (refusedAt != 0 && now - refusedAt < REFUSAL_GAP_MAX) owed += now - refusedAt;
    refusedAt = now;
    isStalled |= owed >= STALL;
  }

  /** Counts the time since the last tick if a result is due. */
  void owe(boolean isDue, long unansweredBytes) {
    long now = now();
    if (isDue) owed += Math.min(now - tickedAt, Dispatcher.PAUSE);
    hasOwed |= isDue;
    tickedAt = now;
    isStalled |= owed >= STALL + Math.min(uploadTime(unansweredBytes), STALL);
  }

  /** Whether the connection is stalled. True only once, until a result is due again. */
  boolean takeStall() {
    boolean isNew = isStalled && hasOwed;
    hasOwed = false;
    return isNew;
  }

  /** Declares the connection stalled until its next result. */
  void stall() {
    isStalled = true;
  }

  /** Timeouts count from this instant at the earliest: the end of a client pause or of a slow transfer. */
  long excusedUntil() {
    return excusedUntil;
  }

  void excuse() {
    excusedUntil = now();
  }

  /** A large request or response has made progress. */
  void transferred() {
    excuse();
    owed = 0;
    isStalled = false;
  }

  void avoid() {
    recheckAt = now() + AVOIDANCE;
  }

  /** The connection was idle, and now awaits a result. */
  void expectResponse() {
    silentSince = now();
  }

  void receivedBytes() {
    long now = now();
    heard(now);
    if (frameStartedAt == 0) frameStartedAt = now;
    else if (now - frameStartedAt > SLOW_FRAME) transferred();
  }

  void receivedFrame() {
    frameStartedAt = 0;
  }

  /** Any exchange is an upper bound of the round trip time. */
  void measured(long duration) {
    roundTrip = Math.min(roundTrip, duration);
  }

  private void heard(long now) {
    silentSince = now;
    isFrozen = false;
  }

  /** @param isWatched whether silence causes a health check */
  void tick(boolean isWatched, long unansweredBytes) {
    long now = now();
    long silence = now - Math.max(silentSince, excusedUntil);
    if (isProbing()) {
      if (Math.min(silence, now - probedAt) < probeTimeout) return;
      isFrozen = true;
      avoid();
    } else if (isWatched && silence >= SILENCE || recheckAt != 0 && now >= recheckAt) {
      probedAt = now;
      probeTimeout = Math.max(PROBE_TIMEOUT, 4 * roundTrip) + uploadTime(unansweredBytes);
      check(this::probed);
    }
  }

  private void probed(boolean isReady) {
    long now = now();
    roundTrip = Math.min(now - probedAt, AVOIDANCE);
    probedAt = 0;
    heard(now);
    if (isReady) isUnready = false;
    else noteUnready();
    if (isReady && now >= recheckAt) recheckAt = 0;
  }

  /** Also called for heartbeats, which leave no silence that would cause a health check. */
  void noteUnready() {
    if (!isUnready) unreadySince = now();
    isUnready = true;
    avoid();
  }

  /** Replaces health checks with the pings of an upgraded connection. */
  void checkWith(SocketCarrier upgraded) {
    socket = upgraded;
  }

  /**
   * Finds out whether the node is ready and has a quorum. The check has no deadline, because a late response shows that
   * the node is back. Keepalive ends a dead connection.
   */
  void check(Consumer<Boolean> onResult) {
    if (socket != null) {
      socket.ping(onResult);
      return;
    }
    ClientCall<Empty, Int32Value> call = channel.newCall(CHECK, CallOptions.DEFAULT);
    call.start(new ClientCall.Listener<>() {
      private boolean hasQuorum;
      private boolean isServing;

      @Override
      public void onHeaders(Metadata headers) {
        hasQuorum = !headers.containsKey(NO_QUORUM);
      }

      @Override
      public void onMessage(Int32Value status) {
        isServing = status.getValue() == SERVING;
      }

      @Override
      public void onClose(Status status, Metadata trailers) {
        // A proxy may not pass health checks on.
        onResult.accept(status.isOk() ? isServing && hasQuorum : status.getCode() != Status.Code.UNAVAILABLE);
      }
    }, new Metadata());
    call.sendMessage(Empty.getDefaultInstance());
    call.halfClose();
    call.request(1);
  }
}
