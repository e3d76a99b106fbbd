package io.github.norikv;

/** The clock of watches and locks, in the nanoseconds of {@link Time}. Tests replace it with virtual time. */
interface Timer {
  /** A scheduled task. Cancelling it on the event loop ensures that it does not run. */
  interface Task {
    Task NONE = () -> {};

    void cancel();
  }

  /** An instant on both clocks. */
  record Moment(long monotonic, long wallMs) {}

  long now();

  long wallMs();

  default Moment moment() {
    return new Moment(now(), wallMs());
  }

  /** The longer of the two elapsed times: the monotonic clock stops in a suspend, and the other can be set back. */
  default long since(Moment moment) {
    return Math.max(now() - moment.monotonic, Time.nanos(Math.max(0, wallMs() - moment.wallMs)));
  }

  /** Runs a task on the event loop, unless the client is closed by then. */
  Task schedule(Runnable task, long delayNanos);
}
