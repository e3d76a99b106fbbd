package io.github.norikv;

import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.protobuf.StatusProto;
import java.net.ProtocolException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Parses what a node sends on an upgraded connection. Incomplete input stays in the buffer. */
final class UpgradeReader {
  /** The body is a view of the buffer that it was read from. */
  record Message(int type, ByteBuf body) {}

  static final String PROTOCOL = "norikv-frames/1";
  static final int PREFIX_BYTES = 5;
  static final int FRAME = 0;
  static final int PING = 2;
  static final int PONG = 3;
  static final int CREDIT = 4;
  static final int END = 128;
  private static final int HEADER_BYTES_MAX = 16 << 10;
  private static final String ACCEPTED = "HTTP/1.1 101 ";
  private static final Metadata.Key<byte[]> DETAILS =
      Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER);

  private UpgradeReader() {}

  /** Reads the response to the upgrade request. Returns false if it is incomplete, and throws if it is a refusal. */
  static boolean readAcceptance(ByteBuf in) throws ProtocolException {
    int bytes = Math.min(in.readableBytes(), HEADER_BYTES_MAX);
    String text = in.toString(in.readerIndex(), bytes, StandardCharsets.ISO_8859_1);
    if (!text.startsWith(ACCEPTED) && !ACCEPTED.startsWith(text)) throw new ProtocolException("upgrade refused");
    int end = text.indexOf("\r\n\r\n");
    if (end < 0 && bytes < HEADER_BYTES_MAX) return false;
    if (end < 0 || !PROTOCOL.equalsIgnoreCase(headers(text.substring(0, end)).get("upgrade"))) {
      throw new ProtocolException("upgrade to another protocol");
    }
    in.skipBytes(end + 4);
    return true;
  }

  /** Returns null if the next message is incomplete. A wrong prefix throws before its body is buffered. */
  static @Nullable Message readMessage(ByteBuf in) throws ProtocolException {
    if (in.readableBytes() < PREFIX_BYTES) return null;
    int type = in.getUnsignedByte(in.readerIndex());
    long bytes = in.getUnsignedInt(in.readerIndex() + 1);
    boolean isValid = switch (type) {
      case FRAME -> bytes <= EventLoop.MESSAGE_BYTES_MAX;
      case PING -> bytes == 0;
      case PONG -> bytes == 1;
      case CREDIT -> bytes == 4;
      case END -> bytes <= HEADER_BYTES_MAX;
      default -> false;
    };
    if (!isValid) throw new ProtocolException("the node sent a message of type " + type + " with " + bytes + " bytes");
    if (in.readableBytes() < PREFIX_BYTES + bytes) return null;
    return new Message(type, in.skipBytes(PREFIX_BYTES).readSlice((int) bytes));
  }

  /** Converts the body of the last message to what gRPC would report. */
  static StatusException readTrailers(ByteBuf body) throws ProtocolException {
    Map<String, String> lines = headers(body.toString(StandardCharsets.ISO_8859_1));
    try {
      // A plus sign is not a space here.
      String message = lines.getOrDefault("grpc-message", "").replace("+", "%2B");
      Status status = Status.fromCodeValue(Integer.parseInt(lines.get("grpc-status")))
          .withDescription(message.isEmpty() ? null : URLDecoder.decode(message, StandardCharsets.UTF_8));
      var trailers = new Metadata();
      String details = lines.get(DETAILS.name());
      if (details != null) trailers.put(DETAILS, Base64.getDecoder().decode(details));
      // This throws for malformed details, which would otherwise keep the connection from closing.
      StatusProto.fromStatusAndTrailers(status, trailers);
      return status.asException(trailers);
    } catch (IllegalArgumentException malformed) {
      throw new ProtocolException("the node sent malformed trailers");
    }
  }

  private static Map<String, String> headers(String text) {
    var headers = new HashMap<String, String>();
    for (String line : text.split("\r\n")) {
      int colon = line.indexOf(':');
      if (colon > 0) headers.put(line.substring(0, colon).toLowerCase(Locale.ROOT), line.substring(colon + 1).strip());
    }
    return headers;
  }
}
