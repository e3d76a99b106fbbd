package io.github.norikv;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.function.Function;

/** A configured {@code host:port}. Each address of the host is a node, as with a headless Service in Kubernetes. */
final class Endpoint {
  private static final long RESOLVE_INTERVAL = 1_000 * Time.MS;

  final String name;
  final List<Node> nodes = new ArrayList<>();
  private final Executor loop;
  private final Function<InetSocketAddress, Node> newNode;
  private List<InetSocketAddress> addresses = List.of();
  private boolean isResolving;
  private long resolvedAt;

  Endpoint(String name, Executor loop, Function<InetSocketAddress, Node> newNode) {
    this.name = name;
    this.loop = loop;
    this.newNode = newNode;
  }

  /** Whether the first lookup has ended. */
  boolean isResolved() {
    return resolvedAt != 0;
  }

  /** Reconnects lost nodes. While one is lost or suspect, the name may resolve differently. */
  void maintain(long now, boolean isUrgent) {
    boolean isStale = nodes.isEmpty()
        || nodes.stream().anyMatch(node -> node.isDown() || node.failure != null || node.replacer.isDialing());
    if (isStale && !isResolving && (!isResolved() || now - resolvedAt >= RESOLVE_INTERVAL)) {
      isResolving = true;
      Callbacks.executeUrgently(() -> {
        List<InetSocketAddress> found = lookUp();
        loop.execute(() -> resolved(found));
      });
    }
    nodes.removeIf(node -> node.isDown() && !addresses.contains(node.address));
    for (Node node : nodes) node.dialIfDue(now, isUrgent);
  }

  private List<InetSocketAddress> lookUp() {
    int colon = name.lastIndexOf(':');
    int port = Integer.parseInt(name.substring(colon + 1));
    var found = new ArrayList<InetSocketAddress>();
    try {
      for (InetAddress address : InetAddress.getAllByName(name.substring(0, colon))) {
        // Without the host name, which gRPC would reject if it has an underscore.
        found.add(new InetSocketAddress(address.getHostAddress(), port));
      }
    } catch (UnknownHostException e) {
      return List.of();
    }
    return found;
  }

  private void resolved(List<InetSocketAddress> found) {
    isResolving = false;
    resolvedAt = Time.now();
    // The known addresses stay in use while DNS fails.
    if (!found.isEmpty()) addresses = found;
    for (InetSocketAddress address : found) {
      if (nodes.stream().noneMatch(node -> node.address.equals(address))) nodes.add(newNode.apply(address));
    }
  }
}
