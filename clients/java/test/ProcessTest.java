package io.github.norikv;

import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;

import java.nio.file.Path;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** What only a JVM of its own can show. */
@ExtendWith(ScriptedNodes.class)
final class ProcessTest {
  /** Runs with one carrier thread. */
  static final class Application {
    private static volatile boolean hasConnected;

    public static void main(String[] address) throws InterruptedException {
      var isBusy = new CountDownLatch(1);
      Thread.startVirtualThread(() -> {
        isBusy.countDown();
        while (!hasConnected) Thread.onSpinWait();
      });
      isBusy.await();
      NoriClient db = Checks.builder().endpoints(address).connect();
      hasConnected = true;
      Runtime.getRuntime().addShutdownHook(new Thread(() -> {
        db.put("first", "");
        db.putAsync("second", "").join();
        db.put("third", "");
      }));
    }
  }

  @Test
  void aClientConnectsBesideBusyVirtualThreadsAndWorksInAShutdownHook(ScriptedNode node) throws Exception {
    node.onRow = row -> {
      node.rows.add(row);
      row.succeed();
    };
    Process jvm = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
        "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "--enable-native-access=ALL-UNNAMED",
        "-Djdk.virtualThreadScheduler.parallelism=1", "-cp", System.getProperty("java.class.path"),
        Application.class.getName(), node.address).redirectErrorStream(true).start();
    try {
      eventually("the JVM exits although its client is open", () -> !jvm.isAlive());
      check(node.rows.size() == 3, "the hook makes all puts. Its output: " + jvm.inputReader().readAllAsString());
    } finally {
      jvm.destroyForcibly();
    }
  }
}
