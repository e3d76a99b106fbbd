package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanRequest;

/** Refuses bounds that would select all keys of the prefix, or none, whatever is stored. */
final class ScanBounds {
  private ScanBounds() {}

  static void check(ScanRequest range) {
    ByteString prefix = range.getPrefix();
    ByteString start = range.getStart();
    ByteString end = range.getEnd();
    String low = range.getStartExclusive() ? "after" : "from";
    if (!start.isEmpty() && !start.startsWith(prefix)) throw lacksPrefix(low);
    if (!end.isEmpty() && !end.startsWith(prefix) && !end.equals(successorOf(prefix))) throw lacksPrefix("before");
  }

  private static NoriException lacksPrefix(String name) {
    return NoriException.invalid(name + "() lacks the prefix. A bound is a whole key: put the prefix before it");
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
