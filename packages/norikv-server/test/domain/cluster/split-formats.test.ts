// The meta group's formats of levels 12 and 13. NORI_UPDATE_GOLDEN=level-N writes that golden file if it is missing.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { decodeMetaCommand, encodeMetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { hexToBytes, toHex } from '../../../src/domain/codec/hex.js';
import { describeNode } from './zoned-cluster.js';

const MEMBERS = ['n1', 'n2', 'n3'];
const SETTINGS = { shardCount: 8, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
/** Each has its position, from 1, as its log index. */
const COMMANDS = [
  { type: 'form', settings: SETTINGS, members: MEMBERS, hasDefaultGroup: true },
  ...MEMBERS.map((id) => ({ type: 'register', node: describeNode(id, 12) })),
  { type: 'cancel-split' },
  { type: 'begin-split', attempt: 5, groupCount: 4 },
  { type: 'abort-split', attempt: 6, reason: 'Too slow.', isFinal: false },
  { type: 'commit-split', attempt: 7 },
];

test('reads and writes the golden commands of a split, and the states after them', () => {
  const file = new URL('./golden/level-12.hex', import.meta.url);
  const state = new MetaState();
  const states = COMMANDS.map((command, at) => {
    expect(state.apply(command, at + 1)).toEqual({ ok: true });
    return state.encode();
  });
  const written = [...COMMANDS.map(encodeMetaCommand), ...states.slice(-4)].map(toHex);
  if (process.env.NORI_UPDATE_GOLDEN === 'level-12' && !existsSync(file))
    writeFileSync(file, `${written.join('\n')}\n`);
  const golden = readFileSync(file, 'utf8').trim().split(/\s+/);
  expect(written).toEqual(golden);
  const decoded = golden.splice(-4).map((hex) => MetaState.decode(hexToBytes(hex)));
  expect(golden.map((hex) => decodeMetaCommand(hexToBytes(hex)))).toEqual(COMMANDS);
  expect(decoded.map(({ level, groups, split }) => ({ level, groups: groups.length, ...split }))).toMatchObject([
    { level: 12, groups: 1, phase: 'stopped', attempt: 5, wasCancelled: true },
    { level: 12, groups: 1, phase: 'copying', attempt: 6, groupCount: 4 },
    { level: 12, groups: 1, phase: 'copying', attempt: 7, failedAttempts: 1, reason: 'Too slow.' },
    { level: 12, groups: 4, phase: 'done', replicaIdOffset: 3 },
  ]);
});

const BOUNDARY = { end: { term: 2, index: 300 }, start: { term: 1002, index: 301 }, timeMs: 1_800_000_000_000 };
const COMMIT = { ...COMMANDS.at(-1), boundary: BOUNDARY };

const stateAfter = (levels: readonly number[], commit): MetaState => {
  const registrations = MEMBERS.map((id, at) => ({ type: 'register', node: describeNode(id, levels[at]) }));
  const state = new MetaState();
  for (const [at, command] of [COMMANDS[0], ...registrations, ...COMMANDS.slice(4, -1), commit].entries()) {
    expect(state.apply(command, at + 1)).toEqual({ ok: true });
  }
  return state;
};

test('reads and writes the golden commit with a boundary, and the state after it', () => {
  const file = new URL('./golden/level-13.hex', import.meta.url);
  const written = [encodeMetaCommand(COMMIT), stateAfter([13, 13, 13], COMMIT).encode()].map(toHex);
  if (process.env.NORI_UPDATE_GOLDEN === 'level-13' && !existsSync(file))
    writeFileSync(file, `${written.join('\n')}\n`);
  const golden = readFileSync(file, 'utf8').trim().split(/\s+/);
  expect(written).toEqual(golden);
  expect(decodeMetaCommand(hexToBytes(golden[0]))).toEqual(COMMIT);
  const { level, split } = MetaState.decode(hexToBytes(golden[1]));
  expect([level, split.boundary]).toEqual([13, BOUNDARY]);
});

test('beside a member of level 12, a commit with a boundary gives the state of that member (rule 23)', () => {
  expect(stateAfter([13, 12, 13], COMMIT).encode()).toEqual(stateAfter([13, 12, 13], COMMANDS.at(-1)).encode());
});
