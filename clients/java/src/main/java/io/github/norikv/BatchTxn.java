package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.TxnCheck.Kind;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;

/** An atomic batch of a frame has plain writes of one shard. Any other runs as a transaction. */
final class BatchTxn {
  private BatchTxn() {}

  /** A put with contradictory options stays in a batch, which {@link Request#check} rejects. */
  static boolean isNeeded(List<? extends Write> batch) {
    if (batch.stream().anyMatch(write -> write instanceof Put put && put.contradiction() != null)) return false;
    return batch.stream().anyMatch(write -> write instanceof Put put && put.needsTxn())
        || batch.stream().mapToLong(write -> KeyHash.of(Request.keyOf(write))).distinct().count() > 1;
  }

  private static boolean keepsTtl(Write write) {
    return write instanceof Put put && put.keepsTtl;
  }

  /** As in any batch, the last write of a key counts, and conditions and {@code deleted} refer to the state before. */
  static Request<List<WriteResult>> request(List<? extends Write> batch) {
    var checks = new ArrayList<Check>();
    var last = new LinkedHashMap<ByteString, Write>();
    for (Write write : batch) {
      ByteString key = Request.keyOf(write);
      if (write instanceof Put put) {
        if (put.request.getIfAbsent()) checks.add(Check.absent(key));
        if (put.request.hasIfVersion()) checks.add(Check.version(key, Version.of(put.request.getIfVersion())));
        last.put(key, put.unconditional());
      } else if (write instanceof Delete delete) {
        if (delete.request.hasIfVersion()) checks.add(Check.version(key, Version.of(delete.request.getIfVersion())));
        last.put(key, Delete.of(key));
      }
    }
    for (Write write : batch) {
      // A put that another write replaces still needs its key.
      ByteString key = Request.keyOf(write);
      if (keepsTtl(write) && !keepsTtl(last.get(key))) checks.add(Check.present(key));
    }
    // Only a read shows whether a delete that a put replaces would have found its key.
    List<ByteString> replaced = batch.stream().filter(Delete.class::isInstance).map(Request::keyOf)
        .filter(key -> last.get(key) instanceof Put).toList();
    Txn txn = Txn.create().check(checks).write(last.values());
    for (ByteString key : replaced) txn = txn.read(key.toByteArray());
    return TxnCodec.txn(txn).map(result -> {
      if (!result.isCommitted()) throw rejection(checks, result);
      var written = new HashMap<ByteString, TxnWriteResult>();
      for (ByteString key : last.keySet()) written.put(key, result.writes().get(written.size()));
      return batch.stream().map(write -> {
        ByteString key = Request.keyOf(write);
        int read = replaced.indexOf(key);
        boolean existed = written.get(key).deleted() || read >= 0 && result.reads().get(read).isPresent();
        return new WriteResult(written.get(key).version(), write instanceof Delete && existed);
      }).toList();
    });
  }

  private static NoriException rejection(List<Check> checks, TxnResult result) {
    TxnFailure failure = result.failure().orElseThrow();
    boolean isCheck = failure.reason() == TxnFailure.Reason.CHECK;
    Kind kind = isCheck ? checks.get(failure.index()).message.getKind() : Kind.KIND_PRESENT;
    if (kind == Kind.KIND_PRESENT) return NoriException.rejected(Code.VERSION_MISMATCH, Put.KEEP_NEEDS_KEY, result);
    if (kind == Kind.KIND_ABSENT) {
      return NoriException.rejected(Code.ALREADY_EXISTS, "The key exists.", result);
    }
    String state = failure.current().isPresent() ? "has a different version" : "does not exist";
    return NoriException.rejected(Code.VERSION_MISMATCH, "The key " + state + ".", result);
  }
}
