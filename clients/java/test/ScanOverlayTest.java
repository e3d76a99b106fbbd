package io.github.norikv;

import static io.github.norikv.Checks.check;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.KeyRange;
import io.github.norikv.v1.ScanEntry;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import io.github.norikv.v1.TxnResponse;
import java.util.List;
import java.util.NavigableMap;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Compares the scans of a transaction with a sorted map. */
final class ScanOverlayTest {
  /** Serves pages that end at random, so that some are short or empty. */
  private record Store(NavigableMap<String, String> stored, Random random) implements TransactRun.Sender {
    @Override
    public <R> R send(Request<R> request) {
      var response = request.scan() == null ? TxnResponse.newBuilder().setView(Bytes.of("view")) : page(request.scan());
      var row = new Request.Row(true, response.build().toByteString(), ScriptedNode.VERSION, 0);
      return request.result().apply(new Request.Row[] {row});
    }

    @Override
    public TxnResponse commit(Request<TxnResponse> request) {
      throw new AssertionError();
    }

    private ScanResponse.Builder page(ScanRequest scan) {
      int step = scan.getReverse() ? -1 : 1;
      int first = scan.getToken().isEmpty() ? scan.getReverse() ? 'z' : 'a' : scan.getToken().byteAt(0);
      var page = ScanResponse.newBuilder();
      int last = first - step;
      do {
        last += step;
        String value = stored.get(Character.toString(last));
        if (value == null && scan.getAddedKeysList().contains(key(last))) value = "";
        if (scan.getRemovedKeysList().contains(key(last))) continue;
        if (value == null || !ScanOverlay.contains(scan, key(last))) continue;
        page.addEntries(ScanEntry.newBuilder().setKey(key(last)).setValue(Bytes.of(value)));
      } while (Character.isLetter(last + step) && random.nextInt(6) > 0
          && (scan.getLimit() == 0 || page.getEntriesCount() < scan.getLimit()));
      if (Character.isLetter(last + step)) page.setNextToken(key(last + step));
      if (scan.getCountOnly()) page.setCount(page.getEntriesCount()).clearEntries();
      return page.setCovered(
          KeyRange.newBuilder().setStart(key(Math.min(first, last))).setEnd(key(Math.max(first, last) + 1)));
    }

    private static ByteString key(int letter) {
      return Bytes.of(Character.toString(letter));
    }
  }

  private static String letter(Random random) {
    return Character.toString('a' + random.nextInt(26));
  }

  @Test
  void scansSeeTheWritesBeforeTheirStart() {
    for (int seed = 0; seed < 100; seed++) {
      var random = new Random(seed);
      var model = new TreeMap<String, String>();
      for (int i = random.nextInt(30); i > 0; i--) model.put(letter(random), "stored");
      var store = new Store(new TreeMap<>(model), random);
      var tx = new NoriTransaction(new TransactRun(store, 1, ByteString.EMPTY, false));
      for (int step = 0; step < 8; step++) scanAndWrite(tx, model, random, "seed " + seed + ", step " + step);
    }
  }

  private static void scanAndWrite(NoriTransaction tx, TreeMap<String, String> model, Random random, String what) {
    String from = random.nextBoolean() ? "a" : letter(random);
    String before = random.nextBoolean() ? "~" : letter(random);
    if (from.compareTo(before) > 0) from = before;
    boolean isInclusive = random.nextBoolean();
    boolean isReverse = random.nextBoolean();
    int limit = random.nextBoolean() ? 99 : random.nextInt(5);
    Scan scan = (isInclusive ? tx.scan().from(from) : tx.scan().after(from)).before(before);
    if (isReverse) scan = scan.reverse();
    if (limit < 99) scan = scan.limit(limit);
    var range = new TreeMap<>(model.tailMap(from, isInclusive)).headMap(before, false);
    List<String> expected =
        (isReverse ? range.descendingMap() : range).entrySet().stream().limit(limit).map(Object::toString).toList();
    check(scan.count() == expected.size(), "the count of " + what);
    List<String> found = scan.stream().map(entry -> {
      write(tx, model, random, what);
      return entry.key() + "=" + entry.value();
    }).toList();
    check(found.equals(expected), what + ": " + expected + ", not " + found);
    write(tx, model, random, what);
  }

  private static void write(NoriTransaction tx, TreeMap<String, String> model, Random random, String value) {
    String key = letter(random);
    if (random.nextBoolean()) {
      tx.put(key, value);
      model.put(key, value);
    } else {
      tx.delete(key);
      model.remove(key);
    }
  }
}
