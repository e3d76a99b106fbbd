package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.TxnResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.IntStream;

/** The protocol that snapshots and callback transactions share. See clients/views.md. */
final class ViewRequests {
  private ViewRequests() {}

  static ByteString opened(TxnResponse response) {
    if (!response.getView().isEmpty()) return response.getView();
    throw TxnCodec.malformed("it has no view");
  }

  static List<Optional<Entry>> entries(List<ByteString> keys, TxnResponse response) {
    if (response.getReadsCount() != keys.size()) throw TxnCodec.malformed("it does not have one result per read");
    return IntStream.range(0, keys.size()).mapToObj(i -> TxnCodec.entryOf(keys.get(i), response.getReads(i))).toList();
  }

  /** Halves its requests while a node refuses them, because the values may be too large for one response. */
  static List<Optional<Entry>> readInParts(List<ByteString> keys, Function<TxnRequest.Builder, TxnResponse> send) {
    var found = new ArrayList<Optional<Entry>>();
    int size = TxnCodec.OPERATIONS_MAX;
    while (found.size() < keys.size()) {
      var part = keys.subList(found.size(), Math.min(keys.size(), found.size() + size));
      try {
        found.addAll(entries(part, send.apply(TxnRequest.newBuilder().addAllReads(part))));
      } catch (NoriException e) {
        if (e.code() != Code.INVALID_ARGUMENT || part.size() == 1) throw e;
        size = part.size() / 2;
      }
    }
    return found;
  }
}
