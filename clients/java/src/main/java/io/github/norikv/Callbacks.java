package io.github.norikv;

import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Runs tasks that may block, such as the application's callbacks, outside the event loop.
 *
 * <p>A worker runs tasks until the queue is empty, so a frame of results needs few thread switches. While tasks are
 * queued, one more worker is always starting, so a blocked task delays no other.
 */
final class Callbacks {
  private static final Callbacks VIRTUAL = new Callbacks(task -> Thread.ofVirtual().name("norikv").start(task));
  private static final Callbacks PLATFORM = new Callbacks(new ThreadPoolExecutor(0, Integer.MAX_VALUE, 10,
      TimeUnit.SECONDS, new SynchronousQueue<>(), new DefaultThreadFactory("norikv-worker", true)));

  private final Executor workers;
  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean isWorkerStarting = new AtomicBoolean();

  private Callbacks(Executor workers) {
    this.workers = workers;
  }

  /** Runs a task on a virtual thread. */
  static void execute(Runnable task) {
    VIRTUAL.add(task);
  }

  /**
   * Runs a task on a platform thread. Virtual threads are not preempted, so busy ones of the application could
   * otherwise delay a reconnect, or the news that a lock is lost.
   */
  static void executeUrgently(Runnable task) {
    PLATFORM.add(task);
  }

  private void add(Runnable task) {
    tasks.add(task);
    startWorker();
  }

  private void startWorker() {
    if (isWorkerStarting.get() || !isWorkerStarting.compareAndSet(false, true)) return;
    try {
      workers.execute(this::work);
    } catch (OutOfMemoryError threadLimit) {
      // The existing workers, or the worker of the next task, run the queue.
      isWorkerStarting.set(false);
    }
  }

  private void work() {
    isWorkerStarting.set(false);
    for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
      if (!tasks.isEmpty()) startWorker();
      task.run();
      // An interrupt that one callback has left must not cancel the calls of the next.
      Thread.interrupted();
    }
  }
}
