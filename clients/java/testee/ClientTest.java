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

final class ClientTest {
  private ClientTest() {}

  private record Asked<Q, A>(Q request, StreamObserver<A> answer) {}

  private static final BlockingQueue<Asked<PutRequest, PutResponse>> PUTS = new LinkedBlockingQueue<>();
  private static final Semaphore GETS = new Semaphore(0);
  private static final Semaphore CANCELLED = new Semaphore(0);

  private static final class Node extends KvGrpc.KvImplBase {
    @Override
    public void batch(OperationFrame request, StreamObserver<ResultFrame> answer) {
      answer.onNext(ResultFrame.getDefaultInstance());
      answer.onCompleted();
    }

    @Override
    public void put(PutRequest request, StreamObserver<PutResponse> answer) {
      PUTS.add(new Asked<>(request, answer));
    }

    /** Never responds. */
    @Override
    public void get(GetRequest request, StreamObserver<GetResponse> answer) {
      ((ServerCallStreamObserver<GetResponse>) answer).setOnCancelHandler(CANCELLED::release);
      GETS.release();
    }
  }

  private static void hold(boolean condition, String what) {
    if (!condition) throw new AssertionError("Does not hold: " + what);
  }

  private static Asked<PutRequest, PutResponse> nextPut() throws InterruptedException {
    var asked = PUTS.poll(10, TimeUnit.SECONDS);
    hold(asked != null, "a put comes");
    return asked;
  }

  private static void done(Asked<PutRequest, PutResponse> asked) {
    asked.answer().onNext(PutResponse.getDefaultInstance());
    asked.answer().onCompleted();
  }

  private static void refuse(Asked<PutRequest, PutResponse> asked, ErrorCode code, int retryAfterMs) {
    var detail = ErrorDetail.newBuilder().setCode(code).setMessage("because").setRetryAfterMs(retryAfterMs).build();
    var status = com.google.rpc.Status.newBuilder().setCode(Status.Code.UNAVAILABLE.value()).addDetails(Any.pack(detail)).build();
    asked.answer().onError(StatusProto.toStatusRuntimeException(status));
  }

  private static Code codeOf(CompletableFuture<?> future) {
    return future.handle((result, error) -> error instanceof NoriException e ? e.code() : null).join();
  }

  private static void aLostWriteIsRepeatedAsTheSame(NoriClient db) throws InterruptedException {
    var put = db.putAsync("key", "value");
    var first = nextPut();
    first.answer().onError(Status.UNAVAILABLE.asException());
    var second = nextPut();
    done(second);
    put.join();
    WriteIdentity before = first.request().getIdentity();
    WriteIdentity after = second.request().getIdentity();
    hold(before.getAgeMs() == 0 && after.getAgeMs() > 0, "only a repeated write has an age");
    hold(before.equals(after.toBuilder().setAgeMs(0).build()), "all else is the same");
  }

  private static void aWriteWithoutAnswerIsGivenUp(NoriClient db) throws InterruptedException {
    hold(codeOf(db.withTimeout(Duration.ofMillis(100)).putAsync("key", "value")) == Code.OUTCOME_UNKNOWN, "nobody knows its outcome");
    long given = nextPut().request().getIdentity().getSequence();
    var next = db.putAsync("key", "value");
    var asked = nextPut();
    done(asked);
    next.join();
    hold(asked.request().getIdentity().getFloor() == given + 1, "the node may forget it");
  }

  private static void whatMayPassIsRepeated(NoriClient db) throws InterruptedException {
    for (ErrorCode code : new ErrorCode[] {ErrorCode.ERROR_CODE_UNAVAILABLE, ErrorCode.ERROR_CODE_NOT_LEADER, ErrorCode.ERROR_CODE_COMMIT_TIMEOUT, ErrorCode.ERROR_CODE_RESOURCE_EXHAUSTED}) {
      var put = db.putAsync("key", "value");
      refuse(nextPut(), code, 1);
      done(nextPut());
      put.join();
    }
    for (ErrorCode code : new ErrorCode[] {ErrorCode.ERROR_CODE_QUORUM_UNAVAILABLE, ErrorCode.ERROR_CODE_RESOURCE_EXHAUSTED, ErrorCode.ERROR_CODE_VERSION_MISMATCH}) {
      var put = db.putAsync("key", "value");
      refuse(nextPut(), code, 0);
      hold(("ERROR_CODE_" + codeOf(put)).equals(code.name()), code + " is told to the caller");
    }
    var put = db.putAsync("key", "value");
    nextPut().answer().onError(Status.UNAVAILABLE.asException());
    refuse(nextPut(), ErrorCode.ERROR_CODE_QUORUM_UNAVAILABLE, 0);
    refuse(nextPut(), ErrorCode.ERROR_CODE_INTERNAL, 0);
    hold(codeOf(put) == Code.OUTCOME_UNKNOWN, "a failure says nothing of an earlier attempt");
  }

  private static void whoeverDoesNotWaitAnyMoreTellsTheNode(NoriClient db) throws InterruptedException {
    var get = db.getAsync("key");
    GETS.acquire();
    get.cancel(true);
    hold(CANCELLED.tryAcquire(10, TimeUnit.SECONDS), "the node hears of a future that is cancelled");
    var caller = Thread.currentThread();
    CompletableFuture.runAsync(() -> {
      GETS.acquireUninterruptibly();
      caller.interrupt();
    });
    try {
      db.get("key");
      hold(false, "an interrupted get fails");
    } catch (NoriException e) {
      hold(e.code() == Code.CANCELLED, "it was cancelled, not " + e);
      hold(e.getStackTrace()[0].getMethodName().equals("await"), "the stack is that of the caller");
    }
    hold(Thread.interrupted(), "the thread stays interrupted");
    hold(CANCELLED.tryAcquire(10, TimeUnit.SECONDS), "the node hears of a thread that is interrupted");
  }

  private static void anInterruptedWriteInFlightIsUnknown(NoriClient db) {
    var caller = Thread.currentThread();
    CompletableFuture.runAsync(() -> {
      while (PUTS.poll() == null) Thread.yield();
      caller.interrupt();
    });
    try {
      db.put("key", "value");
      hold(false, "an interrupted put fails");
    } catch (NoriException e) {
      hold(e.code() == Code.OUTCOME_UNKNOWN, "its outcome is unknown, not " + e);
    }
    hold(Thread.interrupted(), "the thread stays interrupted");
  }

  public static void main(String[] args) throws Exception {
    Server server = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0)).addService(new Node()).build().start();
    NoriClient db = NoriClient.connect("127.0.0.1:" + server.getPort());
    aLostWriteIsRepeatedAsTheSame(db);
    aWriteWithoutAnswerIsGivenUp(db);
    whatMayPassIsRepeated(db);
    whoeverDoesNotWaitAnyMoreTellsTheNode(db);
    anInterruptedWriteInFlightIsUnknown(db);
    var pending = db.getAsync("key");
    db.close();
    hold(codeOf(pending) == Code.CLIENT_CLOSED && codeOf(db.getAsync("key")) == Code.CLIENT_CLOSED, "a closed client says so");
    server.shutdownNow();
  }
}
