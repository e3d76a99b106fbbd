package io.github.norikv;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.WriteIdentity;
import java.security.SecureRandom;
import java.util.LinkedHashSet;

/**
 * Issues idempotency keys, so that nodes recognize a retry and apply the write once. Nodes may discard the outcomes
 * below the floor: the lowest sequence that is neither completed nor abandoned.
 */
final class WriteIdentities {
  private final ByteString clientId;
  /** Unresolved sequences in ascending order. */
  private final LinkedHashSet<Long> pending = new LinkedHashSet<>();
  private long last;

  WriteIdentities() {
    byte[] id = new byte[16];
    new SecureRandom().nextBytes(id);
    clientId = ByteString.copyFrom(id);
  }

  synchronized long begin() {
    pending.add(++last);
    return last;
  }

  synchronized void end(long sequence) {
    pending.remove(sequence);
  }

  /** @param ageMs the time since the first attempt, or 0 for the first attempt */
  synchronized WriteIdentity of(long sequence, long ageMs) {
    long floor = pending.isEmpty() ? sequence : pending.iterator().next();
    return WriteIdentity.newBuilder().setClientId(clientId).setSequence(sequence).setFloor(floor).setAgeMs(ageMs)
        .build();
  }
}
