package io.github.norikv;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.github.norikv.v1.DeleteRange;
import io.github.norikv.v1.ScanEntry;
import io.github.norikv.v1.ScanRequest;
import io.github.norikv.v1.ScanResponse;
import java.lang.ref.Reference;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Objects;
import java.util.Optional;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.jspecify.annotations.Nullable;

/**
 * An immutable scan of keys in byte order, fetched one page at a time. Each method returns a modified copy:
 *
 * <pre>{@code for (Entry entry : db.scan().prefix("user:").limit(10)) …}</pre>
 *
 * <p>Each iteration starts a new scan. It reads all keys at one instant, unless it is stale or has
 * {@link #snapshot(boolean) snapshot(false)}. A bound is a whole key, which starts with the prefix.
 */
@CheckReturnValue
public final class Scan implements Iterable<Entry> {
  private static final int PAGE = 1_000;
  /** The size of a page without values. */
  private static final int PAGE_KEYS = 10_000;
  private static final int PAGE_LIMIT_DEFAULT = 100;
  private static final int CURSOR_LENGTH_MAX = 4_096;

  private final Supplier<ScanSource> sources;
  /** The span in which the scan was created. It applies to an iteration that starts outside any span. */
  private final @Nullable String traceparent;
  private final ScanRequest request;
  private final long limit;
  /** Null until the application has chosen. */
  private final @Nullable Boolean inSnapshot;
  /** See {@link KeyRange#isOpen}. Such a scan can be read, but not deleted. */
  private final boolean isOpenRange;

  Scan(Supplier<ScanSource> sources, @Nullable String traceparent, ScanRequest request, long limit) {
    this(sources, traceparent, request, limit, null, false);
  }

  private Scan(Supplier<ScanSource> sources, @Nullable String traceparent, ScanRequest request, long limit,
      @Nullable Boolean inSnapshot, boolean isOpenRange) {
    this.isOpenRange = isOpenRange;
    this.inSnapshot = inSnapshot;
    this.sources = sources;
    this.traceparent = traceparent;
    this.request = request;
    this.limit = limit;
  }

  private Scan with(ScanRequest.Builder changed) {
    return new Scan(sources, traceparent, changed.build(), limit, inSnapshot, isOpenRange);
  }

  /**
   * Selects keys with a prefix. A prefix with a complete hash tag, such as <code>{user:42}:</code>, reads only one
   * shard and is much cheaper.
   *
   * @param prefix the prefix, which must not be empty
   * @return the modified scan
   */
  public Scan prefix(String prefix) {
    return prefix(Bytes.of(prefix));
  }

  /**
   * Selects keys with a binary prefix.
   *
   * @param prefix the prefix, which must not be empty
   * @return the modified scan
   */
  public Scan prefix(byte[] prefix) {
    return prefix(Bytes.of(prefix));
  }

  private Scan prefix(ByteString prefix) {
    if (!Bytes.prefix(prefix, "omit prefix()").startsWith(request.getPrefix())) {
      throw NoriException.invalid("A scan has one prefix, so a second must start with the first");
    }
    return with(request.toBuilder().setPrefix(prefix));
  }

  /**
   * Sets an inclusive lower bound.
   * A narrower bound of this scan remains.
   *
   * @param key the bound
   * @return the modified scan
   */
  public Scan from(String key) {
    return withStart(Bytes.of(key), false);
  }

  /**
   * Sets an inclusive lower bound.
   * A narrower bound of this scan remains.
   *
   * @param key the bound
   * @return the modified scan
   */
  public Scan from(byte[] key) {
    return withStart(Bytes.of(key), false);
  }

  /**
   * Sets an exclusive lower bound, for example to resume after the last key of another scan.
   * A narrower bound of this scan remains.
   *
   * @param key the bound
   * @return the modified scan
   */
  public Scan after(String key) {
    return withStart(Bytes.of(key), true);
  }

  /**
   * Sets an exclusive lower bound.
   * A narrower bound of this scan remains.
   *
   * @param key the bound
   * @return the modified scan
   */
  public Scan after(byte[] key) {
    return withStart(Bytes.of(key), true);
  }

  /**
   * Sets an exclusive upper bound.
   * A narrower bound of this scan remains.
   *
   * @param key the bound
   * @return the modified scan
   */
  public Scan before(String key) {
    return withEnd(Bytes.of(key));
  }

  /**
   * Sets an exclusive upper bound.
   * A narrower bound of this scan remains.
   *
   * @param key the bound
   * @return the modified scan
   */
  public Scan before(byte[] key) {
    return withEnd(Bytes.of(key));
  }

  private Scan withStart(ByteString start, boolean isExclusive) {
    int order = request.hasStart() ? Bytes.ORDER.compare(start, request.getStart()) : 1;
    if (order < 0 || order == 0 && !isExclusive) return this;
    return with(request.toBuilder().setStart(start).setStartExclusive(isExclusive));
  }

  private Scan withEnd(ByteString end) {
    if (request.hasEnd() && Bytes.ORDER.compare(end, request.getEnd()) >= 0) return this;
    return with(request.toBuilder().setEnd(end));
  }

  /**
   * Sets the prefix and bounds of a {@link KeyFormat#range}. A narrower bound of this scan remains.
   *
   * @param keys the range
   * @return the modified scan
   */
  public Scan range(KeyRange keys) {
    var range = (keys.prefix.isEmpty() ? this : prefix(keys.prefix)).request.toBuilder();
    ByteString start = Bytes.of(keys.start());
    ByteString end = keys.end() == null ? null : Bytes.of(keys.end());
    // The range may replace an invalid bound, which a later check would miss.
    ScanBounds.check(range.build());
    if (Bytes.ORDER.compare(start, range.getStart()) > 0) range.setStart(start).setStartExclusive(false);
    if (end != null && (!range.hasEnd() || Bytes.ORDER.compare(end, range.getEnd()) < 0)) range.setEnd(end);
    return new Scan(sources, traceparent, range.build(), limit, inSnapshot, keys.isOpen());
  }

  /**
   * Limits the number of entries.
   *
   * @param entries the maximum; 0 returns no entries
   * @return the modified scan
   */
  public Scan limit(long entries) {
    if (entries < 0) throw NoriException.invalid("The limit is " + entries + "; it must be 0 or more");
    return new Scan(sources, traceparent, request, entries, inSnapshot, isOpenRange);
  }

  /**
   * Scans in descending order.
   *
   * @return the modified scan
   */
  public Scan reverse() {
    return with(request.toBuilder().setReverse(true));
  }

  /**
   * Also reads each key's {@link Entry#expiresAt}.
   *
   * @return the modified scan
   */
  public Scan withExpiry() {
    return with(request.toBuilder().setWithExpiry(true));
  }

  /**
   * Reads no values, which is faster. The entries have no {@link Entry#value} and no {@link Entry#version}.
   *
   * @return the modified scan
   */
  public Scan keysOnly() {
    return with(request.toBuilder().setKeysOnly(true));
  }

  /**
   * The same as {@link #snapshot(boolean) snapshot(true)}, which is the default except for a page.
   *
   * @return the modified scan
   */
  public Scan snapshot() {
    return snapshot(true);
  }

  /**
   * Chooses between one instant and current data. A scan at one instant holds a snapshot if it has several pages. That
   * is closed after the last page, after an error, and when the terminal operation of its {@link #stream} ends. That of
   * a loop or iterator that is left early lasts until garbage collection. If the snapshot is lost after the first entry,
   * the scan fails with a {@link NoriException#lastKey}.
   *
   * @param isWanted false reads current data page by page, which continues through the loss of any node
   * @return the modified scan
   */
  public Scan snapshot(boolean isWanted) {
    if (isWanted && isStale()) {
      throw NoriException.invalid("A snapshot is never stale; use a client without the stale consistency level");
    }
    if (!isWanted && !(sources.get() instanceof ScanSource.Direct)) {
      throw NoriException.invalid("A snapshot or transaction always reads at one instant; scan through the client");
    }
    return new Scan(sources, traceparent, request, limit, isWanted, isOpenRange);
  }

  /** An unset variable must not widen the range. */
  DeleteRange.Builder rangeToDelete() {
    ScanBounds.check(request);
    if (isOpenRange) {
      throw NoriException.invalid("The range of a key format without a fixed name may hold other keys, and nothing was"
          + " deleted. Give the format a fixed name, or give both bounds");
    }
    boolean isOpen = request.getPrefix().isEmpty() && !(request.hasStart() && request.hasEnd());
    boolean hasEmptyBound =
        request.hasStart() && request.getStart().isEmpty() || request.hasEnd() && request.getEnd().isEmpty();
    if (isOpen || hasEmptyBound || limit != Long.MAX_VALUE) {
      throw NoriException.invalid("deleteRange needs a prefix or both bounds, and takes no limit or empty bound");
    }
    if (!(sources.get() instanceof ScanSource.Direct)) {
      throw NoriException.invalid("deleteRange is no part of a snapshot or transaction; pass a scan of the client");
    }
    var range = DeleteRange.newBuilder().setPrefix(request.getPrefix()).setStartExclusive(request.getStartExclusive());
    if (request.hasStart()) range.setStart(request.getStart());
    return request.hasEnd() ? range.setEnd(request.getEnd()) : range;
  }

  private boolean isStale() {
    return request.getConsistency() == Consistency.STALE.message;
  }

  private ScanSource newSource() {
    return newSource(inSnapshot == null ? !isStale() : inSnapshot);
  }

  private ScanSource newSource(boolean isInstant) {
    ScanSource source = sources.get();
    if (!(source instanceof ScanSource.Direct direct)) return source;
    OwnCalls.check(direct.session());
    return isInstant ? new InstantPages(direct, limit) : source;
  }

  /** {@return the first page} See {@link #page(String)}. */
  public ScanPage page() {
    return page(null);
  }

  /**
   * Reads one page of a listing. Its size is the {@link #limit}: from 1 to 10,000, and 100 by default. The cursor may
   * come from an untrusted caller, because it cannot leave the prefix and bounds of this scan. It reads at one
   * instant only with {@link #snapshot()}.
   *
   * @param cursor the {@code cursor} or {@code previous} of another page; null or empty for the first page
   * @return the entries, and the cursors of the next and previous pages
   */
  public ScanPage page(@Nullable String cursor) {
    long size = limit == Long.MAX_VALUE ? PAGE_LIMIT_DEFAULT : limit;
    if (size < 1 || size > PAGE_KEYS) {
      throw NoriException.invalid("The limit of a page is " + size + "; it must be from 1 to " + PAGE_KEYS);
    }
    String text = Objects.requireNonNullElse(cursor, "");
    if (text.length() > CURSOR_LENGTH_MAX) {
      throw NoriException.invalid(
          "The cursor is not from a page with this prefix and direction. Omit it for the first page");
    }
    var message = request.toBuilder().setCursor(ByteString.copyFromUtf8(text)).setLimit((int) size);
    var entries = new ArrayList<Entry>();
    try (ScanSource source = newSource(Boolean.TRUE.equals(inSnapshot))) {
      source.checkRange(request);
      ScanResponse part;
      do {
        part = source.fetch(message.build(), span()).get();
        for (ScanEntry entry : part.getEntriesList()) entries.add(entryOf(entry));
        message.setToken(part.getNextToken());
      } while (!part.getNextToken().isEmpty());
      return new ScanPage(List.copyOf(part.getBackward() ? entries.reversed() : entries), present(part.getCursor()),
          present(part.getPrevious()));
    }
  }

  private static Optional<String> present(String cursor) {
    return cursor.isEmpty() ? Optional.empty() : Optional.of(cursor);
  }

  private @Nullable String span() {
    String active = Tracing.traceparent();
    return active != null ? active : traceparent;
  }

  private Entry entryOf(ScanEntry entry) {
    if (request.getKeysOnly()) return new Entry(entry.getKey(), null, null, entry.getExpiresAtMs());
    return new Entry(entry.getKey(), entry.getValue(), Version.of(entry.getVersion()), entry.getExpiresAtMs());
  }

  /**
   * Counts the keys on the nodes, without reading values: {@code db.scan().prefix("user:").count()}. Like an iteration,
   * it runs in pages.
   *
   * @return the number of keys, up to the {@link #limit}
   */
  public long count() {
    var message = request.toBuilder().setCountOnly(true).clearKeysOnly().clearWithExpiry();
    long count = 0;
    try (ScanSource source = newSource()) {
      source.checkRange(request);
      while (count < limit) {
        // The node chooses the page size of an unlimited count.
        if (limit < Long.MAX_VALUE) message.setLimit((int) Math.min(limit - count, PAGE_KEYS));
        ScanResponse page = source.fetch(message.build(), span()).get();
        if (source.wasFirstPage()) count = 0;
        count += page.getCount();
        if (page.getNextToken().isEmpty()) break;
        message.setToken(page.getNextToken());
      }
    }
    return count;
  }

  /** {@return the entries as a stream} It needs no closing. */
  public Stream<Entry> stream() {
    return new Pages().stream();
  }

  /**
   * Passes each entry to an action.
   *
   * @param action the action, whose exception ends the scan
   */
  @Override
  public void forEach(Consumer<? super Entry> action) {
    var pages = new Pages();
    try (pages.source) {
      pages.forEachRemaining(action);
    }
  }

  /** {@return the entries, with a defined order} */
  @Override
  public Spliterator<Entry> spliterator() {
    return new Pages().spliterator();
  }

  /** {@return the entries} */
  @Override
  public Iterator<Entry> iterator() {
    return new Pages();
  }

  static ScanResponse decode(ByteString page) {
    try {
      return ScanResponse.parseFrom(page);
    } catch (InvalidProtocolBufferException e) {
      throw new NoriException(NoriException.Code.INTERNAL, "Malformed scan page: " + e.getMessage(), e);
    }
  }

  private final class Pages implements Iterator<Entry> {
    private ScanResponse page = ScanResponse.getDefaultInstance();
    private int at;
    private long left = limit;
    private final @Nullable String span = span();
    private final ScanSource source = newSource();
    private @Nullable Supplier<ScanResponse> next;

    Pages() {
      source.checkRange(request);
      if (limit > 0) next = fetch(ByteString.EMPTY);
      // Nothing else reveals that a loop was left early.
      if (source.needsClosing()) Session.CLEANER.register(this, source::close);
    }

    Stream<Entry> stream() {
      Stream<Entry> entries = StreamSupport.stream(spliterator(), false).onClose(source::close);
      return source.needsClosing() ? ClosingStream.of(entries, source) : entries;
    }

    Spliterator<Entry> spliterator() {
      return Spliterators.spliteratorUnknownSize(this, Spliterator.ORDERED | Spliterator.NONNULL);
    }

    private Supplier<ScanResponse> fetch(ByteString token) {
      int size = request.getKeysOnly() ? PAGE_KEYS : PAGE;
      var message = request.toBuilder().setToken(token).setLimit((int) Math.min(left, size)).build();
      return source.fetch(message, span);
    }

    @Override
    public boolean hasNext() {
      while (at == page.getEntriesCount() && next != null) {
        page = next.get();
        at = 0;
        left -= page.getEntriesCount();
        // Prefetch the next page while the caller consumes this one.
        next = page.getNextToken().isEmpty() || left <= 0 ? null : fetch(page.getNextToken());
        if (next == null) source.onLastPage();
        Reference.reachabilityFence(this);
      }
      if (at < page.getEntriesCount()) return true;
      source.close();
      return false;
    }

    @Override
    public Entry next() {
      if (!hasNext()) throw new NoSuchElementException();
      source.onEntry();
      return entryOf(page.getEntries(at++));
    }
  }
}
