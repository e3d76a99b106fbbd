// Idempotency keys for forwarded writes that arrived without one. With a key the forwarding node can retry a write
// after a failover, and the group applies it once (docs/rules.md, 9).
//
// The node acts as a separate client of each group, so a write that is stuck in one group does not hold back the floor
// in the others. A group's deduplication table gains one client for each forwarding process, and the writes in flight.
// Large writes form a second client, so that small ones can overtake them on the leader (docs/rules.md, 24).
import type { GroupId } from '../../domain/cluster/groups.js';
import { newAssignedId } from '../../domain/kv/assigned-id.js';
import type { WriteIdentity } from '../../domain/kv/operation.js';
import { LIGHT } from '../../domain/memory-limits.js';

interface Session {
  readonly clientId: string;
  /** Sequences that may still be sent. */
  readonly open: Set<number>;
  /** The lowest of them, or `next`. */
  floor: number;
  next: number;
}

/** The key of one write. */
export interface AssignedKey {
  identity(ageMs: number): WriteIdentity;
  /** The write will not be sent with this key again. */
  release(): void;
}

export class IdempotencyKeys {
  readonly #randomBytes: (length: number) => Uint8Array;
  readonly #sessions = new Map<GroupId, Session>();
  readonly #largeSessions = new Map<GroupId, Session>();

  constructor(randomBytes: (length: number) => Uint8Array) {
    this.#randomBytes = randomBytes;
  }

  assign(group: GroupId, bytes = 0): AssignedKey {
    const sessions = bytes > LIGHT.bytes ? this.#largeSessions : this.#sessions;
    const session = sessions.get(group) ?? this.#openSession(group, sessions);
    const sequence = session.next++;
    session.open.add(sequence);
    return {
      identity: (ageMs) => ({ clientId: session.clientId, sequence, floor: session.floor, ageMs }),
      release: () => {
        session.open.delete(sequence);
        while (session.floor < session.next && !session.open.has(session.floor)) session.floor++;
      },
    };
  }

  #openSession(group: GroupId, sessions: Map<GroupId, Session>): Session {
    const clientId = newAssignedId(this.#randomBytes);
    const session: Session = { clientId, open: new Set(), floor: 1, next: 1 };
    sessions.set(group, session);
    return session;
  }
}
