// Tests token and CA files, and the precedence of options and variables. Opens no connection.
package io.github.norikv;

import static io.github.norikv.Checks.check;

import io.grpc.Status;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class SecurityTest {
  private static final String TOKEN = "nkv_0123456789ab_secret";

  private static Security resolve(String endpoints, Map<String, String> variables) {
    return new Security(new Security.Options(), Endpoints.parse(List.of(endpoints)), variables);
  }

  private static void checkInvalid(String text, String endpoints, Map<String, String> variables) {
    try {
      resolve(endpoints, variables);
      check(false, "rejected with '" + text + "'");
    } catch (NoriException e) {
      check(e.code() == NoriException.Code.INVALID_ARGUMENT && e.getMessage().contains(text), text + ", not " + e);
      check(!e.toString().contains("secret"), "the error hides the token");
    }
  }

  private static List<byte[]> asSaved(String text) {
    String windows = "\uFEFF" + text.replace("\n", "\r\n");
    return List.of(text.getBytes(StandardCharsets.UTF_8), windows.getBytes(StandardCharsets.UTF_8));
  }

  @Test
  void tokenFilesMayHaveABomAndCrlf(@TempDir Path directory) throws IOException {
    Path file = directory.resolve("ca.crt");
    var variables = Map.of("NORIKV_TOKEN_FILE", file.toString(), "NORIKV_TOKEN", "");
    for (byte[] data : asSaved(TOKEN + "\n")) {
      Files.write(file, data);
      check(resolve("localhost", variables).token.fetch().equals(TOKEN), "the token is read");
    }
    var token = resolve("localhost", variables).token;
    Files.writeString(file, "");
    check(token.fetch().equals(TOKEN), "an empty file keeps the last token");
    checkInvalid("is empty", "localhost", variables);
    Files.writeString(file, TOKEN, StandardCharsets.UTF_16);
    checkInvalid(file + " (NORIKV_TOKEN_FILE) is not UTF-8", "localhost", variables);
    Files.writeString(file, "new");
    check(token.fetch().equals("new"), "the file is read again");
  }

  @Test
  void bundlesMayHaveABomAndCrlf(@TempDir Path directory) throws Exception {
    Path file = directory.resolve("ca.crt");
    // Any two certificates will do.
    X509Certificate[] cas = Arrays.copyOf(NodeTrustManager.ofSystem().getAcceptedIssuers(), 2);
    String bundle = "";
    for (var ca : cas) {
      String body = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(ca.getEncoded());
      bundle += "# A CA\n-----BEGIN CERTIFICATE-----\n" + body + "\n-----END CERTIFICATE-----\n";
    }
    var variables = Map.of("NORIKV_CERTS_DIR", file.getParent().toString());
    for (byte[] data : asSaved(bundle)) {
      Files.write(file, data);
      check(Set.of(resolve("localhost", variables).trust.getAcceptedIssuers()).equals(Set.of(cas)), "both are read");
    }
    var trust = resolve("https://localhost", variables).trust;
    for (int end = bundle.lastIndexOf("BEGIN") + 30; end < bundle.length() - 1; end += 97) {
      Files.writeString(file, bundle.substring(0, end));
      check(trust.getAcceptedIssuers().length == 2, "a half-written file keeps the last CAs");
      checkInvalid("incomplete", "localhost", variables);
    }
    check(resolve("http://localhost", variables).trust == null, "http:// overrides the variable");
  }

  @Test
  void unusableVariablesAreNamed(@TempDir Path emptyDirectory) {
    checkInvalid("is not a token", "localhost", Map.of("NORIKV_TOKEN", "Bearer " + TOKEN));
    checkInvalid("NORIKV_CERTS_DIR is empty", "localhost", Map.of("NORIKV_CERTS_DIR", ""));
    checkInvalid("both set", "localhost", Map.of("NORIKV_TOKEN", TOKEN, "NORIKV_TOKEN_FILE", "token"));
    checkInvalid("not a path", "localhost", Map.of("NORIKV_TOKEN_FILE", TOKEN));
    checkInvalid("cannot be read", "localhost", Map.of("NORIKV_CERTS_DIR", emptyDirectory.toString()));
  }

  @Test
  void aTokenNeedsTlsBeyondLoopback() {
    var variables = Map.of("NORIKV_TOKEN", TOKEN);
    for (String host : List.of("LOCALHOST", "127.8.8.8", "[::1]", "[::ffff:127.0.0.1]")) {
      check(resolve(host, variables).token != null, host + " is loopback");
    }
    for (String host : List.of("db1", "192.0.2.1", "0.0.0.0", "127.0.0.1.example", "[2001:db8::1]")) {
      checkInvalid("plaintext", "localhost," + host, variables);
    }
    check(resolve("https://db1", variables).trust != null, "https:// selects TLS");
  }

  @Test
  void aCallOnAClosingConnectionIsRetryable() {
    var status = Status.UNKNOWN.withDescription("channel closed").withCause(new ClosedChannelException());
    var error = NoriException.ofTransport(status.asException());
    check(error.code() == NoriException.Code.UNAVAILABLE, "UNAVAILABLE, not " + error);
  }
}
