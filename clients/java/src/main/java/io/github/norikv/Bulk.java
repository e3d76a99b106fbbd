package io.github.norikv;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;

/** Runs the independent operations of {@code getEach}, {@code writeAll} and {@code deletePrefix}. */
final class Bulk {
  /** Enough to fill the frames of several nodes, while other callers still find room in the queue. */
  private static final int WINDOW = 4096;

  private Bulk() {}

  /**
   * Each operation has the full timeout, so a call of any size can finish. Once one has timed out, the rest are not
   * started, so an outage costs no more than two timeouts.
   */
  static <R> List<R> run(Session session, List<Request<R>> requests, long timeoutMs) {
    var results = new ArrayList<R>(requests.size());
    var failures = runEach(session, requests, timeoutMs, results::add);
    if (!failures.isEmpty()) throw NoriException.of(failures, requests.size());
    return results;
  }

  /** Like {@link #run}, but reports each success in order, and returns the failures by index. */
  static <R> SortedMap<Integer, NoriException> runEach(Session session, List<Request<R>> requests, long timeoutMs,
      Consumer<R> onResult) {
    String traceparent = Tracing.traceparent();
    var running = new ArrayDeque<Operation<R>>();
    var failures = new TreeMap<Integer, NoriException>();
    boolean hasTimedOut = false;
    for (int index = 0; index < requests.size(); index++) {
      // Stop at a finished operation, which may have timed out while start waited for room.
      while (!hasTimedOut && running.size() < WINDOW && index + running.size() < requests.size()
          && (running.isEmpty() || !running.peek().isDone())) {
        running.add(session.start(requests.get(index + running.size()), Time.after(timeoutMs), traceparent));
      }
      Operation<R> next = running.poll();
      try {
        if (next == null) throw NoriException.timedOut("Not sent, because an earlier operation of the call timed out");
        onResult.accept(next.await());
      } catch (NoriException e) {
        failures.put(index, e);
        hasTimedOut |= next != null && Time.now() >= next.deadline;
      }
    }
    return failures;
  }
}
