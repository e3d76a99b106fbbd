package io.github.norikv;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.github.norikv.NoriException.Code;
import io.github.norikv.TxnFailure.Reason;
import io.github.norikv.v1.GetResponse;
import io.github.norikv.v1.LockWait;
import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.TxnResponse;
import io.github.norikv.v1.TxnWrite.Builder;
import io.github.norikv.v1.TxnWrite.Kind;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.IntStream;

/** Converts transactions to requests, and responses to results. An increment or touch is a one-write transaction. */
final class TxnCodec {
  static final int OPERATIONS_MAX = 1000;
  private static final ByteString NO_KEY = ByteString.copyFrom(new byte[1]);

  /**
   * A transaction as a row of a frame.
   *
   * @param hasConditionalWrite whether a write had a condition, which the message cannot express
   */
  record Encoded(TxnRequest message, boolean hasConditionalWrite) {
    int size() {
      return message.getChecksCount() + message.getReadsCount() + message.getWritesCount();
    }

    boolean isWrite() {
      return message.getWritesCount() > 0 || message.hasDeleteRange();
    }

    /** Whether it opens, reads, renews or closes a view. */
    boolean isViewRead() {
      return message.getChecksCount() + message.getWritesCount() == 0
          && (message.getOpenViewValue() != 0 || !message.getView().isEmpty());
    }

    boolean isKeyless() {
      return size() == 0 && routingPrefix().isEmpty();
    }

    private ByteString routingPrefix() {
      if (message.hasDeleteRange()) return message.getDeleteRange().getPrefix();
      return KeyHash.hasTag(message.getSnapshotPrefix()) ? message.getSnapshotPrefix() : message.getScanPrefix();
    }

    ByteString firstKey() {
      if (size() == 0) return isKeyless() ? NO_KEY : routingPrefix();
      if (message.getChecksCount() > 0) return message.getChecks(0).getKey();
      return message.getReadsCount() > 0 ? message.getReads(0) : message.getWrites(0).getKey();
    }

    /** Throws {@code INVALID_ARGUMENT}. */
    void check() {
      if (size() > OPERATIONS_MAX) {
        throw NoriException.invalid("The transaction has " + size() + " checks, reads and writes; the limit is "
            + OPERATIONS_MAX);
      }
      if (hasConditionalWrite) {
        throw NoriException.invalid("A write in a transaction cannot have ifAbsent or ifVersion; add a Check instead");
      }
      for (var check : message.getChecksList()) {
        Request.checkKey(check.getKey());
        Request.checkVersion(check.getVersion());
      }
      message.getReadsList().forEach(Request::checkKey);
      var written = new HashSet<ByteString>();
      for (var write : message.getWritesList()) {
        Request.checkKey(write.getKey());
        Request.checkValue(write.getValue());
        if (!written.add(write.getKey())) {
          throw NoriException.invalid("Write " + written.size() + " of the transaction repeats the key of an earlier"
              + " write; a key can have only one");
        }
        if (write.getKind() == Kind.KIND_PUT_KEEP_TTL && write.getTtlMs() != 0) {
          throw NoriException.invalid("A write cannot have both ttl and keepTtl; remove one of them");
        }
        if (write.getExpiresAtMs() != 0 && (write.getKind() == Kind.KIND_PUT_KEEP_TTL || write.getTtlMs() != 0)) {
          throw NoriException.invalid("expiresAt excludes ttl and keepTtl");
        }
        if (write.hasMin() && write.hasMax() && write.getMin() > write.getMax()) {
          throw NoriException.invalid("The increment's min " + write.getMin() + " is above its max " + write.getMax());
        }
      }
    }
  }

  private TxnCodec() {}

  static Request<TxnResult> txn(Txn txn) {
    return request(txn, result -> result);
  }

  static Request<TxnResult> claim(Txn txn, LockWait wait) {
    return request(TxnRequest.newBuilder().setLock(wait), txn, result -> result);
  }

  static <R> Request<R> increment(Increment increment, Function<TxnWriteResult, R> convert) {
    return request(Txn.create().write(increment), result -> {
      if (result.isCommitted()) return convert.apply(result.writes().get(0));
      throw NoriException.rejected(Code.OUT_OF_RANGE,
          "The increment would take the counter beyond its min or max. Nothing was written", result);
    });
  }

  static Request<Boolean> touch(Touch touch) {
    Txn txn = Txn.create().write(new Touch(touch.key, touch.ttlMs, null));
    if (touch.ifVersion == null) return request(txn, TxnResult::isCommitted);
    return request(txn.check(Check.version(touch.key, touch.ifVersion)), result -> {
      if (result.isCommitted()) return true;
      throw NoriException.rejected(Code.VERSION_MISMATCH,
          "The key does not have the version " + touch.ifVersion + ". Its expiry was not changed", result);
    });
  }

  /** A request of a snapshot or a callback transaction. */
  static Request<TxnResponse> raw(TxnRequest.Builder message) {
    return Request.txn(new Encoded(message.build(), false), rows -> parse(rows[0].value()));
  }

  private static <R> Request<R> request(Txn txn, Function<TxnResult, R> convert) {
    return request(TxnRequest.newBuilder(), txn, convert);
  }

  private static <R> Request<R> request(TxnRequest.Builder builder, Txn txn, Function<TxnResult, R> convert) {
    builder.addAllReads(txn.reads);
    for (Check check : txn.checks) builder.addChecks(check.message);
    for (TxnWrite write : txn.writes) builder.addWrites(encode(write));
    TxnRequest message = builder.build();
    return Request.txn(new Encoded(message, txn.writes.stream().anyMatch(TxnCodec::isConditional)),
        rows -> convert.apply(decode(message, parse(rows.length == 0 ? ByteString.EMPTY : rows[0].value()))));
  }

  static Builder write(Kind kind, ByteString key) {
    return io.github.norikv.v1.TxnWrite.newBuilder().setKind(kind).setKey(key);
  }

  private static Builder encode(TxnWrite write) {
    if (write instanceof Put put) {
      var request = put.request;
      Kind plain = request.getExpiresAtMs() > 0 ? Kind.KIND_PUT_EXPIRES_AT : Kind.KIND_PUT;
      Kind kind = request.getKeepTtl() ? Kind.KIND_PUT_KEEP_TTL : plain;
      return write(kind, request.getKey()).setValue(request.getValue()).setTtlMs(request.getTtlMs())
          .setExpiresAtMs(request.getExpiresAtMs());
    }
    if (write instanceof Delete delete) return write(Kind.KIND_DELETE, delete.request.getKey());
    if (write instanceof Touch touch) return write(Kind.KIND_TOUCH, touch.key).setTtlMs(touch.ttlMs);
    return ((Increment) write).message.toBuilder();
  }

  private static boolean isConditional(TxnWrite write) {
    return write instanceof Put put && (put.request.getIfAbsent() || put.request.hasIfVersion())
        || write instanceof Delete delete && delete.request.hasIfVersion()
        || write instanceof Touch touch && touch.ifVersion != null;
  }

  static TxnResponse parse(ByteString encoded) {
    try {
      return TxnResponse.parseFrom(encoded);
    } catch (InvalidProtocolBufferException e) {
      throw malformed(e.getMessage());
    }
  }

  static TxnResult decode(TxnRequest request, TxnResponse response) {
    if (response.hasFailure()) return new TxnResult(List.of(), List.of(), failureOf(request, response.getFailure()));
    if (response.getReadsCount() != request.getReadsCount() || response.getWritesCount() != request.getWritesCount()) {
      throw malformed("it does not have one result per read and write");
    }
    var reads = IntStream.range(0, request.getReadsCount())
        .mapToObj(i -> entryOf(request.getReads(i), response.getReads(i))).toList();
    return new TxnResult(reads, response.getWritesList().stream().map(TxnWriteResult::new).toList(), null);
  }

  static Optional<Entry> entryOf(ByteString key, GetResponse read) {
    if (!read.getFound()) return Optional.empty();
    return Optional.of(new Entry(key, read.getValue(), Version.of(read.getVersion()), read.getExpiresAtMs()));
  }

  private static TxnFailure failureOf(TxnRequest request, io.github.norikv.v1.TxnFailure failure) {
    Reason reason = switch (failure.getReason()) {
      case REASON_CHECK -> Reason.CHECK;
      case REASON_BOUNDS -> Reason.BOUNDS;
      case REASON_ABSENT -> Reason.ABSENT;
      default -> throw malformed("it has the unknown reason " + failure.getReasonValue());
    };
    int index = failure.getIndex();
    if (index < 0 || index >= (reason == Reason.CHECK ? request.getChecksCount() : request.getWritesCount())) {
      throw malformed("it names the unknown condition " + index);
    }
    ByteString key = reason == Reason.CHECK ? request.getChecks(index).getKey() : request.getWrites(index).getKey();
    Version current = failure.hasCurrent() ? Version.of(failure.getCurrent()) : null;
    return new TxnFailure(reason, index, key, current, failure.getTicket(), failure.getExpiresAtMs());
  }

  static NoriException malformed(String problem) {
    return new NoriException(Code.INTERNAL, "Malformed transaction result: " + problem, null);
  }
}
