package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.Operation.Request;
import io.github.norikv.v1.GetRequest;
import io.github.norikv.v1.KvGrpc;
import io.github.norikv.v1.OperationFrame;
import io.github.norikv.v1.PutRequest;
import io.github.norikv.v1.PutResponse;
import io.github.norikv.v1.ScanRequest;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A thread-safe client for one NoriKV cluster. Share one instance per process.
 *
 * <pre>{@code
 * try (NoriClient db = NoriClient.connect("127.0.0.1:7447")) {
 *   db.put("user:42", "alice");
 * }
 * }</pre>
 *
 * <p>Any node serves any key. Calls are distributed round-robin and fail over when a node is lost. Transient errors are
 * retried until the timeout, and a write is applied at most once. Failures are thrown as {@link NoriException}, and
 * futures complete exceptionally with it.
 */
public final class NoriClient implements AutoCloseable {
  /** The limit on concurrent operations of {@link #getAll} and {@link #writeAll}. */
  private static final int CONCURRENCY_MAX = 256;

  private final Connection connection;
  private final long timeoutMs;
  private final Consistency consistency;

  private NoriClient(Connection connection, long timeoutMs, Consistency consistency) {
    this.connection = connection;
    this.timeoutMs = timeoutMs;
    this.consistency = consistency;
  }

  /**
   * Connects to a cluster with default options. {@code NORIKV_CERTS_DIR} selects TLS, and {@code NORIKV_TOKEN} or
   * {@code NORIKV_TOKEN_FILE} supplies a token.
   *
   * @param endpoints node addresses such as {@code 127.0.0.1:7447}; the client uses only these nodes
   * @return the client, once a node has responded
   */
  public static NoriClient connect(String... endpoints) {
    return builder().endpoints(endpoints).connect();
  }

  /** {@return a builder for a client with custom options} */
  public static Builder builder() {
    return new Builder();
  }

  /** Options of a client. */
  public static final class Builder {
    private List<String> endpoints = List.of();
    private long timeoutMs = 10_000;
    private long connectTimeoutMs = 3_000;
    private final Security.Options options = new Security.Options();

    private Builder() {}

    /**
     * Sets the nodes to use.
     *
     * @param endpoints their addresses: {@code host:port} or {@code host}. The prefix {@code https://} selects TLS.
     * @return this builder
     */
    public Builder endpoints(String... endpoints) {
      this.endpoints = List.of(endpoints);
      return this;
    }

    /**
     * Sets the deadline of each operation, including retries.
     *
     * @param timeout the timeout; 10 s by default
     * @return this builder
     */
    public Builder timeout(Duration timeout) {
      timeoutMs = Bytes.millis("timeout", timeout);
      return this;
    }

    /**
     * Sets how long {@link #connect} retries while no node is reachable.
     *
     * @param timeout the timeout; 3 s by default
     * @return this builder
     */
    public Builder connectTimeout(Duration timeout) {
      connectTimeoutMs = Bytes.millis("timeout", timeout);
      return this;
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
      return this;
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
      return this;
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
      return this;
    }

    /**
     * Connects with TLS, and sets the name that the nodes' certificates must contain.
     *
     * @param name a host name or IP address; by default, the host of each endpoint
     * @return this builder
     */
    public Builder serverName(String name) {
      options.serverName = Endpoints.parseHost(name);
      return this;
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
      return this;
    }

    /**
     * Authenticates with tokens that can change.
     *
     * @param supplier called for each request, and once more after a node has rejected the token. It must be
     *     thread-safe and must not block.
     * @return this builder
     */
    public Builder token(Supplier<String> supplier) {
      Objects.requireNonNull(supplier, "supplier");
      options.token = () -> TokenSource.of(supplier);
      return this;
    }

    /** {@return the client, once a node has responded} A rejected token or certificate fails at once. */
    public NoriClient connect() {
      var parsed = Endpoints.parse(endpoints);
      var security = new Security(options, parsed, System.getenv());
      String target = EndpointResolver.target(parsed.nodes(), security.trust != null && options.serverName == null);
      var builder = NettyChannelBuilder.forTarget(target, security.credentials());
      if (options.serverName != null) builder.overrideAuthority(options.serverName);
      var channel = builder
          .defaultLoadBalancingPolicy("round_robin")
          .disableRetry()
          // Room for a scan page or a value, with its overhead.
          .maxInboundMessageSize(8 << 20)
          .keepAliveTime(10, TimeUnit.SECONDS)
          .keepAliveTimeout(3, TimeUnit.SECONDS)
          .build();
      var db = new NoriClient(new Connection(channel, security, parsed.nodes().size()), timeoutMs, Consistency.LEASE);
      // An empty frame tests the connection and the token: any node responds to it.
      var request = new Request<>(KvGrpc.getBatchMethod(), identity -> OperationFrame.getDefaultInstance(),
          response -> response, false);
      var hello = new Operation<>(db.connection, request, Math.max(timeoutMs, connectTimeoutMs), connectTimeoutMs);
      try {
        hello.await();
        return db;
      } catch (NoriException e) {
        db.close();
        if (e.code() == Code.UNAUTHENTICATED || hello.isTlsRefused()) throw e;
        throw e.as(Code.UNAVAILABLE, "No node is reachable at " + String.join(", ", endpoints) + ": " + e.getMessage()
            + ". Check that endpoints use the client port, 7447 by default."
            + " To wait longer for nodes that are starting, set connectTimeout.");
      }
    }
  }

  /**
   * Returns a view with another timeout: {@code db.withTimeout(Duration.ofSeconds(1)).get("a")}.
   *
   * @param timeout the deadline of each operation, and of each page of a scan
   * @return a view that shares this client's connections, and is closed with it
   */
  public NoriClient withTimeout(Duration timeout) {
    return new NoriClient(connection, Bytes.millis("timeout", timeout), consistency);
  }

  /**
   * Returns a view with another consistency level: {@code db.withConsistency(Consistency.STALE).get("a")}.
   *
   * @param consistency the level for gets and scans
   * @return a view that shares this client's connections, and is closed with it
   */
  public NoriClient withConsistency(Consistency consistency) {
    return new NoriClient(connection, timeoutMs, consistency);
  }

  private <Q, A, R> Operation<Q, A, R> start(Request<Q, A, R> request) {
    return new Operation<>(connection, request, timeoutMs);
  }

  // Reading.

  private Operation<?, ?, Optional<Entry>> startGet(ByteString key) {
    var message = GetRequest.newBuilder().setKey(key).setConsistency(consistency.message)
        .setMaxStalenessMs(consistency.maxStalenessMs).build();
    return start(new Request<>(KvGrpc.getGetMethod(), identity -> message,
        response -> response.getFound()
            ? Optional.of(new Entry(key, response.getValue(), response.getVersion()))
            : Optional.empty(),
        false));
  }

  /**
   * Reads a key: {@code db.get("user:42").map(Entry::value).orElse("unknown")}.
   *
   * @param key the key
   * @return the entry, or empty if the key does not exist
   */
  public Optional<Entry> get(String key) {
    return startGet(Bytes.of(key)).await();
  }

  /**
   * Reads a binary key.
   *
   * @param key the key
   * @return the entry, or empty if the key does not exist
   */
  public Optional<Entry> get(byte[] key) {
    return startGet(Bytes.of(key)).await();
  }

  /**
   * Reads a key asynchronously.
   *
   * @param key the key
   * @return a future of the entry, which is empty if the key does not exist
   */
  public CompletableFuture<Optional<Entry>> getAsync(String key) {
    return startGet(Bytes.of(key)).future;
  }

  /**
   * Reads a binary key asynchronously.
   *
   * @param key the key
   * @return a future of the entry, which is empty if the key does not exist
   */
  public CompletableFuture<Optional<Entry>> getAsync(byte[] key) {
    return startGet(Bytes.of(key)).future;
  }

  /**
   * Reads many keys concurrently.
   *
   * @param keys the keys
   * @return the entries that exist, in the order of {@code keys}
   */
  public Map<String, Entry> getAll(Collection<String> keys) {
    var names = List.copyOf(new LinkedHashSet<>(keys));
    var found = new LinkedHashMap<String, Entry>();
    var entries = all(names, key -> startGet(Bytes.of(key)));
    for (int i = 0; i < names.size(); i++) {
      String key = names.get(i);
      entries.get(i).ifPresent(entry -> found.put(key, entry));
    }
    return found;
  }

  /**
   * Scans keys in byte order: {@code for (Entry entry : db.scan().prefix("user:")) …}.
   *
   * @return a scan of all keys, which its methods can narrow
   */
  public Scan scan() {
    var all = ScanRequest.newBuilder().setConsistency(consistency.message).setMaxStalenessMs(consistency.maxStalenessMs)
        .build();
    return new Scan(page -> start(new Request<>(KvGrpc.getScanMethod(), identity -> page, response -> response, false)),
        all, Long.MAX_VALUE);
  }

  // Writing.

  private static <R> Request<PutRequest, PutResponse, R> putRequest(Put put, Function<Version, R> result) {
    return new Request<>(KvGrpc.getPutMethod(), identity -> put.request.toBuilder().setIdentity(identity).build(),
        response -> result.apply(Version.of(response.getVersion())), true);
  }

  private Operation<?, ?, Version> startPut(Put put) {
    return start(putRequest(put, version -> version));
  }

  private Operation<?, ?, WriteResult> startDelete(Delete delete) {
    return start(new Request<>(KvGrpc.getDeleteMethod(),
        identity -> delete.request.toBuilder().setIdentity(identity).build(),
        response -> new WriteResult(Version.of(response.getVersion()), response.getDeleted()), true));
  }

  /**
   * Writes text: {@code db.put("user:42", "alice")}.
   *
   * @param key the key
   * @param value its new value
   * @return its new version
   */
  public Version put(String key, String value) {
    return put(Put.of(key, value));
  }

  /**
   * Writes bytes.
   *
   * @param key the key
   * @param value its new value
   * @return its new version
   */
  public Version put(String key, byte[] value) {
    return put(Put.of(key, value));
  }

  /**
   * Writes bytes under a binary key.
   *
   * @param key the key
   * @param value its new value
   * @return its new version
   */
  public Version put(byte[] key, byte[] value) {
    return put(Put.of(key, value));
  }

  /**
   * Writes with conditions or a time to live: {@code db.put(Put.of("user:42", "bob").ifVersion(version))}.
   *
   * @param put the key, value and options
   * @return the new version of the key
   */
  public Version put(Put put) {
    return startPut(put).await();
  }

  /**
   * Writes text asynchronously.
   *
   * @param key the key
   * @param value its new value
   * @return a future of the new version
   */
  public CompletableFuture<Version> putAsync(String key, String value) {
    return putAsync(Put.of(key, value));
  }

  /**
   * Writes asynchronously.
   *
   * @param put the key, value and options
   * @return a future of the new version
   */
  public CompletableFuture<Version> putAsync(Put put) {
    return startPut(put).future;
  }

  /**
   * Deletes a key.
   *
   * @param key the key
   * @return whether the key existed, and the version of the deletion
   */
  public WriteResult delete(String key) {
    return delete(Delete.of(key));
  }

  /**
   * Deletes a binary key.
   *
   * @param key the key
   * @return whether the key existed, and the version of the deletion
   */
  public WriteResult delete(byte[] key) {
    return delete(Delete.of(key));
  }

  /**
   * Deletes conditionally: {@code db.delete(Delete.of("user:42").ifVersion(version))}.
   *
   * @param delete the key and its condition
   * @return whether the key existed, and the version of the deletion
   */
  public WriteResult delete(Delete delete) {
    return startDelete(delete).await();
  }

  /**
   * Deletes a key asynchronously.
   *
   * @param key the key
   * @return a future of the result
   */
  public CompletableFuture<WriteResult> deleteAsync(String key) {
    return deleteAsync(Delete.of(key));
  }

  /**
   * Deletes asynchronously.
   *
   * @param delete the key and its condition
   * @return a future of the result
   */
  public CompletableFuture<WriteResult> deleteAsync(Delete delete) {
    return startDelete(delete).future;
  }

  /**
   * Applies all writes or none. The keys must share a shard: use a common hash tag, as in <code>{user:42}:name</code>
   * and <code>{user:42}:mail</code>.
   *
   * @param writes puts and deletes; conditions are evaluated against the state before the batch
   * @return the result of each write
   */
  public List<WriteResult> batch(Collection<? extends Write> writes) {
    return startBatch(List.copyOf(writes)).await();
  }

  /**
   * Applies an atomic batch asynchronously. See {@link #batch}.
   *
   * @param writes puts and deletes; conditions are evaluated against the state before the batch
   * @return a future of the result of each write
   */
  public CompletableFuture<List<WriteResult>> batchAsync(Collection<? extends Write> writes) {
    return startBatch(List.copyOf(writes)).future;
  }

  private Operation<?, ?, List<WriteResult>> startBatch(List<? extends Write> writes) {
    return start(new Request<>(KvGrpc.getBatchMethod(), identity -> AtomicBatch.encode(writes, identity),
        response -> AtomicBatch.decode(writes, response), true));
  }

  /**
   * Applies writes to any shards concurrently and independently. If any fails, {@link NoriException#failures}
   * identifies which.
   *
   * @param writes puts and deletes
   * @return the result of each write
   */
  public List<WriteResult> writeAll(Collection<? extends Write> writes) {
    return all(List.copyOf(writes), write -> write instanceof Put put
        ? start(putRequest(put, version -> new WriteResult(version, false)))
        : startDelete((Delete) write));
  }

  /** Runs one operation per item, at most {@link #CONCURRENCY_MAX} at a time, and waits for all. */
  private static <T, R> List<R> all(List<T> items, Function<T, Operation<?, ?, R>> start) {
    var started = new ArrayList<Operation<?, ?, R>>(items.size());
    while (started.size() < items.size() && !Thread.currentThread().isInterrupted()) {
      if (started.size() >= CONCURRENCY_MAX) started.get(started.size() - CONCURRENCY_MAX).settle();
      started.add(start.apply(items.get(started.size())));
    }
    var results = new ArrayList<R>(items.size());
    var failures = new TreeMap<Integer, NoriException>();
    for (int i = 0; i < items.size(); i++) {
      try {
        if (i >= started.size()) throw new NoriException(Code.CANCELLED, "Interrupted before it was sent", null);
        results.add(started.get(i).await());
      } catch (NoriException e) {
        failures.put(i, e);
      }
    }
    if (!failures.isEmpty()) throw NoriException.of(failures, items.size());
    return results;
  }

  /** Closes all connections. Pending operations fail, so wait for your futures first. */
  @Override
  public void close() {
    connection.channel.shutdownNow();
  }
}
