// The conformance driver's requests for snapshots and callback transactions. See clients/views.md.
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import io.github.norikv.Entry;
import io.github.norikv.NoriClient;
import io.github.norikv.NoriSnapshot;
import io.github.norikv.NoriTransaction;
import io.github.norikv.ReadView;
import io.github.norikv.TransactResult;
import io.github.norikv.Version;
import java.util.Optional;
import java.util.function.Function;

final class ViewSteps {
  private final NoriClient client;
  private final JsonObject request;
  private int runs;

  ViewSteps(NoriClient client, JsonObject request) {
    this.client = client;
    this.request = request;
  }

  JsonObject execute(NoriClient db) {
    var response = new JsonObject();
    if (request.get("op").getAsString().equals("snapshot")) {
      byte[] prefix = request.has("prefix") ? ConformanceDriver.bytes(request.get("prefix")) : null;
      try (NoriSnapshot snapshot = prefix == null ? db.snapshot() : db.snapshotPrefix(prefix)) {
        response.add("results", run(snapshot));
      }
      return response;
    }
    try {
      TransactResult<JsonArray> committed = db.transactWithVersions(this::run);
      response.add("results", committed.value());
      if (request.has("versionsOf")) response.add("versions", versions(committed));
      response.addProperty("runs", runs);
    } catch (RuntimeException e) {
      // The error of a nested request goes to the function that has made it.
      if (!request.has("id")) throw e;
      JsonObject error = ConformanceDriver.error(e);
      error.addProperty("runs", runs);
      response.add("error", error);
    }
    return response;
  }

  private JsonArray versions(TransactResult<?> committed) {
    var versions = new JsonArray();
    for (JsonElement key : request.getAsJsonArray("versionsOf")) {
      versions.add(committed.version(ConformanceDriver.bytes(key)).map(Version::toString).orElse(null));
    }
    return versions;
  }

  private void executeOutside(JsonObject step) {
    boolean isListed =
        step.has("inRuns") ? step.getAsJsonArray("inRuns").contains(new JsonPrimitive(runs)) : runs == 1;
    if (!isListed && !ConformanceDriver.isSet(step, "always")) return;
    client.outside(() -> ConformanceDriver.execute(client, step.getAsJsonObject("request")));
  }

  private JsonArray run(ReadView view) {
    runs++;
    var results = new JsonArray();
    for (JsonElement step : request.getAsJsonArray("steps")) {
      try {
        results.add(step(view, step.getAsJsonObject()));
      } catch (RuntimeException e) {
        if (!ConformanceDriver.isSet(step.getAsJsonObject(), "catch")) throw e;
        var caught = new JsonObject();
        caught.add("caught", ConformanceDriver.error(e).get("code"));
        results.add(caught);
      }
    }
    return results;
  }

  private JsonObject step(ReadView view, JsonObject step) {
    switch (step.get("op").getAsString()) {
      case "get", "getMany", "scan", "count", "page" -> {
        Function<byte[], Optional<Entry>> get =
            view instanceof NoriTransaction tx && ConformanceDriver.isSet(step, "withExpiry") ? tx::getWithExpiry
                : view::get;
        return ConformanceDriver.read(get, view::getAll, view.scan(), step);
      }
      case "outside" -> executeOutside(step);
      case "client" -> ConformanceDriver.executeOnClient(client, step.getAsJsonObject("request"));
      case "add" -> {
        String key = ConformanceDriver.text(step.get("key"));
        long value = Long.parseLong(view.get(key).map(Entry::value).orElse("0"));
        ((NoriTransaction) view).put(key, Long.toString(value + step.get("by").getAsLong()));
      }
      case "fail" -> throw ConformanceDriver.CALLBACK_FAILURE;
      case "close" -> ((NoriSnapshot) view).close();
      case "check" -> ((NoriTransaction) view).check(new CoordinationRequests(step).check());
      default -> ((NoriTransaction) view).write(new CoordinationRequests(step).write("op"));
    }
    return new JsonObject();
  }
}
