package io.github.norikv;

import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;

/** A clock that only a test advances. */
final class VirtualTimer implements Timer {
  private record Scheduled(long at, Runnable task) {}

  private final Executor loop;
  private final List<Scheduled> scheduled = new CopyOnWriteArrayList<>();
  private volatile long now;
  private volatile long wallShiftMs;

  VirtualTimer(NoriClient db) {
    this(db.session.dispatcher.loop);
  }

  VirtualTimer(Executor loop) {
    this.loop = loop;
  }

  @Override
  public long now() {
    return now;
  }

  @Override
  public long wallMs() {
    return now / Time.MS + wallShiftMs;
  }

  /** Moves only the wall clock, as a suspend does. */
  void shiftWallClock(Duration duration) {
    wallShiftMs += duration.toMillis();
  }

  @Override
  public Task schedule(Runnable task, long delayNanos) {
    var entry = new Scheduled(now + Math.max(0, delayNanos), task);
    scheduled.add(entry);
    return () -> scheduled.removeIf(each -> each == entry);
  }

  /** Runs each task that becomes due, at its time. */
  void advance(Duration duration) {
    CompletableFuture.runAsync(() -> {
      long end = now + duration.toNanos();
      while (true) {
        var next = scheduled.stream().filter(each -> each.at <= end).min(Comparator.comparing(Scheduled::at));
        if (next.isEmpty()) break;
        scheduled.remove(next.get());
        now = Math.max(now, next.get().at);
        next.get().task.run();
      }
      now = end;
    }, loop).join();
  }

  /** Lets time pass without running tasks, as in a paused process. */
  void pause(Duration duration) {
    now += duration.toNanos();
  }

  /** Waits until a task is due after exactly this delay. */
  void awaitTask(Duration delay) {
    Checks.eventually("a task is due in " + delay,
        () -> scheduled.stream().anyMatch(each -> each.at == now + delay.toNanos()));
  }

  /** Waits for such a task, and runs it. */
  void runTask(Duration delay) {
    awaitTask(delay);
    advance(delay);
  }

  boolean isIdle() {
    return scheduled.isEmpty();
  }
}
