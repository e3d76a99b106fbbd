package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import io.github.norikv.v1.DeleteRequest;

/** An immutable delete request, for conditions and batches. */
@CheckReturnValue
public final class Delete implements Write {
  final DeleteRequest request;

  private Delete(DeleteRequest request) {
    this.request = request;
  }

  static Delete of(ByteString key) {
    return new Delete(DeleteRequest.newBuilder().setKey(key).build());
  }

  /**
   * Creates a delete.
   *
   * @param key the key
   * @return the request
   */
  public static Delete of(String key) {
    return of(Bytes.of(key));
  }

  /**
   * Creates a delete of a binary key.
   *
   * @param key the key
   * @return the request
   */
  public static Delete of(byte[] key) {
    return of(Bytes.of(key));
  }

  /**
   * Deletes only if the key has this version; otherwise {@link NoriException.Code#VERSION_MISMATCH}.
   *
   * @param version a version returned by a read or write
   * @return a copy with this condition
   */
  public Delete ifVersion(Version version) {
    if (request.hasIfVersion()) version.checkRepeats(Version.of(request.getIfVersion()));
    return new Delete(request.toBuilder().setIfVersion(version.toMessage()).build());
  }
}
