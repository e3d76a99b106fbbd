package io.github.norikv;

import io.grpc.EquivalentAddressGroup;
import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import io.grpc.NameResolverRegistry;
import io.grpc.Status;
import io.grpc.StatusOr;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Executor;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Resolves gRPC targets that list several nodes, such as {@code norikv:///a:7447,b:7447}. A standard target has only
 * one host name.
 */
final class EndpointResolver extends NameResolverProvider {
  private static final String SCHEME = "norikv";
  private static final int PORT = 7447;
  private static final Pattern ENDPOINT =
      Pattern.compile("(?:http://)?(\\[[0-9a-f:.%]+]|[^\\s:;\\[\\]/@?#,]+)(?::(\\d{1,5}))?/?");

  static {
    NameResolverRegistry.getDefaultRegistry().register(new EndpointResolver());
  }

  /** Builds a target from {@code host:port}, {@code host} or {@code http://host:port}, or comma-separated lists. */
  static String target(Collection<String> endpoints) {
    var nodes = new LinkedHashSet<String>();
    for (String text : String.join(",", endpoints).split(",")) {
      if (text.isBlank()) continue;
      Matcher match = ENDPOINT.matcher(text.strip().toLowerCase(Locale.ROOT));
      int port = !match.matches() ? 0 : match.group(2) == null ? PORT : Integer.parseInt(match.group(2));
      if (port < 1 || port > 65_535) {
        throw NoriException.invalid("'" + text.strip() + "' is not host:port; use an address like 127.0.0.1:" + PORT);
      }
      nodes.add(match.group(1) + ":" + port);
    }
    if (nodes.isEmpty()) throw NoriException.invalid("Pass at least one endpoint, like 127.0.0.1:" + PORT);
    return SCHEME + ":///" + String.join(",", nodes).replace("[", "%5B").replace("]", "%5D");
  }

  @Override
  protected boolean isAvailable() {
    return true;
  }

  @Override
  protected int priority() {
    return 5;
  }

  @Override
  public String getDefaultScheme() {
    return SCHEME;
  }

  @Override
  public NameResolver newNameResolver(URI target, NameResolver.Args args) {
    return new Resolver(target.getPath().substring(1).split(","), args.getOffloadExecutor());
  }

  private static final class Resolver extends NameResolver {
    private final String[] nodes;
    private final Executor executor;
    private Listener2 listener;

    Resolver(String[] nodes, Executor executor) {
      this.nodes = nodes;
      this.executor = executor;
    }

    @Override
    public String getServiceAuthority() {
      return nodes[0];
    }

    @Override
    public void start(Listener2 listener) {
      this.listener = listener;
      refresh();
    }

    /** gRPC calls this after a lost connection, because a name may now resolve differently. */
    @Override
    public void refresh() {
      executor.execute(() -> listener.onResult(ResolutionResult.newBuilder().setAddressesOrError(resolve()).build()));
    }

    /** Treats each address of a name as a node, as with a headless service in Kubernetes. */
    private StatusOr<List<EquivalentAddressGroup>> resolve() {
      var found = new ArrayList<EquivalentAddressGroup>();
      var unknown = new ArrayList<String>();
      for (String node : nodes) {
        int colon = node.lastIndexOf(':');
        try {
          for (InetAddress address : InetAddress.getAllByName(node.substring(0, colon))) {
            found.add(new EquivalentAddressGroup(
                new InetSocketAddress(address, Integer.parseInt(node.substring(colon + 1)))));
          }
        } catch (UnknownHostException e) {
          unknown.add(node);
        }
      }
      if (!found.isEmpty()) return StatusOr.fromValue(found);
      return StatusOr.fromStatus(Status.UNAVAILABLE.withDescription("Cannot resolve " + String.join(", ", unknown)));
    }

    @Override
    public void shutdown() {}
  }
}
