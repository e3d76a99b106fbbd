package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;
import static io.github.norikv.Checks.fails;
import static io.github.norikv.Checks.inThread;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.ScriptedNode.Row;
import io.github.norikv.v1.GetResponse;
import io.github.norikv.v1.KeyRange;
import io.github.norikv.v1.ResultFrame;
import io.github.norikv.v1.ScanEntry;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import io.github.norikv.v1.TxnResponse;
import java.io.IOException;
import java.lang.ref.Reference;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** What is specific to Java in snapshots and callback transactions. The conformance suite has the rest. */
@ExtendWith(ScriptedNodes.class)
final class ViewTest {
  private static final ByteString VIEW = Bytes.of("view");
  private static final Duration RENEWAL = Duration.ofMillis(SnapshotView.RENEW_MS);

  /** Finds no key for a get, and one entry for each page of an endless scan. */
  private static void serve(Row row) {
    if (row.frame().getKinds().byteAt(row.at()) == 4) {
      var page = ScanResponse.newBuilder().addEntries(ScanEntry.getDefaultInstance()).setNextToken(VIEW)
          .setView(VIEW).setCovered(KeyRange.getDefaultInstance()).setCount(1);
      row.send(0, ResultFrame.newBuilder().addValues(page.build().toByteString()));
    } else {
      row.respond(TxnResponse.newBuilder().setView(VIEW)
          .addAllReads(Collections.nCopies(row.txn().getReadsCount(), GetResponse.getDefaultInstance())));
    }
  }

  /** Leaves commits and closes to the test. */
  private static void serveReads(ScriptedNode node) {
    node.onRow = row -> {
      int kind = row.frame().getKinds().byteAt(row.at());
      if (kind == 4 || kind == 6 && !row.txn().getCloseView()) serve(row);
      else node.rows.add(row);
    };
  }

  private static void expectClose(ScriptedNode node) {
    Row row = node.next();
    check(row.txn().getCloseView() && row.txn().getView().equals(VIEW), "the snapshot is closed");
    serve(row);
  }

  private static Throwable failureOf(CompletableFuture<?> future) {
    return future.handle((result, failure) -> failure).join();
  }

  private static NoriTransaction put(NoriTransaction tx) {
    tx.put("key", "value");
    return tx;
  }

  @Test
  void aWrappedConflictCausesARerunAndACheckedExceptionPropagates(ScriptedNode node) {
    node.onRow = row -> row.refuse(Code.CONFLICT);
    var runs = new AtomicInteger();
    try (NoriClient db = builder(node).connect()) {
      db.transactVoid(tx -> {
        if (runs.incrementAndGet() == 2) throw new IOException("own");
        throw new IOException(fails(Code.CONFLICT, () -> tx.get("key")));
      });
      check(false, "it throws");
    } catch (IOException e) {
      check(e.getMessage().equals("own"), "the exception is that of the second run");
    }
  }

  @Test
  void anInterruptPreventsTheCommitAndTheRerun(ScriptedNode node) {
    node.onRow = row -> row.refuse(Code.CONFLICT);
    try (NoriClient db = builder(node).connect()) {
      fails(Code.CANCELLED, () -> db.transactVoid(tx -> {
        put(tx);
        Thread.currentThread().interrupt();
      }));
      check(Thread.interrupted(), "the thread stays interrupted");
      var runs = new AtomicInteger();
      check(failureOf(db.transactAsync(tx -> {
        if (runs.incrementAndGet() > 1) return null;
        fails(Code.CONFLICT, () -> tx.get("key"));
        throw new InterruptedException();
      })) instanceof InterruptedException, "the conflict does not hide the interrupt");
    }
  }

  @Test
  void cancellingATransactionReportsWhetherItMayHaveCommitted(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var gate = new CompletableFuture<Void>();
      var started = new CompletableFuture<NoriTransaction>();
      var early = db.transactAsync(tx -> {
        tx.delete("early");
        started.complete(tx);
        return gate.get();
      });
      started.join();
      early.cancel(true);
      gate.complete(null);
      check(((NoriException) failureOf(early).getCause()).code() == Code.CANCELLED, "the outcome is certain");
      eventually("the call ends", () -> db.session.transactThreads.getCompletedTaskCount() == 1);
      var late = db.transactAsync(ViewTest::put);
      check(node.next().key().equals("key"), "only the second call commits");
      late.cancel(true);
      check(((NoriException) failureOf(late).getCause()).code() == Code.OUTCOME_UNKNOWN, "its outcome is unknown");
    }
  }

  @Test
  void aStalledFunctionDoesNotDelayItsFuture(ScriptedNode node) {
    var gate = new CompletableFuture<Void>();
    NoriClient db = builder(node).connect();
    fails(Code.DEADLINE_EXCEEDED, db.withTimeout(Duration.ofMillis(50)).transactAsync(tx -> gate.get()));
    var stalled = db.transactAsync(tx -> gate.get());
    var committing = db.transactAsync(ViewTest::put);
    node.next();
    db.close();
    fails(Code.CLIENT_CLOSED, stalled);
    fails(Code.OUTCOME_UNKNOWN, committing);
    gate.complete(null);
  }

  @Test
  void aCommitCoversOnlyThePagesThatWereReached(ScriptedNode node) {
    serveReads(node);
    try (NoriClient db = builder(node).connect()) {
      var result = db.transactAsync(tx -> {
        fails(Code.INVALID_ARGUMENT, () -> tx.get(""));
        fails(Code.INVALID_ARGUMENT, () -> tx.put(Put.of("key", "").ifAbsent()));
        var entries = tx.scan().iterator();
        entries.next();
        fails(Code.INVALID_ARGUMENT, put(tx).get("key").orElseThrow()::version);
        entries.next();
        return tx;
      });
      Row commit = node.next();
      check(commit.txn().getUnchangedCount() == 2 && commit.txn().getView().equals(VIEW), "it has two ranges");
      commit.commit(0);
      fails(Code.INVALID_ARGUMENT, () -> put(result.join()));
      fails(Code.INVALID_ARGUMENT, () -> result.join().get("key"));
    }
  }

  @Test
  void aSnapshotEndsWithItsScanOrClient(ScriptedNode node) {
    serveReads(node);
    NoriClient db = builder(node).connect();
    Scan scan = db.scan();
    check(scan.limit(2).count() == 2, "it counts");
    expectClose(node);
    scan.limit(1).iterator().next();
    expectClose(node);
    try (var entries = scan.stream()) {
      check(entries.findFirst().isPresent(), "it streams");
    }
    expectClose(node);
    scan.iterator().next();
    eventually("an abandoned iterator is collected", () -> {
      System.gc();
      Time.pause(100 * Time.MS);
      return !node.rows.isEmpty();
    });
    expectClose(node);
    fails(Code.INVALID_ARGUMENT, db.withConsistency(Consistency.STALE).scan()::snapshot);
    NoriSnapshot snapshot = db.snapshot();
    var closing = inThread(db::close);
    expectClose(node);
    closing.join();
    fails(Code.CLIENT_CLOSED, snapshot.getAsync("key"));
  }

  @Test
  void aSnapshotEndsWithTheTerminalOperationOfItsStream(ScriptedNode node) {
    serveReads(node);
    List<Consumer<Stream<Entry>>> forms = List.of(Stream::findFirst, entries -> entries.anyMatch(entry -> true),
        entries -> entries.sequential().map(Entry::key).limit(2).toList(),
        entries -> entries.mapToInt(entry -> 1).asLongStream().takeWhile(one -> false).sum(),
        entries -> fails(Code.CANCELLED, () -> entries.forEach(ViewTest::cancel)));
    try (NoriClient db = builder(node).connect()) {
      for (var form : forms) {
        Stream<Entry> entries = db.scan().stream();
        form.accept(entries);
        expectClose(node);
        Reference.reachabilityFence(entries);
      }
      fails(Code.CANCELLED, () -> db.scan().forEach(ViewTest::cancel));
      expectClose(node);
      try (var entries = db.scan().stream()) {
        var iterator = entries.iterator();
        for (int page = 0; page < 3; page++) iterator.next();
      }
      expectClose(node);
    }
  }

  private static void cancel(Entry entry) {
    throw NoriException.cancelled();
  }

  @Test
  void aSnapshotIsClosedAfterACancelledOpeningOrAFailedPage(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      db.snapshotAsync().cancel(true);
      serve(node.next());
      expectClose(node);

      Thread caller = Thread.currentThread();
      node.onRow = row -> {
        node.onRow = node.rows::add;
        node.rows.add(row);
        caller.interrupt();
      };
      fails(Code.CANCELLED, db::snapshot);
      check(Thread.interrupted(), "the thread stays interrupted");
      serve(node.next());
      expectClose(node);

      var entries = db.scan().iterator();
      var scanning = inThread(() -> fails(Code.COMPACTED, () -> entries.forEachRemaining(Entry::key)));
      serve(node.next());
      node.next().refuse(Code.COMPACTED);
      expectClose(node);
      scanning.join();
      fails(Code.COMPACTED, entries::hasNext);
    }
  }

  @Test
  void aScanRenewsItsSnapshotUntilItIsAbandoned(ScriptedNode node) {
    node.onRow = ViewTest::serve;
    try (NoriClient db = builder(node).connect()) {
      var timer = new VirtualTimer(db);
      var view = new SnapshotView(db.session, VIEW, ByteString.EMPTY, null);
      var pages = new SnapshotPages(new ScanSource.Direct(db.session, Checks.PATIENCE.toMillis()), timer, view);
      var entries = new Scan(() -> pages, null, ScanRequest.getDefaultInstance(), 9).iterator();
      entries.next();
      var renewals = new AtomicInteger();
      node.onRow = row -> {
        if (row.key().equals("\0")) renewals.incrementAndGet();
        serve(row);
      };
      timer.advance(RENEWAL.multipliedBy(70));
      entries.next();
      timer.advance(RENEWAL.multipliedBy(SnapshotPages.IDLE_RENEWALS_MAX + 1));
      eventually("it renews for a day after each entry", () -> renewals.get() == 70 + SnapshotPages.IDLE_RENEWALS_MAX);
      check(timer.isIdle() && entries.hasNext(), "and then stops");
    }
  }

  @Test
  void aDeleteByComputeIsConditional(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var result = db.computeAsync("key",
          found -> found.orElseThrow().value().equals("old") ? UpdateAction.delete() : UpdateAction.keep());
      node.next().found("old");
      node.next().refuse(Code.VERSION_MISMATCH);
      node.next().found("new");
      var delete = (Delete) UpdateAction.delete().toWrite(Bytes.of("key"), result.join());
      check(result.join().orElseThrow().value().equals("new") && delete.request.hasIfVersion(), "the rival wins");
      node.onRow = Row::succeed;
      fails(Code.INVALID_ARGUMENT, db.computeAsync("key", found -> null));
    }
  }

  @Test
  void codecErrorsHaveTheKey() {
    ValueCodec<Integer> codec = ValueCodec.of(number -> {
      throw new IOException("unsupported");
    }, text -> null);
    var change = new Change(Change.Kind.PUT, false, Bytes.of("culprit"), Bytes.of("null"), ScriptedNode.VERSION, 0);
    for (Runnable call : List.<Runnable>of(() -> Put.of("culprit", 1, codec), () -> change.valueAs(codec))) {
      check(fails(Code.INVALID_ARGUMENT, call).key().orElseThrow().equals("culprit"), "the key");
    }
  }
}
