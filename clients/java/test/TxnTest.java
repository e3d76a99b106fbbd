package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.fails;
import static io.github.norikv.ScriptedNode.VERSION;

import io.github.norikv.NoriException.Code;
import io.github.norikv.ScriptedNode.Row;
import io.github.norikv.v1.GetResponse;
import io.github.norikv.v1.ResultFrame;
import io.github.norikv.v1.ScanEntry;
import io.github.norikv.v1.ScanResponse;
import io.github.norikv.v1.TxnFailure.Reason;
import io.github.norikv.v1.TxnResponse;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Transactions, counters, touches and expiries. */
@ExtendWith(ScriptedNodes.class)
final class TxnTest {
  private static final Optional<Instant> EXPIRY = Optional.of(Instant.ofEpochMilli(7));

  @Test
  void aTransactionIsRetriedWithItsIdentityAndNamesItsFailure(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var result = db.txnAsync(Txn.create().check(Check.present("a")).write(Delete.of("b"), Increment.of("c").max(0)));
      Row first = node.next();
      check(first.frame().getKinds().byteAt(0) == 5 && first.key().equals("a"), "it is a write row with its first key");
      check(first.txn().getWrites(1).hasMax() && !first.txn().getWrites(1).hasMin(), "a bound of 0 is sent");
      first.endStream();
      Row second = node.next();
      check(second.sequence() == first.sequence() && second.ageMs() > 0, "it is the same write");
      second.reject(Reason.REASON_BOUNDS, 1);
      TxnFailure failure = result.join().failure().orElseThrow();
      check(failure.reason() == TxnFailure.Reason.BOUNDS && failure.key().equals("c"), "the write is named");
      check(failure.current().equals(Optional.of(VERSION)), "with its version");
    }
  }

  @Test
  void aTransactionWithoutWritesIsARead(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      var result = db.txnAsync(Txn.create().read("a", "b"));
      Row row = node.next();
      check(row.frame().getKinds().byteAt(0) == 6 && row.frame().getSequencesCount() == 0, "it has no sequence");
      row.respond(TxnResponse.newBuilder().addReads(GetResponse.getDefaultInstance())
          .addReads(GetResponse.newBuilder().setFound(true).setExpiresAtMs(7)));
      var reads = result.join().reads();
      check(reads.get(0).isEmpty() && reads.get(1).orElseThrow().expiresAt().equals(EXPIRY), "both reads return");

      result = db.txnAsync(Txn.create().read("a"));
      node.next().endStream();
      node.next().refuse(Code.PERMISSION_DENIED);
      fails(Code.PERMISSION_DENIED, result);
      result = db.txnAsync(Txn.create().read("a"));
      node.next().respond(TxnResponse.newBuilder());
      fails(Code.INTERNAL, result);
    }
  }

  @Test
  void incrementsAndTouchesConvertTheirResults(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      for (Code code : List.of(Code.NOT_A_NUMBER, Code.OUT_OF_RANGE)) {
        var increment = db.incrementAsync("key");
        node.next().endStream();
        node.next().refuse(code);
        fails(code, increment);
      }
      node.onRow = row -> row.commit(Long.MIN_VALUE);
      check(db.increment("key") == Long.MIN_VALUE && db.touch(Touch.persist("key")), "both succeed");
      node.onRow = row -> row.reject(Reason.REASON_BOUNDS, 0);
      fails(Code.OUT_OF_RANGE, () -> db.increment(Increment.of("key").max(0)));
      node.onRow = row -> row.reject(row.txn().getChecksCount() > 0 ? Reason.REASON_CHECK : Reason.REASON_ABSENT, 0);
      check(!db.touch("key", Duration.ofSeconds(1)), "an absent key is not an error");
      var mismatch = fails(Code.VERSION_MISMATCH, db.touchAsync(Touch.persist("key").ifVersion(new Version(1, 1))));
      check(mismatch.current().equals(Optional.of(VERSION)), "the current version is reported");
    }
  }

  @Test
  void invalidAndEmptyTransactionsAreNotSent(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      Txn empty = Txn.create();
      check(db.txn(empty).isCommitted(), "an empty transaction succeeds");
      byte[] largest = new byte[1 << 20];
      for (Txn invalid : List.of(empty.read(""), empty.read(Collections.nCopies(1_001, "key")),
          empty.check(Check.version("key", new Version(-1, 1))), empty.write(Put.of("key", "value").ifAbsent()),
          empty.write(Touch.persist("key").ifVersion(VERSION)), empty.write(Delete.of("key"), Increment.of("key")),
          empty.write(Increment.of("key").min(1).max(0)), empty.write(Put.of("a", largest), Put.of("b", largest)))) {
        fails(Code.INVALID_ARGUMENT, db.txnAsync(invalid));
      }
      db.txnAsync(empty.read(Collections.nCopies(1_000, "valid")));
      check(node.next().key().equals("valid"), "the first request is the valid one");
    }
  }

  @Test
  void getsAndScansReturnTheExpiry(ScriptedNode node) {
    try (NoriClient db = builder(node).connect()) {
      node.onRow = row -> row.send(0, ResultFrame.newBuilder().addValues(Bytes.of("")).addExpiryRows(0)
          .addExpiriesMs(7));
      Entry expiring = db.get("key").orElseThrow();
      check(expiring.expiresAt().equals(EXPIRY), "a get has the expiry");
      node.onRow = row -> row.found("");
      Entry lasting = db.get("key").orElseThrow();
      check(lasting.expiresAt().isEmpty() && lasting.equals(expiring), "equality ignores it");

      var page = ScanResponse.newBuilder().addEntries(ScanEntry.newBuilder().setExpiresAtMs(7))
          .addEntries(ScanEntry.getDefaultInstance()).build();
      node.onRow = row -> row.send(0, ResultFrame.newBuilder().addValues(page.toByteString()));
      var entries = db.scan().withExpiry().iterator();
      check(entries.next().expiresAt().equals(EXPIRY), "a scan has the expiry");
      check(entries.next().expiresAt().isEmpty(), "a key without one has none");
    }
  }
}
