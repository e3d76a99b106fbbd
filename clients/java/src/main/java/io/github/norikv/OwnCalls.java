package io.github.norikv;

import java.lang.ScopedValue.CallableOp;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ForkJoinPool;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the function of one transaction or update from calling its own client.
 *
 * <p>A call belongs to the functions on its thread's stack, to those whose scoped values the thread has inherited, and
 * to those that started these as asynchronous calls. Other threads inherit nothing, and neither do the dependents of a
 * future, because both may serve other callers.
 */
final class OwnCalls {
  private static final class Run {
    /** Null once the function has returned. */
    volatile @Nullable Session session;
  }

  private static final ScopedValue<List<Run>> RUNS = ScopedValue.newInstance();

  private final Session session;
  /** The functions of other clients that have started this transaction or update. */
  private final List<Run> callers = running();

  OwnCalls(Session session) {
    this.session = session;
  }

  /** Refuses a call from a function of this client. */
  static Session check(Session session) {
    for (Run run : running()) {
      if (run.session != session) continue;
      throw NoriException.invalid("The function of a transaction or update called its own client, and nothing was sent."
          + " Use tx; in an update, return the new value, or use transact and its tx. For a deliberate, independent"
          + " call, use db.outside(() -> ...)");
    }
    return session;
  }

  static <R, E extends Throwable> R outside(Session session, CallableOp<R, E> call) throws E {
    return ScopedValue.where(RUNS, running().stream().filter(run -> run.session != session).toList()).call(call);
  }

  <R, E extends Throwable> R runFunction(CallableOp<R, E> function) throws E {
    var run = new Run();
    run.session = session;
    var runs = new ArrayList<>(callers);
    runs.add(run);
    try {
      return ScopedValue.where(RUNS, runs).call(function);
    } finally {
      run.session = null;
    }
  }

  private static List<Run> running() {
    List<Run> runs = RUNS.orElse(List.of());
    return runs.isEmpty() || isInQueuedTask() ? List.of() : runs.stream().filter(run -> run.session != null).toList();
  }

  /** While a function waits for a task of a {@link ForkJoinPool}, its thread may run the tasks of other callers. */
  private static boolean isInQueuedTask() {
    return StackWalker.getInstance().walk(frames -> frames.map(StackWalker.StackFrame::getClassName)
        .dropWhile(OwnCalls.class.getName()::equals).takeWhile(name -> !name.equals(OwnCalls.class.getName()))
        .anyMatch(name -> name.startsWith(ForkJoinPool.class.getName())));
  }
}
