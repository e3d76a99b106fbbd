package io.github.norikv;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.github.norikv.v1.GetMany;
import io.github.norikv.v1.GetResponse;
import io.github.norikv.v1.TxnResponse;
import java.util.ArrayList;
import java.util.Collections;
import org.junit.jupiter.api.Test;

final class ReadInPartsTest {
  @Test
  void largeValuesAtTheStartDoNotKeepLaterRequestsSmall() {
    var sizes = new ArrayList<Integer>();
    var found = ViewRequests.readInParts(Collections.nCopies(5000, Bytes.of("k")), GetMany.GET_MANY_LAST, request -> {
      sizes.add(sizes.isEmpty() ? 1 : request.getReadsCount());
      var reads = Collections.nCopies(sizes.getLast(), GetResponse.getDefaultInstance());
      return TxnResponse.newBuilder().addAllReads(reads).build();
    });
    assertEquals(5000, found.size());
    assertEquals(15, sizes.size());
  }
}
