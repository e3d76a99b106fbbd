package io.github.norikv;

import io.github.norikv.NoriClient.Builder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The methods of {@link Builder}, which must be nested in {@link NoriClient} to keep its public name. */
abstract class ClientOptions {
  private List<String> endpoints = List.of();
  private long timeoutMs = 10_000;
  private long connectTimeoutMs = 3_000;
  private boolean isLazy;
  private boolean upgradesPipelines = true;
  private @Nullable ClusterId clusterId;
  private int pendingOperationsMax = 65_536;
  private long pendingBytesMax = 64 << 20;
  private final Security.Options options = new Security.Options();
  FailureDetection detection = FailureDetection.DEFAULT;

  /**
   * Sets the nodes to use.
   *
   * @param endpoints their addresses: {@code host:port} or {@code host}. The prefix {@code https://} selects TLS.
   * @return this builder
   */
  public Builder endpoints(String... endpoints) {
    this.endpoints = List.of(endpoints);
    return (Builder) this;
  }

  /**
   * Sets the deadline of each operation, including retries.
   *
   * @param timeout the timeout; 10 s by default
   * @return this builder
   */
  public Builder timeout(Duration timeout) {
    timeoutMs = Bytes.timeoutMillis(timeout);
    return (Builder) this;
  }

  /**
   * Sets how long {@link #connect} retries while no node is reachable.
   *
   * @param timeout the timeout; 3 s by default
   * @return this builder
   */
  public Builder connectTimeout(Duration timeout) {
    connectTimeoutMs = Bytes.timeoutMillis(timeout);
    return (Builder) this;
  }

  /**
   * Makes {@link #connect} only check the options, so that it needs no running node. The client connects in the
   * background, and each operation waits for a node until its deadline. It uses the cluster of the first node that
   * responds, unless {@link #clusterId(String)} names one.
   *
   * @param enabled false by default
   * @return this builder
   */
  public Builder lazy(boolean enabled) {
    isLazy = enabled;
    return (Builder) this;
  }

  /**
   * Lets a busy client move its operations from gRPC to a second, faster connection to the same port.
   *
   * @param enabled true by default; false keeps all operations on gRPC
   * @return this builder
   */
  public Builder pipelineUpgrade(boolean enabled) {
    upgradesPipelines = enabled;
    return (Builder) this;
  }

  /**
   * Accepts only nodes of this cluster or of its successors.
   *
   * @param id the 32 hex digits that {@code norikv status} shows; by default, the ID of the first node that responds
   * @return this builder
   */
  public Builder clusterId(String id) {
    clusterId = ClusterId.parse(id);
    return (Builder) this;
  }

  /**
   * Limits the unsettled operations. At the limit, a blocking call waits and an asynchronous one fails.
   *
   * @param operations the limit; 65,536 by default
   * @return this builder
   */
  public Builder pendingOperationsMax(int operations) {
    checkPositive("pendingOperationsMax", operations);
    pendingOperationsMax = operations;
    return (Builder) this;
  }

  /**
   * Limits the keys and values of unsettled operations, like {@link #pendingOperationsMax(int)}.
   *
   * @param bytes the limit; 64 MiB by default
   * @return this builder
   */
  public Builder pendingBytesMax(long bytes) {
    checkPositive("pendingBytesMax", bytes);
    pendingBytesMax = bytes;
    return (Builder) this;
  }

  private static void checkPositive(String name, long limit) {
    if (limit < 1) throw NoriException.invalid(name + " is " + limit + "; it must be at least 1");
  }

  /**
   * Turns TLS on or off. Without any TLS option, the client uses TLS if the endpoints start with {@code https://} or
   * {@code NORIKV_CERTS_DIR} is set. It then trusts {@code ca.crt} in that directory, or else the JVM's CAs.
   *
   * @param enabled true for TLS with the JVM's trust store, unless a CA is set; false for plaintext
   * @return this builder
   */
  public Builder tls(boolean enabled) {
    options.tls = enabled;
    return (Builder) this;
  }

  /**
   * Connects with TLS, and trusts the CAs in a file. Each new connection reads the file again.
   *
   * @param file one or more certificates in PEM format
   * @return this builder
   */
  public Builder caFile(Path file) {
    options.caFile = Objects.requireNonNull(file, "file");
    options.ca = null;
    return (Builder) this;
  }

  /**
   * Connects with TLS, and trusts these CAs.
   *
   * @param pem one or more certificates in PEM format
   * @return this builder
   */
  public Builder ca(String pem) {
    options.ca = Objects.requireNonNull(pem, "pem");
    options.caFile = null;
    return (Builder) this;
  }

  /**
   * Connects with TLS, and sets the name that the nodes' certificates must contain.
   *
   * @param name a host name or IP address; by default, the host of each endpoint
   * @return this builder
   */
  public Builder serverName(String name) {
    options.serverName = Endpoints.parseHost(name);
    return (Builder) this;
  }

  /**
   * Authenticates with a token. Beyond loopback, a token requires TLS.
   *
   * @param token the token, or empty for none; by default {@code NORIKV_TOKEN}, or the file {@code NORIKV_TOKEN_FILE}
   * @return this builder
   */
  public Builder token(String token) {
    Objects.requireNonNull(token, "token");
    options.token = () -> token.isEmpty() ? null : TokenSource.fixed("the argument of token()", token);
    return (Builder) this;
  }

  /**
   * Authenticates with tokens that can change.
   *
   * @param supplier called for each new connection, also after a node has rejected the token, and once a second
   *     while the client is in use. It must be thread-safe, and runs on the client's threads.
   * @return this builder
   */
  public Builder token(Supplier<String> supplier) {
    Objects.requireNonNull(supplier, "supplier");
    options.token = () -> TokenSource.of(supplier);
    return (Builder) this;
  }

  /** {@return the client, once a node has responded} A rejected token, certificate or cluster ID fails at once. */
  public NoriClient connect() {
    var parsed = Endpoints.parse(endpoints);
    var security = new Security(options, parsed, System.getenv());
    var admission = new Admission(pendingOperationsMax, pendingBytesMax);
    var startup = new Startup(connectTimeoutMs, timeoutMs);
    var loop = new EventLoop(detection.keepaliveTimeoutMs());
    var upgrades = new Upgrades(loop, security, upgradesPipelines);
    var dispatcher = new Dispatcher(loop, parsed.nodes(), security, clusterId, admission, startup, detection, upgrades);
    return new NoriClient(new Session(dispatcher, isLazy ? null : startup), timeoutMs, Consistency.LINEARIZABLE, 0);
  }
}
