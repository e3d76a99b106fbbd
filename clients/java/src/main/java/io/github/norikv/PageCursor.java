package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanRequest;
import java.nio.ByteBuffer;
import java.util.Base64;
import org.jspecify.annotations.Nullable;

/** The cursor of a {@link ScanPage}, which all SDKs share. clients/views.md has the format. */
final class PageCursor {
  private static final byte ASCENDING = 1;
  private static final byte DESCENDING = 2;
  private static final int OVERHEAD_BYTES = 1 + Integer.BYTES;
  private static final int FNV_OFFSET = 0x811c9dc5;
  private static final int FNV_PRIME = 0x01000193;

  private PageCursor() {}

  static String encode(ScanRequest range, byte[] key) {
    byte direction = range.getReverse() ? DESCENDING : ASCENDING;
    int hash = (FNV_OFFSET ^ direction) * FNV_PRIME;
    for (byte each : key) hash = (hash ^ Byte.toUnsignedInt(each)) * FNV_PRIME;
    int length = key.length - range.getPrefix().size();
    var bytes = ByteBuffer.allocate(length + OVERHEAD_BYTES).put(direction).put(key, key.length - length, length);
    return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes.putInt(hash).array());
  }

  /** Returns the rest of the range. Anyone can forge a cursor, so it may only narrow the range. */
  static ScanRequest.Builder rangeAfter(ScanRequest range, @Nullable String cursor) {
    var rest = range.toBuilder();
    if (cursor == null || cursor.isBlank()) return rest;
    ByteString key = decode(range, cursor.strip());
    if (range.getReverse()) {
      return range.hasEnd() && Bytes.ORDER.compare(range.getEnd(), key) < 0 ? rest : rest.setEnd(key);
    }
    return Bytes.ORDER.compare(range.getStart(), key) > 0 ? rest : rest.setStart(key).setStartExclusive(true);
  }

  private static ByteString decode(ScanRequest range, String cursor) {
    byte[] bytes;
    try {
      bytes = Base64.getUrlDecoder().decode(cursor);
    } catch (IllegalArgumentException e) {
      throw invalid();
    }
    if (bytes.length < OVERHEAD_BYTES) throw invalid();
    ByteString key = range.getPrefix().concat(ByteString.copyFrom(bytes, 1, bytes.length - OVERHEAD_BYTES));
    if (key.isEmpty() || key.size() > Request.KEY_BYTES_MAX) throw invalid();
    if (!encode(range, key.toByteArray()).equals(cursor)) throw invalid();
    return key;
  }

  private static NoriException invalid() {
    return NoriException.invalid(
        "The cursor is not from a page with this prefix and direction. Omit it for the first page");
  }
}
