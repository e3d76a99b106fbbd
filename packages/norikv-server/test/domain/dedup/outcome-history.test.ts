// Clients write, lose responses and retry while duplicates are delayed. A model that evicts nothing checks the table's
// decisions. A second replica is rebuilt from its encoded state again and again, and must decide the same. NORI_SEED=n
// repeats one run, and NORI_SEEDS sets the number of runs.
import { isDeepStrictEqual } from 'node:util';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ByteReader } from '../../../src/domain/codec/byte-reader.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { type DedupLimits, MULTI_SHARD_LIMITS, SINGLE_SHARD_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import { DedupTable, type DedupVerdict } from '../../../src/domain/dedup/dedup-table.js';
import type { Outcome } from '../../../src/domain/dedup/outcome.js';
import type { WriteIdentity } from '../../../src/domain/kv/operation.js';

const START_MS = 1_700_000_000_000;
/** An attempt arrives within this time or never. */
const HELD_UP_MAX_MS = 40_000;
const ENTRIES = 800;

/** The production limits, scaled down. */
const SMALL: readonly DedupLimits[] = [
  { ...SINGLE_SHARD_LIMITS, clientsMax: 8, clientSizeMax: 50, totalSizeMax: 150 },
  {
    ...MULTI_SHARD_LIMITS,
    clientSizeMax: 40,
    totalSizeMax: 200,
    slack: 20,
    clientSize: 4,
    outcomeSize: 1,
    operationSize: 1,
    verdictByteSize: 1,
  },
];

interface Copy extends WriteIdentity {
  readonly arrivesMs: number;
}

/** One client of the SDK. */
interface Caller {
  readonly clientId: string;
  next: number;
  /** When each unresolved write was first sent. */
  readonly pending: Map<number, number>;
  /** The group's outcomes for this client, which the model never evicts. */
  readonly applied: Map<number, Outcome>;
  floorSeen: number;
  /** See {@link sizeOf}. */
  size: number;
}

const encoded = (outcomes: DedupTable): Uint8Array => {
  const writer = new ByteWriter();
  outcomes.encode(writer);
  return writer.view().slice();
};

const outcomeOf = (rng: Rng, index: number, timeMs: number): Outcome => {
  if (rng.chance(0.8)) return { status: 'done', term: 2, index, existed: [true], failedOperation: 0, timeMs };
  if (rng.chance(0.5)) return { status: 'done', term: 2, index, existed: [true, false], failedOperation: 0, timeMs };
  return { status: 'version_mismatch', term: 1, index: rng.int(index), existed: [], failedOperation: 1, timeMs };
};

/** The size of a client's outcomes at or above its floor, by the model's own count. */
const sizeOf = ({ applied, floorSeen }: Caller, { outcomeSize, operationSize }: DedupLimits): number => {
  let size = 0;
  for (const [sequence, { existed }] of applied) {
    if (sequence >= floorSeen) size += outcomeSize + existed.length * operationSize;
  }
  return size;
};

const isCrowded = (callers: readonly Caller[], bounds: DedupLimits): boolean => {
  const clients = callers.filter(({ applied }) => applied.size > 0);
  const size = clients.reduce((sum, client) => sum + client.size + bounds.clientSize, 0);
  const hasTooMuch = bounds.rules === 1 && clients.some((client) => client.size > bounds.clientSizeMax);
  return hasTooMuch || clients.length > bounds.clientsMax || size > bounds.totalSizeMax;
};

const run = (seed: number, bounds: DedupLimits): Map<string, number> => {
  const rng = new Rng(seed);
  let group = new DedupTable(bounds);
  let restored = new DedupTable(bounds);
  for (const each of [group, restored]) each.trackEvicted(START_MS);
  const callers = Array.from({ length: rng.pick([1, 3, 6, 40]) }, (_, i): Caller => {
    const clientId = (i + 1).toString(16).padStart(32, '0');
    return { clientId, next: 1, pending: new Map(), applied: new Map(), floorSeen: 0, size: 0 };
  });
  const pendingMax = rng.pick([1, 4, 30, 150]);
  const resolves = rng.pick([0.6, 0.9]);
  const counts = new Map<string, number>();
  let copies: Copy[] = [];
  let nowMs = START_MS;
  let wasCrowded = false;

  const send = (caller: Caller, sequence: number): void => {
    const firstMs = caller.pending.get(sequence) ?? nowMs;
    caller.pending.set(sequence, firstMs);
    const floor = Math.min(...caller.pending.keys());
    const wayMs = rng.chance(0.05) ? rng.int(HELD_UP_MAX_MS) : rng.int(50);
    copies.push({
      clientId: caller.clientId,
      sequence,
      floor,
      ageMs: nowMs - firstMs,
      arrivesMs: nowMs + wayMs,
    });
  };

  const isRight = (verdict: DedupVerdict, { sequence }: Copy, { applied, floorSeen }: Caller): boolean => {
    if (verdict === 'new') return !applied.has(sequence);
    if (verdict === 'below_floor') return sequence < floorSeen;
    return verdict === 'unknown' ? wasCrowded : isDeepStrictEqual(verdict, applied.get(sequence));
  };

  for (let index = 1; index <= ENTRIES; index++) {
    nowMs += rng.chance(0.01) ? rng.int(20_000) : rng.int(30);
    for (let writes = rng.int(6); writes > 0; writes--) {
      const caller = rng.pick(callers);
      if (caller.pending.size < pendingMax) send(caller, caller.next++);
      // The attempt timed out.
      if (caller.pending.size > 0 && rng.chance(0.1)) send(caller, rng.pick([...caller.pending.keys()]));
    }
    const arrived = rng.shuffle(copies.filter(({ arrivesMs }) => arrivesMs <= nowMs));
    copies = copies.filter(({ arrivesMs }) => arrivesMs > nowMs);
    const entry = arrived.filter(
      // Attempts of one write touch the same key, so they never share an entry.
      (copy, i) => i === arrived.findIndex((o) => o.clientId === copy.clientId && o.sequence === copy.sequence),
    );
    const admissions = entry.map((copy) => group.admit(copy, nowMs));
    const again = entry.map((copy) => restored.admit(copy, nowMs));
    if (!isDeepStrictEqual(again, admissions)) throw new Error(`entry ${index}: the replicas differ`);
    for (const [i, copy] of entry.entries()) {
      const caller = callers[Number.parseInt(copy.clientId, 16) - 1]!;
      const verdict = admissions[i]!;
      const what = typeof verdict === 'string' ? verdict : 'answered';
      if (!isRight(verdict, copy, caller)) throw new Error(`entry ${index}, write ${copy.sequence}: ${what}`);
      counts.set(what, (counts.get(what) ?? 0) + 1);
      if (what === 'new') {
        const outcome = outcomeOf(rng, index, nowMs);
        for (const each of [group, restored]) each.record(copy, outcome);
        caller.applied.set(copy.sequence, outcome);
        caller.floorSeen = Math.max(caller.floorSeen, copy.floor);
        if (!wasCrowded) {
          caller.size = sizeOf(caller, bounds);
          wasCrowded = isCrowded(callers, bounds);
        }
      }
      if (rng.chance(resolves)) caller.pending.delete(copy.sequence);
      else if (caller.pending.has(copy.sequence)) send(caller, copy.sequence);
    }
    if (bounds.rules === 2 && group.size > bounds.totalSizeMax)
      throw new Error(`entry ${index}: ${group.size} are kept`);
    if (rng.chance(0.03)) {
      const mark = encoded(restored);
      expect(mark).toEqual(encoded(group));
      restored = DedupTable.decode(new ByteReader(mark), true, bounds);
    }
    if (rng.chance(0.002)) [group, restored] = [restored, group];
  }
  return counts;
};

test.each(SMALL)(
  'under rules $rules nothing is applied twice, and no outcome is unknown while the table has space',
  (bounds) => {
    const given = process.env.NORI_SEED;
    const seeds =
      given === undefined
        ? Array.from({ length: roundsFromEnv(4, 8, 'NORI_SEEDS') }, (_, i) => seedFromEnv() + i)
        : [Number(given)];
    const total = new Map<string, number>();
    for (const seed of seeds) {
      try {
        for (const [what, count] of run(seed, bounds)) total.set(what, (total.get(what) ?? 0) + count);
      } catch (error) {
        throw new Error(`NORI_SEED=${seed}: ${(error as Error).message}`, { cause: error });
      }
    }
    if (given === undefined) {
      for (const what of ['new', 'answered', 'below_floor', 'unknown']) {
        expect(total.get(what) ?? 0, what).toBeGreaterThan(50);
      }
    }
  },
);
