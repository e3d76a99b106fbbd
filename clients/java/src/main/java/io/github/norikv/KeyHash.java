package io.github.norikv;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** The mapping from keys to shards, as the protocol's README defines it. */
final class KeyHash {
  static final String NAME = "xxh64-jump-v1";
  private static final long PRIME_1 = 0x9E3779B185EBCA87L;
  private static final long PRIME_2 = 0xC2B2AE3D27D4EB4FL;
  private static final long PRIME_3 = 0x165667B19E3779F9L;
  private static final long PRIME_4 = 0x85EBCA77C2B2AE63L;
  private static final long PRIME_5 = 0x27D4EB2F165667C5L;

  private KeyHash() {}

  /** The hash of the key's hash tag, or of the whole key if it has none. */
  static long of(ByteString key) {
    return xxHash64(hashedPart(key).order(ByteOrder.LITTLE_ENDIAN));
  }

  static boolean hasTag(ByteString key) {
    return hashedPart(key).remaining() < key.size();
  }

  private static ByteBuffer hashedPart(ByteString key) {
    byte[] bytes = key.toByteArray();
    int start = indexOf(bytes, '{', 0) + 1;
    int end = indexOf(bytes, '}', start);
    return start < end && end < bytes.length ? ByteBuffer.wrap(bytes, start, end - start) : ByteBuffer.wrap(bytes);
  }

  /** Jump consistent hash. */
  static int shard(long hash, int shardCount) {
    int shard = -1;
    for (int next = 0; next < shardCount;) {
      shard = next;
      hash = hash * 2862933555777941757L + 1;
      next = (int) ((shard + 1) * (0x1p31 / ((hash >>> 33) + 1)));
    }
    return shard;
  }

  /** At least the length if the byte is absent. */
  private static int indexOf(byte[] bytes, char wanted, int from) {
    int at = from;
    while (at < bytes.length && bytes[at] != wanted) at++;
    return at;
  }

  /** With seed 0. */
  private static long xxHash64(ByteBuffer input) {
    int length = input.remaining();
    long hash = (length < 32 ? PRIME_5 : hashStripes(input)) + length;
    while (input.remaining() >= 8) hash = Long.rotateLeft(hash ^ round(0, input.getLong()), 27) * PRIME_1 + PRIME_4;
    if (input.remaining() >= 4) {
      hash = Long.rotateLeft(hash ^ Integer.toUnsignedLong(input.getInt()) * PRIME_1, 23) * PRIME_2 + PRIME_3;
    }
    while (input.hasRemaining()) hash = Long.rotateLeft(hash ^ (input.get() & 0xff) * PRIME_5, 11) * PRIME_1;
    hash = (hash ^ hash >>> 33) * PRIME_2;
    hash = (hash ^ hash >>> 29) * PRIME_3;
    return hash ^ hash >>> 32;
  }

  /** Consumes all whole stripes of 32 bytes. */
  private static long hashStripes(ByteBuffer input) {
    long[] lanes = {PRIME_1 + PRIME_2, PRIME_2, 0, -PRIME_1};
    while (input.remaining() >= 32) {
      for (int i = 0; i < lanes.length; i++) lanes[i] = round(lanes[i], input.getLong());
    }
    long hash = Long.rotateLeft(lanes[0], 1) + Long.rotateLeft(lanes[1], 7) + Long.rotateLeft(lanes[2], 12)
        + Long.rotateLeft(lanes[3], 18);
    for (long lane : lanes) hash = (hash ^ round(0, lane)) * PRIME_1 + PRIME_4;
    return hash;
  }

  private static long round(long accumulator, long word) {
    return Long.rotateLeft(accumulator + word * PRIME_2, 31) * PRIME_1;
  }
}
