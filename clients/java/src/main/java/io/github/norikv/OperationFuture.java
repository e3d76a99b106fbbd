package io.github.norikv;

import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The future of an asynchronous call. If the application completes it first, as {@code cancel} and {@code orTimeout}
 * do, the call is abandoned before any dependent action runs.
 *
 * @param <R> the result
 */
final class OperationFuture<R> extends CompletableFuture<R> {
  private final Supplier<NoriException> abandon;
  private final Tracing.CallerContext context = Tracing.capture();
  private volatile boolean isAbandoned;

  /** @param abandon stops the call, and returns {@code CANCELLED} or {@code OUTCOME_UNKNOWN} */
  OperationFuture(Supplier<NoriException> abandon) {
    this.abandon = abandon;
  }

  /** Completes the future on behalf of the client. Returns false if the application has come first. */
  boolean settle(@Nullable R result, @Nullable Throwable failure) {
    // The failure of an abandoned call must not overtake the application's own result.
    if (isAbandoned) return false;
    return context.call(() -> failure == null ? super.complete(result) : super.completeExceptionally(failure));
  }

  /** Waits for the result. An interrupt cancels the call unless it has ended, and the thread stays interrupted. */
  R await() {
    try {
      return get();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      if (cancel(true)) throw NoriException.interrupted();
      return await();
    } catch (ExecutionException e) {
      throw (NoriException) e.getCause().fillInStackTrace();
    }
  }

  /** Stops the call without completing the future. */
  NoriException abandon() {
    isAbandoned = true;
    return abandon.get();
  }

  @Override
  public boolean cancel(boolean mayInterruptIfRunning) {
    if (!isDone()) {
      NoriException outcome = abandon();
      super.completeExceptionally(new CancellationException(outcome.getMessage()).initCause(outcome));
    }
    return isCancelled();
  }

  @Override
  public boolean complete(R value) {
    if (!isDone()) abandon();
    return super.complete(value);
  }

  @Override
  public boolean completeExceptionally(Throwable failure) {
    if (!isDone()) abandon();
    return super.completeExceptionally(failure);
  }
}
