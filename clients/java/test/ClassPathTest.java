package io.github.norikv;

import static io.github.norikv.Checks.check;

import io.grpc.LoadBalancerProvider;
import java.io.File;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Enumeration;
import java.util.List;
import java.util.ServiceLoader;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Runs the client among other libraries than its own. */
@ExtendWith(ScriptedNodes.class)
final class ClassPathTest {
  /** Runs in the other class loader. */
  public static final class Application implements Consumer<String> {
    @Override
    public void accept(String address) {
      check(ServiceLoader.load(LoadBalancerProvider.class).findFirst().isEmpty(), "the service files are hidden");
      try (NoriClient db = Checks.builder().endpoints(address).connect()) {
        db.batch(List.of(Put.of("a", "1").ifAbsent(), Delete.of("{a}")));
        check(db.get("a").isEmpty() && db.scan().stream().findAny().isEmpty(), "the node's results arrive");
      }
    }
  }

  @Test
  void worksWithoutServiceFilesOrOpenTelemetry(ScriptedNode node) throws Exception {
    var urls = new ArrayList<URL>();
    for (String entry : System.getProperty("java.class.path").split(File.pathSeparator)) {
      Path path = Path.of(entry);
      if (!path.getFileName().toString().startsWith("opentelemetry-")) urls.add(path.toUri().toURL());
    }
    // The loader stays open, because the client's thread outlives the test.
    var loader = new URLClassLoader(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader()) {
      @Override
      public Enumeration<URL> findResources(String name) throws IOException {
        return name.startsWith("META-INF/services/") ? Collections.emptyEnumeration() : super.findResources(name);
      }
    };
    node.onRow = ScriptedNode.Row::succeed;
    Thread.currentThread().setContextClassLoader(loader);
    Class<?> application = loader.loadClass(Application.class.getName());
    application.getMethod("accept", String.class).invoke(application.getConstructor().newInstance(), node.address);
  }
}
