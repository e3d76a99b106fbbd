package io.github.norikv;

import static io.github.norikv.Checks.check;

import io.grpc.InternalConfigurator;
import io.grpc.InternalConfiguratorRegistry;
import java.io.File;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.SocketAddress;
import java.net.URI;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests when the client asks for the upgrade. The shared scenarios test the move. */
@ExtendWith(ScriptedNodes.class)
final class UpgradeTest {
  /** Runs in another class loader, because gRPC's global configuration cannot be undone. */
  public static final class ConfiguredApplication implements Consumer<String> {
    @Override
    public void accept(String address) {
      InternalConfiguratorRegistry.setConfigurators(List.of(new InternalConfigurator() {}));
      Checks.builder().endpoints(address).connect().close();
    }
  }

  private static boolean wasAsked(ScriptedNode node) {
    return ScriptedNode.header(Checks.take(node.streams), "norikv-upgrade-notices") != null;
  }

  @Test
  void theOptionTurnsItOff(ScriptedNode on, ScriptedNode off) {
    Checks.builder(on).connect().close();
    Checks.builder(off).pipelineUpgrade(false).connect().close();
    check(wasAsked(on) && !wasAsked(off), "only the default asks for an offer");
  }

  @Test
  void globalInterceptorsAreNotBypassed(ScriptedNode node) throws Exception {
    var urls = new ArrayList<URL>();
    for (String entry : System.getProperty("java.class.path").split(File.pathSeparator)) {
      urls.add(Path.of(entry).toUri().toURL());
    }
    // It stays open, because the client's thread outlives the test.
    var loader = new URLClassLoader(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader());
    Thread.currentThread().setContextClassLoader(loader);
    Class<?> application = loader.loadClass(ConfiguredApplication.class.getName());
    application.getMethod("accept", String.class).invoke(application.getConstructor().newInstance(), node.address);
    check(!wasAsked(node), "the client asks for no offer");
  }

  /** The upgrade relies on this. */
  @Test
  void grpcIgnoresTheProxySettingsOfTheJvm(ScriptedNode node, ScriptedNode notAProxy) {
    ProxySelector original = ProxySelector.getDefault();
    var proxy = new Proxy(Proxy.Type.HTTP, new InetSocketAddress("127.0.0.1", notAProxy.port));
    ProxySelector.setDefault(new ProxySelector() {
      @Override
      public List<Proxy> select(URI uri) {
        return List.of(uri.getPort() == node.port ? proxy : Proxy.NO_PROXY);
      }

      @Override
      public void connectFailed(URI uri, SocketAddress address, IOException failure) {}
    });
    try {
      Checks.builder(node).connect().close();
      check(wasAsked(node), "the client has connected directly");
    } finally {
      ProxySelector.setDefault(original);
    }
  }
}
