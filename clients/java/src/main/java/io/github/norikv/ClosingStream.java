package io.github.norikv;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Set;
import java.util.stream.BaseStream;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Closes a scan's source when the terminal operation of its stream ends, also a short-circuiting or failing one. The
 * JDK does not tell a spliterator of that. Its {@code flatMap} does close a stream, but buffers all of it for an
 * iterator.
 */
record ClosingStream(Object stream, ScanSource source) implements InvocationHandler {
  private static final List<Class<?>> TYPES =
      List.of(Stream.class, IntStream.class, LongStream.class, DoubleStream.class);
  /** The methods that return no stream, and after which entries may still be taken. */
  private static final Set<String> NOT_FINAL = Set.of("iterator", "spliterator", "isParallel", "toString", "hashCode");

  @SuppressWarnings("unchecked")
  static <T> Stream<T> of(Stream<T> stream, ScanSource source) {
    return (Stream<T>) wrap(stream, source);
  }

  private static Object wrap(Object stream, ScanSource source) {
    Class<?>[] types = TYPES.stream().filter(type -> type.isInstance(stream)).toArray(Class<?>[]::new);
    return Proxy.newProxyInstance(ClosingStream.class.getClassLoader(), types, new ClosingStream(stream, source));
  }

  @Override
  public @Nullable Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
    if (method.getName().equals("equals")) return proxy == arguments[0];
    boolean isIntermediate = BaseStream.class.isAssignableFrom(method.getReturnType());
    try {
      Object result = method.invoke(stream, arguments);
      if (!isIntermediate) return result;
      return result == stream ? proxy : wrap(result, source);
    } catch (InvocationTargetException e) {
      throw e.getCause();
    } finally {
      if (!isIntermediate && !NOT_FINAL.contains(method.getName())) source.close();
    }
  }
}
