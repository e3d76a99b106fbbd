package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.GetMany;
import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.TxnResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/** The protocol that snapshots and callback transactions share. See clients/views.md. */
final class ViewRequests {
  private ViewRequests() {}

  static ByteString opened(TxnResponse response) {
    if (!response.getView().isEmpty()) return response.getView();
    throw TxnCodec.malformed("it has no view");
  }

  /**
   * Reads any number of keys. Each response has the first results that fit.
   *
   * @param last {@code GET_MANY_LAST} lets the node close the view after the last keys
   */
  static List<Optional<Entry>> readInParts(List<ByteString> keys, GetMany last,
      Function<TxnRequest.Builder, TxnResponse> send) {
    var found = new ArrayList<Optional<Entry>>(keys.size());
    for (int size = TxnCodec.OPERATIONS_MAX; found.size() < keys.size();) {
      int end = Math.min(keys.size(), found.size() + size);
      var part = keys.subList(found.size(), end);
      TxnResponse response = send.apply(
          TxnRequest.newBuilder().addAllReads(part).setGetMany(end == keys.size() ? last : GetMany.GET_MANY_KEEP));
      int count = response.getReadsCount();
      if (count == 0 || count > part.size()) throw TxnCodec.malformed("it lacks the results of the first keys");
      for (int i = 0; i < count; i++) found.add(TxnCodec.entryOf(part.get(i), response.getReads(i)));
      size = count < size ? count : Math.min(2 * size, TxnCodec.OPERATIONS_MAX);
    }
    return found;
  }
}
