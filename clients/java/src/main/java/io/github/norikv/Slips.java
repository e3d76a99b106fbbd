package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanRequest;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Warns of calls that succeed, but probably do not do what they appear to: once for each client and kind. */
final class Slips {
  private final Set<String> warned = ConcurrentHashMap.newKeySet();

  void warn(String kind, String message) {
    if (warned.add(kind)) Session.warn(message);
  }

  /** @param call names the kind of read, as in "A count in a snapshot" */
  void checkRange(String call, ScanRequest range) {
    ByteString prefix = range.getPrefix();
    ByteString start = range.getStart();
    ByteString end = range.getEnd();
    String low = range.getStartExclusive() ? "after" : "from";
    if (!start.isEmpty() && !start.startsWith(prefix)) {
      lacksPrefix(call, low, start, prefix);
    } else if (range.hasEnd() && !end.startsWith(prefix) && !end.equals(successorOf(prefix))) {
      lacksPrefix(call, "before", end, prefix);
    } else if (range.hasEnd() && Bytes.ORDER.compare(start, end) > 0) {
      warn(call, call + " has " + low + "(" + Bytes.quote(start) + ") above before(" + Bytes.quote(end)
          + "), which selects no key. The lower bound is " + low + ", also with reverse");
    }
  }

  private void lacksPrefix(String call, String name, ByteString bound, ByteString prefix) {
    warn(call + name, call + " has " + name + "(" + Bytes.quote(bound) + "), which lacks the prefix "
        + Bytes.quote(prefix) + " and so selects all of its keys or none. A bound is a whole key: put the prefix"
        + " before it");
  }

  /** The first key after all those with the prefix. If there is none, the prefix itself. */
  private static ByteString successorOf(ByteString prefix) {
    byte[] bytes = prefix.toByteArray();
    for (int at = bytes.length - 1; at >= 0; at--) {
      if (++bytes[at] != 0) return ByteString.copyFrom(bytes, 0, at + 1);
    }
    return prefix;
  }
}
