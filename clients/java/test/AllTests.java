package io.github.norikv;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.logging.Logger;

/**
 * Runs every non-private method of the test classes, concurrently because most of them wait. Each parameter is a new
 * {@link ScriptedNode}. Exits with code 1 at the first failure.
 */
final class AllTests {
  /** The tests provoke warnings from the client and from gRPC. */
  private static final Logger LIBRARY_LOG = Logger.getLogger("io");
  private static final List<Class<?>> CLASSES = List.of(RetryTest.class, FailoverTest.class, RoutingTest.class,
      WorkersTest.class, CallerTest.class, ClassPathTest.class, TxnTest.class, WatchTest.class, LockTest.class,
      ViewTest.class, TransactTest.class, ScanOverlayTest.class, SocketCarrierTest.class, UpgradeTest.class,
      RefusalTest.class, KeyFormatTest.class);

  private AllTests() {}

  private static void abort(String test, Throwable failure) {
    System.err.println("FAILED: " + test);
    (failure instanceof InvocationTargetException ? failure.getCause() : failure).printStackTrace();
    Runtime.getRuntime().halt(1);
  }

  private static void run(Method test, ScriptedNode[] nodes) {
    try {
      test.invoke(null, (Object[]) nodes);
      for (ScriptedNode node : nodes) node.close();
    } catch (Exception e) {
      abort(test.getName(), e);
    }
  }

  /** The JVM must exit although this client is open, and the client must work in a shutdown hook. */
  private static void exitWithoutClose() throws Exception {
    var node = new ScriptedNode();
    node.onRow = ScriptedNode.Row::succeed;
    NoriClient db = Checks.builder(node).connect();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      try {
        db.put("key", "value");
        db.putAsync("key", "value").join();
      } catch (RuntimeException e) {
        abort("a put in a shutdown hook", e);
      }
    }));
  }

  public static void main(String[] args) throws Exception {
    LIBRARY_LOG.setUseParentHandlers(false);
    CompletableFuture.delayedExecutor(3, TimeUnit.MINUTES, Runnable::run)
        .execute(() -> abort("a test hangs, or the JVM does not exit", new AssertionError()));
    SecurityTest.run();
    // First, so that the classes are loaded before a test depends on a timeout.
    exitWithoutClose();
    var prepared = new ArrayList<Runnable>();
    for (Class<?> tests : CLASSES) {
      for (Method test : tests.getDeclaredMethods()) {
        if (Modifier.isPrivate(test.getModifiers())) continue;
        // All nodes listen before a test stops one, so that no node takes over the port of another.
        var nodes = new ScriptedNode[test.getParameterCount()];
        for (int i = 0; i < nodes.length; i++) nodes[i] = new ScriptedNode();
        prepared.add(() -> run(test, nodes));
      }
    }
    prepared.stream().map(Checks::inThread).toList().forEach(CompletableFuture::join);
  }
}
