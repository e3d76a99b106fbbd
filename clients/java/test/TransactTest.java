package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.fails;
import static io.github.norikv.Checks.inThread;
import static java.util.concurrent.CompletableFuture.completedFuture;

import io.github.norikv.NoriException.Code;
import io.github.norikv.ScriptedNode.Row;
import io.github.norikv.v1.GetResponse;
import io.github.norikv.v1.TxnFailure.Reason;
import io.github.norikv.v1.TxnResponse;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.FutureTask;
import java.util.concurrent.SubmissionPublisher;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Futures, threads and calls on the client inside the functions of transactions and updates. */
@ExtendWith(ScriptedNodes.class)
final class TransactTest {
  /** Finds no key, and applies every write. */
  private static void serve(Row row) {
    if (!isTxn(row)) {
      row.succeed();
      return;
    }
    var written = io.github.norikv.v1.TxnWriteResult.newBuilder().setVersion(ScriptedNode.VERSION.toMessage()).build();
    row.respond(TxnResponse.newBuilder().setView(Bytes.of("view"))
        .addAllReads(Collections.nCopies(row.txn().getReadsCount(), GetResponse.getDefaultInstance()))
        .addAllWrites(Collections.nCopies(row.txn().getWritesCount(), written)));
  }

  private static boolean isTxn(Row row) {
    return row.frame().getKinds().byteAt(row.at()) >= 5;
  }

  private static void says(NoriException error, String pattern) {
    check(error.getMessage().matches(".*" + pattern + ".*"), pattern + " in " + error.getMessage());
  }

  private static CompletableFuture<Void> later(Runnable task) {
    return CompletableFuture.runAsync(task, CompletableFuture.delayedExecutor(30, TimeUnit.MILLISECONDS));
  }

  private static <T extends Runnable> T started(T task) {
    later(task);
    return task;
  }

  @Test
  void tellsTheNodeOnceARunHasWritten(ScriptedNode node) {
    List<Boolean> told = new CopyOnWriteArrayList<>();
    node.onRow = row -> {
      boolean isOpening = row.txn().getRun() > 0;
      if (isOpening) told.add(row.txn().getHasWritten());
      // The first run conflicts in its read, and the second in its commit.
      if (told.size() == (isOpening ? 1 : 2)) row.refuse(Code.CONFLICT);
      else serve(row);
    };
    try (NoriClient db = builder(node).connect()) {
      db.transact(tx -> {
        tx.get("a");
        tx.put("b", "1");
        return null;
      });
    }
    check(told.equals(List.of(false, false, true)), "has_written was " + told);
  }

  @Test
  void theCommitWaitsForTheFuturesInTheResult(ScriptedNode node) {
    node.onRow = TransactTest::serve;
    List<Function<Runnable, Object>> forms = List.of(
        TransactTest::later,
        credit -> later(credit).minimalCompletionStage(),
        credit -> started(new FutureTask<>(credit, null)),
        credit -> completedFuture(credit).thenApply(TransactTest::later),
        credit -> List.of("", later(credit)),
        credit -> new Object[] {null, Map.of("", Optional.of(Map.entry("", later(credit))))},
        credit -> {
          Object[] cycle = {null, later(credit)};
          cycle[0] = cycle;
          return cycle;
        },
        credit -> {
          var thread = new Thread(() -> later(credit).join());
          thread.start();
          return thread;
        });
    try (NoriClient db = builder(node).connect()) {
      for (var form : forms) {
        var committed = db.transactWithVersionsAsync(tx -> {
          tx.put("debit", "");
          return form.apply(() -> tx.put("credit", ""));
        }).join();
        check(committed.version("debit").isPresent() && committed.version("credit").isPresent(), "both are written");
      }
    }
  }

  @Test
  void aFailedOrStalledFutureCommitsNothing(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Function<Object, NoriTransaction.Work<Object, RuntimeException>> returning = result -> tx -> {
        tx.put("debit", "");
        return result;
      };
      Function<Throwable, Throwable> thrownFor = failure -> db
          .transactAsync(returning.apply(CompletableFuture.failedFuture(failure))).handle((r, e) -> e).join();
      var unchecked = new IllegalStateException();
      check(thrownFor.apply(unchecked) == unchecked, "the future's exception is the function's");
      check(thrownFor.apply(new IOException()) instanceof CompletionException e && e.getCause() instanceof IOException,
          "a checked one is wrapped");
      var stalled = returning.apply(new CompletableFuture<>());
      fails(Code.DEADLINE_EXCEEDED, () -> db.withTimeout(Duration.ofMillis(50)).transact(stalled));
      check(node.rows.isEmpty(), "nothing is sent");

      node.onRow = row -> row.refuse(Code.CONFLICT);
      var runs = new AtomicInteger();
      db.transact(tx -> runs.incrementAndGet() == 1 ? later(() -> tx.get("key")) : null);
      check(runs.get() == 2, "a conflict in a future causes a rerun");
    }
  }

  @Test
  void aReturnedWriteOrExceptionIsAResult(ScriptedNode node) {
    node.onRow = TransactTest::serve;
    try (NoriClient db = builder(node).connect()) {
      for (Object result : List.of(Delete.of("key"), List.of(Put.of("key", "")), Txn.create(), new Exception())) {
        check(db.transactWithVersions(tx -> {
          tx.put("debit", "");
          return result;
        }).version("debit").isPresent(), "the transaction commits");
      }
    }
  }

  @Test
  void aLazyResultIsRefused(ScriptedNode node) {
    node.onRow = TransactTest::serve;
    List<Function<NoriTransaction, Object>> forms = List.of(tx -> Stream.of("credit").peek(tx::delete),
        tx -> IntStream.of(1), tx -> List.of(1).iterator(), tx -> List.of(1).spliterator(), NoriTransaction::scan,
        tx -> new SubmissionPublisher<>(), tx -> List.of(completedFuture(Stream.empty())));
    try (NoriClient db = builder(node).connect()) {
      for (var form : forms) {
        says(fails(Code.INVALID_ARGUMENT, db.transactAsync(tx -> {
          tx.put("debit", "");
          return form.apply(tx);
        })), "unfinished work.*nothing was written");
      }
      ValueCodec<Object> codec = ValueCodec.of(Object::toString, text -> text);
      for (Object value : List.of(completedFuture(1), Map.of("owner", completedFuture(1)))) {
        says(fails(Code.INVALID_ARGUMENT, () -> db.compute("key", found -> UpdateAction.put(value, codec))), "future");
      }
    }
  }

  @Test
  void theFunctionMayHandleARefusalOnAnyThread(ScriptedNode node) {
    node.onRow = TransactTest::serve;
    ValueCodec<String> broken = ValueCodec.of(value -> null, text -> null);
    List<Consumer<NoriTransaction>> refused = List.of(tx -> tx.get("hits"), tx -> tx.getAll(List.of("hits")),
        tx -> tx.getWithExpiry("hits"), tx -> tx.scan().page(), tx -> tx.get("debit", broken), tx -> tx.get(""),
        tx -> tx.put("credit", "", broken), tx -> tx.put("", ""));
    try (NoriClient db = builder(node).connect()) {
      for (var use : refused) {
        check(db.transactWithVersions(tx -> {
          tx.increment("hits");
          tx.put("debit", "");
          return inThread(() -> use.accept(tx)).handle((result, failure) -> failure != null).join();
        }).version("debit").isPresent(), "the function may handle it on another thread");
        check(db.transactWithVersions(tx -> {
          tx.increment("hits");
          tx.put("debit", "");
          return fails(Code.INVALID_ARGUMENT, () -> use.accept(tx)).code();
        }).version("debit").isPresent(), "the function may catch it on its own thread");
      }
    }
  }

  @Test
  void aThreadThatOutlivesTheFunctionPreventsTheCommit(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var ended = new CompletableFuture<Void>();
      ValueCodec<String> slow = ValueCodec.of(value -> {
        ended.complete(null);
        return node.next().key();
      }, text -> text);
      node.onRow = TransactTest::serve;
      var late = new CompletableFuture<CompletableFuture<Void>>();
      says(fails(Code.INVALID_ARGUMENT, () -> db.transactVoid(tx -> {
        tx.put("debit", "");
        late.complete(inThread(() -> tx.put("credit", "", slow)));
        ended.join();
      })), "still used tx.*nothing was written");
      node.onRow = node.rows::add;
      db.getAsync("resume");
      says((NoriException) late.join().handle((result, e) -> e.getCause()).join(), "may have been committed");
    }
  }

  @Test
  void everyFormRefusesEveryCallOfItsOwnClient(ScriptedNode node) {
    node.onRow = TransactTest::serve;
    try (NoriClient client = builder(node).connect()) {
      NoriClient db = client.withMaxAttempts(3);
      Scan made = db.scan().prefix("a");
      List<Runnable> calls = List.of(() -> client.get("a"), () -> db.putAsync("a", ""), () -> db.increment("a"),
          () -> db.getAll(List.of("a", "b")), () -> db.getEach(List.of("a")), made::iterator, made::count, made::page,
          db::snapshot, db::snapshotAsync, () -> db.snapshotPrefixAsync("a"), () -> db.deletePrefix("a"),
          () -> db.deleteRange(made), () -> db.batch(List.of()), () -> db.writeAll(List.of()),
          () -> db.txn(Txn.create()), () -> db.update("a", found -> ""), () -> db.transactAsync(tx -> null),
          () -> db.computeAsync("a", found -> UpdateAction.keep()), () -> db.watch().key("a").open(),
          () -> db.lock("a"), () -> db.tryLockAsync(LockRequest.of("a")));
      Function<Object, UpdateAction> callAll = ignored -> {
        for (Runnable call : calls) says(fails(Code.INVALID_ARGUMENT, call), "tx.*outside");
        return UpdateAction.keep();
      };
      db.compute("key", callAll::apply);
      db.computeAsync("key", callAll::apply).join();
      node.onRow = node.rows::add;
      db.transact(callAll::apply);
      db.transactAsync(callAll::apply).join();
      db.getAsync("last");
      check(node.next().key().equals("last") && node.feeds.isEmpty(), "nothing was sent");
    }
  }

  @Test
  void onlyTheFunctionsOwnCallsAreRefused(ScriptedNode node) {
    node.onRow = TransactTest::serve;
    try (NoriClient db = builder(node).connect(); NoriClient other = builder(node).connect();
        NoriSnapshot snapshot = db.snapshot(); var pool = new ForkJoinPool(1)) {
      Runnable refused = () -> fails(Code.INVALID_ARGUMENT, () -> db.increment("key"));
      pool.submit(() -> {
        db.transactVoid(tx -> {
          other.increment("key");
          snapshot.get("key");
          db.outside(() -> db.increment("key"));
          db.outside(() -> db.transact(inner -> run(refused)));
          other.outside(() -> run(refused));
          other.transact(inner -> run(refused));
          other.transactAsync(inner -> run(refused)).join();
          inThread(() -> db.increment("key")).join();
          var queued = pool.submit(() -> db.increment("key"));
          ForkJoinTask.helpQuiesce();
          queued.join();
          refused.run();
        });
        db.increment("key");
      }).join();
    }
  }

  @Test
  void keepTtlNeedsItsKeyExceptInAnUpdate(ScriptedNode node) {
    Put keep = Put.of("key", "").keepTtl();
    try (NoriClient db = builder(node).connect()) {
      node.onRow = row -> row.reject(row.txn().getChecksCount() > 0 ? Reason.REASON_CHECK : Reason.REASON_ABSENT, 0);
      for (Runnable write : List.<Runnable>of(() -> db.transactVoid(tx -> tx.put(keep)), () -> db.transactVoid(tx -> {
        tx.put(keep);
        tx.touch("key", Duration.ofHours(1));
      }))) {
        says(fails(Code.VERSION_MISMATCH, write), "keepTtl needs an existing key");
      }
      node.onRow = node.rows::add;
      var update = db.updateAsync(Update.of("key", found -> "").keepTtl());
      node.next().succeed();
      Row create = node.next();
      check(create.frame().getKinds().byteAt(0) == 2, "an update creates its key with a plain put");
      create.succeed();
      update.join();
    }
  }

  @Test
  void aScanRefusesMoreBufferedKeysThanARequestMayHave(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      says(fails(Code.INVALID_ARGUMENT, () -> db.transact(tx -> {
        for (int at = 0; at <= TxnCodec.OPERATIONS_MAX; at++) tx.delete("key" + at);
        return tx.scan().count();
      })), "has 1001 writes");
    }
  }

  private static String run(Runnable task) {
    task.run();
    return "";
  }

  @Test
  void aReadAtTheDeadlineReportsItsCause(ScriptedNode node) {
    try (NoriClient client = builder(node).connect()) {
      NoriClient db = client.withTimeout(Duration.ofMillis(300));
      for (int reads = 0; reads < 3;) {
        NoriException error = fails(Code.DEADLINE_EXCEEDED, db.transactAsync(tx -> tx.scan().count()));
        // On a busy machine, the deadline may pass before the read is sent. This get shows whether it was.
        client.getAsync("marker");
        if (node.next().isGet()) continue;
        check(node.next().isGet(), "the read is sent once");
        says(error, "did not commit .* no response from " + node.address);
        reads++;
      }
    }
  }
}
