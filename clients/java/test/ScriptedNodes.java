package io.github.norikv;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.logging.Logger;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/** Gives each parameter of a test a new {@link ScriptedNode}, which JUnit closes after the test. */
final class ScriptedNodes implements ParameterResolver {
  /** The tests provoke warnings from the client and from gRPC. */
  private static final Logger LIBRARY_LOG = Logger.getLogger("io");

  static {
    LIBRARY_LOG.setUseParentHandlers(false);
    // Loads the classes before a test depends on a timeout.
    try (var node = new ScriptedNode(); NoriClient db = Checks.builder(node).connect()) {
      node.onRow = ScriptedNode.Row::succeed;
      db.put("key", "value");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public boolean supportsParameter(ParameterContext parameter, ExtensionContext test) {
    return parameter.getParameter().getType() == ScriptedNode.class;
  }

  @Override
  public ScriptedNode resolveParameter(ParameterContext parameter, ExtensionContext test) {
    try {
      var node = new ScriptedNode();
      test.getStore(ExtensionContext.Namespace.GLOBAL).put(node, node);
      return node;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
