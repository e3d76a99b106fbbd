package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;
import static io.github.norikv.Checks.fails;

import io.github.norikv.NoriException.Code;
import io.github.norikv.ScriptedNode.Row;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.TraceFlags;
import io.opentelemetry.api.trace.TraceState;
import io.opentelemetry.context.Scope;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Spliterator;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** What the application's threads see: batching, backpressure, cancellation, callbacks and traces. */
@ExtendWith(ScriptedNodes.class)
final class CallerTest {
  private static Code outcomeOfCancelling(CompletableFuture<?> future) {
    check(future.cancel(true) && future.isCancelled(), "the future is cancelled");
    return ((NoriException) future.handle((result, error) -> error.getCause()).join()).code();
  }

  @Test
  void aBurstWaitsInTheQueueAndSharesFrames(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var puts = IntStream.range(0, 2_200).mapToObj(i -> db.putAsync("key" + i, "value")).toList();
      eventually("the stream fills", () -> node.rows.size() == 2_048);
      check(outcomeOfCancelling(db.putAsync("cancelled", "value")) == Code.CANCELLED, "a queued write is withdrawn");
      fails(Code.DEADLINE_EXCEEDED, db.withTimeout(Duration.ofMillis(20)).putAsync("timed out", "value"));
      var last = db.putAsync("last", "value");
      int frames = 0;
      for (int i = 0; i <= puts.size(); i++) {
        Row row = node.next();
        check(row.key().equals(i < puts.size() ? "key" + i : "last"), "nothing withdrawn is sent: " + row.key());
        if (row.at() == 0) frames++;
        row.succeed();
      }
      last.join();
      check(frames < puts.size(), "operations share frames");
    }
  }

  @Test
  void atTheLimitAsyncCallsFailAndBlockingCallsWait(ScriptedNode node) {
    try (NoriClient db = builder(node).pendingOperationsMax(2).pendingBytesMax(100).connect()) {
      var large = db.putAsync("key", "x".repeat(200));
      fails(Code.RESOURCE_EXHAUSTED, db.getAsync("key"));
      node.next().succeed();
      large.join();
      db.getAsync("a");
      db.getAsync("b");
      fails(Code.RESOURCE_EXHAUSTED, db.getAsync("c"));
      fails(Code.DEADLINE_EXCEEDED, () -> db.withTimeout(Duration.ofMillis(20)).put("c", "value"));
      var waiting = Checks.inThread(() -> db.getEach(List.of("d", "e", "f")));
      for (String key : List.of("a", "b", "d", "e", "f")) {
        Row row = node.next();
        check(row.key().equals(key), key + " is next");
        row.succeed();
      }
      waiting.join();
    }
  }

  @Test
  void cancellationReportsWhetherAWriteWasSent(ScriptedNode node) {
    NoriClient db = builder(node).connect();
    Thread.currentThread().interrupt();
    fails(Code.CANCELLED, () -> db.put("never sent", "value"));
    fails(Code.CANCELLED, () -> db.update("never sent", found -> "value"));
    check(Thread.interrupted(), "the thread stays interrupted");

    var put = db.putAsync("key", "value");
    Row row = node.next();
    check(row.key().equals("key"), "an interrupted thread sends nothing");
    check(outcomeOfCancelling(put) == Code.OUTCOME_UNKNOWN, "a sent write may be applied");
    check(Checks.take(node.cancels) == row.frame().getFirstId(), "the cancellation reaches the node");
    var update = db.updateAsync("key", found -> "value");
    node.next();
    check(outcomeOfCancelling(update) == Code.CANCELLED, "an update that is reading has written nothing");

    Thread caller = Thread.currentThread();
    node.onRow = each -> caller.interrupt();
    var failure = fails(Code.CANCELLED, () -> db.get("key"));
    check(Thread.interrupted() && failure.getStackTrace()[0].getMethodName().equals("await"), "the caller's stack");
    fails(Code.OUTCOME_UNKNOWN, () -> db.put("key", "value"));
    check(Thread.interrupted(), "the thread stays interrupted");

    node.onRow = node.rows::add;
    var get = db.getAsync("key");
    put = db.putAsync("key", "value");
    eventually("both are sent", () -> node.rows.size() == 2);
    db.close();
    fails(Code.CLIENT_CLOSED, get);
    fails(Code.OUTCOME_UNKNOWN, put);
    fails(Code.CLIENT_CLOSED, () -> db.put("key", "value"));
  }

  @Test
  void callbacksMayBlock(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var running = new AtomicInteger();
      var callbacks = IntStream.range(0, 20).mapToObj(i -> db.putAsync("key", "value").thenRun(() -> {
        running.incrementAndGet();
        eventually("all callbacks run at once", () -> running.get() == 20);
        db.getAsync("key").join();
      })).toList();
      for (int i = 0; i < 40; i++) node.next().succeed();
      callbacks.forEach(CompletableFuture::join);
    }
  }

  @Test
  void aDroppedClientFinishesItsCallsAndCloses(ScriptedNode node) {
    NoriClient db = builder(node).connect();
    var put = db.putAsync("key", "value");
    Row row = node.next();
    var dropped = new WeakReference<>(db);
    db = null;
    eventually("the client is collected", () -> {
      System.gc();
      return dropped.get() == null;
    });
    row.succeed();
    put.join();
    eventually("the stream is closed", () -> node.openStreams.get() == 0);
  }

  @Test
  void invalidInputIsNotSent(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      check(db.batch(List.of()).isEmpty() && db.writeAll(List.of()).isEmpty() && db.getAll(List.of()).isEmpty(),
          "empty input gives an empty result");
      Put put = Put.of("key", "value");
      for (Put invalid : List.of(put.ifVersion(new Version(1, 1L << 53)), put.ifVersion(new Version(-1, 1)),
          put.ifAbsent().ifVersion(Version.parse(" 3.14\n")), Put.of("", ""), Put.of("key", new byte[(1 << 20) + 1]))) {
        fails(Code.INVALID_ARGUMENT, db.putAsync(invalid));
      }
      fails(Code.INVALID_ARGUMENT, db.batchAsync(Collections.nCopies(4_097, put)));
      fails(Code.INVALID_ARGUMENT, db.batchAsync(Collections.nCopies(4_000, Put.of("key", new byte[515]))));
      for (String text : List.of("\ud83d", "\ude00", "\ude00\ud83d", "\ud83d\ud83d\ude00", "\ud83d\ude00\ude00")) {
        fails(Code.INVALID_ARGUMENT, () -> db.get(text));
      }
      db.withTimeout(Duration.ofDays(365_000)).getAsync("\ud83d\ude00");
      check(node.next().key().equals("\ud83d\ude00"), "the first request is the valid one");
    }
  }

  @Test
  void callbacksRunInTheCallersSpan(ScriptedNode node) {
    Span span = Span.wrap(SpanContext.create("1".repeat(32), "2".repeat(16), TraceFlags.getSampled(),
        TraceState.getDefault()));
    var inCallback = new CompletableFuture<Span>();
    var inUpdate = new CompletableFuture<Span>();
    var outside = new CompletableFuture<Span>();
    try (NoriClient db = builder(node).connect()) {
      Scope scope = span.makeCurrent();
      db.putAsync("a", "value").thenRun(() -> inCallback.complete(Span.current()));
      db.updateAsync("b", found -> String.valueOf(inUpdate.complete(Span.current())));
      scope.close();
      db.putAsync("c", "value").thenRun(() -> outside.complete(Span.current()));
      for (int i = 0; i < 4; i++) node.next().succeed();
      check(inCallback.join() == span, "a callback has the span of its call");
      check(inUpdate.join() == span, "the function of an update has the span of its call");
      check(!outside.join().getSpanContext().isValid(), "the span does not reach the callback of another call");
    }
  }

  @Test
  void callbacksAndAsynchronousFunctionsRunOnVirtualThreads(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var inCallback = new CompletableFuture<Thread>();
      db.putAsync("key", "value").thenRun(() -> inCallback.complete(Thread.currentThread()));
      node.next().succeed();
      check(inCallback.join().isVirtual(), "a callback");
      check(db.transactAsync(tx -> Thread.currentThread().isVirtual()).join(), "the function of a transaction");
    }
  }

  @Test
  void aTtlIsRoundedUp(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      for (long nanos : List.of(1L, Time.MS, Time.MS + 1)) {
        db.putAsync(Put.of("key", "value").ttl(Duration.ofNanos(nanos)));
        check(node.next().frame().getTtlsMs(0) == (nanos > Time.MS ? 2 : 1), nanos + " ns");
      }
    }
  }

  @Test
  void operationsJoinTheCallersSpan(ScriptedNode node) {
    String trace = "0af7651916cd43dd8448eb211c80319c";
    String span = "b7ad6b7169203331";
    try (NoriClient db = builder(node).connect()) {
      node.onRow = row -> {
        node.rows.add(row);
        if (node.rows.size() == 1) row.refuse(Code.NOT_LEADER);
        else row.succeed();
      };
      Scope scope =
          Span.wrap(SpanContext.create(trace, span, TraceFlags.getSampled(), TraceState.getDefault())).makeCurrent();
      db.put("key", "value");
      db.getEach(List.of("a", "b"));
      db.updateAsync("key", found -> "value").join();
      Scan scan = db.scan().snapshot(false);
      scope.close();
      check(scan.stream().spliterator().hasCharacteristics(Spliterator.ORDERED), "a scan is ordered");
      eventually("the page is requested", () -> node.rows.size() == 7);
      db.get("key");
      for (int i = 0; i < 7; i++) check(node.next().traceparent().equals("00-" + trace + "-" + span + "-01"), "traced");
      check(node.next().traceparent().isEmpty(), "a call outside the span is not traced");
    }
  }
}
