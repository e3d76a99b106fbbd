package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import io.github.norikv.v1.WatchRequest;
import java.time.Duration;
import java.util.Collection;

/**
 * An immutable description of what to watch. Each method returns a modified copy, and {@link #open} starts it:
 *
 * <pre>{@code
 * try (Watcher watcher = db.watch().prefix("config:").withInitial().open()) {
 *   for (WatchBatch batch : watcher) {
 *     if (batch.isReset()) System.out.println("discard all keys");
 *     batch.changes().forEach(System.out::println);
 *   }
 * }
 * }</pre>
 *
 * <p>Transactions arrive whole. A watch has 1 to 1,024 keys and prefixes, which may overlap, or {@link #allKeys}.
 */
@CheckReturnValue
public final class Watch {
  private static final int RANGES_MAX = 1024;
  private static final int PROGRESS_MS_MIN = 200;
  private static final int PROGRESS_MS_DEFAULT = 5_000;
  private static final int PROGRESS_MS_MAX = 60_000;
  private static final int REQUEST_BYTES_MAX = 2 << 20;

  private final Session session;
  private final long timeoutMs;
  private final WatchRequest request;

  Watch(Session session, long timeoutMs) {
    this(session, timeoutMs, WatchRequest.newBuilder().setProgressIntervalMs(PROGRESS_MS_DEFAULT).setExpiries(true)
        .build());
  }

  private Watch(Session session, long timeoutMs, WatchRequest request) {
    this.session = session;
    this.timeoutMs = timeoutMs;
    this.request = request;
  }

  private Watch with(WatchRequest.Builder changed) {
    return new Watch(session, timeoutMs, changed.build());
  }

  Watch key(ByteString key) {
    return with(request.toBuilder().addKeys(key));
  }

  /**
   * Adds a key.
   *
   * @param key the key
   * @return the modified watch
   */
  public Watch key(String key) {
    return key(Bytes.of(key));
  }

  /**
   * Adds a binary key.
   *
   * @param key the key
   * @return the modified watch
   */
  public Watch key(byte[] key) {
    return key(Bytes.of(key));
  }

  /**
   * Adds keys.
   *
   * @param keys the keys; at least one
   * @return the modified watch
   */
  public Watch keys(Collection<String> keys) {
    return with(request.toBuilder().addAllKeys(keys.stream().map(Bytes::of).toList()));
  }

  /**
   * Adds all keys with a prefix.
   *
   * @param prefix the prefix, which must not be empty
   * @return the modified watch
   */
  public Watch prefix(String prefix) {
    return with(request.toBuilder().addPrefixes(nonEmpty(Bytes.of(prefix))));
  }

  /**
   * Adds all keys with a binary prefix.
   *
   * @param prefix the prefix, which must not be empty
   * @return the modified watch
   */
  public Watch prefix(byte[] prefix) {
    return with(request.toBuilder().addPrefixes(nonEmpty(Bytes.of(prefix))));
  }

  /**
   * Adds all keys with one of several prefixes.
   *
   * @param prefixes the prefixes; at least one
   * @return the modified watch
   */
  public Watch prefixes(Collection<String> prefixes) {
    return with(request.toBuilder().addAllPrefixes(prefixes.stream().map(Bytes::of).map(Watch::nonEmpty).toList()));
  }

  private static ByteString nonEmpty(ByteString prefix) {
    return Bytes.prefix(prefix, "call allKeys()");
  }

  /**
   * Adds all keys of the cluster.
   *
   * @return the modified watch
   */
  public Watch allKeys() {
    return with(request.toBuilder().addPrefixes(ByteString.EMPTY));
  }

  /**
   * Delivers the existing keys first, as puts. Has no effect together with {@link #after}.
   *
   * @return the modified watch
   */
  public Watch withInitial() {
    return with(request.toBuilder().setInitial(true));
  }

  /**
   * Lets no Raft group wait for another, so a transaction may arrive in parts.
   *
   * @return the modified watch
   */
  public Watch partial() {
    return with(request.toBuilder().setPartial(true));
  }

  /**
   * Resumes an earlier watch of the same keys and prefixes. If the changes since then are no longer available, the
   * watch fails with {@link NoriException.Code#COMPACTED}.
   *
   * @param cursor the {@link WatchBatch#cursor} or {@link WatchBatch#resume} of the last batch that was processed
   * @return the modified watch
   */
  public Watch after(String cursor) {
    // Starting from the present instead would skip changes without notice.
    if (cursor.isBlank()) throw NoriException.invalid("The cursor is empty; pass that of a batch, or omit after()");
    return with(request.toBuilder().setCursor(cursor.replaceFirst("^\uFEFF", "").strip()));
  }

  /**
   * Sets how often an idle stream proves that it is alive. After three silent intervals, the client reconnects.
   *
   * @param interval from 200 ms to 60 s; 5 s by default
   * @return the modified watch
   */
  public Watch progressInterval(Duration interval) {
    if (interval.compareTo(Duration.ofMillis(PROGRESS_MS_MIN)) < 0
        || interval.compareTo(Duration.ofMillis(PROGRESS_MS_MAX)) > 0) {
      throw NoriException.invalid("The progress interval is " + interval + "; it must be from 200 ms to 60 s");
    }
    return with(request.toBuilder().setProgressIntervalMs((int) interval.toMillis()));
  }

  /**
   * Starts the watch. Without {@link #withInitial} or {@link #after}, it waits for the first batch, which is empty, so
   * the watcher delivers every write that follows this call. Otherwise it does not block. Only the first batch has a
   * deadline: the client's timeout. The watcher reports a failed start when it is read.
   *
   * @return the source of batches, which must be closed
   */
  public Watcher open() {
    Watcher watcher = open(OwnCalls.check(session).dispatcher.loop);
    if (!request.getInitial() && request.getCursor().isEmpty()) watcher.awaitStart();
    return watcher;
  }

  Watcher open(Timer timer) {
    int ranges = request.getKeysCount() + request.getPrefixesCount();
    if (ranges < 1 || ranges > RANGES_MAX) {
      throw NoriException.invalid("The watch has " + ranges + " keys and prefixes; it needs 1 to " + RANGES_MAX
          + ", or allKeys()");
    }
    request.getKeysList().forEach(Request::checkKey);
    for (ByteString prefix : request.getPrefixesList()) {
      Request.checkSize("The prefix", prefix.size(), Request.KEY_BYTES_MAX);
    }
    Request.checkSize("The watch request", request.getSerializedSize(), REQUEST_BYTES_MAX);
    var stream = new WatchStream(session, timer, request, timeoutMs);
    stream.start();
    return stream.watcher;
  }
}
