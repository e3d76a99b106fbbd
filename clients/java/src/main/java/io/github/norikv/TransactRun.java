package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.KeyRange;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import io.github.norikv.v1.TxnCheck;
import io.github.norikv.v1.TxnFailure.Reason;
import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.TxnResponse;
import io.github.norikv.v1.ViewKind;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * One run of a {@code transact} function: its view, what it has read, and what it will write. Invariants:
 *
 * <ul>
 * <li>Requests hold the lock. So the first opens the view, all others use it, and the commit follows them.
 * <li>A read becomes a condition of the commit before the function sees its result.
 * <li>A run with a failed request never commits, even if the function has caught the error.
 * </ul>
 */
final class TransactRun implements ScanSource {
  /** Sends requests under the deadline of the whole call. */
  interface Sender {
    <R> R send(Request<R> request);

    TxnResponse commit(Request<TxnResponse> request);
  }

  private record Scanned(ScanRequest request, KeyRange covered) {}

  private static final int KEYS_NAMED_MAX = 5;

  private final Sender sender;
  private final ReentrantLock lock = new ReentrantLock();
  private final WriteBuffer writes = new WriteBuffer();
  private final List<TxnCheck> ownChecks = new ArrayList<>();
  private final Map<ByteString, Optional<Entry>> reads = new LinkedHashMap<>();
  private final List<Scanned> pages = new ArrayList<>();
  private final AtomicReference<@Nullable NoriException> failure = new AtomicReference<>();
  private ByteString view = ByteString.EMPTY;
  private volatile boolean hasEnded;

  TransactRun(Sender sender) {
    this.sender = sender;
  }

  /** Why the run cannot commit. After {@code CONFLICT}, another run may. */
  @Nullable NoriException failure() {
    return failure.get();
  }

  void end() {
    hasEnded = true;
  }

  /** Use after the end also prevents a commit that has not been sent, which would lack the late writes. */
  private void checkUsable() {
    if (hasEnded) {
      var late = NoriException.invalid("tx was used after its transaction ended. Finish its uses inside the function");
      failure.compareAndSet(null, late);
      throw late;
    }
    if (failure() != null) throw failure();
  }

  private <R> R use(Supplier<R> action) {
    lock.lock();
    try {
      checkUsable();
      return action.get();
    } finally {
      lock.unlock();
    }
  }

  void add(Txn txn) {
    TxnCodec.Encoded encoded = TxnCodec.txn(txn).txn();
    encoded.check();
    use(() -> {
      encoded.message().getWritesList().forEach(writes::add);
      return ownChecks.addAll(encoded.message().getChecksList());
    });
  }

  List<Optional<Entry>> read(List<ByteString> keys) {
    return use(() -> {
      var missing = keys.stream().filter(key -> !writes.changes(key) && !reads.containsKey(key)).toList();
      try {
        var found = ViewRequests.readInParts(missing, this::sendInView);
        for (int i = 0; i < missing.size(); i++) reads.put(missing.get(i), found.get(i));
      } catch (NoriException e) {
        throw fail(e, describe(missing));
      }
      return keys.stream().map(key -> writes.changes(key) ? writes.get(key) : reads.get(key)).toList();
    });
  }

  /** It does not prefetch: a page that the function never reaches could still cause a conflict. */
  @Override
  public Supplier<ScanResponse> fetch(ScanRequest request, @Nullable String traceparent) {
    return () -> use(() -> page(request));
  }

  @Override
  public void onEntry() {
    checkUsable();
  }

  private ScanResponse page(ScanRequest request) {
    if (request.getWithExpiry()) throw NoriException.invalid("A transaction reads no expiries; omit withExpiry()");
    Request.page(request).check();
    if (request.getToken().isEmpty()) writes.checkUnwritten(request);
    try {
      ByteString hint = request.getPrefix().isEmpty() ? request.getStart() : request.getPrefix();
      if (view.isEmpty()) sendInView(TxnRequest.newBuilder().setScanPrefix(hint));
      ScanResponse page = Scan.decode(sender.send(Request.page(request.toBuilder().setView(view).build())));
      if (!page.hasCovered()) throw TxnCodec.malformed("a page lacks its range");
      pages.add(new Scanned(request, page.getCovered()));
      return page;
    } catch (NoriException e) {
      throw fail(e, describe(request));
    }
  }

  private TxnResponse sendInView(TxnRequest.Builder request) {
    if (!view.isEmpty()) return sender.send(TxnCodec.raw(request.setView(view)));
    TxnResponse response = sender.send(TxnCodec.raw(request.setOpenView(ViewKind.VIEW_KIND_TRANSACTION)));
    view = ViewRequests.opened(response);
    return response;
  }

  private NoriException fail(NoriException error, String subject) {
    failure.compareAndSet(null, error.code() == Code.CONFLICT ? conflict(subject + ": " + error.getMessage()) : error);
    return failure();
  }

  /** Throws unless the run has taken effect. */
  void commit() {
    lock.lock();
    try {
      if (failure() != null) throw failure();
      if (writes.all().isEmpty() && ownChecks.isEmpty()) return;
      Request<TxnResponse> request = TxnCodec.raw(commitMessage());
      checkCommitted(request.txn().message(), sender.commit(request));
    } finally {
      lock.unlock();
    }
  }

  private TxnRequest.Builder commitMessage() {
    var message = TxnRequest.newBuilder().setView(view).addAllWrites(writes.all());
    reads.forEach((key, found) ->
        message.addChecks((found.isEmpty() ? Check.absent(key) : Check.version(key, found.get().version())).message));
    // The function's own checks are last: one that stems from an outdated read must cause a rerun, not an error.
    message.addAllChecks(ownChecks);
    for (Scanned page : pages) message.addUnchanged(page.covered);
    if (message.getChecksCount() + pages.size() + message.getWritesCount() <= TxnCodec.OPERATIONS_MAX) return message;
    throw NoriException.invalid("The transaction has " + message.getChecksCount() + " keys read or checked, "
        + pages.size() + " pages scanned and " + message.getWritesCount() + " writes; the limit is "
        + TxnCodec.OPERATIONS_MAX + " in all. Nothing was written");
  }

  private void checkCommitted(TxnRequest request, TxnResponse response) {
    int index = response.getFailure().getIndex();
    if (response.getFailure().getReason() == Reason.REASON_CHANGED && index >= 0 && index < pages.size()) {
      String why = "The range or a leader has changed, or the run exceeded its limit of 10 s";
      throw conflict(describe(pages.get(index).request) + ": " + why);
    }
    TxnResult result = TxnCodec.decode(request, response);
    if (result.isCommitted()) return;
    TxnFailure failed = result.failure().orElseThrow();
    String key = "key " + Bytes.quote(Bytes.of(failed.keyBytes()));
    throw switch (failed.reason()) {
      case BOUNDS -> rejected(Code.OUT_OF_RANGE, "The increment of " + key + " would leave its bounds", result);
      case ABSENT -> rejected(Code.VERSION_MISMATCH, "The touched " + key + " does not exist", result);
      case CHECK -> {
        if (index < reads.size()) yield conflict(key);
        boolean exists = request.getChecks(index).getKind() == TxnCheck.Kind.KIND_ABSENT;
        yield rejected(exists ? Code.ALREADY_EXISTS : Code.VERSION_MISMATCH, "The check of " + key + " failed", result);
      }
    };
  }

  private static NoriException rejected(Code code, String reason, TxnResult result) {
    return NoriException.rejected(code, reason + ", so nothing was written", result);
  }

  private static NoriException conflict(String subject) {
    return new NoriException(Code.CONFLICT, "Conflict on " + subject, null);
  }

  private static String describe(List<ByteString> keys) {
    return keys.stream().limit(KEYS_NAMED_MAX).map(Bytes::quote)
        .collect(Collectors.joining(" or ", "key ", keys.size() > KEYS_NAMED_MAX ? " or another" : ""));
  }

  private static String describe(ScanRequest range) {
    return (range.getPrefix().isEmpty() ? "all keys" : "prefix " + Bytes.quote(range.getPrefix()))
        + (range.hasStart() ? " from " + Bytes.quote(range.getStart()) : "")
        + (range.hasEnd() ? " to " + Bytes.quote(range.getEnd()) : "");
  }
}
