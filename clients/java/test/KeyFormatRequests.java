import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import io.github.norikv.KeyFormat;
import io.github.norikv.KeyPart;
import io.github.norikv.KeyRange;
import io.github.norikv.NoriClient;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** The conformance request {@code keyFormat}. */
final class KeyFormatRequests {
  private KeyFormatRequests() {}

  private static Object convert(KeyPart part, JsonElement json) {
    return switch (part) {
      case TEXT, TAG -> json.getAsString();
      case INTEGER -> json.getAsLong();
      case INT64 -> Long.parseLong(json.getAsString());
      case FLOAT -> json.getAsDouble();
      case DATE -> Instant.ofEpochMilli(json.getAsLong());
    };
  }

  static JsonObject execute(NoriClient db, JsonObject request) {
    var layout = new ArrayList<Object>();
    for (JsonElement each : request.getAsJsonArray("layout")) {
      String name = each.getAsString();
      layout.add(name.startsWith("<") ? KeyPart.valueOf(name.replaceAll("[<>]", "").toUpperCase(Locale.ROOT)) : name);
    }
    KeyFormat format = KeyFormat.of(layout.toArray());
    List<KeyPart> parts = layout.stream().filter(KeyPart.class::isInstance).map(KeyPart.class::cast).toList();
    var values = new ArrayList<Object>();
    if (request.has("text")) {
      values.addAll(format.parse(request.get("text").getAsString()));
    } else {
      request.getAsJsonArray("parts").forEach(each -> values.add(convert(parts.get(values.size()), each)));
    }
    var response = new JsonObject();
    if (!request.has("bounds")) {
      response.addProperty("text", format.key(values.toArray()));
      return response;
    }
    KeyRange range = format.range(values.toArray());
    for (var bound : request.getAsJsonObject("bounds").entrySet()) {
      Object value = convert(parts.get(values.size()), bound.getValue());
      range = switch (bound.getKey()) {
        case "from" -> range.from(value);
        case "to" -> range.to(value);
        default -> range.before(value);
      };
    }
    var keys = db.scan().range(range);
    if (ConformanceDriver.isSet(request, "delete")) response.addProperty("deleted", db.deleteRange(keys));
    else response.addProperty("count", keys.count());
    return response;
  }
}
