// The conformance driver's requests for transactions, watches and locks. See clients/README.md.
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import io.github.norikv.Change;
import io.github.norikv.Check;
import io.github.norikv.Delete;
import io.github.norikv.Increment;
import io.github.norikv.LockRequest;
import io.github.norikv.NoriClient;
import io.github.norikv.NoriException;
import io.github.norikv.NoriLock;
import io.github.norikv.Put;
import io.github.norikv.Touch;
import io.github.norikv.Txn;
import io.github.norikv.TxnFailure;
import io.github.norikv.TxnResult;
import io.github.norikv.TxnWrite;
import io.github.norikv.TxnWriteResult;
import io.github.norikv.Version;
import io.github.norikv.Watch;
import io.github.norikv.WatchBatch;
import io.github.norikv.Watcher;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

final class CoordinationRequests {
  private static final Map<String, Watcher> WATCHERS = new ConcurrentHashMap<>();
  /** Errors of watchOpen, which watchNext reports. */
  private static final Map<String, NoriException> WATCH_ERRORS = new ConcurrentHashMap<>();
  private static final Map<String, NoriLock> LOCKS = new ConcurrentHashMap<>();

  private final JsonObject request;

  CoordinationRequests(JsonElement request) {
    this.request = request.getAsJsonObject();
  }

  static JsonObject execute(NoriClient db, JsonObject request) {
    return new CoordinationRequests(request).execute(db);
  }

  /** Whether the request may wait without a limit. */
  static boolean isWait(JsonObject request) {
    return List.of("watchOpen", "watchNext", "lock", "lockLost").contains(request.get("op").getAsString());
  }

  private boolean has(String field) {
    return request.has(field) && !request.get(field).isJsonNull();
  }

  private boolean isSet(String flag) {
    return has(flag) && request.get(flag).getAsBoolean();
  }

  private String text(String field) {
    return request.get(field).getAsString();
  }

  private byte[] bytes(String field) {
    return ConformanceDriver.bytes(request.get(field));
  }

  private long number(String field) {
    return Long.parseLong(text(field));
  }

  private Duration millis(String field) {
    return Duration.ofMillis(number(field));
  }

  private List<JsonElement> list(String field) {
    return has(field) ? request.getAsJsonArray(field).asList() : List.of();
  }

  private JsonObject execute(NoriClient db) {
    var response = new JsonObject();
    switch (text("op")) {
      case "txn" -> response = txn(db);
      case "increment" -> {
        if (isSet("withExpiry")) return json(increment(), db.incrementWithExpiry(increment()));
        response.addProperty("value", Long.toString(db.increment(increment())));
      }
      case "touch" -> response.addProperty("found", db.touch(touch()));
      case "watchOpen" -> openWatch(db);
      case "watchNext" -> {
        checkWatchOpened();
        response = json(WATCHERS.get(text("name")).next());
      }
      case "watchClose" -> Optional.ofNullable(WATCHERS.get(text("name"))).ifPresent(Watcher::close);
      case "lock" -> response = lock(db);
      case "lockWrite" -> {
        Txn txn = Txn.create().check(LOCKS.get(text("name")).check()).write(Put.of(bytes("key"), bytes("value")));
        response.addProperty("committed", db.txn(txn).isCommitted());
      }
      case "lockLost" -> LOCKS.get(text("name")).lost().join();
      case "unlock" -> LOCKS.get(text("name")).release();
      default -> throw new IllegalArgumentException("Unknown op " + text("op"));
    }
    return response;
  }

  // Transactions.

  Check check() {
    if (has("version")) return Check.version(bytes("key"), Version.parse(text("version")));
    return isSet("absent") ? Check.absent(bytes("key")) : Check.present(bytes("key"));
  }

  private Increment increment() {
    Increment increment = Increment.of(bytes("key"));
    if (has("by")) increment = increment.by(number("by"));
    if (has("min")) increment = increment.min(number("min"));
    if (has("max")) increment = increment.max(number("max"));
    return has("ttlMs") ? increment.ttl(millis("ttlMs")) : increment;
  }

  private Touch touch() {
    Touch touch = has("ttlMs") ? Touch.of(bytes("key"), millis("ttlMs")) : Touch.persist(bytes("key"));
    return has("ifVersion") ? touch.ifVersion(Version.parse(text("ifVersion"))) : touch;
  }

  TxnWrite write(String kindField) {
    return switch (text(kindField)) {
      case "put" -> {
        Put put = Put.of(bytes("key"), bytes("value"));
        if (has("expiresAtMs")) put = put.expiresAt(ConformanceDriver.expiryOf(request));
        if (isSet("keepTtl")) put = put.keepTtl();
        yield has("ttlMs") ? put.ttl(millis("ttlMs")) : put;
      }
      case "putJson" -> ConformanceDriver.putJson(request);
      case "delete" -> Delete.of(bytes("key"));
      case "increment" -> increment();
      case "touch" -> touch();
      default -> throw new IllegalArgumentException("Unknown type " + text(kindField));
    };
  }

  private JsonObject txn(NoriClient db) {
    var writes = list("writes").stream().map(each -> new CoordinationRequests(each).write("type")).toList();
    Txn txn = Txn.create().write(writes)
        .check(list("checks").stream().map(each -> new CoordinationRequests(each).check()).toList());
    for (JsonElement key : list("reads")) txn = txn.read(ConformanceDriver.bytes(key));
    TxnResult result = db.txn(txn);
    if (!result.isCommitted()) return json(result.failure().orElseThrow());
    var reads = new JsonArray();
    result.reads().forEach(read -> reads.add(read.map(ConformanceDriver::json).orElse(null)));
    var results = new JsonArray();
    for (int i = 0; i < writes.size(); i++) results.add(json(writes.get(i), result.writes().get(i)));
    var json = new JsonObject();
    json.addProperty("committed", true);
    json.add("reads", reads);
    json.add("writes", results);
    return json;
  }

  private static JsonObject json(TxnWrite write, TxnWriteResult result) {
    var json = new JsonObject();
    json.addProperty("version", result.version().toString());
    if (write instanceof Delete) json.addProperty("deleted", result.deleted());
    if (write instanceof Increment) json.addProperty("value", Long.toString(result.value()));
    result.expiresAt().ifPresent(at -> json.addProperty("expiresAtMs", at.toEpochMilli()));
    return json;
  }

  private static JsonObject json(TxnFailure failure) {
    var json = new JsonObject();
    json.addProperty("committed", false);
    json.addProperty("reason", failure.reason().name().toLowerCase(Locale.ROOT));
    json.addProperty("index", failure.index());
    json.addProperty("key", ConformanceDriver.base64(failure.keyBytes()));
    failure.current().ifPresent(version -> json.addProperty("current", version.toString()));
    return json;
  }

  // Watches.

  void checkWatchOpened() {
    if (WATCH_ERRORS.containsKey(text("name"))) throw WATCH_ERRORS.get(text("name"));
  }

  private void openWatch(NoriClient db) {
    WATCH_ERRORS.remove(text("name"));
    try {
      Watch watch = has("keys") || has("prefixes") ? db.watch() : db.watch().allKeys();
      for (JsonElement key : list("keys")) watch = watch.key(ConformanceDriver.bytes(key));
      for (JsonElement prefix : list("prefixes")) watch = watch.prefix(ConformanceDriver.bytes(prefix));
      if (isSet("initial")) watch = watch.withInitial();
      if (isSet("partial")) watch = watch.partial();
      if (has("cursor")) watch = watch.after(text("cursor"));
      if (has("progressIntervalMs")) watch = watch.progressInterval(millis("progressIntervalMs"));
      WATCHERS.put(text("name"), watch.open());
    } catch (NoriException e) {
      WATCH_ERRORS.put(text("name"), e);
    }
  }

  private static JsonObject json(Change change) {
    var json = new JsonObject();
    json.addProperty("kind", change.kind().name().toLowerCase(Locale.ROOT));
    if (change.isExpiry()) json.addProperty("expired", true);
    json.addProperty("key", ConformanceDriver.base64(change.keyBytes()));
    if (change.kind() == Change.Kind.PUT) json.addProperty("value", ConformanceDriver.base64(change.valueBytes()));
    json.addProperty("version", change.version().toString());
    change.expiresAt().ifPresent(at -> json.addProperty("expiresAtMs", at.toEpochMilli()));
    return json;
  }

  private static JsonObject json(WatchBatch batch) {
    var changes = new JsonArray();
    batch.changes().forEach(change -> changes.add(json(change)));
    var json = new JsonObject();
    json.add("changes", changes);
    batch.cursor().ifPresent(cursor -> json.addProperty("cursor", cursor));
    batch.resume().ifPresent(resume -> json.addProperty("resume", resume));
    if (batch.isWhole()) json.addProperty("whole", true);
    json.addProperty("synced", batch.isSynced());
    json.addProperty("reset", batch.isReset());
    json.addProperty("unreachableGroups", batch.unreachableGroups());
    return json;
  }

  // Locks.

  private JsonObject lock(NoriClient db) {
    LockRequest options = LockRequest.of(bytes("key"));
    if (has("ttlMs")) options = options.ttl(millis("ttlMs"));
    if (has("value")) options = options.value(bytes("value"));
    if (has("timeoutMs")) options = options.timeout(millis("timeoutMs"));
    Optional<NoriLock> lock = isSet("try") ? db.tryLock(options) : Optional.of(db.lock(options));
    var json = new JsonObject();
    json.addProperty("acquired", lock.isPresent());
    lock.ifPresent(held -> {
      LOCKS.put(text("name"), held);
      json.addProperty("token", held.token().toString());
    });
    return json;
  }
}
