import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import { type Holdings, holdingsOf, type SharedByUsers } from '../../domain/holders.js';
import type { WriteIdentity } from '../../domain/kv/operation.js';
import { reserveOf } from '../../domain/memory-limits.js';
import type { NodeError } from '../../domain/node-error.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { DedupHealth, DedupRoom } from '../../ports/resource-health.js';
import type { Refusals } from '../admission/refusals.js';
import { holderOf, type Proposal } from '../proposals/proposal.js';
import type { ReplicaTable } from './replica-table.js';

/** New clients are refused above this share of the limit. The rest is for the writes of known ones. */
const NEW_CLIENTS_SHARE = 0.9;
/** The tables are measured after so many writes plus one for each group, and with each health sample. */
const WRITES_PER_SAMPLE = 256;
/** The interval between the exceptions of one group. All groups together make at most five each second. */
const EXCEPTION_MS = { min: 1000, perGroup: 200 };

/** A new leader does not know who holds its tables, so it offers the reserve again. All together offer so many. */
const RESERVES_MAX = 4;

export interface DedupGuardDependencies extends SharedByUsers {
  readonly log: Pick<ReplicatedLog, 'mayLead'>;
  readonly clock: Clock;
  readonly refusals: Refusals;
  readonly replicas: Pick<ReplicaTable, 'get' | 'activeGroups' | 'writers'>;
}

/**
 * Keeps the deduplication tables within the memory of the smallest member (docs/rules.md, 9).
 *
 * All replicas must evict alike, so a small member cannot evict early. With many groups or raised limits, it would run
 * out of heap, and again when it replays its log. So leaders do not propose the writes that would enlarge the tables.
 * Members have about equally many replicas, so a leader takes the size of its own tables for that of the others.
 *
 * A table evicts its idle clients only when it records a write. Two rules keep that from making the refusal permanent:
 * each group admits a new client now and then, and a group below its share is not held up by the others.
 *
 * Light users have a reserve (docs/rules.md, 28). A leader knows the users only of the writes that it has proposed, so
 * it takes their shares in its own groups for those in all.
 */
export class DedupGuard {
  /** Of the member that has the least. Undefined: any amount. */
  leastRoom: () => DedupRoom | undefined = () => undefined;
  readonly #deps: DedupGuardDependencies;
  /** On the monotonic clock. */
  readonly #nextExceptionMs = new Map<GroupId, number>();
  readonly #holdings: Holdings;
  #room: DedupRoom | undefined;
  #bytes = 0;
  #groups = 0;
  #writesUntilSample = 0;

  constructor(deps: DedupGuardDependencies) {
    this.#deps = deps;
    const max = (): number => this.#room?.bytes ?? Number.POSITIVE_INFINITY;
    this.#holdings = holdingsOf(deps, 'dedupBytes', { used: () => this.#bytes, max });
  }

  sample(): DedupHealth {
    const health = this.#measure();
    if (!health.isRefusing) this.#countUsers();
    return health;
  }

  #countUsers(): void {
    const { replicas, log } = this.#deps;
    const led = [...replicas.activeGroups()].filter((group) => log.mayLead(group));
    const tables = led.map((group) => replicas.get(group)!.dedup);
    const factor = this.#bytes / tables.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
    this.#holdings.clear();
    for (const { tallies } of tables) {
      for (const [holder, { amount }] of tallies) this.#holdings.add(holder, Math.round(amount * factor));
    }
  }

  #measure(): DedupHealth {
    const { replicas } = this.#deps;
    const tables = Array.from(replicas.activeGroups(), (group) => replicas.get(group)!.dedup);
    this.#room = this.leastRoom();
    this.#bytes = tables.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
    this.#groups = tables.length;
    this.#writesUntilSample = WRITES_PER_SAMPLE + tables.length;
    if (this.#isRefusing) this.#countUsers();
    const clients = tables.reduce((sum, { clientCount }) => sum + clientCount, 0);
    return { bytes: this.#bytes, clients, room: this.#room, isRefusing: this.#isRefusing };
  }

  get #isRefusing(): boolean {
    return this.#room !== undefined && this.#bytes >= NEW_CLIENTS_SHARE * this.#room.bytes;
  }

  /** Why a group that this node leads must not take the write; undefined if it may. */
  refusalOf(group: GroupId, identity: WriteIdentity, proposal: Proposal): NodeError | undefined {
    this.#deps.replicas.writers.note(identity.clientId, proposal);
    if (--this.#writesUntilSample < 0) this.#measure();
    if (!this.#isRefusing) return undefined;
    const table = this.#deps.replicas.get(group)?.dedup;
    const growth = table?.growthBy(identity);
    if (table === undefined || growth === undefined) return undefined;
    const { memberId, bytes } = this.#room!;
    const bytesMax = growth === 'client' ? NEW_CLIENTS_SHARE * bytes : bytes;
    if (this.#bytes < bytesMax || table.memoryBytes < bytesMax / this.#groups) return undefined;
    const hasReserve = this.#bytes < bytes + RESERVES_MAX * reserveOf('dedupBytes', bytes);
    if (hasReserve && this.#holdings.fitsReserve(holderOf(proposal), 1)) return undefined;
    if (growth === 'client' && this.#makesException(group)) return undefined;
    const what = growth === 'client' ? 'a new client' : 'more writes';
    const message =
      `Node ${hostOf(memberId)} has no memory left to deduplicate ${what}. ` +
      'The write was not applied. Retry later, reuse clients, or give the node more memory.';
    return this.#deps.refusals.full(message, growth === 'client' ? EXCEPTION_MS.min : undefined);
  }

  #makesException(group: GroupId): boolean {
    const nowMs = this.#deps.clock.monotonic();
    if (nowMs < (this.#nextExceptionMs.get(group) ?? nowMs)) return false;
    this.#nextExceptionMs.set(group, nowMs + Math.max(EXCEPTION_MS.min, this.#groups * EXCEPTION_MS.perGroup));
    return true;
  }
}
