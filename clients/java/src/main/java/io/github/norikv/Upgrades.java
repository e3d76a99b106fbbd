package io.github.norikv;

import io.grpc.InternalConfiguratorRegistry;
import io.grpc.Metadata;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.handler.ssl.ApplicationProtocolConfig;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.Map;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import org.jspecify.annotations.Nullable;

/** Decides whether a client's pipelines may leave gRPC, and opens their second connections. Event loop only. */
final class Upgrades {
  /** The offers of an address are ignored for this long after an upgrade that has delivered no result. */
  private static final long REFUSAL_TIME = 600_000 * Time.MS;

  private final EventLoop loop;
  private final Security security;
  private final boolean isEnabled;
  private final Map<InetSocketAddress, Long> suspectedAt = new HashMap<>();

  Upgrades(EventLoop loop, Security security, boolean isEnabled) {
    this.loop = loop;
    this.security = security;
    this.isEnabled = isEnabled;
  }

  /**
   * An application can intercept the client's channels only through gRPC's global configuration. JVM proxy settings do
   * not matter, because gRPC ignores them for a channel to a socket address.
   */
  boolean areWanted() {
    try {
      return isEnabled && InternalConfiguratorRegistry.getConfigurators().isEmpty();
    } catch (LinkageError otherGrpcVersion) {
      // There is no telling what a socket would bypass.
      return false;
    }
  }

  boolean isSuspect(Node node) {
    suspectedAt.values().removeIf(at -> loop.now() - at >= REFUSAL_TIME);
    return suspectedAt.containsKey(node.address);
  }

  /** Counts an upgrade as failed until {@link #forgive}. */
  void suspect(Node node) {
    suspectedAt.put(node.address, loop.now());
  }

  void forgive(Node node) {
    suspectedAt.remove(node.address);
  }

  /**
   * Connects in the background, to the IP address of the gRPC connection.
   *
   * @param headers those of the pipeline, which gRPC has sent to the same address with the same TLS settings
   */
  void dial(Node node, int offer, Metadata headers, SocketCarrier carrier) {
    String authority = security.authority(node.endpoint);
    String request = request(authority, offer, headers);
    // Setting up TLS may block.
    Callbacks.executeUrgently(() -> {
      try {
        SslContext tls = newTlsContext();
        loop.execute(() -> {
          if (carrier.isClosed()) return;
          loop.connect(node.address, carrier::fail, socket -> carrier.attach(socket,
              tls == null ? null : newTlsHandler(tls, socket, authority, node.address.getPort()), request));
        });
      } catch (SSLException | RuntimeException | LinkageError e) {
        loop.execute(() -> carrier.fail(e));
      }
    });
  }

  private static String request(String authority, int offer, Metadata headers) {
    var request = new StringBuilder("GET /norikv.v1.Kv/Pipeline HTTP/1.1\r\nhost: " + authority
        + "\r\nconnection: upgrade\r\nupgrade: " + UpgradeReader.PROTOCOL + "\r\nuser-agent: " + EventLoop.USER_AGENT
        + "\r\nnorikv-upgrade-offer: " + Integer.toUnsignedString(offer) + "\r\n");
    for (String name : headers.keys()) {
      request.append(name + ": " + headers.get(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER)) + "\r\n");
    }
    return request + "\r\n";
  }

  /** Has gRPC's provider and ciphers. A shared context could resume a session that a replaced CA had verified. */
  private @Nullable SslContext newTlsContext() throws SSLException {
    if (security.trust == null) return null;
    var alpn = new ApplicationProtocolConfig(ApplicationProtocolConfig.Protocol.ALPN,
        ApplicationProtocolConfig.SelectorFailureBehavior.NO_ADVERTISE,
        ApplicationProtocolConfig.SelectedListenerFailureBehavior.ACCEPT, "http/1.1");
    return GrpcSslContexts.forClient().trustManager(security.trust).applicationProtocolConfig(alpn).build();
  }

  private static SslHandler newTlsHandler(SslContext tls, Channel socket, String authority, int port) {
    String host = authority.replaceFirst(":\\d+$", "").replaceAll("[\\[\\]]", "");
    SSLEngine engine = tls.newEngine(socket.alloc(), host, port);
    SSLParameters parameters = engine.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    engine.setSSLParameters(parameters);
    return new SslHandler(engine);
  }
}
