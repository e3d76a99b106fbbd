// The meta group's record of a split (docs/rules.md, 23), and the formats of level 12.
// NORI_UPDATE_GOLDEN=split writes the golden file if it is missing.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { SPLIT_LEVEL } from '../../../src/domain/cluster/features.js';
import { decodeMetaCommand, encodeMetaCommand, type MetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { ATTEMPTS_MAX, NO_SPLIT, SPLIT_GROUPS_MAX, splitAfter } from '../../../src/domain/cluster/split-state.js';
import { hexToBytes, toHex } from '../../../src/domain/codec/hex.js';
import { describeNode } from './zoned-cluster.js';

const MEMBERS = ['n1', 'n2', 'n3'];
const begin = (attempt: number, groupCount = 4) => ({ type: 'begin-split', attempt, groupCount }) as const;
const abort = (attempt: number, isFinal = false) =>
  ({ type: 'abort-split', attempt, reason: 'Why.', isFinal }) as const;
const commit = (attempt: number) => ({ type: 'commit-split', attempt }) as const;
const CANCEL = { type: 'cancel-split' } as const;
/** For the entries from 10 on. */
const COMMANDS = [begin(0, 6), CANCEL, begin(11), abort(12), commit(13)];

const formed = (level = SPLIT_LEVEL, groupCount = 1): MetaState => {
  const state = new MetaState();
  const settings = { shardCount: 8, groupCount, replicationFactor: 3, protocolVersion: 1 };
  state.apply({ type: 'form', settings, members: MEMBERS }, 2);
  for (const [at, id] of MEMBERS.entries()) state.apply({ type: 'register', node: describeNode(id, level) }, 3 + at);
  state.apply({ type: 'join', node: describeNode('n4', level) }, 6);
  return state;
};

const stateAfter = (commands: readonly MetaCommand[]): MetaState => {
  const state = formed();
  for (const [at, command] of commands.entries()) expect(state.apply(command, 10 + at)).toEqual({ ok: true });
  return state;
};

test('a late or repeated command changes nothing (rule 23)', () => {
  for (let count = 1; count <= COMMANDS.length; count++) {
    const state = stateAfter(COMMANDS.slice(0, count));
    const before = toHex(state.encode());
    const outcomes = [10, 11, 12, 13].filter((attempt) => attempt < 9 + count).flatMap((at) => [commit(at), abort(at)]);
    for (const late of [...COMMANDS.slice(0, count).filter((each) => each !== CANCEL), ...outcomes]) {
      state.apply(late, 20);
      expect(toHex(state.encode()), `${JSON.stringify(late)} after ${count} commands`).toBe(before);
    }
  }
});

test('a committed split is final, and a stopped one commits nothing', () => {
  const done = stateAfter(COMMANDS).split;
  for (const command of [CANCEL, begin(14), abort(14), commit(14)])
    expect(splitAfter(done, command, 20)).toMatch('split');
  expect(splitAfter(stateAfter([begin(0), CANCEL]).split, commit(11), 20)).toMatch('has ended');
});

test('a split gives up after its last attempt or a final abort, and remembers only a cancel', () => {
  const aborts = Array.from({ length: ATTEMPTS_MAX }, (_, at) => abort(10 + at));
  expect(stateAfter([begin(0), ...aborts.slice(0, -1)]).split.phase).toBe('copying');
  for (const commands of [aborts, [abort(10, true)]]) {
    expect(stateAfter([begin(0), ...commands]).split).toMatchObject({ phase: 'stopped', wasCancelled: false });
  }
  const again = stateAfter([begin(0), abort(10), CANCEL, begin(12)]).split;
  expect(again).toMatchObject({ phase: 'copying', failedAttempts: 0, wasCancelled: true });
});

test('a split needs one group, its feature level, and a possible number of groups', () => {
  expect(formed(SPLIT_LEVEL, 2).apply(begin(0), 10)).toMatchObject({ code: 'INVALID' });
  const old = formed(SPLIT_LEVEL - 1);
  expect([old.apply(begin(0), 10), old.split]).toMatchObject([{ code: 'TOO_OLD' }, NO_SPLIT]);
  for (const count of [0, 1, SPLIT_GROUPS_MAX + 1])
    expect(splitAfter(NO_SPLIT, begin(0, count), 10)).toMatch('makes 2');
});

test('a change of the replicas ends the attempt, and a change of the preferred leader does not (rule 23)', () => {
  const [{ replicas }] = formed().groups;
  const changes: MetaCommand[] = [
    { type: 'add-replica', groupIndex: 0, nodeId: 'n4' },
    { type: 'remove-replica', groupIndex: 0, replicaId: 1 },
    { type: 'replace-node', node: { ...describeNode('n3', SPLIT_LEVEL), incarnation: 'blank-7f' }, formerNumber: 3 },
    { type: 'prefer', groupIndex: 0, replicaId: replicas[1].replicaId },
  ];
  const commits = changes.map((change) => stateAfter([begin(0), change]).apply(commit(10), 20).ok);
  expect(commits).toEqual([false, false, false, true]);
});

test('the new replicas have the same nodes, and IDs that the old group has never had (rule 23)', () => {
  const moves = [
    { type: 'add-replica', groupIndex: 0, nodeId: 'n4' },
    { type: 'remove-replica', groupIndex: 0, replicaId: 1 },
  ] as const;
  const [old] = stateAfter(moves).groups;
  const { groups, groupOfShard } = stateAfter([...moves, begin(0), commit(12)]);
  expect([...groupOfShard]).toEqual([1, 1, 2, 2, 3, 3, 4, 4]);
  for (const { replicas, initialReplicas, nextReplicaId } of groups) {
    const ids = replicas.map(({ replicaId }) => replicaId);
    expect(replicas.map(({ nodeId }) => nodeId)).toEqual(old.replicas.map(({ nodeId }) => nodeId));
    expect(ids.filter((id) => id < old.nextReplicaId || id >= nextReplicaId)).toEqual([]);
    expect(initialReplicas).toEqual(ids.toSorted());
  }
});

test('reads and writes the golden entries and states of a split', () => {
  const file = new URL('./golden/split.hex', import.meta.url);
  const states = COMMANDS.map((_, at) => stateAfter(COMMANDS.slice(0, at + 1)));
  const written = [...COMMANDS.map(encodeMetaCommand), ...states.map((state) => state.encode())].map(toHex);
  if (process.env.NORI_UPDATE_GOLDEN === 'split' && !existsSync(file)) writeFileSync(file, `${written.join('\n')}\n`);
  const golden = readFileSync(file, 'utf8').trim().split(/\s+/);
  expect(written).toEqual(golden);
  expect(golden.splice(0, COMMANDS.length).map((hex) => decodeMetaCommand(hexToBytes(hex)))).toEqual(COMMANDS);
  for (const [at, { split, groups }] of states.entries()) {
    const state = MetaState.decode(hexToBytes(golden[at]));
    for (const each of [state, MetaState.decode(state.encodeWithoutUsers())]) {
      expect([each.level, each.split, each.groups]).toEqual([SPLIT_LEVEL, split, groups]);
    }
  }
});

test('random commands give the same state after a snapshot at any point', () => {
  const first = seedFromEnv();
  let splits = 0;
  for (let seed = first; seed < first + 100; seed++) {
    const rng = new Rng(seed);
    const one = formed();
    let other = formed();
    for (let index = 10; index < 40; index++) {
      const attempt = rng.chance(0.7) ? one.split.attempt : rng.int(index);
      const command = rng.pick<MetaCommand>([
        ...[begin(attempt, rng.range(1, 5)), abort(attempt, rng.chance(0.2)), commit(attempt), CANCEL],
        { type: 'add-replica', groupIndex: rng.int(2), nodeId: 'n4' },
        { type: 'remove-replica', groupIndex: rng.int(2), replicaId: rng.range(1, 8) },
      ]);
      const result = one.apply(command, index);
      expect(other.apply(decodeMetaCommand(encodeMetaCommand(command)), index), `NORI_SEED=${seed}`).toEqual(result);
      if (rng.chance(0.3)) other = MetaState.decode(other.encode());
    }
    expect(other.encode(), `NORI_SEED=${seed}`).toEqual(one.encode());
    if (one.split.phase === 'done') splits++;
  }
  expect(splits).toBeGreaterThan(10);
});

test('damaged bytes give a RangeError, or a value that can be encoded again', () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const state = stateAfter(COMMANDS.slice(0, -1)).encode();
  for (let round = 0; round < Number(process.env.NORI_ROUNDS ?? 1000); round++) {
    const isState = round % 2 === 0;
    const damaged = [...(isState ? state : encodeMetaCommand(rng.pick(COMMANDS)))];
    // The split is at the end of the state.
    damaged.splice(-1 - rng.int(16), rng.int(3), ...rng.bytes(rng.int(3)));
    try {
      if (isState) MetaState.decode(Uint8Array.from(damaged)).encode();
      else encodeMetaCommand(decodeMetaCommand(Uint8Array.from(damaged)));
    } catch (error) {
      expect(error, `NORI_SEED=${seed}`).toBeInstanceOf(RangeError);
    }
  }
});
