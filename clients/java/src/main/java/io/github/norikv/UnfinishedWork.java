package io.github.norikv;

import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiFunction;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** Finds futures and lazy sequences in a value, also inside collections, maps, arrays, optionals and futures. */
final class UnfinishedWork {
  /** A foreign future cannot be combined with a cancellation, so a wait checks for one at this interval. */
  private static final long POLL_MS = 20;
  /** By name, because the application may lack these libraries. */
  private static final Set<String> LAZY_TYPES = Set.of(Scan.class.getName(), "java.util.stream.BaseStream",
      "java.util.Iterator", "java.util.Spliterator", "java.util.Enumeration", "java.util.concurrent.Flow$Publisher",
      "org.reactivestreams.Publisher", "kotlin.sequences.Sequence", "kotlinx.coroutines.Job",
      "kotlinx.coroutines.flow.Flow");
  private static final ClassValue<Boolean> IS_LAZY = new ClassValue<>() {
    @Override
    protected Boolean computeValue(Class<?> type) {
      return LAZY_TYPES.contains(type.getName()) || Arrays.stream(type.getInterfaces()).anyMatch(this::get)
          || type.getSuperclass() != null && get(type.getSuperclass());
    }
  };

  private UnfinishedWork() {}

  /**
   * Waits for the futures and threads in a function's result, and throws the failure of a future.
   *
   * @param checkActive throws to end the wait
   * @param refusal makes the error from a description of a result that no wait can finish, and its remedy
   */
  static void finish(@Nullable Object result, Runnable checkActive, BiFunction<String, String, NoriException> refusal) {
    walk(result, each -> {
      if (each instanceof CompletionStage<?> stage) {
        // Not every stage is a future, or supports a blocking wait.
        var future = new CompletableFuture<@Nullable Object>();
        stage.whenComplete((value, failure) -> {
          if (failure == null) future.complete(value);
          else future.completeExceptionally(failure);
        });
        return await(future, checkActive);
      }
      if (each instanceof Future<?> future) return await(future, checkActive);
      if (IS_LAZY.get(each.getClass())) {
        throw refusal.apply("unfinished work (" + each.getClass().getName() + ")",
            "Finish it in the function, as with toList()");
      }
      while (each instanceof Thread thread && thread != Thread.currentThread() && thread.isAlive()) {
        checkActive.run();
        Time.pause(Time.MS);
      }
      return null;
    });
  }

  /** A JSON library would store the fields of a future instead of its result. */
  static void refuseFutures(Object value) {
    walk(value, each -> {
      if (!(each instanceof Future || each instanceof CompletionStage)) return null;
      throw NoriException.invalid("it is or contains a future; wait for its result first, as with join()");
    });
  }

  private static @Nullable Object await(Future<?> future, Runnable checkActive) {
    while (true) {
      try {
        return future.get(POLL_MS, TimeUnit.MILLISECONDS);
      } catch (TimeoutException e) {
        checkActive.run();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw NoriException.interrupted();
      } catch (ExecutionException e) {
        if (e.getCause() instanceof Error error) throw error;
        throw e.getCause() instanceof RuntimeException unchecked ? unchecked : new CompletionException(e.getCause());
      }
    }
  }

  /** The visitor returns a further value to search, or null. */
  private static void walk(@Nullable Object root, UnaryOperator<@Nullable Object> visit) {
    if (root == null) return;
    Set<Object> opened = Collections.newSetFromMap(new IdentityHashMap<>(2));
    var pending = new ArrayDeque<Object>(1);
    for (Object each = root; each != null; each = pending.poll()) {
      Object[] parts = partsOf(each);
      if (parts == null) {
        Object inner = visit.apply(each);
        if (inner != null && opened.add(each)) pending.add(inner);
      } else if (opened.add(each)) {
        for (Object part : parts) {
          if (part != null) pending.add(part);
        }
      }
    }
  }

  private static Object @Nullable [] partsOf(Object value) {
    if (value instanceof Object[] array) return array;
    if (value instanceof Collection<?> collection) return collection.toArray();
    if (value instanceof Map<?, ?> map) return map.values().toArray();
    if (value instanceof Map.Entry<?, ?> entry) return new Object[] {entry.getKey(), entry.getValue()};
    return value instanceof Optional<?> optional ? new Object[] {optional.orElse(null)} : null;
  }
}
