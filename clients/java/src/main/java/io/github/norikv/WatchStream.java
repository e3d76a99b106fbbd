package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.KvGrpc;
import io.github.norikv.v1.WatchRequest;
import io.github.norikv.v1.WatchResponse;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Feeds one {@link Watcher} from a series of {@code Kv.Watch} calls. Event loop only, except where noted.
 *
 * <ol>
 * <li>Connect. {@link WatchConnector} chooses a node and starts a call, which continues after the last batch.
 * <li>Read. The stream requests one response whenever the watcher has room for it. Further responses wait in the
 * call's HTTP/2 window, and then in the node's log.
 * <li>Recover. After a retryable error, three silent progress intervals, or a frozen node, the stream reports one batch
 * that is not synced, backs off, and connects again.
 * </ol>
 *
 * <p>Before the first batch, a silent node may be frozen or only busy, and the deadline leaves no time to start over.
 * So the first silent call stays open beside the later ones, and the stream continues with whichever responds first.
 *
 * <p>Invariants:
 *
 * <ul>
 * <li>The watcher delivers every batch that it was offered, so resuming after the last of them leaves no gap.
 * <li>The watcher holds at most one interruption: the stream connects only when the consumer has taken all batches.
 * <li>Silence counts only while a response is requested, so a slow consumer causes no reconnect.
 * </ul>
 */
final class WatchStream {
  private static final int SILENT_INTERVALS = 3;
  private static final int DOUBLINGS_MAX = 6;
  /** How often a watch leaves a node without a quorum at once, until it is synced again. Perhaps none has one. */
  private static final int QUICK_MOVES_MAX = 3;
  /** A younger channel is not retired for a refusal. Many refused watches would otherwise open one each. */
  private static final long SETTLED = 1_000 * Time.MS;
  /** How long an established watch waits for its cluster while only another one responds. */
  static final long CLUSTER_GONE_MAX = 15_000 * Time.MS;
  private static final long NEVER = Long.MAX_VALUE;

  final Watcher watcher;
  final long startedAt = Time.now();
  /** Keeps a client with an open watch from being collected. */
  private final Session session;
  private final Dispatcher dispatcher;
  private final Timer timer;
  private final WatchRequest request;
  private final long timeoutMs;
  private final Consumer<NoriException> onClientClose = this::abort;
  /** Where the next call resumes. Empty for the initial state, or the present. */
  private String cursor;
  /** The state after the last batch, without its changes. Null before the first. */
  private @Nullable WatchResponse position;
  /** Null between calls. */
  private @Nullable Call call;
  /** The call that stays open although its first response is late. */
  private @Nullable Call slow;
  private Timer.Task silenceCheck = Timer.Task.NONE;
  private long firstBatchDeadline;
  private long clusterGoneSince = NEVER;
  private boolean hasEnded;
  /** Since the watch was last synced. On a slow link, each call may deliver a response before the next times out. */
  private int timeouts;
  private int quickMoves;
  // Since the last response.
  private int failures;
  private @Nullable NoriException lastFailure;

  /** The node of the current or latest call. */
  @Nullable Node node;
  /** When the current search for a node began. */
  long searchingSince;
  /** When the current call began. */
  long openedAt;
  /** The end of the backoff. */
  long retryAt;

  WatchStream(Session session, Timer timer, WatchRequest request, long timeoutMs) {
    this.session = session;
    this.timer = timer;
    this.request = request;
    this.timeoutMs = timeoutMs;
    firstBatchDeadline = Time.after(timeoutMs);
    dispatcher = session.dispatcher;
    cursor = request.getCursor();
    watcher = new Watcher(this, timer);
  }

  // From any thread.

  void start() {
    dispatcher.addCloseListener(onClientClose);
    resume();
  }

  /** The consumer has taken a batch. */
  void resume() {
    dispatcher.loop.execute(this::advance);
  }

  long writeCount() {
    return dispatcher.identities.count();
  }

  /** Starts a new call, whose first response says whether the watch is synced. A running one may be silent for long. */
  void refresh() {
    dispatcher.loop.execute(() -> {
      position = position.toBuilder().clearSynced().build();
      endCall();
      advance();
    });
  }

  void stop() {
    dispatcher.loop.execute(this::end);
  }

  private void abort(NoriException reason) {
    watcher.abort(reason);
    stop();
  }

  // On the event loop.

  private void advance() {
    if (hasEnded) return;
    if (call == null && watcher.isDrained()) dispatcher.watches.connect(this);
    else if (call != null && watcher.hasRoom()) call.requestResponse();
  }

  boolean hasCall() {
    return call != null;
  }

  void open(WatchConnector.Channel channel, Metadata headers) {
    node = channel.node;
    openedAt = Time.now();
    clusterGoneSince = NEVER;
    call = new Call(channel);
    call.grpc.start(call, headers);
    // A consumer that has passed a `resume` need not have asked for the initial state.
    boolean initial = request.getInitial() || isLoading();
    call.grpc.sendMessage(request.toBuilder().setCursor(cursor).setInitial(initial).build());
    call.grpc.halfClose();
    call.requestResponse();
    checkSilenceIn(silenceMax());
  }

  /** Whether the consumer has an incomplete initial state. */
  private boolean isLoading() {
    return position != null && position.getCursor().isEmpty();
  }

  /** The time that a new watch is queued behind others does not count towards its deadline. */
  void noteQueued() {
    if (node == null) firstBatchDeadline = Time.after(timeoutMs);
  }

  /** Fails the watch if its first batch is late, or if all nodes refuse the client. Returns whether it did. */
  boolean failIfOverdueOrRefused(long now, Nodes.@Nullable Refusal refusal) {
    // An established watch outlasts a faulty certificate, like any other connection error.
    if (call == null && refusal != null && searchingSince <= refusal.since()
        && (position == null || !isSurvivable(refusal.error()))) {
      fail(refusal.error());
      return true;
    }
    if (position != null) return failIfClusterIsGone();
    if (now < firstBatchDeadline) return false;
    String summary = "The watch did not start within " + (now - startedAt) / Time.MS + " ms: ";
    if (!dispatcher.nodes.isConnected()) fail(dispatcher.nodes.describe(summary + "no node is reachable"));
    else if (lastFailure != null) fail(lastFailure.as(lastFailure.code(), summary + lastFailure.getMessage()));
    else fail(NoriException.timedOut(summary + "no node has responded"));
    return true;
  }

  /** {@link #failIfClusterIsGone} decides about a foreign cluster. */
  private static boolean isSurvivable(NoriException error) {
    return RetryPolicy.isTransient(error.code()) || error.code() == Code.CLUSTER_MISMATCH;
  }

  private boolean failIfClusterIsGone() {
    long now = timer.now();
    clusterGoneSince = dispatcher.nodes.isClusterGone() ? Math.min(clusterGoneSince, now) : NEVER;
    if (now - clusterGoneSince < CLUSTER_GONE_MAX) return false;
    fail(dispatcher.nodes.describe("The watch has ended, because only another cluster responds"));
    return true;
  }

  private void received(WatchResponse response) {
    var batch = new WatchBatch(response);
    var next = WatchResponse.newBuilder().setCursor(response.getCursor()).setResume(response.getResume())
        .setSynced(response.getSynced()).setUnreachableGroups(response.getUnreachableGroups())
        .setWhole(response.getWhole()).build();
    if (!batch.changes().isEmpty() || batch.isReset() || !next.equals(position)) {
      watcher.offer(batch, response.getSerializedSize(), false);
    }
    position = next;
    failures = 0;
    cursor = batch.cursor().or(batch::resume).orElse(batch.isReset() ? "" : cursor);
    if (timeouts > 0 && batch.isSynced()) {
      timeouts = 0;
      checkSilenceIn(silenceMax());
    }
    lastFailure = null;
    if (batch.isSynced()) dispatcher.watches.setSynced(this, true);
    dispatcher.watches.remove(this);
    if (mayBeIsolated(response)) {
      call.channel.isRetired = true;
      interrupt(new NoriException(Code.UNAVAILABLE, node + " cannot reach the watched groups", null));
    } else {
      advance();
    }
  }

  /** Whether another node may reach the groups that this one does not. */
  private boolean mayBeIsolated(WatchResponse response) {
    long now = timer.now();
    boolean isPartial = response.getUnreachableGroups() > 0 && !response.getCursor().isEmpty();
    call.partialSince = isPartial ? Math.min(call.partialSince, now) : NEVER;
    if (response.getNoQuorum()) quickMoves++;
    else if (response.getSynced()) quickMoves = 0;
    return response.getNoQuorum() && quickMoves <= QUICK_MOVES_MAX
        || isPartial && now - call.partialSince > silenceMax();
  }

  /** Prepares the next call. The current one stays open if the first batch may still come from it. */
  void leaveSilent(NoriException reason) {
    if (position == null && slow == null) {
      slow = call;
      call = null;
    }
    interrupt(reason);
  }

  private void returnToSlow() {
    endCall();
    call = slow;
    slow = null;
    node = call.channel.node;
    checkSilenceIn(silenceMax());
  }

  private void endSlow() {
    Call ended = slow;
    slow = null;
    if (ended != null) ended.cancel();
  }

  /** Ends the current call, and either the watch too or prepares the next call. */
  void interrupt(NoriException reason) {
    // A rejected token is fetched once more before it counts.
    boolean isTokenRetry = reason.code() == Code.UNAUTHENTICATED
        && (lastFailure == null || lastFailure.code() != Code.UNAUTHENTICATED);
    if (!isTokenRetry && !RetryPolicy.isTransient(reason.code())) {
      fail(reason.code() == Code.UNAUTHENTICATED ? dispatcher.security.explain(reason) : reason);
      return;
    }
    endCall();
    if (position != null && failures == 0) {
      position = position.toBuilder().clearSynced().clearUnreachableGroups().build();
      watcher.offer(new WatchBatch(position), 0, true);
    }
    lastFailure = reason;
    retryAt = Time.now() + Math.max(reason.retryAfterMs * Time.MS, Time.backoff(++failures, 20, 2_000));
    advance();
  }

  void fail(NoriException error) {
    watcher.fail(error);
    end();
  }

  private void end() {
    hasEnded = true;
    endCall();
    endSlow();
    dispatcher.removeCloseListener(onClientClose);
  }

  private void endCall() {
    dispatcher.watches.remove(this);
    dispatcher.watches.setSynced(this, false);
    silenceCheck.cancel();
    if (call == null) return;
    Call ended = call;
    call = null;
    ended.cancel();
  }

  /** Doubles with each timeout, so that a large response can cross a slow link. */
  private long silenceMax() {
    long limitMs = (long) SILENT_INTERVALS * request.getProgressIntervalMs();
    // A frozen node must leave another one time for the first batch.
    if (position == null) limitMs = Math.min(limitMs, Math.max(1, timeoutMs / 2));
    return limitMs * Time.MS << Math.min(timeouts, DOUBLINGS_MAX);
  }

  private void checkSilenceIn(long delay) {
    silenceCheck.cancel();
    long dueAt = timer.now() + delay;
    silenceCheck = timer.schedule(() -> {
      long now = timer.now();
      // After a pause of the client, responses may be waiting in the socket.
      if (!call.isRequested || now - dueAt > Dispatcher.PAUSE) call.requestedAt = now;
      long left = call.requestedAt + silenceMax() - now;
      if (left > 0) {
        checkSilenceIn(left);
        return;
      }
      timeouts++;
      // The connection may be dead although its node is not.
      call.channel.isRetired = true;
      leaveSilent(NoriException.timedOut("no response from " + node));
    }, delay);
  }

  private final class Call extends ClientCall.Listener<WatchResponse> {
    final WatchConnector.Channel channel;
    final ClientCall<WatchRequest, WatchResponse> grpc;
    boolean isRequested;
    long requestedAt;
    /** Since when the call has reported unreachable groups. */
    long partialSince = NEVER;

    Call(WatchConnector.Channel channel) {
      this.channel = channel;
      grpc = channel.grpc.newCall(KvGrpc.getWatchMethod(), CallOptions.DEFAULT);
    }

    void cancel() {
      grpc.cancel("The watch has left this call", null);
      dispatcher.watches.release(channel);
    }

    void requestResponse() {
      if (isRequested) return;
      isRequested = true;
      requestedAt = timer.now();
      grpc.request(1);
    }

    @Override
    public void onMessage(WatchResponse response) {
      if (slow == this) returnToSlow();
      if (call != this) return;
      endSlow();
      isRequested = false;
      try {
        received(response);
      } catch (NoriException malformed) {
        fail(malformed);
      }
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      if (call != this && slow != this) return;
      NoriException reason = noteEnd(status, trailers);
      if (slow == this && !RetryPolicy.isTransient(reason.code())) returnToSlow();
      if (call == this) interrupt(reason);
      else endSlow();
    }

    /** Returns why the call has ended, and retires a channel that may be the cause. */
    private NoriException noteEnd(Status status, Metadata trailers) {
      var failure = status.asException(trailers);
      NoriException fromNode = NoriException.fromNode(failure).orElse(null);
      if (fromNode != null) {
        // Behind a load balancer, a new connection may reach another node.
        boolean isRefusal = fromNode.code() == Code.UNAVAILABLE || fromNode.code() == Code.QUORUM_UNAVAILABLE;
        channel.isRetired |= isRefusal && Time.now() - channel.openedAt >= SETTLED;
        return fromNode;
      }
      // gRPC would delay the next call on this channel with a backoff of its own.
      channel.isRetired = true;
      var lost = NoriException.ofTransport(failure);
      // INTERNAL covers a clean end of the stream, and a reset or a truncated response.
      return lost.code() == Code.INTERNAL ? lost.as(Code.UNAVAILABLE, "The stream ended: " + lost.getMessage()) : lost;
    }
  }
}
