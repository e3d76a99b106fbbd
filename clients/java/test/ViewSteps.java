// The conformance driver's requests for snapshots and callback transactions. See clients/views.md.
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import io.github.norikv.Entry;
import io.github.norikv.NoriClient;
import io.github.norikv.NoriSnapshot;
import io.github.norikv.NoriTransaction;
import io.github.norikv.ReadView;

final class ViewSteps {
  private final NoriClient outside;
  private final JsonObject request;
  private int runs;

  ViewSteps(NoriClient outside, JsonObject request) {
    this.outside = outside;
    this.request = request;
  }

  JsonObject execute(NoriClient db) {
    var response = new JsonObject();
    if (request.get("op").getAsString().equals("snapshot")) {
      try (NoriSnapshot snapshot = db.snapshot()) {
        response.add("results", run(snapshot));
      }
      return response;
    }
    try {
      response.add("results", db.transact(this::run));
      response.addProperty("runs", runs);
    } catch (RuntimeException e) {
      JsonObject error = ConformanceDriver.error(e);
      error.addProperty("runs", runs);
      response.add("error", error);
    }
    return response;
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
        return ConformanceDriver.read(view::get, view::getAll, view.scan(), step);
      }
      case "outside" -> {
        boolean isDue = runs == 1 || ConformanceDriver.isSet(step, "always");
        if (isDue) ConformanceDriver.execute(outside, step.getAsJsonObject("request"));
      }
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
