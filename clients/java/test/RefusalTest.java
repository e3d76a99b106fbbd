package io.github.norikv;

import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.fails;

import io.github.norikv.NoriException.Code;
import java.lang.reflect.Array;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Every public call refuses a condition or prefix without a value, and an option that it cannot honour, before it sends
 * anything. The compiler rejects an unknown option.
 */
@ExtendWith(ScriptedNodes.class)
final class RefusalTest {
  private static final Version VERSION = ScriptedNode.VERSION;
  private static final Put PUT = Put.of("a", "1");

  /** These calls get null in place of each of their objects. A call with a "!" also gets an empty first argument. */
  private static final Map<Class<?>, String> CALLS = Map.ofEntries(
      Map.entry(NoriClient.class, "get! getAsync! getAll getEach put! putAsync! delete! deleteAsync! deletePrefix!"
          + " deleteRange batch batchAsync writeAll update! updateAsync! compute! computeAsync! txn txnAsync increment!"
          + " incrementAsync! incrementWithExpiry incrementWithExpiryAsync touch! touchAsync! lock! lockAsync"
          + " tryLock! tryLockAsync snapshotPrefix! snapshotPrefixAsync! withTimeout withConsistency outside"),
      Map.entry(NoriSnapshot.class, "get! getAsync! getAll"),
      Map.entry(NoriTransaction.class, "get! getWithExpiry! getAll put! delete! increment! touch! write check"),
      Map.entry(Scan.class, "prefix! from after before range"),
      Map.entry(Watch.class, "key keys prefix! prefixes after! progressInterval"),
      Map.entry(Put.class, "of ttl expiresAt ifVersion"),
      Map.entry(Delete.class, "of ifVersion"),
      Map.entry(Touch.class, "of persist ifVersion"),
      Map.entry(Increment.class, "of ttl"),
      Map.entry(Update.class, "of ofBytes ttl expiresAt"),
      Map.entry(Check.class, "version absent present"),
      Map.entry(Txn.class, "check read write"),
      Map.entry(LockRequest.class, "of ttl value timeout"));

  /** These calls take no condition, prefix or duration. A null cursor selects the first page. */
  private static final Set<String> OTHER_CALLS = Set.of("connect", "page", "forEach", "transact", "transactVoid",
      "transactAsync", "transactWithVersions", "transactWithVersionsAsync");

  private static Object valid(Class<?> type) {
    Function<Object, Object> function = found -> "1";
    return Map.of(String.class, "a", byte[].class, new byte[1], Duration.class, Duration.ofHours(1), Version.class,
        VERSION, Instant.class, Instant.EPOCH, Function.class, function, Object.class, "1", ValueCodec.class,
        ValueCodec.<String>of(text -> text, text -> text)).get(type);
  }

  private static void checkRefuses(Object target, Method method, int at, Object wrong) {
    Object[] arguments = Arrays.stream(method.getParameterTypes()).map(RefusalTest::valid).toArray();
    arguments[at] = wrong;
    Throwable failure;
    try {
      Object result = method.invoke(target, arguments);
      failure = result instanceof CompletableFuture<?> future ? future.handle((value, error) -> error).join() : null;
    } catch (InvocationTargetException e) {
      failure = e.getCause();
    } catch (IllegalAccessException e) {
      throw new AssertionError(e);
    }
    check(failure instanceof NullPointerException || failure instanceof NoriException e
        && e.code() == Code.INVALID_ARGUMENT, method + " refuses " + wrong + " at " + at + ", not " + failure);
  }

  private static void checkMethods(Object target) {
    var rows = new TreeSet<>(List.of(CALLS.get(target.getClass()).split(" ")));
    var unused = new TreeSet<>(rows);
    for (Method method : target.getClass().getMethods()) {
      Class<?>[] types = method.getParameterTypes();
      if (method.getDeclaringClass() == Object.class || OTHER_CALLS.contains(method.getName())
          || Arrays.stream(types).allMatch(Class::isPrimitive)) {
        continue;
      }
      boolean refusesEmpty = rows.contains(method.getName() + "!");
      check(refusesEmpty || rows.contains(method.getName()), method + " has a row");
      unused.remove(method.getName() + (refusesEmpty ? "!" : ""));
      Object receiver = Modifier.isStatic(method.getModifiers()) ? null : target;
      for (int at = 0; at < types.length; at++) {
        // A codec may encode null.
        if (types[at] != Object.class) checkRefuses(receiver, method, at, null);
        if (types[at] == Collection.class) checkRefuses(receiver, method, at, Arrays.asList((Object) null));
        if (types[at].isArray() && types[at] != byte[].class) {
          checkRefuses(receiver, method, at, Array.newInstance(types[at].getComponentType(), 1));
        }
        if (types[at] != Duration.class) continue;
        for (long nanos : new long[] {0, -1, -Time.MS}) checkRefuses(receiver, method, at, Duration.ofNanos(nanos));
      }
      Object empty = Map.of(String.class, "", byte[].class, new byte[0], Collection.class, List.of()).get(types[0]);
      if (refusesEmpty && empty != null) checkRefuses(receiver, method, 0, empty);
    }
    check(unused.isEmpty(), unused + " exist");
  }

  @Test
  void noCallSendsAnAbsentArgument(ScriptedNode node) {
    try (NoriClient db = Checks.builder(node).connect()) {
      var view = new SnapshotView(db.session, Bytes.of("view"), Bytes.of(""), null);
      List.of(db, new NoriSnapshot(db.session, 1, view), db.scan(), db.watch(), PUT, Delete.of("a"),
          Touch.persist("a"), Increment.of("a"), Update.of("a", found -> ""), Check.absent("a"), Txn.create(),
          LockRequest.of("a")).forEach(RefusalTest::checkMethods);
      db.transactVoid(RefusalTest::checkMethods);
      checkNothingWasSent(db, node);
    }
  }

  @Test
  void noCallIgnoresOrReplacesACondition(ScriptedNode node) {
    var other = new Version(1, 1);
    Touch touch = Touch.persist("a").ifVersion(VERSION);
    var entry = new Entry(Bytes.of("a"), Bytes.of("1"), VERSION, 0);
    ValueCodec<Object> anything = ValueCodec.of(Object::toString, text -> text);
    try (NoriClient db = Checks.builder(node).connect()) {
      List.<Runnable>of(
          () -> db.put(PUT.ifVersion(VERSION).ifVersion(other)),
          () -> db.put(PUT.ifVersion(VERSION).ifAbsent()),
          () -> db.put(PUT.keepTtl().ifAbsent()),
          () -> db.put("a", "\ud800"),
          () -> db.deleteRange(db.scan().range(KeyFormat.of(KeyPart.DATE).range().before(Instant.EPOCH))),
          () -> db.delete(Delete.of("a").ifVersion(VERSION).ifVersion(other)),
          () -> db.touch(touch.ifVersion(other)),
          () -> db.increment(Increment.of("a").min(1).min(0)),
          () -> db.increment(Increment.of("a").max(0).max(1)),
          () -> db.deleteRange(db.scan().prefix("a").limit(1)),
          () -> db.txn(Txn.create().write(PUT.ifAbsent())),
          () -> db.txn(Txn.create().write(touch)),
          () -> db.transactVoid(tx -> tx.put(PUT.ifVersion(VERSION))),
          () -> db.transactVoid(tx -> tx.write(touch)),
          () -> db.scan().prefix("tenant:").prefix("user:").count(),
          () -> db.scan().prefix("day:").after("2").iterator(),
          () -> db.deleteRange(db.scan().from("").before("b")),
          () -> db.deleteRange(db.scan().prefix("a").before("")),
          () -> db.watch().keys(List.of()).prefixes(List.of()).open(),
          () -> db.put(PUT.expiresAt(Instant.EPOCH).keepTtl()),
          () -> db.put(PUT.expiresAt(Instant.MAX)),
          () -> db.txn(Txn.create().write(PUT.expiresAt(Instant.EPOCH).ttl(Duration.ofDays(1)))),
          () -> db.transactVoid(tx -> List.of("a", "b", "c").forEach(key -> tx.put(key, new byte[1 << 20]))),
          () -> db.transactVoid(tx -> tx.scan().snapshot(false).count()),
          () -> db.put(Put.of("a", entry, anything)),
          () -> db.put(Put.of("a", java.util.Optional.of(entry), anything)),
          () -> db.watch().open(),
          () -> Checks.builder(node).serverName("").connect(),
          () -> Checks.builder(node).ca("").connect(),
          () -> Checks.builder(node).caFile(Path.of("")).connect()).forEach(call -> fails(Code.INVALID_ARGUMENT, call));
      checkNothingWasSent(db, node);
    }
  }

  @Test
  void ofTwoBoundsTheNarrowerApplies(ScriptedNode node) {
    try (NoriClient db = Checks.builder(node).connect()) {
      Scan narrow = db.withTimeout(java.time.temporal.ChronoUnit.FOREVER.getDuration()).scan().after("c").before("e");
      for (Scan same : List.of(narrow.from("b").from("c").after("").before("f"),
          db.scan().from("c").before("f").after("c").before("e"))) {
        check(same.rangeToDelete().build().equals(narrow.rangeToDelete().build()), "the range stays narrow");
      }
    }
  }

  @Test
  void errorsHaveTheirKeyButQuoteNoKeyOrValue(ScriptedNode node) {
    node.onRow = row -> row.refuse(Code.PERMISSION_DENIED);
    ValueCodec<Long> longs = ValueCodec.of(Object::toString, Long::valueOf);
    var entry = new Entry(Bytes.of("secret"), Bytes.of("secret"), VERSION, 0);
    try (NoriClient db = Checks.builder(node).connect()) {
      NoriException undecoded = fails(Code.INVALID_ARGUMENT, () -> entry.valueAs(longs));
      check(undecoded.codecFailure().orElseThrow() instanceof NumberFormatException, "the codec's exception");
      for (NoriException error : List.of(undecoded, fails(Code.PERMISSION_DENIED, db.getAsync("secret")),
          fails(Code.INVALID_ARGUMENT, () -> KeyFormat.of(KeyPart.DATE).parse("secret")),
          fails(Code.VERSION_MISMATCH, () -> db.transactVoid(tx -> {
            tx.delete("secret");
            tx.put(Put.of("secret", "").keepTtl());
          })))) {
        check(error.key().orElseThrow().equals("secret"), "the key of " + error);
        checkHasNoSecret(error);
      }
      checkHasNoSecret(fails(Code.INVALID_ARGUMENT, () -> db.scan().prefix("secret").from("a secret").count()));
      checkHasNoSecret(fails(Code.INVALID_ARGUMENT, () -> KeyFormat.of(KeyPart.INTEGER).key("secret")));
    }
  }

  private static void checkHasNoSecret(Throwable error) {
    check(!error.toString().contains("secret"), "no secret in " + error);
    if (error.getCause() != null) checkHasNoSecret(error.getCause());
  }

  /** Rows arrive in order, so none can follow this one. */
  private static void checkNothingWasSent(NoriClient db, ScriptedNode node) {
    var last = db.putAsync("last", "");
    ScriptedNode.Row row = node.next();
    check(row.key().equals("last") && node.feeds.isEmpty(), "nothing was sent, not " + row.key());
    node.onRow = each -> each.refuse(Code.INVALID_ARGUMENT);
    row.succeed();
    last.join();
  }
}
