// Captures a replica at one log index, and hashes the capture (docs/formats/peer-call.md).
import type { Clock } from 'nori-io';
import { votersOnly } from '../../domain/cluster/group-config.js';
import { META_GROUP } from '../../domain/cluster/groups.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { ReplicatedStateMachine } from '../../ports/replicated-log.js';
import type { Storage } from '../../ports/storage.js';
import { withoutDefaultGroup } from '../meta/meta-group.js';
import { ScanSlicer } from '../scan/scan-slicer.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';
import { live } from '../state-machine/txn-evaluation.js';
import { sleepUnref } from '../time/waiting.js';

/** Entries are hashed in batches of this size, because each call of the hash function has a fixed cost. */
const BATCH_BYTES = 64 * 1024;
/** What the rate limit charges for an entry besides its key and value, so that it also limits tiny entries. */
const ENTRY_COST_BYTES = 64;
/** The charge for a move that was suspended among deleted keys, or for a disk read. */
const SUSPENSION_COST_BYTES = 4096;
/** Timers are too coarse for shorter pauses. */
const PAUSE_MS_MIN = 5;

/** An incremental SHA-256. */
export interface Hasher {
  update(bytes: Uint8Array): unknown;
  digest(encoding: 'hex'): string;
}

/** One pass over a capture. */
export interface HashRun {
  readonly hasher: Hasher;
  readonly clock: Clock;
  /** 0: no limit. */
  readonly bytesPerSecond: number;
  readonly signal: AbortSignal;
  /** Counts the live keys as they are hashed. */
  readonly totals: { keys: number; bytes: number };
}

/** The state of a replica at one log index. Later writes, flushes and compactions do not change it. */
export interface Capture {
  readonly index: number;
  readonly timeMs: number;
  /** Feeds the state to the run's hasher. Call it once. @throws NodeError `CORRUPTION`, `CANCELLED` */
  hash(run: HashRun): Promise<void>;
  /** Idempotent. A run must have been aborted first. */
  release(): void;
}

/**
 * The cursor pins the memtables and tables of this moment. They hold every key that is live or pending, since
 * compaction drops only the keys up to the group's durable expiry horizon. Which of the other keys they still hold
 * differs between replicas, so the hash leaves those out.
 */
export const captureGroup = (machine: GroupStateMachine, storage: Storage): Capture => {
  const { group, index, timeMs, horizonMs, inherited } = machine;
  const state = new ByteWriter(256);
  machine.encodeComparableState(state);
  const cursor = storage.cursor({ fillCache: false });
  const hash = async (run: HashRun): Promise<void> => {
    const { hasher, totals } = run;
    const pacer = new Pacer(run);
    const batch = new ByteWriter();
    if (inherited !== undefined) hasher.update(inherited.bytes);
    batch.blob(state.view());
    cursor.seek(group, undefined);
    while (cursor.valid || cursor.isSuspended) {
      let costBytes = SUSPENSION_COST_BYTES;
      if (cursor.isSuspended) await cursor.pendingRead;
      else {
        const key = cursor.key();
        const entry = cursor.entry();
        const bytes = key.length + entry.value.length;
        costBytes = bytes + ENTRY_COST_BYTES;
        if (entry.expiresAtMs === 0 || entry.expiresAtMs > horizonMs) {
          batch.blob(key);
          batch.blob(entry.value);
          batch.varint(entry.term);
          batch.varint(entry.index);
          batch.varint(entry.expiresAtMs);
        }
        if (live(entry, timeMs) !== undefined) {
          totals.keys++;
          totals.bytes += bytes;
        }
      }
      if (batch.length >= BATCH_BYTES) {
        hasher.update(batch.view());
        batch.reset();
      }
      const pause = pacer.spend(costBytes);
      if (pause !== undefined) await pause;
      // A closed cursor would look like the end of the group.
      run.signal.throwIfAborted();
      if (cursor.isSuspended) cursor.resume();
      else cursor.next();
    }
    hasher.update(batch.view());
  };
  return { index, timeMs, hash, release: () => cursor.close() };
};

/** The meta group's whole state, users included. Undefined: the replica has applied nothing. */
export const captureMeta = (machine: ReplicatedStateMachine): Capture | undefined => {
  const index = machine.position(META_GROUP)?.index;
  if (index === undefined) return undefined;
  const snapshot = machine.snapshot(META_GROUP, { term: 0, index, config: votersOnly([]) });
  const hash = async ({ hasher }: HashRun): Promise<void> => {
    const chunks: Uint8Array[] = [];
    for await (const chunk of snapshot.read(0)) chunks.push(chunk);
    hasher.update(withoutDefaultGroup(Buffer.concat(chunks)));
  };
  return { index, timeMs: 0, hash, release: () => snapshot.release() };
};

/** Keeps a run within its rate, and within the time slices of a scan. Time that it did not use is not saved up. */
class Pacer {
  readonly #run: HashRun;
  readonly #slicer: ScanSlicer;
  #sinceMs: number;
  /** The time that the bytes since `#sinceMs` must take. */
  #dueMs = 0;

  constructor(run: HashRun) {
    this.#run = run;
    this.#slicer = new ScanSlicer({ deadlineMs: Number.POSITIVE_INFINITY, signal: run.signal }, run.clock);
    this.#sinceMs = run.clock.monotonic();
  }

  /** Returns a promise to await if the run must pause. */
  spend(bytes: number): Promise<void> | undefined {
    const { clock, bytesPerSecond } = this.#run;
    if (bytesPerSecond > 0) this.#dueMs += (1000 * bytes) / bytesPerSecond;
    if (this.#dueMs >= PAUSE_MS_MIN) {
      const nowMs = clock.monotonic();
      const waitMs = this.#sinceMs + this.#dueMs - nowMs;
      this.#sinceMs = nowMs + Math.max(0, waitMs);
      this.#dueMs = 0;
      if (waitMs > 0) return sleepUnref(clock, waitMs);
    }
    this.#slicer.read(bytes);
    return this.#slicer.pause();
  }
}
