package io.github.norikv;

import java.util.List;
import java.util.Optional;

/**
 * The result of {@link Scan#page}.
 *
 * @param entries the entries; only a page at an end of the range has fewer than the limit
 * @param cursor URL-safe text that selects the next page in any SDK, or empty on the last page
 * @param previous the cursor of the previous page, or empty on the first page
 */
public record ScanPage(List<Entry> entries, Optional<String> cursor, Optional<String> previous) {}
