package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.OperationFrame;
import io.github.norikv.v1.ResultFrame;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The traffic of one {@code Kv.Pipeline} stream: sends attempts in frames, and matches results to them by ID. */
final class Pipeline {
  /** Beyond these, operations stay in the client's queue, where a timeout means that they were not applied. */
  private static final int UNANSWERED_ROWS_MAX = 2048;
  private static final long UNANSWERED_BYTES_MAX = 4 << 20;
  private static final int ID_MAX = 1 << 30;
  private static final int DONE = 0;
  private static final int NOT_FOUND = 1;

  private final Connection connection;
  private final Carriers carriers;
  private final WriteIdentities identities;
  /** By the ID of each row. */
  private final Map<Integer, Attempt> unanswered = new HashMap<>();
  private final List<Integer> cancels = new ArrayList<>();
  private final ResponseTime responseTime = new ResponseTime();
  /** When the last frame was sent. An older operation that is still queued has met backpressure. */
  private long flushedAt;
  private long unansweredBytes;
  private @Nullable FrameWriter frame;
  private int firstId;
  private int nextId;

  Pipeline(Connection connection, Carriers carriers, WriteIdentities identities) {
    this.connection = connection;
    this.carriers = carriers;
    this.identities = identities;
  }

  boolean isIdle() {
    return unanswered.isEmpty();
  }

  /** Whether a result would still count. */
  boolean isAwaited() {
    return unanswered.values().stream().anyMatch(attempt -> !attempt.operation.isDone());
  }

  /** Whether an operation waits for this stream and for no later attempt, and its result is due. */
  boolean hasDue(boolean ignoresHolds) {
    long now = connection.health.now();
    for (Attempt attempt : unanswered.values()) {
      boolean isCurrent = attempt.operation.current == attempt && !attempt.operation.isDone();
      if (isCurrent && (ignoresHolds || now >= attempt.dueAt)) return true;
    }
    return false;
  }

  int unansweredRows() {
    return unanswered.size();
  }

  long unansweredBytes() {
    return unansweredBytes;
  }

  /** Whether the stream may take another operation. A new frame begins only if flow control allows it. */
  boolean hasRoom() {
    return unanswered.size() < UNANSWERED_ROWS_MAX && unansweredBytes < UNANSWERED_BYTES_MAX
        && (frame != null || (carriers.isReady() && (isIdle() || !carriers.holdsForMove())));
  }

  /** Starts an attempt in the current frame. Returns false if that frame was full, and has been sent instead. */
  boolean add(Operation<?> operation, long now) {
    if (frame != null && !frame.hasRoomFor(operation)) {
      flush();
      return false;
    }
    boolean isTooLate = operation.startedAt < flushedAt
        && responseTime.isTooLate(now - operation.startedAt, operation.deadline - now, connection.health.now());
    if (isTooLate && operation.withdraw()) {
      operation.dispatcher.abandon(operation, NoriException.timedOut("Not sent: the operation waited so long behind "
          + "others that it could not have completed in time. Send less at once"));
    }
    if (!operation.markSent()) return true;
    if (frame == null) {
      frame = new FrameWriter();
      if (nextId > ID_MAX) nextId = 0;
      firstId = nextId;
    }
    if (isIdle()) {
      carriers.moveIfOpen();
      connection.health.expectResponse();
    }
    connection.health.sent(operation);
    int timeoutMs = (int) Math.min((operation.deadline - now) / Time.MS + 1, Integer.MAX_VALUE);
    int ageMs = operation.identify(identities, now);
    frame.add(operation.request, timeoutMs, operation.sequence, ageMs, operation.traceparent);
    unansweredBytes += operation.bytes;
    operation.current = new Attempt(operation, connection, nextId, unansweredBytes);
    operation.unanswered.add(operation.current);
    for (int row = 0; row < operation.rows; row++) unanswered.put(nextId++, operation.current);
    return true;
  }

  /** Asks the node to skip an attempt. Its result still arrives. */
  void cancel(Attempt attempt) {
    cancels.add(attempt.firstId);
  }

  void flush() {
    if (frame != null) {
      carriers.send(frame.build(firstId, identities.clientId, identities.floor()));
      flushedAt = Time.now();
    }
    frame = null;
    if (cancels.isEmpty()) return;
    carriers.send(OperationFrame.newBuilder().addAllCancels(cancels).build());
    cancels.clear();
  }

  /** Reports each attempt that the frame completes. A malformed frame throws, which ends the stream. */
  void read(ResultFrame results, Consumer<Attempt> answered) {
    long now = connection.health.now();
    long commonTerm = Integer.toUnsignedLong(results.getTerm());
    int values = 0;
    int errors = 0;
    int expiries = 0;
    for (int row = 0; row < results.getIdsCount(); row++) {
      int id = results.getIds(row);
      Attempt attempt = unanswered.get(id);
      if (attempt == null) throw new IllegalStateException("The node sent a result for the unknown ID " + id);
      int status = results.getStatuses().byteAt(row);
      if (status == DONE || status == NOT_FOUND) {
        boolean hasValue = status == DONE && (!attempt.operation.isWrite || attempt.operation.isTxn);
        var value = hasValue ? results.getValues(values++) : ByteString.EMPTY;
        boolean expires = expiries < results.getExpiryRowsCount() && results.getExpiryRows(expiries) == row;
        long expiresAtMs = expires ? (long) results.getExpiriesMs(expiries++) : 0;
        long term = results.getTermsCount() == 0 ? commonTerm : (long) results.getTerms(row);
        attempt.response[id - attempt.firstId] =
            new Request.Row(status == DONE, value, new Version(term, (long) results.getIndexes(row)), expiresAtMs);
      } else {
        attempt.failure = NoriException.of(results.getErrors(errors++));
      }
      unanswered.remove(id);
      if (--attempt.missing > 0) continue;
      unansweredBytes -= attempt.operation.bytes;
      connection.health.measured(now - attempt.sentAt);
      if (attempt.failure == null && attempt.dueAt == attempt.sentAt) responseTime.observe(attempt.sentAt, now);
      answered.accept(attempt);
    }
  }

  /** Removes and returns the unanswered attempts, after the stream has ended. */
  Set<Attempt> drain() {
    var lost = new LinkedHashSet<>(unanswered.values());
    unanswered.clear();
    return lost;
  }
}
