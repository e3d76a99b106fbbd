// The conformance driver of the Java client. See clients/README.md.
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
import io.github.norikv.Version;
import io.github.norikv.Write;
import io.github.norikv.WriteResult;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

final class Testee {
  private Testee() {}

  private static byte[] bytes(JsonElement text) {
    return Base64.getDecoder().decode(text.getAsString());
  }

  private static String base64(byte[] bytes) {
    return Base64.getEncoder().encodeToString(bytes);
  }

  private static Write write(JsonObject told) {
    byte[] key = bytes(told.get("key"));
    Version ifVersion = told.has("ifVersion") ? Version.parse(told.get("ifVersion").getAsString()) : null;
    if (told.get("op").getAsString().equals("delete")) {
      Delete delete = Delete.of(key);
      return ifVersion == null ? delete : delete.ifVersion(ifVersion);
    }
    Put put = Put.of(key, bytes(told.get("value")));
    if (told.has("ttlMs")) put = put.ttl(Duration.ofMillis(told.get("ttlMs").getAsLong()));
    if (told.has("ifAbsent") && told.get("ifAbsent").getAsBoolean()) put = put.ifAbsent();
    return ifVersion == null ? put : put.ifVersion(ifVersion);
  }

  private static JsonObject json(WriteResult result) {
    var json = new JsonObject();
    json.addProperty("version", result.version().toString());
    json.addProperty("deleted", result.deleted());
    return json;
  }

  private static JsonObject json(Entry entry) {
    var json = new JsonObject();
    json.addProperty("key", base64(entry.keyBytes()));
    json.addProperty("value", base64(entry.valueBytes()));
    json.addProperty("version", entry.version().toString());
    return json;
  }

  private static Scan scan(NoriClient db, JsonObject told) {
    Scan scan = db.scan();
    if (told.has("prefix")) scan = scan.prefix(bytes(told.get("prefix")));
    if (told.has("start")) scan = scan.from(bytes(told.get("start")));
    if (told.has("end")) scan = scan.before(bytes(told.get("end")));
    if (told.has("limit")) scan = scan.limit(told.get("limit").getAsLong());
    return told.has("reverse") && told.get("reverse").getAsBoolean() ? scan.reverse() : scan;
  }

  private static JsonObject answer(NoriClient client, JsonObject told) {
    NoriClient db = told.has("timeoutMs") ? client.withTimeout(Duration.ofMillis(told.get("timeoutMs").getAsLong())) : client;
    if (told.has("consistency")) {
      db = db.withConsistency(switch (told.get("consistency").getAsString()) {
        case "linearizable" -> Consistency.LINEARIZABLE;
        case "stale" -> Consistency.STALE;
        default -> Consistency.LEASE;
      });
    }
    var answer = new JsonObject();
    switch (told.get("op").getAsString()) {
      case "get" -> {
        answer.add("value", JsonNull.INSTANCE);
        return db.get(bytes(told.get("key"))).map(Testee::json).orElse(answer);
      }
      case "getMany" -> {
        List<String> keys = new ArrayList<>();
        told.getAsJsonArray("keys").forEach(key -> keys.add(new String(bytes(key), StandardCharsets.UTF_8)));
        var found = db.getAll(keys);
        var values = new JsonArray();
        for (String key : keys) values.add(found.containsKey(key) ? base64(found.get(key).valueBytes()) : null);
        answer.add("values", values);
      }
      case "put" -> answer.addProperty("version", db.put((Put) write(told)).toString());
      case "delete" -> {
        return json(db.delete((Delete) write(told)));
      }
      case "batch" -> {
        List<Write> writes = new ArrayList<>();
        told.getAsJsonArray("operations").forEach(each -> writes.add(write(each.getAsJsonObject())));
        var results = new JsonArray();
        for (WriteResult each : told.get("atomic").getAsBoolean() ? db.batch(writes) : db.writeAll(writes)) results.add(json(each));
        answer.add("results", results);
      }
      case "scan" -> {
        var entries = new JsonArray();
        for (Entry each : scan(db, told)) entries.add(json(each));
        answer.add("entries", entries);
      }
      default -> throw new IllegalArgumentException("There is no " + told.get("op"));
    }
    return answer;
  }

  private static JsonObject answerOrError(NoriClient db, JsonObject told) {
    JsonObject answer;
    try {
      answer = answer(db, told);
    } catch (NoriException e) {
      var error = new JsonObject();
      error.addProperty("code", e.code().name());
      error.addProperty("message", e.getMessage());
      e.current().ifPresent(version -> error.addProperty("current", version.toString()));
      answer = new JsonObject();
      answer.add("error", error);
    }
    answer.add("id", told.get("id"));
    return answer;
  }

  public static void main(String[] addresses) throws IOException, InterruptedException {
    ExecutorService callers = Executors.newCachedThreadPool();
    try (NoriClient db = NoriClient.connect(addresses);
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        JsonObject told = JsonParser.parseString(line).getAsJsonObject();
        callers.execute(() -> System.out.println(answerOrError(db, told)));
      }
      callers.shutdown();
      callers.awaitTermination(1, TimeUnit.MINUTES);
    }
  }
}
