package io.github.norikv;

import java.util.List;
import java.util.Optional;

/**
 * The result of {@link Scan#page}.
 *
 * @param entries the entries; only the last page has fewer than the limit
 * @param cursor URL-safe text that selects the next page in any SDK, or empty on the last page
 */
public record ScanPage(List<Entry> entries, Optional<String> cursor) {}
