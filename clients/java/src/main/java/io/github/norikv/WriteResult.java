package io.github.norikv;

/**
 * The result of a write.
 *
 * @param version the version of the write
 * @param deleted whether it was a delete of an existing key
 */
public record WriteResult(Version version, boolean deleted) {}
