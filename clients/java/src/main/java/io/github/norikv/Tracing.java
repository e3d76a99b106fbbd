package io.github.norikv;

import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.Scope;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** Reads the caller's OpenTelemetry span, if the application has that API on its class path. */
final class Tracing {
  private static final boolean IS_AVAILABLE = isAvailable();

  private Tracing() {}

  private static boolean isAvailable() {
    try {
      // Without initializing it: the application may not have configured its context storage yet.
      Class.forName("io.opentelemetry.api.trace.Span", false, Tracing.class.getClassLoader());
      return true;
    } catch (ClassNotFoundException | LinkageError absent) {
      return false;
    }
  }

  /** The W3C {@code traceparent} of the current thread's span, or null if it has none. */
  static @Nullable String traceparent() {
    return IS_AVAILABLE ? Api.traceparent() : null;
  }

  /**
   * Captures the current thread's context, for the callbacks of its call. An agent cannot propagate it, because one
   * task of the thread pool runs the callbacks of many callers.
   */
  static CallerContext capture() {
    return IS_AVAILABLE ? Api.capture() : BooleanSupplier::getAsBoolean;
  }

  interface CallerContext {
    /** Runs {@code action} on this thread, in the captured context. */
    boolean call(BooleanSupplier action);

    default void run(Runnable action) {
      call(() -> {
        action.run();
        return true;
      });
    }
  }

  /** A class of its own, so that the outer one links without OpenTelemetry. */
  private static final class Api {
    static CallerContext capture() {
      Context context = Context.current();
      return action -> {
        Scope scope = context.makeCurrent();
        try (scope) {
          return action.getAsBoolean();
        }
      };
    }

    static @Nullable String traceparent() {
      SpanContext span = Span.current().getSpanContext();
      if (!span.isValid()) return null;
      return "00-" + span.getTraceId() + "-" + span.getSpanId() + "-" + span.getTraceFlags().asHex();
    }
  }
}
