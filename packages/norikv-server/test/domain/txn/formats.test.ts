// Entry formats 5, 6 and 8, applied state formats 7, 8 and 11, and effect record formats 3 and 4.
// NORI_UPDATE_GOLDEN=cross-group, or another name of golden/, writes that file if it is missing.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { decodeEntry } from '../../../src/core/state-machine/decoded-entry.js';
import { GroupStateMachine } from '../../../src/core/state-machine/group-state-machine.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { toHex } from '../../../src/domain/codec/hex.js';
import { MULTI_SHARD_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import {
  COPIES_FORMAT,
  type Command,
  encodeCommands,
  SHARED_LOCKS_FORMAT,
  STEP_FORMAT,
} from '../../../src/domain/kv/command.js';
import { decodeGroupChanges, encodeGroupChanges } from '../../../src/domain/peer-calls/read-changes.js';
import { hasCopies, type TxnStep } from '../../../src/domain/txn/step.js';
import { changesOf } from '../../../src/domain/watch/changes-of.js';
import { decodeEffectRecord, type EffectRecord, encodeEffectRecord } from '../../../src/domain/watch/effect-record.js';
import { text, utf8 } from '../../core/fixture.js';
import { check, deleteOf, incrementOf, putOf, type TxnParts, touchOf, txnOf } from '../../core/txns.js';

const GROUP = asGroupId(7);
const TIME_MS = 1_800_000_000_000;
const OLD = { term: 2, index: 70 };
const REMOTE = { home: asGroupId(9), term: 5, counter: 300 };
const OWN = { home: GROUP, term: 3, counter: 1 };
const IDENTITY = { clientId: '0d'.repeat(16), sequence: 4, floor: 2, ageMs: 9 };

const commandOf = (step: TxnStep, parts?: TxnParts): Command => ({
  identity: step.kind === 'decide' ? IDENTITY : undefined,
  operations: [],
  txn: parts && txnOf(parts),
  step,
});

const WRITTEN = { version: { term: 4, index: 40 }, deleted: false, value: -1n, expiresAtMs: 0 };
const VOTE = {
  group: asGroupId(2),
  term: 4,
  index: 40,
  bytes: 2,
  verdict: { ok: true, reads: [undefined], writes: [WRITTEN] },
} as const;
const OPENING = [
  commandOf(
    { kind: 'prepare', attempt: REMOTE },
    {
      checks: [check('short', 'present')],
      writes: [putOf('a', 'v', 5000), deleteOf('old 1'), deleteOf('none'), incrementOf('n', 2n), touchOf('old 2')],
    },
  ),
  commandOf(
    { kind: 'decide', attempt: OWN, layout: { checks: [], reads: [0], writes: [1, 0] }, votes: [VOTE] },
    { writes: [incrementOf('m')] },
  ),
];
const CLOSING = [
  commandOf({ kind: 'resolve', attempt: REMOTE, index: 1, commits: true }),
  commandOf({ kind: 'forget', attempts: [OWN] }),
];

const storage = {
  get: (_group: unknown, key: Uint8Array) => {
    if (text(key) === 'short') return { value: utf8(''), ...OLD, expiresAtMs: TIME_MS + 5 };
    return text(key).startsWith('old') ? { value: utf8('was'), ...OLD, expiresAtMs: 0 } : undefined;
  },
  stagePut: () => {},
  stageDelete: () => {},
  commit: () => {},
};

const encoded = (encode: (to: ByteWriter) => void): Uint8Array => {
  const to = new ByteWriter();
  encode(to);
  return to.view();
};

const entryOf = (commands: readonly Command[], timeMs: number): Uint8Array =>
  encoded((to) => {
    to.varint(timeMs);
    const format = commands.some(({ step }) => step?.shares) ? SHARED_LOCKS_FORMAT : STEP_FORMAT;
    encodeCommands(commands, to, commands.some(({ step }) => hasCopies(step)) ? COPIES_FORMAT : format);
  });

const stateOf = (machine: GroupStateMachine): Uint8Array => encoded((to) => machine.encodeAppliedState(to));

const apply = (machine: GroupStateMachine, data: Uint8Array, term = 3) => {
  const { position, timeMs, format, commands } = decodeEntry({ group: GROUP, term, index: machine.index + 1 }, data);
  let record: EffectRecord | undefined;
  const stage = (_: unknown, staged: EffectRecord | undefined): void => {
    record = staged;
  };
  return { results: machine.apply(position, timeMs, format, commands, storage, { stage }), record };
};

const prepared = (): GroupStateMachine => {
  const machine = new GroupStateMachine(GROUP, MULTI_SHARD_LIMITS);
  apply(machine, entryOf(OPENING, TIME_MS));
  return machine;
};

const SAMPLES = {
  opening: entryOf(OPENING, TIME_MS),
  state: stateOf(prepared()),
  closing: entryOf(CLOSING, TIME_MS + 10),
  record: encodeEffectRecord(apply(prepared(), entryOf(CLOSING, TIME_MS + 10)).record!),
};

/** Compares the samples with a golden file, and returns its lines. */
const goldenOf = (name: string, samples: Record<string, Uint8Array>): Uint8Array[] => {
  const file = new URL(`./golden/${name}.hex`, import.meta.url);
  const written = Object.values(samples).map((bytes) => toHex(bytes));
  if (process.env.NORI_UPDATE_GOLDEN === name && !existsSync(file)) {
    mkdirSync(new URL('.', file), { recursive: true });
    writeFileSync(file, `${written.join('\n')}\n`);
  }
  const golden = readFileSync(file, 'utf8').trim().split(/\s+/);
  expect(written).toEqual(golden);
  return golden.map((hex) => Uint8Array.from(Buffer.from(hex, 'hex')));
};

const SHARING = [1, 2].map((counter) =>
  commandOf(
    { kind: 'prepare', attempt: { ...REMOTE, counter }, shares: true },
    { checks: [check('short', 'present')], reads: ['none', `old ${counter}`], writes: [putOf(`old ${counter}`, 'v')] },
  ),
);

const sharing = (commands = SHARING): GroupStateMachine => {
  const machine = new GroupStateMachine(GROUP, MULTI_SHARD_LIMITS);
  apply(machine, entryOf(commands, TIME_MS));
  return machine;
};

const SHARING_SAMPLES = { sharing: entryOf(SHARING, TIME_MS), sharedState: stateOf(sharing()) };

test('reads and writes the golden entry and applied state with shared locks', () => {
  const [entry, state] = goldenOf('shared-locks', SHARING_SAMPLES);
  expect([entry[6], state[0]]).toEqual([6, 8]);
  expect(decodeEntry({ group: GROUP, ...OLD }, entry).commands).toEqual(SHARING);
  let machine = GroupStateMachine.fromAppliedState(GROUP, state);
  expect([...machine.txns.locks.keys()]).toEqual(['old 1', 'old 2']);
  expect([...machine.txns.sharers].map(([key, { size }]) => `${key} ${size}`)).toEqual(['short 2', 'none 2']);

  apply(machine, entryOf([], TIME_MS + 5));
  machine = GroupStateMachine.fromAppliedState(GROUP, stateOf(machine));
  expect(['short', 'none'].map((key) => machine.txns.isLocked(utf8(key)))).toEqual([true, false]);
  const resolves = SHARING.map(({ step }) =>
    commandOf({ kind: 'resolve', attempt: step.attempt, index: 1, commits: true }),
  );
  expect(apply(machine, entryOf(resolves, TIME_MS + 10)).record.expired).toMatchObject([{ key: Buffer.from('short') }]);
  expect(stateOf(machine)[0]).toBe(6);
});

test('prepares of formats 5 and 6 exclude each other from a key that both only read', () => {
  const older = commandOf({ kind: 'prepare', attempt: REMOTE }, { reads: ['none'] });
  expect(apply(sharing(), entryOf([older], TIME_MS)).results).toEqual(['locked']);
  expect(apply(sharing([older]), entryOf(SHARING, TIME_MS)).results).toEqual(['locked', 'locked']);
});

test('a duplicate of a prepare with only shared locks is void (rule 18)', () => {
  const commands = [commandOf(SHARING[0].step, { reads: ['none'] })];
  const machine = sharing(commands);
  expect(apply(machine, entryOf(commands, TIME_MS)).results).toEqual(['void']);
  expect(machine.txns.sharers.get('none').size).toBe(1);
});

test('reads and writes the golden entries, applied state and effect record', () => {
  const [opening, state, closing, record] = goldenOf('cross-group', SAMPLES);
  expect([opening![6], state![0], record![0]]).toEqual([5, 7, 3]);
  expect(decodeEntry({ group: GROUP, ...OLD }, opening!).commands).toEqual(OPENING);

  const machine = GroupStateMachine.fromAppliedState(GROUP, state!);
  expect([...machine.txns.locks.keys()]).toEqual(['short', 'a', 'old 1', 'none', 'n', 'old 2']);
  expect([40, 41].map((index) => machine.txns.hasCommitted(OWN, VOTE.group, index))).toEqual([true, false]);
  expect(machine.outcomeOf(IDENTITY)?.verdict).toMatchObject({ reads: [undefined], writes: [{ value: 1n }, WRITTEN] });
  expect(encodeEffectRecord(apply(machine, closing!).record!)).toEqual(record);
  expect(stateOf(machine)[0]).toBe(6);

  const version = { term: 3, index: 1 };
  const entry = { term: 3, index: 2, timeMs: TIME_MS + 10, commands: CLOSING };
  expect(changesOf(entry, decodeEffectRecord(record!))).toEqual([
    { kind: 'expire', key: utf8('short'), value: utf8(''), version: OLD, expiresAtMs: TIME_MS + 5 },
    { kind: 'put', key: utf8('a'), value: utf8('v'), version, expiresAtMs: TIME_MS + 5000 },
    { kind: 'delete', key: utf8('old 1'), value: utf8(''), version, expiresAtMs: 0 },
    { kind: 'put', key: utf8('n'), value: utf8('2'), version, expiresAtMs: 0 },
    { kind: 'touch', key: utf8('old 2'), value: utf8(''), version: OLD, expiresAtMs: 0 },
  ]);
});

const COPY = { kind: 'put', key: utf8('c'), value: utf8('-1'), version: WRITTEN.version, expiresAtMs: 0 } as const;
const decisionOf = (counter: number, parts: TxnParts, changes?: (typeof COPY)[][]): Command => ({
  ...commandOf({ ...OPENING[1].step, attempt: { ...OWN, counter }, ...(changes && { changes }) }, parts),
  identity: undefined,
});
/** A decision that its home rejects, one that commits, and the resolve of a part that another home has copied. */
const COPYING = [
  decisionOf(2, { writes: [touchOf('absent')] }, [[{ ...COPY, key: utf8('rejected') }]]),
  decisionOf(3, { writes: [incrementOf('o')] }, [[COPY]]),
  commandOf({ kind: 'resolve', attempt: REMOTE, index: 1, commits: true, decisionIndex: 900 }),
];

test('reads and writes the golden entry, applied state, effect record and response with copies (rule 32)', () => {
  const machine = prepared();
  const position = { term: 3, index: 2, timeMs: TIME_MS + 1 };
  const entry = entryOf(COPYING, position.timeMs);
  const { record } = apply(machine, entry);
  const changes = changesOf({ ...position, commands: COPYING }, record);
  const entries = [{ ...position, changes, previous: { term: 3, index: 1, timeMs: TIME_MS } }];
  const results = [{ group: GROUP, status: 'ok', position, appliedIndex: 2, entries }];
  const samples = {
    entry,
    state: stateOf(machine),
    record: encodeEffectRecord(record),
    response: encodeGroupChanges(results),
  };
  const [goldenEntry, state, goldenRecord, response] = goldenOf('copies', samples);
  expect([goldenEntry[6], state[0], goldenRecord[0]]).toEqual([8, 11, 4]);
  expect(decodeEntry({ group: GROUP, ...OLD }, goldenEntry).commands).toEqual(COPYING);
  const { txns, logsCopies } = GroupStateMachine.fromAppliedState(GROUP, state);
  expect([logsCopies, ...[...txns.records.values()].map(({ decisionIndex }) => decisionIndex)]).toEqual([
    true,
    undefined,
    2,
  ]);
  const resolved = { group: GROUP, prepareIndex: 1, home: REMOTE.home, decisionIndex: 900, isCopy: false };
  expect(changesOf({ ...position, commands: COPYING }, decodeEffectRecord(goldenRecord))).toEqual(changes);
  expect(changes.map(({ key, part }) => [text(key), part])).toEqual([
    ['o', undefined],
    ...['a', 'old 1', 'n', 'old 2'].map((key) => [key, resolved]),
    ['c', { group: VOTE.group, prepareIndex: VOTE.index, home: GROUP, decisionIndex: 2, isCopy: true }],
  ]);
  expect(decodeGroupChanges(response)).toMatchObject(results);
});

test('after format 8, a decision without copies is void if it writes in several groups (rule 32)', () => {
  const machine = prepared();
  apply(machine, entryOf(COPYING, TIME_MS));
  const late = [decisionOf(4, { writes: [incrementOf('p')] }), decisionOf(5, {})];
  late[1].step.layout = { checks: [], reads: [0], writes: [0] };
  expect(apply(machine, entryOf(late, TIME_MS)).results).toMatchObject(['void', { verdict: { ok: true } }]);
});

test('a decision outside its term is void, and stores nothing', () => {
  const machine = new GroupStateMachine(GROUP, MULTI_SHARD_LIMITS);
  expect(apply(machine, entryOf(OPENING.slice(1), TIME_MS), 4).results).toEqual(['void']);
  expect([machine.txns.isEmpty, machine.outcomeOf(IDENTITY)]).toEqual([true, undefined]);
});

test('a commit applies only to the prepare that it names', () => {
  for (const index of [0, 2]) {
    const machine = prepared();
    apply(machine, entryOf([commandOf({ kind: 'resolve', attempt: REMOTE, index, commits: true })], TIME_MS));
    expect(machine.txns.parts.size).toBe(1);
  }
});

test('a home refuses a commit record beyond its bound, and stores no outcome', () => {
  const machine = new GroupStateMachine(GROUP, MULTI_SHARD_LIMITS);
  for (let counter = 2; machine.txns.recordBytes < 4 * 2 ** 20; counter++) {
    machine.txns.addRecord({ attempt: { ...OWN, counter }, prepares: new Array(15).fill(VOTE) });
  }
  expect(apply(machine, entryOf(OPENING.slice(1), TIME_MS)).results).toEqual(['full']);
  expect(machine.outcomeOf(IDENTITY)).toBeUndefined();
});

test('the consistency check compares the prepared parts', () => {
  const other = prepared();
  other.txns.removePart(other.txns.oldest!);
  const [one, two] = [prepared(), other].map((machine) => encoded((to) => machine.encodeComparableState(to)));
  expect(one).not.toEqual(two);
});

const recodeEntry = (bytes: Uint8Array): Uint8Array => {
  const { commands, timeMs } = decodeEntry({ group: GROUP, ...OLD }, bytes);
  return entryOf(commands, timeMs);
};

test.each([
  ['opening', recodeEntry],
  ['closing', recodeEntry],
  ['state', (bytes: Uint8Array) => stateOf(GroupStateMachine.fromAppliedState(GROUP, bytes))],
  ['sharing', recodeEntry],
  ['sharedState', (bytes: Uint8Array) => stateOf(GroupStateMachine.fromAppliedState(GROUP, bytes))],
  ['record', (bytes: Uint8Array) => encodeEffectRecord(decodeEffectRecord(bytes))],
] as const)('damaged bytes of the %s give a RangeError, or survive a round trip', (name, recode) => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const intact = { ...SAMPLES, ...SHARING_SAMPLES }[name];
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

test('puts with an absolute expiry keep their bytes, and are deletes from that time on', () => {
  const until = (key: string, afterMs: number) => ({ ...putOf(key, 'v'), expiresAtMs: TIME_MS + afterMs });
  const writes = (n: number) => [until(`a ${n}`, 11), until(`old ${n}`, 10), until(`none ${n}`, 1)];
  const commands = [
    { identity: undefined, operations: [], txn: txnOf({ writes: writes(1) }) },
    commandOf({ kind: 'prepare', attempt: REMOTE }, { writes: writes(2) }),
  ];
  const [entry] = goldenOf('absolute-expiry', { entry: entryOf(commands, TIME_MS) });
  expect(decodeEntry({ group: GROUP, ...OLD }, entry).commands).toEqual(commands);
  // After an election, the group's time can be later than the entry's.
  const machine = new GroupStateMachine(GROUP, MULTI_SHARD_LIMITS);
  apply(machine, entryOf([], TIME_MS + 10));
  const changes = changesOf({ term: 3, index: 2, timeMs: TIME_MS, commands }, apply(machine, entry).record);
  const [part] = machine.txns.parts.values();
  expect([...changes, ...part.writes].map(({ kind, key, expiresAtMs }) => [kind, text(key), expiresAtMs])).toEqual([
    ['put', 'a 1', TIME_MS + 11],
    ['delete', 'old 1', 0],
    ['put', 'a 2', TIME_MS + 11],
    ['delete', 'old 2', 0],
  ]);
});

test('range records keep their bytes, and change no key', () => {
  const commands = [
    { clientId: 'ab'.repeat(16), start: utf8('old'), end: utf8('ole') },
    { clientId: '', start: utf8(''), end: utf8('') },
  ].map((range) => ({ identity: undefined, operations: [], txn: undefined, range }));
  const [entry] = goldenOf('range-records', { entry: entryOf(commands, TIME_MS) });
  expect(decodeEntry({ group: GROUP, ...OLD }, entry).commands).toEqual(commands);
  const { record } = apply(new GroupStateMachine(GROUP, MULTI_SHARD_LIMITS), entry);
  expect(changesOf({ term: 3, index: 1, timeMs: TIME_MS, commands }, record)).toEqual([]);
});
