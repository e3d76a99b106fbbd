package io.github.norikv;

import io.github.norikv.NoriException.Code;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * An open {@link Watch}: a thread-safe source of batches, each of which is delivered once. It has no thread of its own,
 * reads only a little ahead of the consumer, and reconnects by itself.
 *
 * <p>An interrupt, a timeout or a cancelled future ends only that wait. The watch stays open and loses no batch. After
 * any other error it has ended, and further calls fail with the same code.
 */
public final class Watcher implements Iterable<WatchBatch>, AutoCloseable {
  /** Reading ahead reveals that the consumer is behind, which the node cannot see. */
  private static final int READ_AHEAD_BYTES = 256 << 10;
  private static final int BATCH_OVERHEAD_BYTES = 256;
  /** A batch that has waited for longer is not synced if another follows it. */
  private static final long LAG_MAX = 500 * Time.MS;

  private record Arrival(WatchBatch batch, int bytes, long at) {}

  private final WatchStream stream;
  private final Timer timer;
  /** Also guards the fields below. No thread blocks or runs the application's code while it holds this monitor. */
  private final Queue<Arrival> ready = new ArrayDeque<>(2);
  private final Queue<Wait> waits = new ArrayDeque<>(1);
  /** Completes with the first batch, or the end of the watch. */
  private final CountDownLatch started = new CountDownLatch(1);
  /** The client's count of writes when an awaited watch was opened. -1 after its first batch, and for other watches. */
  private long writesAtStart = -1;
  private int readyBytes;
  /** The last of the ready batches reports a lost connection. */
  private boolean isInterrupted;
  private @Nullable NoriException failure;
  private volatile boolean isClosed;

  Watcher(WatchStream stream, Timer timer) {
    this.stream = stream;
    this.timer = timer;
  }

  /**
   * Waits for the next batch. Fails with {@link Code#CANCELLED} if the thread is interrupted or the watch is closed.
   *
   * @return the batch
   */
  public WatchBatch next() {
    return await(Long.MAX_VALUE).orElseThrow();
  }

  /**
   * Waits for the next batch for a limited time. See {@link #next}.
   *
   * @param timeout how long to wait; zero does not wait
   * @return the batch, or empty if none has arrived in time
   */
  public Optional<WatchBatch> poll(Duration timeout) {
    return await(TimeUnit.NANOSECONDS.convert(timeout));
  }

  /** {@return a future of the next batch} Callbacks run on virtual threads. */
  public CompletableFuture<WatchBatch> nextAsync() {
    return enqueue(new Wait(true));
  }

  /** {@return the remaining batches} The iterator blocks like {@link #next}, and ends when the watch is closed. */
  @Override
  public Iterator<WatchBatch> iterator() {
    return new Iterator<>() {
      private @Nullable WatchBatch next;

      @Override
      public boolean hasNext() {
        try {
          if (next == null) next = Watcher.this.next();
        } catch (NoriException e) {
          if (!isClosed) throw e;
        }
        return next != null;
      }

      @Override
      public WatchBatch next() {
        if (!hasNext()) throw new NoSuchElementException();
        WatchBatch batch = next;
        next = null;
        return batch;
      }
    };
  }

  /** Ends the watch. Any thread may call this, also while another waits. */
  @Override
  public void close() {
    isClosed = true;
    abort(new NoriException(Code.CANCELLED, "The watch was closed", null));
    stream.stop();
  }

  /** An interrupt closes the watch, because it would miss the caller's next writes. */
  void awaitStart() {
    synchronized (ready) {
      writesAtStart = stream.writeCount();
    }
    try {
      started.await();
    } catch (InterruptedException e) {
      close();
      Thread.currentThread().interrupt();
      throw NoriException.interrupted();
    }
  }

  private Optional<WatchBatch> await(long timeoutNanos) {
    if (Thread.currentThread().isInterrupted()) throw NoriException.interrupted();
    Wait wait = enqueue(new Wait(false));
    try {
      wait.get(timeoutNanos, TimeUnit.NANOSECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      if (wait.withdraw()) throw NoriException.interrupted();
    } catch (TimeoutException e) {
      if (wait.withdraw()) return Optional.empty();
    } catch (ExecutionException e) {
      throw (NoriException) e.getCause().fillInStackTrace();
    }
    if (wait.batch == null) throw wait.error;
    return Optional.of(wait.batch);
  }

  private Wait enqueue(Wait wait) {
    synchronized (ready) {
      waits.add(wait);
      if (serveWaits()) stream.resume();
    }
    return wait;
  }

  /** Whether the consumer has taken all batches. */
  boolean isDrained() {
    synchronized (ready) {
      return ready.isEmpty();
    }
  }

  boolean hasRoom() {
    synchronized (ready) {
      return ready.size() < 2 || readyBytes + ready.size() * BATCH_OVERHEAD_BYTES < READ_AHEAD_BYTES;
    }
  }

  void offer(WatchBatch batch, int bytes, boolean isInterruption) {
    synchronized (ready) {
      if (failure != null) return;
      ready.add(new Arrival(batch, bytes, timer.now()));
      readyBytes += bytes;
      isInterrupted = isInterruption;
      started.countDown();
      serveWaits();
    }
  }

  /** Ends the watch after the batches that have arrived. */
  void fail(NoriException error) {
    synchronized (ready) {
      if (failure == null) failure = error;
      started.countDown();
      serveWaits();
    }
  }

  /** Ends the watch at once. */
  void abort(NoriException error) {
    synchronized (ready) {
      ready.clear();
      fail(error);
    }
  }

  private WatchBatch take() {
    Arrival next = ready.remove();
    readyBytes -= next.bytes;
    boolean isBehind = !ready.isEmpty() && timer.now() - next.at > LAG_MAX;
    if (writesAtStart >= 0 && writesAtStart != stream.writeCount()) {
      // The first batch lacks the writes that the client has made since it opened the watch.
      isBehind = true;
      if (ready.isEmpty()) stream.refresh();
    }
    writesAtStart = -1;
    return isBehind || isInterrupted || failure != null ? next.batch.unsynced() : next.batch;
  }

  /** Returns whether a wait has taken a batch. */
  private boolean serveWaits() {
    boolean hasTaken = false;
    while (!waits.isEmpty() && (!ready.isEmpty() || failure != null)) {
      Wait wait = waits.remove();
      wait.batch = ready.isEmpty() ? null : take();
      if (wait.batch != null) hasTaken = true;
      else wait.error = failure.as(failure.code(), failure.getMessage());
      // Even a ready batch goes through a worker, so that a callback that calls nextAsync does not recurse.
      if (wait.isAsync) Callbacks.execute(wait::finish);
      else wait.finish();
    }
    return hasTaken;
  }

  /** One request for a batch. Once it has been given a batch, the application can no longer complete it otherwise. */
  private final class Wait extends CompletableFuture<WatchBatch> {
    final boolean isAsync;
    final Tracing.CallerContext context = Tracing.capture();
    @Nullable WatchBatch batch;
    @Nullable NoriException error;

    Wait(boolean isAsync) {
      this.isAsync = isAsync;
    }

    void finish() {
      context.call(() -> batch != null ? super.complete(batch) : super.completeExceptionally(error));
    }

    /** Returns false, and completes the future, if the wait has already been served. */
    boolean withdraw() {
      synchronized (ready) {
        waits.remove(this);
        if (batch == null && error == null) return true;
      }
      finish();
      return false;
    }

    @Override
    public boolean cancel(boolean mayInterruptIfRunning) {
      return withdraw() && super.cancel(mayInterruptIfRunning);
    }

    @Override
    public boolean complete(WatchBatch value) {
      return withdraw() && super.complete(value);
    }

    @Override
    public boolean completeExceptionally(Throwable failure) {
      return withdraw() && super.completeExceptionally(failure);
    }
  }
}
