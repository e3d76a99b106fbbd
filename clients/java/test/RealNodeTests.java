package io.github.norikv;

import static io.github.norikv.Checks.PATIENCE;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;
import static io.github.norikv.Checks.fails;

import io.github.norikv.NoriException.Code;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Runs against the cluster whose client and HTTP addresses `sh tasks.sh nodes` passes. */
@EnabledIfSystemProperty(named = "norikv.endpoints", matches = ".+")
@Execution(ExecutionMode.SAME_THREAD)
final class RealNodeTests {
  /** No renewal or expiry helps a test along. */
  private static final Duration HOUR = Duration.ofHours(1);

  @AutoClose
  private final NoriClient db = connect();

  private static NoriClient connect() {
    return NoriClient.builder().endpoints(System.getProperty("norikv.endpoints").split(",")).timeout(PATIENCE)
        .connect();
  }

  private static <T> T await(CompletableFuture<T> future) {
    return future.orTimeout(PATIENCE.toSeconds(), TimeUnit.SECONDS).join();
  }

  private static List<Change> take(Watcher watcher, int count) {
    var changes = new ArrayList<Change>();
    while (changes.size() < count) changes.addAll(await(watcher.nextAsync()).changes());
    return changes;
  }

  @Test
  void aWatchSeesAnExpiry() {
    try (Watcher watcher = db.watch().key("brief").open()) {
      Version version = db.put(Put.of("brief", "").ttl(Duration.ofMillis(50)));
      var changes = take(watcher, 2);
      Change expiry = changes.get(1);
      check(expiry.isExpiry() && expiry.kind() == Change.Kind.DELETE && expiry.version().equals(version)
          && expiry.expiresAt().equals(changes.get(0).expiresAt()), "an expiry, not " + expiry);
      db.put("brief", "again");
      db.delete("brief");
      check(!take(watcher, 2).get(1).isExpiry(), "a delete is no expiry");
    }
  }

  @Test
  void writesKeepTheExpiry() {
    Put put = Put.of("session", "b").keepTtl();
    fails(Code.VERSION_MISMATCH, () -> db.put(put));
    fails(Code.VERSION_MISMATCH, () -> db.transactVoid(tx -> tx.put(put)));
    db.update(Update.of("session", found -> "new").keepTtl());
    check(db.get("session").orElseThrow().expiresAt().isEmpty(), "an update creates a key without an expiry");
    Version first = db.put(Put.of("session", "a").ttl(HOUR));
    var expiry = db.get("session").orElseThrow().expiresAt();
    Version second = db.put(put.ifVersion(first));
    var mismatch = fails(Code.VERSION_MISMATCH, () -> db.put(put.ifVersion(first)));
    check(mismatch.current().orElseThrow().equals(second), "the error has the current version");
    fails(Code.INVALID_ARGUMENT, db.putAsync(put.ifAbsent()));
    fails(Code.INVALID_ARGUMENT, db.putAsync(put.ttl(HOUR)));
    fails(Code.INVALID_ARGUMENT, db.putAsync(put.ifAbsent().ifVersion(first)));
    db.batch(List.of(put));
    db.writeAll(List.of(put));
    check(db.txn(Txn.create().write(put)).isCommitted(), "a transaction keeps it");
    db.update(Update.of("session", found -> found.orElseThrow().value() + "c").keepTtl());
    Entry entry = db.get("session").orElseThrow();
    check(entry.value().equals("bc") && entry.expiresAt().equals(expiry), "the expiry is unchanged");
  }

  @Test
  void auditsBesideTransfersAreExact() {
    ValueCodec<Long> longs = ValueCodec.of(Object::toString, Long::valueOf);
    var transfers = IntStream.range(0, 40).mapToObj(i -> db.transactAsync(tx -> {
      tx.put("account:" + i % 4, tx.get("account:" + i % 4, longs).orElse(0L) - 1, longs);
      tx.put("account:bank", tx.get("account:bank", longs).orElse(0L) + 1, longs);
      return i;
    })).toList();
    for (var transfer : transfers) {
      long sum = db.scan().prefix("account:").snapshot().stream().mapToLong(entry -> entry.valueAs(longs)).sum();
      check(sum == 0, "the accounts balance");
      await(transfer);
    }
    check(db.get("account:bank", longs).orElseThrow() == 40, "each transfer commits once");
  }

  @Test
  void viewsReadMoreThanOneResponse() {
    var keys = IntStream.range(0, 2_100).mapToObj(i -> "many:" + i).toList();
    db.writeAll(keys.stream().map(key -> Put.of(key, new byte[2_200])).toList());
    check(db.transact(tx -> tx.getAll(keys)).size() == keys.size(), "a transaction gets all keys");
    try (NoriSnapshot snapshot = await(db.snapshotAsync())) {
      db.deletePrefix("many:9");
      check(snapshot.getAll(keys).size() == keys.size() && await(snapshot.getAsync("many:9")).isPresent(), "gets");
      check(snapshot.scan().prefix("many:").limit(10_000).page().entries().size() == keys.size(), "a page");
    }
  }

  @Test
  void aLongQuotaReportsItsRetryDelay() {
    Increment quota = Increment.of("quota").max(1).ttl(Duration.ofDays(30));
    var expiry = await(db.incrementWithExpiryAsync(quota)).expiresAt();
    var refused = fails(Code.OUT_OF_RANGE, () -> db.transactVoid(tx -> tx.increment(quota)));
    check(refused.expiresAt().equals(expiry) && refused.retryAfter().orElseThrow().toDays() >= 29, "it is a month");
  }

  private static int waitersAt(String http) {
    try (var metrics = URI.create(http + "/metrics").toURL().openStream()) {
      return new String(metrics.readAllBytes(), StandardCharsets.UTF_8).lines()
          .filter(line -> line.startsWith("norikv_lock_waiters"))
          .mapToInt(line -> Integer.parseInt(line.substring(line.lastIndexOf(' ') + 1))).sum();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  void waitersAreServedInOrder() {
    String https = System.getProperty("norikv.http");
    LockRequest request = LockRequest.of("fair").ttl(HOUR);
    NoriLock holder = db.lock(request);
    var clients = Stream.generate(RealNodeTests::connect).limit(5).toList();
    var waits = new ArrayList<CompletableFuture<NoriLock>>();
    for (NoriClient client : clients) {
      waits.add(client.lockAsync(request));
      eventually("it polls", () -> Stream.of(https.split(",")).mapToInt(RealNodeTests::waitersAt).sum() == waits.size()
          && CompletableFuture.supplyAsync(() -> client.session.forLocks().dispatcher.nodes.isConnected(),
              client.session.dispatcher.loop).join());
    }
    waits.get(1).cancel(true);
    clients.get(2).close();
    fails(Code.CLIENT_CLOSED, waits.get(2));
    for (int next : List.of(0, 3, 4)) {
      holder.release();
      check(db.tryLock(request).isEmpty(), "tryLock does not jump the queue");
      holder = await(waits.get(next));
    }
    clients.forEach(NoriClient::close);
  }

  @Test
  void aHolderLearnsThatItsKeyIsGone() {
    NoriLock deleted = db.lock(LockRequest.of("gone").ttl(HOUR));
    db.delete("gone");
    await(deleted.lost());
    NoriLock overwritten = db.lock(LockRequest.of("gone").ttl(HOUR));
    db.put(Put.of("gone", "another").ttl(Duration.ofSeconds(1)));
    await(overwritten.lost());
    await(db.lockAsync(LockRequest.of("gone").ttl(HOUR))).release();
  }

  @Test
  void manyWaitersOfOneClientExcludeEachOther() {
    db.put("turns", "");
    Stream.generate(() -> db.lockAsync(LockRequest.of("busy").ttl(HOUR)).thenAccept(lock -> {
      db.put("turns", db.get("turns").orElseThrow().value() + "x");
      lock.release();
    })).limit(30).toList().forEach(RealNodeTests::await);
    check(db.get("turns").orElseThrow().value().length() == 30, "no turn is lost");
  }
}
