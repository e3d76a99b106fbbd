package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.GetMany;
import io.github.norikv.v1.KeyRange;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import io.github.norikv.v1.TxnCheck;
import io.github.norikv.v1.TxnFailure.Reason;
import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.TxnResponse;
import io.github.norikv.v1.TxnWrite;
import io.github.norikv.v1.ViewKind;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * One run of a {@code transact} function: its view, what it has read, and what it will write. Invariants:
 *
 * <ul>
 * <li>Requests hold the lock. So the first opens the view, all others use it, and the commit follows them.
 * <li>A read becomes a condition of the commit before the function sees its result.
 * <li>A run with a failed request never commits, even if the function has caught the error.
 * <li>Neither does one whose other threads have failed or not finished, because their writes may be missing.
 * </ul>
 */
final class TransactRun {
  /** Sends requests under the deadline of the whole call. */
  interface Sender {
    <R> R send(Request<R> request);

    TxnResponse commit(Request<TxnResponse> request);
  }

  private record Scanned(ScanRequest request, KeyRange covered) {}

  private static final String NOT_COMMITTED = ", so nothing was written.";

  private final Sender sender;
  /** Has the fields by which the nodes queue conflicting runs. */
  private final TxnRequest queueHints;
  private final Thread functionThread = Thread.currentThread();
  private final AtomicInteger callsRunning = new AtomicInteger();
  private final ReentrantLock lock = new ReentrantLock();
  private final WriteBuffer writes = new WriteBuffer();
  private final Map<ByteString, Optional<Entry>> reads = new LinkedHashMap<>();
  private final List<Scanned> pages = new ArrayList<>();
  private final AtomicReference<@Nullable NoriException> failure = new AtomicReference<>();
  /** Why the work of another thread may be incomplete. Unlike {@link #failure}, it fails only the commit. */
  private final AtomicReference<@Nullable NoriException> incomplete = new AtomicReference<>();
  /** Set by the commit, and cleared by the first use of {@code tx} after it. */
  private final AtomicBoolean shouldWarn = new AtomicBoolean();
  private ByteString view = ByteString.EMPTY;
  private volatile ByteString contended = ByteString.EMPTY;
  private volatile boolean hasWrites;
  private volatile boolean hasEnded;

  TransactRun(Sender sender, int number, ByteString latestConflict, boolean hasWritten) {
    this.sender = sender;
    queueHints = TxnRequest.newBuilder().setRun(number).setContended(latestConflict).setHasWritten(hasWritten).build();
  }

  /** The key or range of a {@code CONFLICT}. */
  ByteString contended() {
    return contended;
  }

  boolean hasWrites() {
    return hasWrites;
  }

  /** Why the run cannot commit. After {@code CONFLICT}, another run may. */
  @Nullable NoriException failure() {
    return failure.get();
  }

  void end() {
    hasEnded = true;
    if (callsRunning.get() > 0) noteUnfinished();
  }

  private void noteUnfinished() {
    incomplete.compareAndSet(null, refusal("Another thread still used tx after the function had returned",
        "Wait for that thread inside the function, or return its future", null));
  }

  /** Use after the end also prevents a commit that has not been sent, which would lack the late writes. */
  private void checkUsable() {
    if (hasEnded) {
      noteUnfinished();
      String late = "tx was used after its transaction ended. This use had no effect, but the other writes may have"
          + " been committed. Finish its uses inside the function, or return their future from transact";
      // The exception usually ends in a future that nobody looks at.
      if (shouldWarn.getAndSet(false)) Session.warn(late);
      throw NoriException.invalid(late);
    }
    if (failure() != null) throw failure();
  }

  /** Runs a method of {@code tx}. One that is still running on another thread at the end prevents the commit. */
  <R> R call(Supplier<R> method) {
    if (Thread.currentThread() == functionThread) return method.get();
    callsRunning.incrementAndGet();
    try {
      return method.get();
    } finally {
      callsRunning.decrementAndGet();
    }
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

  void add(Supplier<Txn> txn) {
    call(() -> {
      TxnCodec.Encoded encoded = TxnCodec.txn(txn.get()).txn();
      encoded.check();
      return use(() -> {
        encoded.message().getWritesList().forEach(writes::add);
        if (encoded.message().getWritesCount() > 0) hasWrites = true;
        encoded.message().getChecksList().forEach(writes::check);
        return null;
      });
    });
  }

  List<Optional<Entry>> read(List<ByteString> keys) {
    return use(() -> {
      var missing = keys.stream().filter(key -> !writes.changes(key) && !reads.containsKey(key)).toList();
      try {
        var found = ViewRequests.readInParts(missing, GetMany.GET_MANY_KEEP, this::sendInView);
        for (int i = 0; i < missing.size(); i++) reads.put(missing.get(i), found.get(i));
      } catch (NoriException e) {
        throw fail(e, missing.get(0), "a key");
      }
      return keys.stream().map(key -> writes.changes(key) ? writes.get(key, reads) : reads.get(key)).toList();
    });
  }

  ScanSource newSource() {
    return new ScanSource() {
      private @Nullable ScanOverlay overlay;

      /** A run's scan does not prefetch: a page that the function never reaches could still cause a conflict. */
      @Override
      public Supplier<ScanResponse> fetch(ScanRequest request, @Nullable String traceparent) {
        return () -> call(() -> use(() -> {
          Request.page(request).check();
          if (overlay == null) overlay = new ScanOverlay(request, writes.all());
          return overlay.apply(page(overlay.withKeys(request)));
        }));
      }

      @Override
      public void checkRange(ScanRequest range) {
        call(() -> {
          ScanBounds.check(range);
          return null;
        });
      }

      @Override
      public void onEntry() {
        checkUsable();
      }
    };
  }

  private ScanResponse page(ScanRequest request) {
    try {
      if (view.isEmpty()) sendInView(opening(request));
      ScanResponse page = Scan.decode(sender.send(Request.page(request.toBuilder().setView(view).build())));
      if (!page.hasCovered()) throw TxnCodec.malformed("a page lacks its range");
      pages.add(new Scanned(request, page.getCovered()));
      return page;
    } catch (NoriException e) {
      throw fail(e, hintOf(request), "a range");
    }
  }

  private static ByteString hintOf(ScanRequest range) {
    return range.getPrefix().isEmpty() ? range.getStart() : range.getPrefix();
  }

  /** A get of the key tells the node that a range of one key needs only one leader. */
  private static TxnRequest.Builder opening(ScanRequest range) {
    boolean isOneKey = !range.getStart().isEmpty() && range.getStart().equals(range.getEnd());
    var request = TxnRequest.newBuilder();
    return isOneKey ? request.addReads(range.getStart()) : request.setScanPrefix(hintOf(range));
  }

  private TxnResponse sendInView(TxnRequest.Builder request) {
    if (!view.isEmpty()) return sender.send(TxnCodec.raw(request.setView(view)));
    request.mergeFrom(queueHints);
    TxnResponse response = sender.send(TxnCodec.raw(request.setOpenView(ViewKind.VIEW_KIND_TRANSACTION)));
    view = ViewRequests.opened(response);
    return response;
  }

  private NoriException fail(NoriException error, ByteString hint, String subject) {
    contended = hint;
    failure.compareAndSet(null, error.code() == Code.CONFLICT ? conflict(subject + ": " + error.getMessage()) : error);
    return failure();
  }

  /** Throws unless the run has taken effect. Returns the version of each written key. */
  Map<ByteString, Version> commit() {
    lock.lock();
    try {
      if (failure() != null) throw failure();
      NoriException refused = incomplete.get();
      if (refused != null) throw refused;
      Map<ByteString, Version> versions = writes.all().isEmpty() && writes.checks.isEmpty() ? Map.of() : apply();
      shouldWarn.set(true);
      return versions;
    } finally {
      lock.unlock();
    }
  }

  private Map<ByteString, Version> apply() {
    int checkCount = reads.size() + writes.checks.size() + writes.touched.size();
    if (checkCount + pages.size() + writes.all().size() > TxnCodec.OPERATIONS_MAX) {
      throw refusal("The transaction has " + checkCount + " keys read or checked, " + pages.size()
          + " pages scanned and " + writes.all().size() + " writes",
          "The limit is " + TxnCodec.OPERATIONS_MAX + " in all", null);
    }
    NoriException rejection = writes.rejection();
    if (rejection == null) return submit(writes.all());
    if (checkCount > 0) submit(List.of());
    throw rejection.as(rejection.code(), rejection.getMessage() + NOT_COMMITTED);
  }

  private TxnCheck checkOfRead(ByteString key) {
    return reads.get(key).map(found -> Check.version(key, found.version())).orElseGet(() -> Check.absent(key)).message;
  }

  private Map<ByteString, Version> submit(Collection<TxnWrite> sent) {
    var message = TxnRequest.newBuilder().setView(view).addAllWrites(sent);
    for (ByteString key : reads.keySet()) message.addChecks(checkOfRead(key));
    // The function's own checks are last: one that stems from an outdated read must cause a rerun, not an error.
    message.addAllChecks(writes.checks);
    for (ByteString key : writes.touched) message.addChecks(Check.present(key).message);
    for (Scanned page : pages) message.addUnchanged(page.covered);
    return request(message);
  }

  private Map<ByteString, Version> request(TxnRequest.Builder builder) {
    Request<TxnResponse> request = TxnCodec.raw(builder);
    TxnRequest message = request.txn().message();
    List<TxnWriteResult> results = checkCommitted(message, sender.commit(request)).writes();
    var versions = new HashMap<ByteString, Version>();
    for (int i = 0; i < results.size(); i++) versions.put(message.getWrites(i).getKey(), results.get(i).version());
    return versions;
  }

  private TxnResult checkCommitted(TxnRequest request, TxnResponse response) {
    // The first checks stem from reads.
    int readCount = reads.size();
    int index = response.getFailure().getIndex();
    if (response.getFailure().getReason() == Reason.REASON_CHANGED && index >= 0 && index < pages.size()) {
      String why = "The range or a leader has changed, or the run exceeded its limit of 10 s";
      contended = hintOf(pages.get(index).request);
      throw conflict("a range: " + why);
    }
    TxnResult result = TxnCodec.decode(request, response);
    if (result.isCommitted()) return result;
    TxnFailure failed = result.failure().orElseThrow();
    String absent = "A touch or keepTtl needs an existing key; create it with a TTL. The key does not exist";
    throw switch (failed.reason()) {
      case BOUNDS -> rejected(Code.OUT_OF_RANGE, "An increment would leave its bounds", result);
      case ABSENT -> rejected(Code.VERSION_MISMATCH, absent, result);
      case CHECK -> {
        contended = request.getChecks(index).getKey();
        if (index < readCount) yield conflict("a key");
        if (index >= readCount + writes.checks.size()) yield rejected(Code.VERSION_MISMATCH, absent, result);
        boolean exists = request.getChecks(index).getKind() == TxnCheck.Kind.KIND_ABSENT;
        yield rejected(exists ? Code.ALREADY_EXISTS : Code.VERSION_MISMATCH, "The check of a key failed", result);
      }
    };
  }

  private NoriException rejected(Code code, String reason, TxnResult result) {
    return NoriException.rejected(code, reason + NOT_COMMITTED, result);
  }

  NoriException refusal(String reason, @Nullable String advice, @Nullable Throwable cause) {
    return new NoriException(Code.INVALID_ARGUMENT, reason + NOT_COMMITTED + " " + advice, cause).atKeyOf(cause);
  }

  private NoriException conflict(String subject) {
    return new NoriException(Code.CONFLICT, "Conflict on " + subject, null).at(contended.isEmpty() ? null : contended);
  }
}
