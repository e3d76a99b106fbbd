// The deduplication table that the groups of a split inherit, entry format 7 and applied state format 9.
// NORI_UPDATE_GOLDEN=only-group writes the golden file if it is missing.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test, vi } from 'vitest';
import { captureGroup } from '../../../src/core/integrity/check-hash.js';
import { EntryPacker } from '../../../src/core/proposals/entry-packer.js';
import { encodeDedupTable } from '../../../src/core/split/new-groups.js';
import { decodeEntry } from '../../../src/core/state-machine/decoded-entry.js';
import { GroupStateMachine } from '../../../src/core/state-machine/group-state-machine.js';
import { DurabilityTracker } from '../../../src/core/store/durability-tracker.js';
import { splitSnapshot, takeSnapshot } from '../../../src/core/store/snapshot-format.js';
import { ONLY_GROUP } from '../../../src/domain/cluster/split-state.js';
import { toHex } from '../../../src/domain/codec/hex.js';
import { MULTI_SHARD_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import { CLIENT_RETENTION_MS, DedupTable } from '../../../src/domain/dedup/dedup-table.js';
import { EvictedOutcomes } from '../../../src/domain/dedup/evicted-outcomes.js';
import { InheritedTable } from '../../../src/domain/dedup/inherited-table.js';
import { INHERITED_TABLE_ID } from '../../../src/ports/storage.js';
import {
  apply,
  frozenBytes,
  identityOf,
  largeRead,
  onlyGroup,
  put,
  restarted,
  START_MS,
  split,
  stateOf,
} from './machines.js';

const HALF_MS = CLIENT_RETENTION_MS / 2;
const END_MS = START_MS + CLIENT_RETENTION_MS;

/** Client 1 has written 1 and 3, and client 2 its write 5 with that floor. */
const sealedGroup = (isRaised = false): GroupStateMachine => {
  const sealed = onlyGroup(isRaised);
  apply(sealed, [put(identityOf(1, 1)), put(identityOf(1, 3)), put(identityOf(2, 5, { floor: 5 }))]);
  return sealed;
};

const endRetention = (machine: GroupStateMachine): void => {
  for (const timeMs of [START_MS + HALF_MS, END_MS]) apply(machine, [], timeMs);
};

/** Writes large results of client 1, until its table has evicted the first. */
const overtake = (machine: GroupStateMachine, first: number, timeMs?: number): void => {
  for (let i = 0; i < 40; i++) apply(machine, [largeRead(identityOf(1, first + i))], timeMs);
};

test('a frozen table responds like the original, whatever that has evicted (rule 9)', () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const seen = new Set<string>();
  for (let round = 0; round < roundsFromEnv(20, 2000); round++) {
    const table = new DedupTable({ ...MULTI_SHARD_LIMITS, totalSizeMax: 6000, clientSizeMax: 600, slack: 0 });
    let timeMs = START_MS;
    for (let index = 1; index < 150; index++) {
      timeMs += rng.pick([0, 1, 1000, 10_000]);
      const sequence = rng.range(1, 20);
      const identity = identityOf(rng.int(15), sequence, { floor: rng.pick([1, 1, 1, sequence]) });
      const outcome = { status: 'done', term: 1, index, existed: [index % 2 === 0], failedOperation: 0, timeMs };
      if (table.admit(identity, timeMs) === 'new') table.record(identity, outcome);
    }
    const frozen = new InheritedTable(frozenBytes(table));
    for (let probe = 0; probe < 200; probe++) {
      const identity = identityOf(rng.int(17), rng.range(1, 22), { floor: 0, ageMs: rng.pick([0, 1, 300_000]) });
      const admission = table.admit(identity, timeMs);
      expect(frozen.responseTo(identity, timeMs) ?? 'new', `seed ${seed}`).toEqual(admission);
      seen.add(typeof admission === 'string' ? admission : 'outcome');
    }
  }
  expect([...seen].sort()).toEqual(['below_floor', 'new', 'outcome', 'unknown']);
});

test('a large table is frozen in slices, and a small one at once', async () => {
  const sealed = sealedGroup(true);
  const pause = vi.fn(async () => {});
  await encodeDedupTable(sealed, pause);
  expect(pause).not.toHaveBeenCalled();
  apply(
    sealed,
    Array.from({ length: 34_000 }, (_, i) => put(identityOf(10 + (i % 100), i + 1))),
  );
  const table = new InheritedTable(await encodeDedupTable(sealed, pause));
  expect([pause.mock.calls.length, table.outcomeOf(identityOf(109, 34_000))]).toMatchObject([1, { index: 3 }]);
});

test('every new group returns the results of the old one, and applies what that has not', () => {
  for (const machine of split(sealedGroup()).map(restarted)) {
    const writes = [identityOf(1, 1), identityOf(1, 2), identityOf(1, 3), identityOf(2, 4)].map(put);
    const results = [{ index: 2 }, { index: machine.index + 1 }, { index: 2 }, 'below_floor'];
    expect(apply(machine, writes)).toMatchObject(results);
    expect(apply(machine, writes)).toMatchObject(results);
    expect(machine.outcomeOf(identityOf(2, 5))).toMatchObject({ index: 2 });
  }
});

test('a new group that evicts later results still returns an inherited one', () => {
  const [machine] = split(sealedGroup());
  overtake(machine, 10);
  expect(apply(machine, [put(identityOf(1, 10)), put(identityOf(1, 3))])).toMatchObject(['unknown', { index: 2 }]);
});

test('a write that the old group has evicted is not reissued as overtaken (rule 9)', () => {
  const sealed = sealedGroup();
  overtake(sealed, 10);
  const [machine] = split(sealed);
  machine.dedup.recent = new EvictedOutcomes({ bytes: 0, bytesMax: 2 ** 26 });
  overtake(machine, 101);
  const findings = [10, 100].map((sequence) => machine.dedup.reconsider(identityOf(1, sequence), START_MS));
  expect(findings).toEqual(['unknown', 'overtaken']);
});

test('after the retention, the retry of an inherited write is refused, of known and unknown clients (rule 9)', () => {
  let [machine] = split(sealedGroup());
  apply(machine, [put(identityOf(1, 4))], START_MS + HALF_MS);
  apply(machine, [], END_MS - 1);
  machine = restarted(machine);
  expect(machine.inherited).toBeDefined();
  apply(machine, [], END_MS);
  expect([machine.inherited, stateOf(machine)[0]]).toEqual([undefined, 6]);
  const retries = (ageMs: number) => [put(identityOf(1, 3, { ageMs })), put(identityOf(2, 5, { ageMs }))];
  expect(apply(restarted(machine), retries(CLIENT_RETENTION_MS))).toEqual(['unknown', 'unknown']);
  expect(apply(machine, [put(identityOf(1, 9, { ageMs: 60_000 }))])).toMatchObject([{ status: 'done' }]);
});

test('after the retention, a leader does not take an inherited write for one that was never applied', () => {
  const [machine] = split(sealedGroup());
  machine.dedup.recent = new EvictedOutcomes({ bytes: 0, bytesMax: 2 ** 26 });
  overtake(machine, 10, START_MS + HALF_MS);
  apply(machine, [], END_MS);
  const findings = [CLIENT_RETENTION_MS, 1].map((ageMs) =>
    machine.dedup.reconsider(identityOf(1, 3, { ageMs }), END_MS),
  );
  expect(findings).toEqual(['unknown', 'overtaken']);
});

test('a jump of the clock does not end the retention (rule 9)', () => {
  const [machine] = split(sealedGroup());
  for (const stepMs of [0, 1, 60_000]) apply(machine, [], START_MS + 86_400_000 + stepMs);
  expect(apply(machine, [put(identityOf(1, 1))])).toMatchObject([{ index: 2 }]);
});

test('the stored table is deleted with the last applied state that needs it, but not under a snapshot', () => {
  const machines = split(sealedGroup());
  const installing = new Set<number>();
  const tracker = new DurabilityTracker([undefined, ...machines], installing);
  for (const machine of machines) tracker.restored(machine);
  const collected = (): number[] => tracker.collectAppliedStates(1).map(([id]) => id);
  endRetention(machines[0]);
  expect(collected()).toEqual([1]);
  endRetention(machines[1]);
  installing.add(3);
  expect(collected()).toEqual([2]);
  installing.clear();
  expect([tracker.collectAppliedStates(2), collected()]).toEqual([[[INHERITED_TABLE_ID, new Uint8Array(0)]], []]);
});

test('the consistency check compares the limits, the inherited table and its age', async () => {
  const hashOf = async (machine: GroupStateMachine): Promise<string> => {
    let hashed = '';
    const hasher = { update: (bytes: Uint8Array) => (hashed += toHex(bytes)) };
    const run = { hasher, clock: { monotonic: () => 0 }, signal: new AbortController().signal };
    await captureGroup(machine, { cursor: () => ({ seek: () => {} }) }).hash(run);
    return hashed;
  };
  const [one, two] = split(sealedGroup());
  const [older] = split(sealedGroup());
  older.dedup.inheritance = { ...older.dedup.inheritance, isSecondHalf: true };
  const others = [older, split(onlyGroup())[0], onlyGroup(), onlyGroup(true)];
  expect(await hashOf(two)).toBe(await hashOf(one));
  expect(new Set(await Promise.all([one, ...others].map(hashOf))).size).toBe(5);
});

test('a snapshot has the inherited table, from whatever offset it is read', async () => {
  const [machine] = split(sealedGroup());
  const keys = Uint8Array.of(1, 2, 3);
  const read = async function* (offset: number) {
    yield keys.subarray(offset);
  };
  const snapshot = takeSnapshot(machine, undefined, { snapshots: { export: () => ({ read }) } }, { inParts: true });
  const join = async (chunks: AsyncIterable<Uint8Array>): Promise<string> => {
    let hex = '';
    for await (const chunk of chunks) hex += toHex(chunk);
    return hex;
  };
  const whole = await join(snapshot.read(0));
  for (let at = 0; at <= whole.length / 2; at++) expect(await join(snapshot.read(at))).toBe(whole.slice(2 * at));
  const parts = await splitSnapshot(ONLY_GROUP, snapshot.read(0));
  expect([parts.appliedState, await join(parts.keys)]).toEqual([inline(machine), '010203']);
});

const inline = (machine: GroupStateMachine): Uint8Array =>
  Uint8Array.from([...stateOf(machine), ...(machine.inherited?.bytes ?? [])]);

const samples = (): Uint8Array[] => {
  const context = { monotonicMs: 0, entryFormat: 4, entryTimeMs: () => START_MS, allowance: () => 0, taken: () => {} };
  const raise = { kind: 'raise-limits', operations: [], identity: undefined, deadlineMs: 1 };
  const [{ data }] = new EntryPacker().pack(new Map([[ONLY_GROUP, [raise]]]), context);
  const sealed = sealedGroup(true);
  // Evicts clients 1 and 2.
  apply(sealed, [put(identityOf(3, 7)), put(identityOf(3, 8))], END_MS);
  const [first, second] = split(sealed);
  apply(second, [put(identityOf(4))], END_MS + HALF_MS);
  return [data, stateOf(sealed), inline(first), inline(second)];
};

test('reads and writes the golden entry and applied states', () => {
  const file = new URL('./golden/only-group.hex', import.meta.url);
  const written = samples().map(toHex);
  if (process.env.NORI_UPDATE_GOLDEN === 'only-group' && !existsSync(file)) {
    mkdirSync(new URL('.', file), { recursive: true });
    writeFileSync(file, `${written.join('\n')}\n`);
  }
  const golden = readFileSync(file, 'utf8').trim().split(/\s+/);
  expect(written).toEqual(golden);
  const [entry, ...states] = golden.map((hex) => Uint8Array.from(Buffer.from(hex, 'hex')));
  expect(decodeEntry({ group: ONLY_GROUP, term: 1, index: 1 }, entry).format).toBe(7);
  for (const [i, state] of states.entries()) {
    const machine = GroupStateMachine.fromAppliedState(ONLY_GROUP, state);
    expect([state[0], state[1], machine.hasRaisedLimits]).toEqual([9, i, i === 0]);
    const retries = [put(identityOf(3, 8)), put(identityOf(2, 5))];
    expect(apply(machine, retries)).toMatchObject([{ index: 3, timeMs: END_MS }, 'unknown']);
  }
});

test.each([1, 2, 3])('damaged bytes of applied state %i give a RangeError, or survive a round trip', (sample) => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const intact = samples()[sample];
  const recode = (bytes: Uint8Array): Uint8Array => {
    const machine = GroupStateMachine.fromAppliedState(ONLY_GROUP, bytes);
    machine.outcomeOf(identityOf(3, 8));
    return inline(machine);
  };
  expect(recode(intact)).toEqual(intact);
  for (let length = 0; length < intact.length; length++) {
    expect(() => recode(intact.subarray(0, length))).toThrow(RangeError);
  }
  for (let round = 0; round < roundsFromEnv(500, 20_000); round++) {
    const damaged = intact.slice();
    for (let left = rng.range(1, 3); left > 0; left--) damaged[rng.int(damaged.length)] = rng.int(256);
    let once: Uint8Array;
    try {
      once = recode(damaged);
    } catch (error) {
      expect(error, `seed ${seed}`).toBeInstanceOf(RangeError);
      continue;
    }
    expect(recode(once), `seed ${seed}`).toEqual(once);
  }
});
