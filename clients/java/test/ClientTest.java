// Tests retries and cancellation against a scripted node. Exits with code 1 at the first failed check.
import com.google.protobuf.Any;
import io.github.norikv.NoriClient;
import io.github.norikv.NoriException;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.ErrorCode;
import io.github.norikv.v1.ErrorDetail;
import io.github.norikv.v1.GetRequest;
import io.github.norikv.v1.GetResponse;
import io.github.norikv.v1.KvGrpc;
import io.github.norikv.v1.OperationFrame;
import io.github.norikv.v1.PutRequest;
import io.github.norikv.v1.PutResponse;
import io.github.norikv.v1.ResultFrame;
import io.github.norikv.v1.WriteIdentity;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;

final class ClientTest {
  private ClientTest() {}

  private record Received<Q, A>(Q request, StreamObserver<A> response) {}

  private static final BlockingQueue<Received<PutRequest, PutResponse>> PUTS = new LinkedBlockingQueue<>();
  private static final Semaphore GETS = new Semaphore(0);
  private static final Semaphore CANCELLED = new Semaphore(0);

  private static final class Node extends KvGrpc.KvImplBase {
    @Override
    public void batch(OperationFrame request, StreamObserver<ResultFrame> response) {
      response.onNext(ResultFrame.getDefaultInstance());
      response.onCompleted();
    }

    @Override
    public void put(PutRequest request, StreamObserver<PutResponse> response) {
      PUTS.add(new Received<>(request, response));
    }

    /** Never responds. */
    @Override
    public void get(GetRequest request, StreamObserver<GetResponse> response) {
      ((ServerCallStreamObserver<GetResponse>) response).setOnCancelHandler(CANCELLED::release);
      GETS.release();
    }
  }

  private static void check(boolean condition, String what) {
    if (!condition) throw new AssertionError("Failed: " + what);
  }

  private static Received<PutRequest, PutResponse> nextPut() throws InterruptedException {
    var received = PUTS.poll(10, TimeUnit.SECONDS);
    check(received != null, "a put arrives");
    return received;
  }

  private static void done(Received<PutRequest, PutResponse> received) {
    received.response().onNext(PutResponse.getDefaultInstance());
    received.response().onCompleted();
  }

  private static void refuse(Received<PutRequest, PutResponse> received, ErrorCode code, int retryAfterMs) {
    var detail = ErrorDetail.newBuilder().setCode(code).setMessage("because").setRetryAfterMs(retryAfterMs).build();
    var status = com.google.rpc.Status.newBuilder().setCode(Status.Code.UNAVAILABLE.value())
        .addDetails(Any.pack(detail)).build();
    received.response().onError(StatusProto.toStatusRuntimeException(status));
  }

  private static Code codeOf(CompletableFuture<?> future) {
    return future.handle((result, error) -> error instanceof NoriException e ? e.code() : null).join();
  }

  private static void aLostWriteIsRetriedWithItsIdentity(NoriClient db) throws InterruptedException {
    var put = db.putAsync("key", "value");
    var first = nextPut();
    first.response().onError(Status.UNAVAILABLE.asException());
    var second = nextPut();
    done(second);
    put.join();
    WriteIdentity before = first.request().getIdentity();
    WriteIdentity after = second.request().getIdentity();
    check(before.getAgeMs() == 0 && after.getAgeMs() > 0, "only a retry has an age");
    check(before.equals(after.toBuilder().setAgeMs(0).build()), "all else is the same");
  }

  private static void aWriteWithoutResponseIsAbandoned(NoriClient db) throws InterruptedException {
    check(codeOf(db.withTimeout(Duration.ofMillis(500)).putAsync("key", "value")) == Code.OUTCOME_UNKNOWN,
        "its outcome is unknown");
    long given = nextPut().request().getIdentity().getSequence();
    var next = db.putAsync("key", "value");
    var received = nextPut();
    done(received);
    next.join();
    check(received.request().getIdentity().getFloor() == given + 1, "the floor passes it");
  }

  private static void onlyTransientErrorsAreRetried(NoriClient db) throws InterruptedException {
    for (ErrorCode code : new ErrorCode[] {ErrorCode.ERROR_CODE_UNAVAILABLE, ErrorCode.ERROR_CODE_NOT_LEADER,
        ErrorCode.ERROR_CODE_COMMIT_TIMEOUT, ErrorCode.ERROR_CODE_RESOURCE_EXHAUSTED}) {
      var put = db.putAsync("key", "value");
      refuse(nextPut(), code, 1);
      done(nextPut());
      put.join();
    }
    for (ErrorCode code : new ErrorCode[] {ErrorCode.ERROR_CODE_QUORUM_UNAVAILABLE,
        ErrorCode.ERROR_CODE_RESOURCE_EXHAUSTED, ErrorCode.ERROR_CODE_VERSION_MISMATCH}) {
      var put = db.putAsync("key", "value");
      refuse(nextPut(), code, 0);
      check(("ERROR_CODE_" + codeOf(put)).equals(code.name()), code + " is returned to the caller");
    }
    var put = db.putAsync("key", "value");
    nextPut().response().onError(Status.UNAVAILABLE.asException());
    refuse(nextPut(), ErrorCode.ERROR_CODE_QUORUM_UNAVAILABLE, 0);
    refuse(nextPut(), ErrorCode.ERROR_CODE_INTERNAL, 0);
    check(codeOf(put) == Code.OUTCOME_UNKNOWN, "a later error does not settle an earlier attempt");
  }

  private static void cancellationReachesTheNode(NoriClient db) throws InterruptedException {
    var get = db.getAsync("key");
    GETS.acquire();
    get.cancel(true);
    check(CANCELLED.tryAcquire(10, TimeUnit.SECONDS), "cancelling a future cancels the call");
    var caller = Thread.currentThread();
    CompletableFuture.runAsync(() -> {
      GETS.acquireUninterruptibly();
      caller.interrupt();
    });
    try {
      db.get("key");
      check(false, "an interrupted get fails");
    } catch (NoriException e) {
      check(e.code() == Code.CANCELLED, "it was cancelled, not " + e);
      check(e.getStackTrace()[0].getMethodName().equals("await"), "the stack is that of the caller");
    }
    check(Thread.interrupted(), "the thread stays interrupted");
    check(CANCELLED.tryAcquire(10, TimeUnit.SECONDS), "an interrupt cancels the call");
  }

  private static void anInterruptedWriteInFlightIsUnknown(NoriClient db) {
    var caller = Thread.currentThread();
    CompletableFuture.runAsync(() -> {
      while (PUTS.poll() == null) Thread.yield();
      caller.interrupt();
    });
    try {
      db.put("key", "value");
      check(false, "an interrupted put fails");
    } catch (NoriException e) {
      check(e.code() == Code.OUTCOME_UNKNOWN, "its outcome is unknown, not " + e);
    }
    check(Thread.interrupted(), "the thread stays interrupted");
  }

  private static void aRejectedTokenIsFetchedOnceMore(String address) throws InterruptedException {
    var calls = new AtomicInteger();
    Supplier<String> token = () -> {
      if (calls.incrementAndGet() > 6) throw new IllegalStateException("the vault is sealed");
      return "token";
    };
    try (NoriClient db = NoriClient.builder().endpoints(address).token(token).connect()) {
      var put = db.putAsync("key", "value");
      refuse(nextPut(), ErrorCode.ERROR_CODE_UNAUTHENTICATED, 0);
      done(nextPut());
      put.join();
      put = db.putAsync("key", "value");
      nextPut().response().onError(Status.UNAUTHENTICATED.asException());
      nextPut().response().onError(Status.UNAUTHENTICATED.asException());
      check(codeOf(put) == Code.UNAUTHENTICATED && calls.get() == 5, "a second rejection is final");
      put = db.putAsync("key", "value");
      nextPut().response().onError(Status.UNAVAILABLE.asException());
      check(codeOf(put) == Code.OUTCOME_UNKNOWN, "a failing supplier does not settle an earlier attempt");
      check(codeOf(db.putAsync("key", "value")) == Code.UNAUTHENTICATED, "a failing supplier fails the call");
    }
  }

  public static void main(String[] args) throws Exception {
    Server server =
        NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0)).addService(new Node()).build().start();
    NoriClient db = NoriClient.connect("127.0.0.1:" + server.getPort());
    aLostWriteIsRetriedWithItsIdentity(db);
    aWriteWithoutResponseIsAbandoned(db);
    onlyTransientErrorsAreRetried(db);
    cancellationReachesTheNode(db);
    anInterruptedWriteInFlightIsUnknown(db);
    aRejectedTokenIsFetchedOnceMore("127.0.0.1:" + server.getPort());
    var pending = db.getAsync("key");
    db.close();
    check(codeOf(pending) == Code.CLIENT_CLOSED && codeOf(db.getAsync("key")) == Code.CLIENT_CLOSED,
        "a closed client fails with CLIENT_CLOSED");
    server.shutdownNow();
  }
}
