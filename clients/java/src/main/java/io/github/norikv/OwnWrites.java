package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.TxnResponse;
import io.github.norikv.v1.TxnWrite.Kind;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinWorkerThread;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The writes that the function of one transaction or update makes through its client. If they change what it has read,
 * every run conflicts and applies them again. See "Writes through the client" in clients/views.md.
 *
 * <p>A write belongs to the functions on its thread's stack, and to those that started these as asynchronous calls.
 * Other threads inherit nothing, and neither do the dependents of a future, because both may serve other callers.
 */
final class OwnWrites {
  interface Body<R, E extends Exception> {
    R run() throws E;
  }

  record Key(ByteString bytes, boolean isTouch) {}

  /** One request with writes. */
  static final class Sent {
    private final CompletableFuture<@Nullable Void> ended = new CompletableFuture<>();
    /** Once it has ended, only the keys that it has changed, or may have. */
    private volatile List<Key> keys;
    private volatile boolean isApplied;
    /** Complete before the request is submitted. */
    private final List<ClientReads> runs = new ArrayList<>();

    private Sent(Request<?> request) {
      keys = request.txn() == null
          ? request.writes().stream().map(write -> new Key(Request.keyOf(write), false)).toList()
          : request.txn().message().getWritesList().stream()
              .map(write -> new Key(write.getKey(), write.getKind() == Kind.KIND_TOUCH)).toList();
    }

    void succeed(Request<?> request, Request.Row[] rows) {
      try {
        keys = changed(request, rows);
        isApplied = true;
      } catch (NoriException malformed) {
        // The outcome is unknown, so all keys remain.
      }
      end();
    }

    void fail(NoriException failure) {
      if (failure.code() != Code.OUTCOME_UNKNOWN) keys = List.of();
      end();
    }

    private void end() {
      for (ClientReads run : runs) keys.forEach(run::noteWritten);
      runs.clear();
      ended.complete(null);
    }

    private List<Key> changed(Request<?> request, Request.Row[] rows) {
      var changed = new ArrayList<Key>();
      if (request.txn() == null) {
        for (int i = 0; i < rows.length; i++) {
          if (request.writes().get(i) instanceof Put || rows[i].found()) changed.add(keys.get(i));
        }
        return changed;
      }
      var message = request.txn().message();
      TxnResponse response = TxnCodec.parse(rows[0].value());
      List<TxnWriteResult> results = response.hasFailure() ? List.of() : TxnCodec.decode(message, response).writes();
      for (int i = 0; i < results.size(); i++) {
        if (message.getWrites(i).getKind() != Kind.KIND_DELETE || results.get(i).deleted()) changed.add(keys.get(i));
      }
      return changed;
    }
  }

  private static final ThreadLocal<@Nullable List<OwnWrites>> ACTIVE = new ThreadLocal<>();

  private final Session session;
  private final Queue<Sent> sent = new ConcurrentLinkedQueue<>();
  /** The calls whose functions have started this one. */
  private volatile List<OwnWrites> callers = active();
  /** A write of an earlier run that was not rejected. */
  private volatile @Nullable Sent earlier;
  /** Those of the current run of a {@code transact} function. */
  private volatile @Nullable ClientReads reads;
  private volatile boolean hasEnded;
  private boolean hasConflicted;

  OwnWrites(Session session) {
    this.session = session;
  }

  /** Returns null unless a function makes the write. The caller must report the outcome. */
  static @Nullable Sent track(Session session, Request<?> request) {
    Sent write = null;
    for (OwnWrites call : active()) {
      if (call.session != session) continue;
      if (write == null) write = new Sent(request);
      call.sent.add(write);
      ClientReads run = call.reads;
      if (run != null) write.runs.add(run);
    }
    return write;
  }

  /** Returns the runs of the client's {@code transact} functions to which a read that starts now belongs. */
  static List<ClientReads> runsOf(Session session) {
    if (session.transactCount.get() == 0) return List.of();
    List<OwnWrites> calls = active();
    if (calls.isEmpty()) return List.of();
    return calls.stream().filter(call -> call.session == session).map(call -> call.reads).filter(Objects::nonNull)
        .toList();
  }

  /** Starts a run of a {@code transact} function. */
  ClientReads beginRun() {
    var run = new ClientReads();
    reads = run;
    return run;
  }

  /** The keys that the function's writes in flight may change. */
  Set<ByteString> pendingKeys() {
    if (sent.isEmpty()) return Set.of();
    return sent.stream().filter(write -> !write.ended.isDone()).flatMap(write -> write.keys.stream())
        .filter(key -> !key.isTouch()).map(Key::bytes).collect(Collectors.toSet());
  }

  private static List<OwnWrites> active() {
    List<OwnWrites> calls = ACTIVE.get();
    return calls == null || isInQueuedTask() ? List.of() : calls.stream().filter(call -> !call.hasEnded).toList();
  }

  /** While a function waits on a worker of a {@link ForkJoinPool}, that thread may run the tasks of other callers. */
  private static boolean isInQueuedTask() {
    return Thread.currentThread() instanceof ForkJoinWorkerThread && StackWalker.getInstance().walk(frames -> frames
        .map(StackWalker.StackFrame::getClassName).dropWhile(OwnWrites.class.getName()::equals)
        .takeWhile(name -> !name.equals(OwnWrites.class.getName()))
        .anyMatch(name -> name.startsWith(ForkJoinPool.class.getName())));
  }

  <R, E extends Exception> R runFunction(Body<R, E> function) throws E {
    return runAs(Stream.concat(callers.stream(), Stream.of(this)).toList(), function);
  }

  /** Starts the call's own request, which may be on another thread than its caller. */
  <R> R runForCallers(Body<R, RuntimeException> start) {
    return runAs(callers, start);
  }

  private static <R, E extends Exception> R runAs(List<OwnWrites> calls, Body<R, E> body) throws E {
    List<OwnWrites> before = ACTIVE.get();
    ACTIVE.set(calls);
    try {
      return body.run();
    } finally {
      ACTIVE.set(before);
    }
  }

  /** Called before the first read of a run, which sees the writes that have ended. */
  void beginReads() {
    sent.removeIf(write -> {
      if (!write.ended.isDone()) return false;
      if (!write.keys.isEmpty()) earlier = write;
      return true;
    });
  }

  /**
   * Throws at the second conflict that the call has caused itself.
   *
   * @param await waits for a write whose response the conflict has overtaken
   */
  void checkConflict(Predicate<Key> wasRead, Consumer<CompletableFuture<?>> await, String subject, String remedy) {
    for (Sent write : sent) {
      if (write.keys.stream().noneMatch(wasRead)) continue;
      await.accept(write.ended);
      Key key = write.keys.stream().filter(wasRead).findFirst().orElse(null);
      if (key == null) continue;
      countOwnConflict(key.bytes, write, subject, remedy);
      return;
    }
  }

  private void countOwnConflict(ByteString key, Sent write, String subject, String remedy) {
    if (hasConflicted) {
      throw NoriException.invalid(subject + " stopped, because its function reads key " + Bytes.quote(key)
          + " and also writes it through the client, so that it conflicts with itself. Those writes were applied"
          + (write.isApplied ? ". " : ", or may have been. ") + remedy);
    }
    hasConflicted = true;
  }

  /** A sentence for the call's error, with a leading space, or nothing if the function has made no such write. */
  String describe() {
    for (Sent write : Stream.concat(Stream.ofNullable(earlier), sent.stream()).toList()) {
      boolean isApplied = write.isApplied;
      List<Key> keys = write.keys;
      if (keys.isEmpty()) continue;
      return " The function's writes through the client, such as that of key " + Bytes.quote(keys.get(0).bytes)
          + (isApplied ? ", were applied." : ", may have been applied.");
    }
    return "";
  }

  /** Calls that start each other in an endless chain must not keep their predecessors. */
  void end() {
    hasEnded = true;
    callers = List.of();
    reads = null;
  }
}
