package io.github.norikv;

import com.google.protobuf.ByteString;
import java.security.SecureRandom;
import java.util.LinkedHashSet;

/** Issues idempotency keys, so that nodes recognize a retry and apply the write once. Event loop only. */
final class WriteIdentities {
  final ByteString clientId;
  /** Unresolved sequences in ascending order. */
  private final LinkedHashSet<Long> pending = new LinkedHashSet<>();
  private volatile long last;

  WriteIdentities() {
    byte[] id = new byte[16];
    new SecureRandom().nextBytes(id);
    clientId = ByteString.copyFrom(id);
  }

  long begin() {
    pending.add(++last);
    return last;
  }

  /** The number of writes that have begun. Any thread may call this. */
  long count() {
    return last;
  }

  void end(long sequence) {
    pending.remove(sequence);
  }

  /** The lowest sequence that is neither completed nor abandoned. Nodes may discard the outcomes below it. */
  long floor() {
    return pending.isEmpty() ? last + 1 : pending.iterator().next();
  }
}
