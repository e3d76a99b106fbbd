package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.ScanRequest;
import java.nio.ByteBuffer;
import java.util.Base64;
import org.jspecify.annotations.Nullable;

/**
 * The cursor of a {@link ScanPage}, which all SDKs share. clients/views.md has the format.
 *
 * @param isBackward whether the page extends towards the start of the listing
 * @param key where the page begins; empty for an end of the listing
 */
record PageCursor(boolean isBackward, ByteString key) {
  private static final int DESCENDING = 1;
  private static final int BACKWARD = 2;
  private static final int WITHOUT_KEY = 4;
  private static final int OVERHEAD_BYTES = 1 + Integer.BYTES;
  private static final int FNV_OFFSET = 0x811c9dc5;
  private static final int FNV_PRIME = 0x01000193;

  String encode(ScanRequest listing) {
    int kind = 1 + (listing.getReverse() ? DESCENDING : 0) + (isBackward ? BACKWARD : 0)
        + (key.isEmpty() ? WITHOUT_KEY : 0);
    byte[] whole = (key.isEmpty() ? listing.getPrefix() : key).toByteArray();
    int hash = (FNV_OFFSET ^ kind) * FNV_PRIME;
    for (byte each : whole) hash = (hash ^ Byte.toUnsignedInt(each)) * FNV_PRIME;
    int length = whole.length - listing.getPrefix().size();
    var bytes = ByteBuffer.allocate(length + OVERHEAD_BYTES).put((byte) kind).put(whole, whole.length - length, length);
    return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes.putInt(hash).array());
  }

  /** Returns the scan from here onwards. Anyone can forge a cursor, so it may only narrow the listing. */
  ScanRequest.Builder range(ScanRequest listing) {
    var rest = listing.toBuilder().setReverse(listing.getReverse() != isBackward);
    if (key.isEmpty()) return rest;
    if (rest.getReverse()) {
      return rest.hasEnd() && Bytes.ORDER.compare(rest.getEnd(), key) < 0 ? rest : rest.setEnd(key);
    }
    return Bytes.ORDER.compare(rest.getStart(), key) > 0 ? rest : rest.setStart(key).setStartExclusive(true);
  }

  static PageCursor decode(ScanRequest listing, @Nullable String text) {
    if (text == null || text.isBlank()) return new PageCursor(false, ByteString.EMPTY);
    byte[] bytes;
    try {
      bytes = Base64.getUrlDecoder().decode(text.strip());
    } catch (IllegalArgumentException e) {
      throw invalid();
    }
    if (bytes.length < OVERHEAD_BYTES) throw invalid();
    int flags = bytes[0] - 1;
    ByteString key = listing.getPrefix().concat(ByteString.copyFrom(bytes, 1, bytes.length - OVERHEAD_BYTES));
    var cursor = new PageCursor((flags & BACKWARD) != 0, (flags & WITHOUT_KEY) == 0 ? key : ByteString.EMPTY);
    if (key.size() > Request.KEY_BYTES_MAX || !cursor.encode(listing).equals(text.strip())) throw invalid();
    return cursor;
  }

  private static NoriException invalid() {
    return NoriException.invalid(
        "The cursor is not from a page with this prefix and direction. Omit it for the first page");
  }
}
