// The conformance driver of the Java client. See clients/README.md.
import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.github.norikv.Consistency;
import io.github.norikv.Delete;
import io.github.norikv.Entry;
import io.github.norikv.NoriClient;
import io.github.norikv.NoriException;
import io.github.norikv.Put;
import io.github.norikv.Scan;
import io.github.norikv.ScanPage;
import io.github.norikv.Update;
import io.github.norikv.UpdateAction;
import io.github.norikv.ValueCodec;
import io.github.norikv.Version;
import io.github.norikv.Write;
import io.github.norikv.WriteResult;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.TraceFlags;
import io.opentelemetry.api.trace.TraceState;
import io.opentelemetry.context.Scope;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

final class ConformanceDriver {
  private ConformanceDriver() {}

  private static final Map<String, NoriClient> CLIENTS = new ConcurrentHashMap<>();
  /** What the token supplier of each client returns. */
  private static final Map<String, String> TOKENS = new ConcurrentHashMap<>();
  /** The threads of the running calls that have {@code cancelAs}. */
  private static final Map<String, Thread> CANCELLABLE = new ConcurrentHashMap<>();

  private static final ValueCodec<JsonElement> JSON =
      ValueCodec.of(JsonElement::toString, new Gson().getAdapter(JsonElement.class)::fromJson);

  static final RuntimeException CALLBACK_FAILURE = new IllegalStateException("The function failed");

  static boolean isSet(JsonObject request, String flag) {
    return request.has(flag) && request.get(flag).getAsBoolean();
  }

  static byte[] bytes(JsonElement text) {
    return Base64.getDecoder().decode(text.getAsString());
  }

  static String text(JsonElement base64) {
    return new String(bytes(base64), StandardCharsets.UTF_8);
  }

  static String base64(byte[] bytes) {
    return Base64.getEncoder().encodeToString(bytes);
  }

  static Instant expiryOf(JsonObject request) {
    return Instant.ofEpochMilli((long) Math.ceil(request.get("expiresAtMs").getAsDouble()));
  }

  static Put putJson(JsonObject request) {
    return Put.of(text(request.get("key")), request.get("json"), JSON);
  }

  private static Write write(JsonObject request) {
    byte[] key = bytes(request.get("key"));
    Version ifVersion = request.has("ifVersion") ? Version.parse(request.get("ifVersion").getAsString()) : null;
    if (request.get("op").getAsString().equals("delete")) {
      Delete delete = Delete.of(key);
      return ifVersion == null ? delete : delete.ifVersion(ifVersion);
    }
    Put put = request.has("json") ? putJson(request) : Put.of(key, bytes(request.get("value")));
    if (request.has("ttlMs")) put = put.ttl(Duration.ofMillis(request.get("ttlMs").getAsLong()));
    if (request.has("expiresAtMs")) put = put.expiresAt(expiryOf(request));
    if (isSet(request, "keepTtl")) put = put.keepTtl();
    if (isSet(request, "ifAbsent")) put = put.ifAbsent();
    return ifVersion == null ? put : put.ifVersion(ifVersion);
  }

  /** Executes a request in a function. Unlike other requests, a watchOpen reports its own error. */
  static void executeOnClient(NoriClient client, JsonObject request) {
    execute(client, request);
    if (request.get("op").getAsString().equals("watchOpen")) new CoordinationRequests(request).checkWatchOpened();
  }

  private static void executeInUpdate(NoriClient client, JsonObject request) {
    if (request.has("outside")) client.outside(() -> execute(client, request.getAsJsonObject("outside")));
    if (request.has("direct")) executeOnClient(client, request.getAsJsonObject("direct"));
  }

  private static Update increment(NoriClient client, JsonObject request) {
    Update update = Update.ofBytes(bytes(request.get("key")), found -> {
      executeInUpdate(client, request);
      if (isSet(request, "fail")) throw CALLBACK_FAILURE;
      long count = found.map(entry -> Long.parseLong(entry.value())).orElse(0L);
      return Long.toString(count + 1).getBytes(StandardCharsets.UTF_8);
    });
    if (request.has("expiresAtMs")) update = update.expiresAt(expiryOf(request));
    if (request.has("keepTtl")) update = isSet(request, "keepTtl") ? update.keepTtl() : update.persist();
    return request.has("ttlMs") ? update.ttl(Duration.ofMillis(request.get("ttlMs").getAsLong())) : update;
  }

  private static JsonObject json(WriteResult result) {
    var json = new JsonObject();
    json.addProperty("version", result.version().toString());
    json.addProperty("deleted", result.deleted());
    return json;
  }

  static JsonObject json(Entry entry) {
    var json = new JsonObject();
    json.addProperty("value", base64(entry.valueBytes()));
    entry.expiresAt().ifPresent(at -> json.addProperty("expiresAtMs", at.toEpochMilli()));
    try {
      json.addProperty("version", entry.version().toString());
    } catch (NoriException uncommitted) {
      return json;
    }
    return json;
  }

  private static Scan scan(Scan all, JsonObject request) {
    Scan scan = request.has("snapshot") ? all.snapshot(isSet(request, "snapshot")) : all;
    if (request.has("prefix")) scan = scan.prefix(bytes(request.get("prefix")));
    if (request.has("start")) scan = scan.from(bytes(request.get("start")));
    if (request.has("after")) scan = scan.after(bytes(request.get("after")));
    if (request.has("end")) scan = scan.before(bytes(request.get("end")));
    if (request.has("limit")) scan = scan.limit(request.get("limit").getAsLong());
    if (isSet(request, "withExpiry")) scan = scan.withExpiry();
    if (isSet(request, "keysOnly")) scan = scan.keysOnly();
    return isSet(request, "reverse") ? scan.reverse() : scan;
  }

  private static JsonObject scanned(Entry entry) {
    var json = new JsonObject();
    try {
      json = json(entry);
    } catch (NoriException keysOnly) {
      if (entry.expiresAt().isPresent()) json.addProperty("expiresAtMs", entry.expiresAt().get().toEpochMilli());
    }
    json.addProperty("key", base64(entry.keyBytes()));
    return json;
  }

  private static Consistency consistency(JsonObject request) {
    return switch (request.get("consistency").getAsString()) {
      case "linearizable" -> Consistency.LINEARIZABLE;
      case "stale" -> Consistency.STALE;
      default -> Consistency.LEASE;
    };
  }

  private static NoriClient connect(String name, JsonObject request) {
    var builder = NoriClient.builder().endpoints(
        request.getAsJsonArray("endpoints").asList().stream().map(JsonElement::getAsString).toArray(String[]::new));
    builder.lazy(isSet(request, "lazy"));
    if (request.has("clusterId")) builder.clusterId(request.get("clusterId").getAsString());
    if (request.has("pendingOperationsMax")) {
      builder.pendingOperationsMax(request.get("pendingOperationsMax").getAsInt());
    }
    if (request.has("pipelineUpgrade")) builder.pipelineUpgrade(request.get("pipelineUpgrade").getAsBoolean());
    if (request.has("tls")) builder.tls(request.get("tls").getAsBoolean());
    if (request.has("caFile")) builder.caFile(Path.of(request.get("caFile").getAsString()));
    if (request.has("caPem")) builder.ca(request.get("caPem").getAsString());
    if (request.has("serverName")) builder.serverName(request.get("serverName").getAsString());
    if (request.has("timeoutMs")) {
      Duration timeout = Duration.ofMillis(request.get("timeoutMs").getAsLong());
      builder.timeout(timeout).connectTimeout(timeout);
    }
    if (isSet(request, "callback")) {
      TOKENS.put(name, request.get("token").getAsString());
      builder.token(() -> TOKENS.get(name));
    } else if (request.has("token")) {
      builder.token(request.get("token").getAsString());
    }
    NoriClient client = builder.connect();
    return request.has("consistency") ? client.withConsistency(consistency(request)) : client;
  }

  private static JsonObject jsonOrAbsent(Optional<Entry> found) {
    var absent = new JsonObject();
    absent.add("value", JsonNull.INSTANCE);
    return found.map(ConformanceDriver::json).orElse(absent);
  }

  /** Reads with the methods of a client, a snapshot or a transaction. */
  static JsonObject read(Function<byte[], Optional<Entry>> get, Function<List<String>, Map<String, Entry>> getAll,
      Scan all, JsonObject request) {
    var response = new JsonObject();
    var entries = new JsonArray();
    switch (request.get("op").getAsString()) {
      case "get" -> {
        return jsonOrAbsent(get.apply(bytes(request.get("key"))));
      }
      case "count" -> {
        response.addProperty("count", scan(all, request).count());
        return response;
      }
      case "getMany" -> {
        var keys = request.getAsJsonArray("keys").asList().stream().map(ConformanceDriver::text).toList();
        var found = getAll.apply(keys);
        var values = new JsonArray();
        for (String key : keys) values.add(found.containsKey(key) ? base64(found.get(key).valueBytes()) : null);
        response.add("values", values);
        for (String key : keys) entries.add(found.containsKey(key) ? json(found.get(key)) : null);
      }
      case "page" -> {
        ScanPage page = scan(all, request).page(request.has("cursor") ? request.get("cursor").getAsString() : null);
        page.entries().forEach(each -> entries.add(scanned(each)));
        page.previous().ifPresent(cursor -> response.addProperty("previous", cursor));
        page.cursor().ifPresent(cursor -> response.addProperty("cursor", cursor));
      }
      default -> scan(all, request).forEach(each -> entries.add(scanned(each)));
    }
    response.add("entries", entries);
    return response;
  }

  static JsonObject execute(NoriClient client, JsonObject request) {
    NoriClient db =
        request.has("timeoutMs") ? client.withTimeout(Duration.ofMillis(request.get("timeoutMs").getAsLong())) : client;
    if (request.has("consistency")) db = db.withConsistency(consistency(request));
    if (request.has("maxAttempts")) db = db.withMaxAttempts(request.get("maxAttempts").getAsInt());
    var response = new JsonObject();
    switch (request.get("op").getAsString()) {
      case "get", "getMany", "scan", "count", "page" -> {
        boolean isSeparate = request.has("snapshot") && !isSet(request, "snapshot");
        response = read(db::get, isSeparate ? db::getEach : db::getAll, db.scan(), request);
      }
      case "snapshot", "transact" -> response = new ViewSteps(client, request).execute(db);
      case "keyFormat" -> response = KeyFormatRequests.execute(db, request);
      case "getJson" -> response.add("json", db.get(text(request.get("key")), JSON).orElse(null));
      case "putJson" -> {
        Put put = putJson(request);
        if (request.has("ttlMs")) put = put.ttl(Duration.ofMillis(request.get("ttlMs").getAsLong()));
        response.addProperty("version", db.put(put).toString());
      }
      case "put" -> response.addProperty("version", db.put((Put) write(request)).toString());
      case "delete" -> {
        return json(db.delete((Delete) write(request)));
      }
      case "update" -> {
        if (!request.has("action")) return json(db.update(increment(client, request)));
        var action = request.get("action").getAsString().equals("keep") ? UpdateAction.keep() : UpdateAction.delete();
        return jsonOrAbsent(db.compute(bytes(request.get("key")), found -> {
          executeInUpdate(client, request);
          return action;
        }));
      }
      case "batch" -> {
        List<Write> writes = new ArrayList<>();
        request.getAsJsonArray("operations").forEach(each -> writes.add(write(each.getAsJsonObject())));
        var results = new JsonArray();
        boolean atomic = request.get("atomic").getAsBoolean();
        for (WriteResult each : atomic ? db.batch(writes) : db.writeAll(writes)) results.add(json(each));
        response.add("results", results);
      }
      case "deleteRange" -> response.addProperty("deleted", db.deleteRange(scan(db.scan(), request)));
      case "deletePrefix" -> {
        byte[] prefix = bytes(request.get("prefix"));
        boolean isAll = prefix.length == 0 && isSet(request, "all");
        response.addProperty("deleted", isAll ? db.deleteAllKeys() : db.deletePrefix(prefix));
      }
      default -> response = CoordinationRequests.execute(db, request);
    }
    return response;
  }

  private static Scope activateSpan(JsonObject request) {
    if (!request.has("traceparent")) return Scope.noop();
    String[] fields = request.get("traceparent").getAsString().split("-");
    var flags = TraceFlags.fromHex(fields[3], 0);
    return Span.wrap(SpanContext.create(fields[1], fields[2], flags, TraceState.getDefault())).makeCurrent();
  }

  private static JsonObject error(String code, Exception failure) {
    var error = new JsonObject();
    error.addProperty("code", code);
    error.addProperty("message", failure.getMessage());
    var logged = new StringWriter();
    failure.printStackTrace(new PrintWriter(logged));
    error.addProperty("logged", logged.toString());
    return error;
  }

  static JsonObject error(RuntimeException failure) {
    if (failure == CALLBACK_FAILURE) return error("CALLBACK", failure);
    // Java's types reject a number beyond 64 bits before the SDK can.
    if (failure instanceof NumberFormatException) return error("INVALID_ARGUMENT", failure);
    if (!(failure instanceof NoriException e)) return error(failure.getClass().getName(), failure);
    var error = error(e.code().name(), e);
    error.addProperty("deleted", e.deleted());
    e.keyBytes().ifPresent(key -> error.addProperty("key", base64(key)));
    e.lastKey().ifPresent(key -> error.addProperty("lastKey", base64(key)));
    e.current().ifPresent(version -> error.addProperty("current", version.toString()));
    e.expiresAt().ifPresent(at -> error.addProperty("expiresAtMs", at.toEpochMilli()));
    return error;
  }

  private static JsonObject responseOrError(JsonObject request) {
    String name = request.has("client") ? request.get("client").getAsString() : "";
    var response = new JsonObject();
    Scope span = activateSpan(request);
    if (isSet(request, "cancelled")) Thread.currentThread().interrupt();
    if (request.has("cancelAs")) CANCELLABLE.put(request.get("cancelAs").getAsString(), Thread.currentThread());
    try (span) {
      switch (request.get("op").getAsString()) {
        case "connect" -> CLIENTS.put(name, connect(name, request));
        case "close" -> CLIENTS.get(name).close();
        case "cancel" -> CANCELLABLE.computeIfPresent(request.get("name").getAsString(), (call, thread) -> {
          thread.interrupt();
          return null;
        });
        case "setToken" -> TOKENS.put(name, request.get("token").getAsString());
        default -> response = execute(CLIENTS.get(name), request);
      }
    } catch (RuntimeException e) {
      response.add("error", error(e));
    }
    if (request.has("cancelAs")) CANCELLABLE.remove(request.get("cancelAs").getAsString());
    Thread.interrupted();
    response.add("id", request.get("id"));
    return response;
  }

  public static void main(String[] addresses) throws IOException, InterruptedException {
    ExecutorService callers = Executors.newCachedThreadPool();
    // The waiters may end only when their client is closed.
    ExecutorService waiters = Executors.newCachedThreadPool();
    if (addresses.length > 0) {
      // On a busy machine, a new JVM may need more than the default just to load its TLS classes.
      CLIENTS.put("", NoriClient.builder().endpoints(addresses).connectTimeout(Duration.ofSeconds(60)).connect());
    }
    try (var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        JsonObject request = JsonParser.parseString(line).getAsJsonObject();
        (CoordinationRequests.isWait(request) ? waiters : callers)
            .execute(() -> System.out.println(responseOrError(request)));
      }
      callers.shutdown();
      callers.awaitTermination(1, TimeUnit.MINUTES);
    }
    CLIENTS.values().forEach(NoriClient::close);
    waiters.shutdown();
  }
}
