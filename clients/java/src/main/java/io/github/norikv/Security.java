package io.github.norikv;

import io.github.norikv.NoriException.Code;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Metadata;
import io.grpc.TlsChannelCredentials;
import java.nio.file.Path;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The TLS settings and the token of a client. Options and the endpoints' scheme take precedence over variables. */
final class Security {
  private static final Metadata.Key<String> AUTHORIZATION =
      Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

  /** The builder's options. Null means not set. */
  static final class Options {
    @Nullable Boolean tls;
    @Nullable Path caFile;
    @Nullable String ca;
    @Nullable String serverName;
    /** Returns null for no token. */
    @Nullable Supplier<@Nullable TokenSource> token;
  }

  /** Null for plaintext. */
  final @Nullable NodeTrustManager trust;
  final @Nullable TokenSource token;
  private final @Nullable String serverName;

  /** Checks the options, and throws {@code INVALID_ARGUMENT}. Dials nothing. */
  Security(Options options, Endpoints endpoints, Map<String, String> environment) {
    serverName = options.serverName;
    trust = trust(options, endpoints.scheme(), environment.get("NORIKV_CERTS_DIR"));
    token = options.token != null ? options.token.get() : TokenSource.of(environment);
    for (String node : endpoints.nodes()) {
      if (token != null && trust == null && !Endpoints.isLoopback(node)) {
        throw NoriException.invalid("The token from " + token.name + " would be sent to " + node
            + " in plaintext. Use TLS: set NORIKV_CERTS_DIR, or call caFile()");
      }
    }
  }

  private static @Nullable NodeTrustManager trust(Options options, String scheme, @Nullable String directory) {
    boolean system = Boolean.TRUE.equals(options.tls);
    boolean on = system || options.caFile != null || options.ca != null || options.serverName != null;
    boolean off = Boolean.FALSE.equals(options.tls);
    if (on && off) throw NoriException.invalid("tls(false) contradicts another TLS option; remove one of them");
    if (on && scheme.equals("http") || off && scheme.equals("https")) {
      throw NoriException.invalid("The TLS options contradict the " + scheme + ":// endpoints; remove one of them");
    }
    boolean variableDecides = !on && !off && scheme.isEmpty();
    if (off || scheme.equals("http") || variableDecides && directory == null) return null;
    if (variableDecides && directory.isEmpty()) {
      throw NoriException.invalid(
          "NORIKV_CERTS_DIR is empty. Set it to the directory with the cluster's ca.crt, or unset it for plaintext");
    }
    if (options.ca != null) return NodeTrustManager.ofPem(options.ca);
    if (options.caFile != null) return NodeTrustManager.ofFile(options.caFile.toString(), options.caFile);
    if (system || directory == null || directory.isEmpty()) return NodeTrustManager.ofSystem();
    Path path = Path.of(directory, "ca.crt");
    return NodeTrustManager.ofFile(path + " (NORIKV_CERTS_DIR)", path);
  }

  ChannelCredentials credentials() {
    if (trust == null) return InsecureChannelCredentials.create();
    return TlsChannelCredentials.newBuilder().trustManager(trust).build();
  }

  /** The name that the certificate of an endpoint must have. */
  String authority(String endpoint) {
    return serverName == null ? endpoint : serverName;
  }

  /** Returns null if the client has no token. May block, and throws {@code UNAUTHENTICATED}. */
  @Nullable String currentToken() {
    return token == null ? null : token.fetch();
  }

  static Metadata headers(@Nullable String token) {
    var headers = new Metadata();
    if (token != null) headers.put(AUTHORIZATION, "Bearer " + token);
    return headers;
  }

  /** Adds the client's side to a node's {@code UNAUTHENTICATED}. */
  NoriException explain(NoriException rejection) {
    return rejection.as(Code.UNAUTHENTICATED, rejection.getMessage().replaceFirst("\\.$", "") + ". "
        + (trust != null ? ""
            : "This client uses plaintext; for TLS, set NORIKV_CERTS_DIR or call caFile(), and omit http://. ")
        + (token == null ? "Call token(), or set NORIKV_TOKEN or NORIKV_TOKEN_FILE" : token.advice()));
  }
}
