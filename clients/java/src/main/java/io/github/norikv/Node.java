package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.netty.util.NetUtil;
import java.net.InetSocketAddress;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * One address of an endpoint, or one of its {@link Workers}: opens its connections, with backoff, and remembers its
 * last error. Event loop only.
 */
final class Node {
  /** The longest backoff while the client has no connection at all. */
  private static final long URGENT_DELAY = 250 * Time.MS;
  /** A firewall may block a worker's port for good, and operations do not wait for it. */
  private static final int WORKER_DELAY_MAX_MS = 5_000;
  private static final int WINDOW_BYTES = 4 << 20;

  final String endpoint;
  final InetSocketAddress address;
  final boolean isWorker;
  final Replacer replacer;
  /** Whether this worker is no longer wanted. */
  boolean isDropped;
  private final Dispatcher dispatcher;
  private final Security security;
  /** Why the latest connection failed or ended. Null once another is ready. */
  @Nullable NoriException failure;
  /** Whether waiting cannot cure {@link #failure}: the token, the certificate or the cluster is wrong. */
  boolean isRefused;
  /** When the connection began that ended with {@link #failure}. */
  long failedDialAt;
  /** The foreign cluster that was last reported in a warning. */
  @Nullable ClusterId foreignId;
  /** When the current connection began, or 0 if there is none. */
  private long dialedAt;
  private boolean isConnected;
  private int failures;
  private long failedAt;
  private long delay;

  Node(Dispatcher dispatcher, Security security, String endpoint, InetSocketAddress address) {
    this(dispatcher, security, endpoint, address, false);
  }

  private Node(Dispatcher dispatcher, Security security, String endpoint, InetSocketAddress address, boolean isWorker) {
    this.isWorker = isWorker;
    this.dispatcher = dispatcher;
    this.security = security;
    this.endpoint = endpoint;
    this.address = address;
    replacer = new Replacer(dispatcher, this);
  }

  /** Whether a {@code host:port} from a view names this node. */
  boolean isAt(String advertised) {
    return advertised.equalsIgnoreCase(endpoint) || advertised.equals(NetUtil.toSocketAddressString(address));
  }

  /** The port of a {@code host:port} from a view, or 0 if it has another host than this node. */
  int portOf(String advertised) {
    int start = advertised.lastIndexOf(':') + 1;
    String port = advertised.substring(start);
    boolean isHere = isAt(advertised.substring(0, start) + address.getPort());
    return isHere && port.matches("\\d{1,5}") && Integer.parseInt(port) <= 0xffff ? Integer.parseInt(port) : 0;
  }

  /** A worker has the IP address of its node, and its certificate is verified against the same name. */
  Node workerAt(int port) {
    String name = endpoint.substring(0, endpoint.lastIndexOf(':') + 1) + port;
    return new Node(dispatcher, security, name, new InetSocketAddress(address.getAddress(), port), true);
  }

  boolean isDown() {
    return dialedAt == 0;
  }

  /** How long the current handshake has taken, or -1 if none is in progress. */
  long connectingFor(long now) {
    return dialedAt == 0 || isConnected ? -1 : Math.max(0, now - dialedAt);
  }

  void dialIfDue(long now, boolean isUrgent) {
    if (!isDown() || now - failedAt < (isUrgent ? Math.min(delay, URGENT_DELAY) : delay)) return;
    dialedAt = now;
    newConnection(dispatcher.nodes::open, this::failed);
  }

  /** Creates a connection that is not started yet. Either callback runs on the event loop. */
  void newConnection(Consumer<Connection> onCreated, Consumer<NoriException> onFailed) {
    EventLoop loop = dispatcher.loop;
    // Reading the token and setting up TLS may block.
    Callbacks.executeUrgently(() -> {
      try {
        String token = security.currentToken();
        ManagedChannel channel =
            loop.newChannel(address, security.authority(endpoint), security.credentials(), WINDOW_BYTES);
        loop.execute(() -> onCreated.accept(new Connection(dispatcher, this, channel, token)));
      } catch (RuntimeException | Error e) {
        loop.execute(() -> onFailed.accept(e instanceof NoriException known ? known : NoriException.ofSetup(e)));
      }
    });
  }

  void connected() {
    isConnected = true;
    failure = null;
    isRefused = false;
  }

  void retired() {
    isConnected = false;
    dialedAt = 0;
    delay = 0;
  }

  void failed(NoriException reason) {
    long now = Time.now();
    boolean isTokenRejected = reason.code() == Code.UNAUTHENTICATED;
    boolean wasTokenRejected = failure != null && failure.code() == Code.UNAUTHENTICATED;
    String tlsProblem = NodeTrustManager.problemOf(reason);
    // A rejected token is fetched once more before it counts.
    isRefused = isTokenRejected ? wasTokenRejected : tlsProblem != null || reason.code() == Code.CLUSTER_MISMATCH;
    if (tlsProblem != null) failure = reason.as(Code.UNAVAILABLE, tlsProblem);
    else failure = isTokenRejected ? security.explain(reason) : reason;
    // A connection that ends soon after its handshake does not reset the backoff.
    failures = isConnected && now - dialedAt > URGENT_DELAY ? 0 : failures + 1;
    int longestMs = isWorker ? WORKER_DELAY_MAX_MS : 1_000;
    delay = failures == 0 || isTokenRejected && !wasTokenRejected ? 0 : Time.backoff(failures, 50, longestMs);
    failedAt = now;
    failedDialAt = dialedAt;
    dialedAt = 0;
    isConnected = false;
  }

  @Override
  public String toString() {
    String ip = address.getAddress().getHostAddress();
    return endpoint.startsWith(ip + ":") || endpoint.startsWith("[") ? endpoint : endpoint + " (" + ip + ")";
  }
}
