package io.github.norikv;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.Int32Value;
import com.google.protobuf.StringValue;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.ClusterView;
import io.github.norikv.v1.ErrorCode;
import io.github.norikv.v1.ErrorDetail;
import io.github.norikv.v1.KvGrpc;
import io.github.norikv.v1.MetaGrpc;
import io.github.norikv.v1.OperationFrame;
import io.github.norikv.v1.ResultFrame;
import io.github.norikv.v1.TxnFailure.Reason;
import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.TxnResponse;
import io.github.norikv.v1.WatchClusterRequest;
import io.github.norikv.v1.WatchClusterResponse;
import io.github.norikv.v1.WatchRequest;
import io.github.norikv.v1.WatchResponse;
import io.grpc.ForwardingServerCall;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketAddress;
import java.util.HexFormat;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/** A gRPC server whose responses a test writes row by row. */
final class ScriptedNode implements AutoCloseable {
  static final String CLUSTER = "aaaaaaaaaaaaffff1111111111111111";
  static final String SUCCESSOR = "bbbbbbbbbbbb00001111111111111111";
  static final String FOREIGN = "cccccccccccc00002222222222222222";
  /** The version of every result. */
  static final Version VERSION = new Version(3, 14);

  /** One received row. Sequence and age are those of frames that have only writes. */
  record Row(ScriptedNode node, OperationFrame frame, int at, StreamObserver<ResultFrame> stream) {
    String key() {
      return frame.getKeys(at).toStringUtf8();
    }

    boolean isGet() {
      return frame.getKinds().byteAt(at) == 1;
    }

    long sequence() {
      return (long) frame.getSequences(at);
    }

    int ageMs() {
      return frame.getAgesMsCount() == 0 ? 0 : frame.getAgesMs(at);
    }

    String traceparent() {
      int position = frame.getTraceRowsList().indexOf(at);
      return position < 0 ? "" : frame.getTraceparents(position);
    }

    /** The transaction of a frame that has only one. */
    TxnRequest txn() {
      try {
        return TxnRequest.parseFrom(frame.getTxns(0));
      } catch (IOException e) {
        throw new AssertionError(e);
      }
    }

    void respond(TxnResponse.Builder response) {
      send(0, ResultFrame.newBuilder().addValues(response.build().toByteString()));
    }

    /** Commits a transaction with one write, which gets the version 3.14. */
    void commit(long value) {
      respond(TxnResponse.newBuilder().addWrites(io.github.norikv.v1.TxnWriteResult.newBuilder()
          .setVersion(VERSION.toMessage()).setValue(value)));
    }

    void reject(Reason reason, int index) {
      respond(TxnResponse.newBuilder().setFailure(io.github.norikv.v1.TxnFailure.newBuilder().setReason(reason)
          .setIndex(index).setCurrent(VERSION.toMessage())));
    }

    /** Rejects a claim with a place in the lock's queue. */
    void enqueue(long ticket) {
      respond(TxnResponse.newBuilder().setFailure(
          io.github.norikv.v1.TxnFailure.newBuilder().setReason(Reason.REASON_CHECK).setTicket(ticket)));
    }

    /** Applies a write, finds no key for a get, and returns an empty page for a scan. */
    void succeed() {
      if (frame.getKinds().byteAt(at) == 4) found("");
      else send(isGet() ? 1 : 0, ResultFrame.newBuilder());
    }

    void found(String value) {
      send(0, ResultFrame.newBuilder().addValues(ByteString.copyFromUtf8(value)));
    }

    void refuse(Code code, int retryAfterMs) {
      send(2, ResultFrame.newBuilder().addErrors(ErrorDetail.newBuilder()
          .setCode(ErrorCode.valueOf("ERROR_CODE_" + code)).setMessage("scripted").setRetryAfterMs(retryAfterMs)));
    }

    void refuse(Code code) {
      refuse(code, 0);
    }

    void send(int status, ResultFrame.Builder result) {
      result.addIds(frame.getFirstId() + at).setStatuses(ByteString.copyFrom(new byte[] {(byte) status}));
      synchronized (stream) {
        stream.onNext(result.setTerm(3).addIndexes(14).build());
      }
    }

    /** As a node does while a frame is arriving slowly. */
    void reportProgress() {
      synchronized (stream) {
        stream.onNext(ResultFrame.getDefaultInstance());
      }
    }

    void endStream() {
      synchronized (stream) {
        stream.onError(Status.UNAVAILABLE.asException());
      }
    }
  }

  /** One {@code Kv.Watch} call. */
  record Feed(ScriptedNode node, WatchRequest request, ServerCallStreamObserver<WatchResponse> stream) {
    /** Sends one change per kind, all of the key "key". */
    void send(String cursor, int... kinds) {
      stream.onNext(response(cursor, kinds).build());
    }

    static WatchResponse.Builder response(String cursor, int... kinds) {
      var response = WatchResponse.newBuilder().setCursor(cursor).setSynced(!cursor.isEmpty());
      var column = ByteString.newOutput();
      for (int kind : kinds) {
        column.write(kind);
        response.addKeys(Bytes.of("key")).addValues(Bytes.of(kind == 1 ? "value" : "")).addTerms(3).addIndexes(14);
      }
      return response.setKinds(column.toByteString());
    }

    void fail(Code code) {
      var detail = ErrorDetail.newBuilder().setCode(ErrorCode.valueOf("ERROR_CODE_" + code)).setMessage("scripted");
      stream.onError(StatusProto.toStatusException(com.google.rpc.Status.newBuilder()
          .setCode(Status.Code.ABORTED.value()).addDetails(Any.pack(detail.build())).build()));
    }
  }

  final BlockingQueue<Row> rows = new LinkedBlockingQueue<>();
  final BlockingQueue<Integer> cancels = new LinkedBlockingQueue<>();
  /** The request headers of each stream. */
  final BlockingQueue<Metadata> streams = new LinkedBlockingQueue<>();
  final BlockingQueue<Feed> feeds = new LinkedBlockingQueue<>();
  /** The request headers of each {@code Kv.Watch} call. */
  final BlockingQueue<Metadata> feedHeaders = new LinkedBlockingQueue<>();
  final Set<SocketAddress> feedPeers = ConcurrentHashMap.newKeySet();
  final AtomicInteger probes = new AtomicInteger();
  /** The number of {@code Meta.WatchCluster} calls so far. */
  final AtomicInteger watchers = new AtomicInteger();
  final AtomicInteger openStreams = new AtomicInteger();
  final int port;
  final String address;
  volatile Consumer<Row> onRow = rows::add;
  volatile String clusterId = CLUSTER;
  /** Null accepts every caller. */
  volatile String token;
  volatile boolean answersProbes = true;
  volatile boolean isReady = true;
  volatile Consumer<Feed> onFeed = feeds::add;
  volatile StringValue status = StringValue.of("n1");
  private final Server server;
  private final Socket reservation = new Socket();
  private volatile StreamObserver<WatchClusterResponse> watch;

  ScriptedNode() throws IOException {
    this("127.0.0.1", 0);
  }

  ScriptedNode(String host, int requestedPort) throws IOException {
    var health = ServerServiceDefinition.builder("grpc.health.v1.Health")
        .addMethod(Health.CHECK, ServerCalls.asyncUnaryCall((request, response) -> {
          probes.incrementAndGet();
          if (!answersProbes) return;
          response.onNext(Int32Value.of(isReady ? 1 : 2));
          response.onCompleted();
        }));
    var admin = ServerServiceDefinition.builder("norikv.v1.Admin")
        .addMethod(Workers.STATUS, ServerCalls.asyncUnaryCall((request, response) -> {
          response.onNext(status);
          response.onCompleted();
        }));
    server = NettyServerBuilder.forAddress(new InetSocketAddress(host, requestedPort)).intercept(new Gate())
        .permitKeepAliveTime(1, TimeUnit.SECONDS).maxConcurrentCallsPerConnection(256)
        .addService(new Kv()).addService(new Meta()).addService(health.build()).addService(admin.build())
        .build().start();
    port = server.getPort();
    address = host + ":" + port;
  }

  static String header(Metadata headers, String name) {
    return headers.get(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER));
  }

  ClusterView.Builder view() {
    return ClusterView.newBuilder().setProtocolRevision(Connection.REVISION)
        .setClusterId(ByteString.copyFrom(HexFormat.of().parseHex(clusterId)));
  }

  /** Sends a view to the latest watcher, once there is one. */
  void publish(ClusterView.Builder view) {
    Checks.eventually("a client watches", () -> watch != null);
    watch.onNext(WatchClusterResponse.newBuilder().setView(view).build());
  }

  void endWatch() {
    watch.onError(Status.UNAVAILABLE.asException());
  }

  Feed nextFeed() {
    return Checks.take(feeds);
  }

  Row next() {
    return Checks.take(rows);
  }

  /** Refuses connections from now on. The port stays bound, so that the node of another test cannot take it over. */
  void stop() {
    try {
      server.shutdownNow().awaitTermination();
      reservation.setReuseAddress(true);
      reservation.bind(new InetSocketAddress("127.0.0.1", port));
    } catch (IOException | InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  @Override
  public void close() throws IOException {
    server.shutdownNow();
    reservation.close();
  }

  private final class Gate implements ServerInterceptor {
    @Override
    public <Q, A> ServerCall.Listener<Q> interceptCall(ServerCall<Q, A> call, Metadata headers,
        ServerCallHandler<Q, A> next) {
      String method = call.getMethodDescriptor().getBareMethodName();
      if (token != null && !method.equals("Check") && !("Bearer " + token).equals(header(headers, "authorization"))) {
        call.close(Status.UNAUTHENTICATED.withDescription("Unknown token"), new Metadata());
        return new ServerCall.Listener<>() {};
      }
      if (method.equals("Pipeline")) streams.add(headers);
      if (method.equals("Watch")) feedHeaders.add(headers);
      if (method.equals("Watch")) feedPeers.add(call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR));
      return next.startCall(new ForwardingServerCall.SimpleForwardingServerCall<>(call) {
        @Override
        public void sendHeaders(Metadata response) {
          response.put(Metadata.Key.of("norikv-ready", Metadata.ASCII_STRING_MARSHALLER), String.valueOf(isReady));
          super.sendHeaders(response);
        }
      }, headers);
    }
  }

  private final class Meta extends MetaGrpc.MetaImplBase {
    @Override
    public void watchCluster(WatchClusterRequest request, StreamObserver<WatchClusterResponse> response) {
      response.onNext(WatchClusterResponse.newBuilder().setView(view()).build());
      watch = response;
      watchers.incrementAndGet();
    }
  }

  private final class Kv extends KvGrpc.KvImplBase {
    @Override
    public void watch(WatchRequest request, StreamObserver<WatchResponse> responses) {
      var stream = (ServerCallStreamObserver<WatchResponse>) responses;
      // With a handler, sending on a cancelled call does not throw.
      stream.setOnCancelHandler(() -> {});
      onFeed.accept(new Feed(ScriptedNode.this, request, stream));
    }

    @Override
    public StreamObserver<OperationFrame> pipeline(StreamObserver<ResultFrame> results) {
      // An empty frame sends the response headers, which a real node does at once.
      results.onNext(ResultFrame.getDefaultInstance());
      openStreams.incrementAndGet();
      return new StreamObserver<>() {
        @Override
        public void onNext(OperationFrame frame) {
          cancels.addAll(frame.getCancelsList());
          for (int at = 0; at < frame.getKeysCount(); at++) {
            onRow.accept(new Row(ScriptedNode.this, frame, at, results));
          }
        }

        @Override
        public void onError(Throwable failure) {
          openStreams.decrementAndGet();
        }

        @Override
        public void onCompleted() {
          openStreams.decrementAndGet();
        }
      };
    }
  }
}
