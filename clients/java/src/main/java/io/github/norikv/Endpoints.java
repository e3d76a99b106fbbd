package io.github.norikv;

import io.grpc.netty.shaded.io.netty.util.NetUtil;
import java.net.InetAddress;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parsed endpoints.
 *
 * @param nodes distinct addresses as {@code host:port}
 * @param scheme {@code http}, {@code https}, or empty if no endpoint has one
 */
record Endpoints(List<String> nodes, String scheme) {
  private static final int PORT = 7447;
  private static final Pattern ENDPOINT =
      Pattern.compile("(?:(https?)://)?(\\[[0-9a-f:.%]+]|[^\\s:;\\[\\]/@?#,]+)(?::(\\d{1,5}))?/?");

  /** Accepts {@code host:port} and {@code host}, optionally after a scheme, and comma-separated lists of them. */
  static Endpoints parse(Collection<String> endpoints) {
    var nodes = new LinkedHashSet<String>();
    var schemes = new LinkedHashSet<String>();
    for (String text : String.join(",", endpoints).split(",")) {
      if (text.isBlank()) continue;
      Matcher match = ENDPOINT.matcher(text.strip().toLowerCase(Locale.ROOT));
      int port = !match.matches() ? 0 : match.group(3) == null ? PORT : Integer.parseInt(match.group(3));
      if (port < 1 || port > 65_535) {
        throw NoriException.invalid("'" + text.strip() + "' is not host:port; use an address like 127.0.0.1:" + PORT);
      }
      nodes.add(match.group(2) + ":" + port);
      if (match.group(1) != null) schemes.add(match.group(1));
    }
    if (nodes.isEmpty()) throw NoriException.invalid("Pass at least one endpoint, like 127.0.0.1:" + PORT);
    if (schemes.size() > 1) {
      throw NoriException.invalid("The endpoints mix http:// and https://; use one of them for all");
    }
    return new Endpoints(List.copyOf(nodes), String.join("", schemes));
  }

  /** Returns a server name in the form of an authority, in which an IPv6 address has brackets. */
  static String parseHost(String name) {
    if (NetUtil.isValidIpV6Address(name)) return name.startsWith("[") ? name : "[" + name + "]";
    if (name.matches("[\\w.-]+")) return name;
    throw NoriException.invalid("The server name '" + name + "' is not a host name or IP address");
  }

  /** Decides by the text alone, because another name may resolve differently when gRPC connects. */
  static boolean isLoopback(String node) {
    String host = node.substring(0, node.lastIndexOf(':'));
    InetAddress literal = NetUtil.createInetAddressFromIpAddressString(host);
    return literal == null ? host.equals("localhost") : literal.isLoopbackAddress();
  }
}
