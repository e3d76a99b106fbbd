// Folding the changes after any earlier position gives exactly what the storage holds, or the history is refused for a
// reason. Random entries meet crashes at random disk operations, flushes, repairs and trimming.
import type { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { Command } from '../../../src/domain/kv/command.js';
import type { TxnWrite } from '../../../src/domain/kv/txn.js';
import type { Version } from '../../../src/domain/kv/version.js';
import type { LogPosition } from '../../../src/ports/backup.js';
import type { EntryChanges } from '../../../src/ports/change-history.js';
import { watchKeyStreams } from '../../key-streams.js';
import { text, utf8 } from '../fixture.js';
import { batchOf, deleteOf, GROUP, incrementOf, putOf, RecordedGroup, txnOf } from './recorded-group.js';

const RUNS = roundsFromEnv(1, 2, 'NORI_RUNS');
const STEPS = 50;
const KEYS = [...'abcdefghijkl'];

type State = Map<string, { readonly value: string; readonly version: Version; readonly expiresAtMs: number }>;

const stateOf = ({ fixture }: RecordedGroup): State => {
  const state: State = new Map();
  for (const key of KEYS) {
    const stored = fixture.store.storage.get(GROUP, utf8(key));
    if (stored === undefined) continue;
    const { value, term, index, expiresAtMs } = stored;
    state.set(key, { value: text(value), version: { term, index }, expiresAtMs });
  }
  return state;
};

const fold = (start: State, entries: readonly EntryChanges[], timeMs: number): State => {
  const state = new Map(start);
  for (const { changes } of entries) {
    expect(new Set(changes.map(({ key }) => text(key))).size).toBe(changes.length);
    for (const { kind, key, value, version, expiresAtMs } of changes) {
      const before = state.get(text(key));
      if (kind !== 'put') expect(before, `${kind} of an absent key`).toBeDefined();
      if (kind === 'delete') state.delete(text(key));
      else state.set(text(key), { value: kind === 'put' ? text(value) : before!.value, version, expiresAtMs });
    }
  }
  return new Map([...state].filter(([, { expiresAtMs }]) => expiresAtMs === 0 || expiresAtMs > timeMs));
};

const randomCommand = (rng: Rng, keys: readonly string[], state: State, allowsTxn: boolean): Command => {
  const ttlMs = (): number => rng.pick([0, 0, 30, 400]);
  const value = (): string => (rng.chance(0.6) ? `${rng.int(9)}` : 'x'.repeat(rng.int(900)));
  if (allowsTxn && rng.chance(0.5)) {
    const writeOf = (key: string): TxnWrite =>
      rng.pick<TxnWrite>([
        { kind: 'put', key: utf8(key), value: utf8(value()), ttlMs: ttlMs() },
        { kind: 'delete', key: utf8(key) },
        { kind: 'touch', key: utf8(key), ttlMs: ttlMs() },
        incrementOf(key, BigInt(rng.int(7) - 3), 8n, ttlMs()),
      ]);
    return txnOf(...keys.map(writeOf));
  }
  // An atomic batch may write a key twice.
  const operations = [...keys, ...(rng.chance(0.3) ? [rng.pick(keys)] : [])].map((key) => {
    const ifVersion = rng.chance(0.2) ? state.get(rng.pick([key, key, 'a']))?.version : undefined;
    if (rng.chance(0.3)) return { ...deleteOf(key), ifVersion };
    return putOf(key, value(), { ttlMs: ttlMs(), ifVersion, ifAbsent: ifVersion === undefined && rng.chance(0.15) });
  });
  return batchOf(...operations);
};

const run = async (seed: number, seen: Set<string>): Promise<void> => {
  const rng = new Rng(seed);
  const historyBytes = seed % 2 === 0 ? 8192 : 2 ** 20;
  let group = await RecordedGroup.open({
    keyStreams: seed % 2 === 0 ? watchKeyStreams() : undefined,
    memtableBytes: 16_384,
    logSegmentBytes: 8192,
    historyBytes,
  });
  const checkpoints: { readonly position: LogPosition; readonly state: State }[] = [];
  const live = new Map<number, EntryChanges>();
  const sent: Command[] = [];
  /** Earlier history may be refused. */
  let requiredAfter = Number.POSITIVE_INFINITY;
  let timeMs = 1_000_000;
  const listen = (): void =>
    group.history.listen(GROUP, { onEntry: (_, entry) => live.set(entry.index, entry), onMoved() {}, onReplaced() {} });

  const append = async (format: 2 | 3): Promise<void> => {
    const keys = rng.shuffle([...KEYS]);
    const commands = Array.from({ length: rng.int(4) }, (_, i): Command => {
      const command = randomCommand(rng, keys.splice(0, 1 + rng.int(3)), stateOf(group), format === 3);
      return { ...command, identity: { clientId: 'ab'.repeat(16), sequence: sent.length + i + 1, floor: 1, ageMs: 0 } };
    });
    sent.push(...commands);
    const isRetry = format === 3 && sent.length > 0 && rng.chance(0.1);
    // A new leader's clock may be behind.
    timeMs += rng.int(60) - 20;
    const { index } = await group.append(isRetry ? [rng.pick(sent)] : commands, format, timeMs);
    if (format === 3) requiredAfter = Math.min(requiredAfter, index - 1);
  };

  const act = async (step: number): Promise<void> => {
    const choice = rng.int(20);
    if (choice < 3) await group.complete(group.fixture.store.storage.flush());
    else if (choice < 4) {
      await group.repair(group.snapshot());
      if (requiredAfter < group.applied.index) requiredAfter = group.applied.index;
    } else if (choice < 6) await group.pass(61_000);
    else for (let i = 0; i < 3; i++) await append(step < 3 || rng.chance(0.1) ? 2 : 3);
  };

  const verify = async ({ position, state }: (typeof checkpoints)[number]): Promise<void> => {
    const entries = await group.readAll(position, rng);
    const isLogged = group.fixture.history.termAt(GROUP, position.index) !== undefined;
    if (entries === undefined) {
      expect(isLogged && position.index >= requiredAfter, 'history is refused without a reason').toBe(false);
      seen.add(isLogged ? 'below the floor' : 'truncated');
      return;
    }
    expect(entries.map(({ index }) => index)).toEqual(entries.map((_, i) => position.index + 1 + i));
    expect(fold(state, entries, group.fixture.store.groupTimeMs(GROUP))).toEqual(stateOf(group));
    for (const entry of entries) expect(entry).toEqual(live.get(entry.index) ?? entry);
    for (const { changes } of entries) for (const { kind } of changes) seen.add(kind);
  };

  listen();
  try {
    for (let step = 0; step < STEPS; step++) {
      const { fs } = group.fixture;
      const before = group.applied.index;
      let crashed: MemoryFileSystem | undefined;
      let untilCrash = rng.chance(0.2) ? 1 + rng.int(12) : 0;
      fs.onOperation = () => {
        if (--untilCrash === 0) crashed = fs.crash(rng.fork());
      };
      await act(step);
      fs.onOperation = undefined;
      // The log can start earlier after a restart, but trimmed records do not return.
      const isTruncated = (index: number) => group.fixture.history.termAt(GROUP, index) === undefined;
      while (requiredAfter < group.applied.index && isTruncated(requiredAfter)) requiredAfter++;
      if (crashed !== undefined) {
        group = await group.reopen(crashed);
        for (const index of live.keys()) if (index > before) live.delete(index);
        // The crash may have lost the first entry of format 3.
        const isRecording = group.fixture.store.settledMachine(GROUP)!.recordsEffects;
        if (!isRecording) requiredAfter = Number.POSITIVE_INFINITY;
        listen();
        seen.add('crash');
      }
      checkpoints.push({ position: group.applied, state: stateOf(group) });
      await verify(rng.pick(checkpoints.slice(-4)));
      if (step % 3 === 0) await verify(rng.pick(checkpoints));
    }
  } finally {
    await group.close();
  }
};

test('folding the changes reproduces the storage across crashes, repairs and trimming', async () => {
  const first = seedFromEnv();
  const seen = new Set<string>();
  for (let seed = first; seed < first + RUNS; seed++) {
    await run(seed, seen).catch((cause) => {
      throw new Error(`seed ${seed}`, { cause });
    });
  }
  expect([...seen]).toEqual(expect.arrayContaining(['put', 'delete', 'touch', 'crash', 'below the floor']));
}, 120_000);
