package io.github.norikv;

import com.google.protobuf.ByteString;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeSet;

/** Keeps the polls of a client's lock waiters from filling its lock session. Event loop only. */
final class LockPolls {
  private static final int OPEN_MAX = 512;
  private static final long VALUE_BYTES_MAX = 1 << 20;
  /** The waiters for one key that poll. The others return to their places with their tickets. */
  private static final int FRONT = 8;
  private static final Comparator<Place> ORDER =
      Comparator.comparing(Place::ticket, Long::compareUnsigned).thenComparingLong(Place::number);

  /** A waiter with a ticket. {@code onFront} may run more than once. */
  record Place(ByteString key, long ticket, long number, Runnable onFront) {}

  private final Map<ByteString, TreeSet<Place>> places = new HashMap<>();
  private long joined;
  private int open;
  private long valueBytes;

  Place join(ByteString key, long ticket, Runnable onFront) {
    var place = new Place(key, ticket, joined++, onFront);
    places.computeIfAbsent(key, any -> new TreeSet<>(ORDER)).add(place);
    return place;
  }

  boolean isInFront(Place place) {
    return places.get(place.key).stream().limit(FRONT).anyMatch(each -> each == place);
  }

  void leave(Place place) {
    TreeSet<Place> queue = places.get(place.key);
    queue.remove(place);
    if (queue.isEmpty()) places.remove(place.key);
    queue.stream().limit(FRONT).toList().forEach(each -> each.onFront.run());
  }

  /** Reserves room for a poll that the leader may hold. */
  boolean tryOpen(ByteString value) {
    if (open >= OPEN_MAX || open > 0 && valueBytes + value.size() > VALUE_BYTES_MAX) return false;
    open++;
    valueBytes += value.size();
    return true;
  }

  void close(ByteString value) {
    open--;
    valueBytes -= value.size();
  }
}
