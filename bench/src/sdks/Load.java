import io.github.norikv.NoriClient;
import java.util.ArrayList;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;

/** A closed-loop load generator with one blocking thread per caller. generators.mjs describes its protocol. */
public final class Load {
  public static void main(String[] args) throws Exception {
    int callers = Integer.parseInt(args[1]);
    int keys = Integer.parseInt(args[2]);
    byte[][] values = new byte[1024][Integer.parseInt(args[3])];
    for (byte[] value : values) {
      ThreadLocalRandom.current().nextBytes(value);
    }
    ExecutorService threads = Executors.newFixedThreadPool(callers);
    try (NoriClient client = NoriClient.connect(args[0].split(","));
        Scanner commands = new Scanner(System.in)) {
      Consumer<String> put = key -> client.put(key, values[key.hashCode() & 1023]);
      Consumer<String> get = key -> client.get(key).orElseThrow();
      while (commands.hasNext()) {
        Consumer<String> operation = commands.next().equals("put") ? put : get;
        System.out.println(perSecond(threads, callers, keys, operation, commands.nextLong()));
      }
    } finally {
      threads.shutdownNow();
    }
  }

  private static double perSecond(
      ExecutorService threads, int callers, int keys, Consumer<String> operation, long milliseconds) throws Exception {
    long began = System.nanoTime();
    var loops = new ArrayList<Callable<Long>>();
    for (int i = 0; i < callers; i++) {
      loops.add(() -> {
        long done = 0;
        for (; System.nanoTime() - began < milliseconds * 1_000_000; done++) {
          operation.accept("bench:" + ThreadLocalRandom.current().nextInt(keys));
        }
        return done;
      });
    }
    long done = 0;
    for (var loop : threads.invokeAll(loops)) done += loop.get();
    return done * 1e9 / (System.nanoTime() - began);
  }
}
