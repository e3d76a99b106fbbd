package io.github.norikv;

import io.grpc.Attributes;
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
import java.util.List;
import java.util.concurrent.Executor;

/**
 * Resolves gRPC targets that list several nodes, such as {@code norikv:///a:7447,b:7447}. A standard target has only
 * one host name.
 */
final class EndpointResolver extends NameResolverProvider {
  private static final String SCHEME = "norikv";
  /** The query of a target whose nodes are each verified against their own host name. */
  private static final String OWN_NAMES = "own-names";

  static {
    NameResolverRegistry.getDefaultRegistry().register(new EndpointResolver());
  }

  /** @param ownNames whether each node is its own authority. Otherwise the channel has one authority for all. */
  static String target(List<String> nodes, boolean ownNames) {
    return SCHEME + ":///" + String.join(",", nodes).replace("[", "%5B").replace("]", "%5D")
        + (ownNames ? "?" + OWN_NAMES : "");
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
    String[] nodes = target.getPath().substring(1).split(",");
    return new Resolver(nodes, OWN_NAMES.equals(target.getQuery()), args.getOffloadExecutor());
  }

  private static final class Resolver extends NameResolver {
    private final String[] nodes;
    private final boolean ownNames;
    private final Executor executor;
    private Listener2 listener;

    Resolver(String[] nodes, boolean ownNames, Executor executor) {
      this.nodes = nodes;
      this.ownNames = ownNames;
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
        var attributes = Attributes.newBuilder();
        if (ownNames) attributes.set(EquivalentAddressGroup.ATTR_AUTHORITY_OVERRIDE, node);
        try {
          for (InetAddress address : InetAddress.getAllByName(node.substring(0, colon))) {
            found.add(new EquivalentAddressGroup(
                new InetSocketAddress(address, Integer.parseInt(node.substring(colon + 1))), attributes.build()));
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
