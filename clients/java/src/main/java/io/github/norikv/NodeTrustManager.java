package io.github.norikv;

import io.grpc.netty.shaded.io.netty.handler.ssl.NotSslRecordException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Base64;
import java.util.regex.Pattern;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import org.jspecify.annotations.Nullable;

/**
 * Verifies the certificates of nodes. The JDK's trust manager decides; this class gives it the current CA file, and
 * explains its rejections.
 */
final class NodeTrustManager extends X509ExtendedTrustManager {
  private static final String BEGIN = "-----BEGIN CERTIFICATE-----";
  private static final Pattern CERTIFICATE = Pattern.compile(BEGIN + "([A-Za-z0-9+/=\\s]*)-----END CERTIFICATE-----");

  /** A rejected certificate. The message names the fix. */
  private static final class Rejection extends CertificateException {
    private static final long serialVersionUID = 1;

    Rejection(String message, Throwable cause) {
      super(message, cause);
    }
  }

  private final String source;
  private final X509ExtendedTrustManager initial;
  private final @Nullable CredentialFile<X509ExtendedTrustManager> file;

  private NodeTrustManager(String source, X509ExtendedTrustManager initial,
      @Nullable CredentialFile<X509ExtendedTrustManager> file) {
    this.source = source;
    this.initial = initial;
    this.file = file;
  }

  static NodeTrustManager ofFile(String name, Path path) {
    var file = new CredentialFile<>(name, path, NodeTrustManager::parse);
    return new NodeTrustManager(name, file.value(), file);
  }

  static NodeTrustManager ofPem(String pem) {
    String name = "the argument of ca()";
    return new NodeTrustManager(name, parse(name, pem), null);
  }

  static NodeTrustManager ofSystem() {
    try {
      return new NodeTrustManager("the JVM's trust store", trusting(null), null);
    } catch (GeneralSecurityException e) {
      throw NoriException.invalid("The JVM's trust store cannot be loaded: " + e.getMessage());
    }
  }

  /** If a connection failed because of TLS, returns a message that names the fix. */
  static @Nullable String problemOf(Throwable failure) {
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (cause instanceof Rejection) return cause.getMessage();
      if (cause instanceof NotSslRecordException) {
        return "The endpoint does not use TLS. Start the node with --certs-dir,"
            + " or connect in plaintext with tls(false)";
      }
    }
    return null;
  }

  private static X509ExtendedTrustManager trusting(@Nullable KeyStore store) throws GeneralSecurityException {
    var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    factory.init(store);
    for (var manager : factory.getTrustManagers()) {
      if (manager instanceof X509ExtendedTrustManager extended) return extended;
    }
    throw new GeneralSecurityException("The JVM has no trust manager that verifies host names");
  }

  /** Reads the certificates of a PEM bundle, and ignores text around them. */
  private static X509ExtendedTrustManager parse(String name, String text) {
    int count = text.split(BEGIN, -1).length - 1;
    if (count == 0) throw NoriException.invalid(name + " contains no PEM certificate; use the cluster's ca.crt");
    try {
      var store = KeyStore.getInstance(KeyStore.getDefaultType());
      store.load(null, null);
      var factory = CertificateFactory.getInstance("X.509");
      for (var match = CERTIFICATE.matcher(text); match.find();) {
        byte[] der = Base64.getDecoder().decode(match.group(1).replaceAll("\\s", ""));
        store.setCertificateEntry("ca" + store.size(), factory.generateCertificate(new ByteArrayInputStream(der)));
      }
      if (store.size() != count) throw new CertificateException("A certificate has no end");
      return trusting(store);
    } catch (GeneralSecurityException | IOException | IllegalArgumentException e) {
      throw NoriException.invalid(
          name + " contains an incomplete or damaged certificate; copy the cluster's ca.crt again");
    }
  }

  private X509ExtendedTrustManager current() {
    return file == null ? initial : file.reload();
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String authType, SSLEngine engine)
      throws CertificateException {
    var manager = current();
    try {
      manager.checkServerTrusted(chain, authType, engine);
    } catch (CertificateException e) {
      throw new Rejection(
          "The certificate of " + engine.getPeerHost() + " " + explain(manager, chain, authType, engine, e), e);
    }
  }

  private String explain(X509ExtendedTrustManager manager, X509Certificate[] chain, String authType,
      SSLEngine engine, CertificateException failure) {
    try {
      for (var certificate : chain) certificate.checkValidity();
    } catch (CertificateException e) {
      return "has expired or is not valid yet (" + e.getMessage()
          + "). Renew it with `norikv cert node`, or correct this machine's clock";
    }
    try {
      // This form checks everything except the host name.
      manager.checkServerTrusted(chain, authType);
    } catch (CertificateException e) {
      String problem = file == null ? null : file.problem();
      return "is not trusted by " + source + ". "
          + (problem == null ? "Use the cluster's ca.crt in NORIKV_CERTS_DIR or caFile()" : problem);
    }
    if (String.valueOf(engine.getPeerHost()).contains("_")) {
      return "cannot be verified, because Java rejects a host name with an underscore. Set serverName() to a name"
          + " without one that the certificate lists, or add such a name with `norikv cert node`";
    }
    return "is not valid for that host (" + failure.getMessage()
        + "). Connect by a name that it lists, set serverName(), or reissue it for this host with `norikv cert node`";
  }

  @Override
  public X509Certificate[] getAcceptedIssuers() {
    return current().getAcceptedIssuers();
  }

  // gRPC's client calls none of the remaining methods.

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String authType, Socket socket) throws CertificateException {
    current().checkServerTrusted(chain, authType, socket);
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
    throw new CertificateException("The host name cannot be verified");
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
    throw new CertificateException("A client accepts no connections");
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String authType, Socket socket) throws CertificateException {
    checkClientTrusted(chain, authType);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String authType, SSLEngine engine)
      throws CertificateException {
    checkClientTrusted(chain, authType);
  }
}
