// The meta state's record of the replication factor and the leader zones, and its formats of level 14.
// NORI_UPDATE_GOLDEN=level-14 writes the golden file if it is missing.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { planLowering } from '../../../src/domain/cluster/lowering.js';
import { decodeMetaCommand, encodeMetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { NO_SPLIT } from '../../../src/domain/cluster/split-state.js';
import { crowdsFiveReplicas } from '../../../src/domain/cluster/zones.js';
import { hexToBytes, toHex } from '../../../src/domain/codec/hex.js';
import { describeNode, ZonedCluster } from './zoned-cluster.js';

const MEMBERS = ['n1', 'n2', 'n3', 'n4', 'n5'];
const setReplicas = (revision, replicationFactor, removals = new Map()) => ({
  type: 'set-replicas',
  revision,
  replicationFactor,
  removals,
});

/** Five registered nodes with one group. The next entry has index 7. */
const formed = (levels = MEMBERS.map(() => 14)) => {
  const state = new MetaState();
  const settings = { shardCount: 8, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
  const zoned = { zones: [...'abcab'], layout: [MEMBERS.slice(0, 3)] };
  state.apply({ type: 'form', settings, members: MEMBERS, zoned }, 1);
  for (const [at, id] of MEMBERS.entries())
    state.apply({ type: 'register', node: describeNode(id, levels[at]) }, at + 2);
  return state;
};

const BOUNDARY = { end: { term: 2, index: 300 }, start: { term: 1002, index: 301 }, timeMs: 1_800_000_000_000 };
const COMMANDS = [
  setReplicas(0, 5),
  ...['n4', 'n5'].map((nodeId) => ({ type: 'add-replica', groupIndex: 0, nodeId })),
  { type: 'set-leader-zones', revision: 7, zones: ['b', 'a'] },
  { type: 'begin-split', attempt: 0, groupCount: 2 },
  { type: 'commit-split', attempt: 11, boundary: BOUNDARY },
  setReplicas(10, 3, new Map([[1, [6, 10]]])),
];

test('reads and writes the golden commands of level 14, and the states after them', () => {
  const file = new URL('./golden/level-14.hex', import.meta.url);
  const state = formed();
  const states = COMMANDS.map((command, at) => {
    expect(state.apply(command, at + 7)).toEqual({ ok: true });
    return state.encode();
  });
  const written = [...COMMANDS.map(encodeMetaCommand), ...states].map(toHex);
  if (process.env.NORI_UPDATE_GOLDEN === 'level-14' && !existsSync(file))
    writeFileSync(file, `${written.join('\n')}\n`);
  const golden = readFileSync(file, 'utf8').trim().split(/\s+/);
  expect(written).toEqual(golden);
  const decoded = golden.splice(COMMANDS.length).map((hex) => MetaState.decode(hexToBytes(hex)));
  expect(golden.map((hex) => decodeMetaCommand(hexToBytes(hex)))).toEqual(COMMANDS);
  expect(decoded.map((each) => each.encode())).toEqual(states);
  expect([decoded[0].level, decoded[0].settings.replicationFactor]).toEqual([14, 5]);
  expect(decoded[0].split).toBe(NO_SPLIT);
  expect([decoded[4].split.boundary, decoded[5].split.boundary]).toEqual([undefined, BOUNDARY]);
  const lowering = new Map([
    [0, []],
    [1, [6, 10]],
  ]);
  expect(decoded.at(-1).topology).toEqual({ revision: 13, leaderZones: ['b', 'a'], lowering });
});

test('damaged commands and states fail with a RangeError, or decode', () => {
  const rng = new Rng(seedFromEnv());
  const state = formed();
  for (const [at, command] of COMMANDS.entries()) state.apply(command, at + 7);
  const samples = [
    [state.encode(), MetaState.decode],
    ...[COMMANDS[3], COMMANDS[6]].map((command) => [encodeMetaCommand(command), decodeMetaCommand]),
  ];
  for (let round = 0; round < 2000; round++) {
    const [bytes, decode] = rng.pick(samples);
    const damaged = bytes.slice(0, bytes.length - rng.int(4));
    damaged[damaged.length - 1 - rng.int(Math.min(20, damaged.length))] = rng.int(256);
    try {
      decode(damaged);
    } catch (error) {
      expect(error).toBeInstanceOf(RangeError);
    }
  }
});

test('a delayed duplicate does not undo a later choice, and a retry changes nothing (rule 27)', () => {
  const state = formed();
  expect(state.apply(setReplicas(0, 5), 7).ok).toBe(true);
  expect([state.apply(setReplicas(0, 5), 8).ok, state.topology.revision]).toEqual([true, 7]);
  expect(state.apply(setReplicas(7, 3), 9).ok).toBe(true);
  expect(state.apply(setReplicas(0, 5), 10)).toMatchObject({
    ok: false,
    why: expect.stringContaining('Another command'),
  });
  expect([state.settings.replicationFactor, state.epoch]).toEqual([3, 9]);
});

test('a refused choice leaves the state and the feature level as they were', () => {
  const refuses = (state, command) => {
    const before = state.encode();
    expect([state.apply(command, 20).ok, state.encode()]).toEqual([false, before]);
  };
  refuses(formed([14, 14, 13, 14, 14]), setReplicas(0, 5));
  refuses(formed([14, 14, 13, 14, 14]), { type: 'set-leader-zones', revision: 0, zones: ['a'] });
  refuses(formed(), setReplicas(0, 4));
  const shrinking = formed();
  shrinking.apply({ type: 'decommission', id: 'n5', isLeaving: true }, 7);
  refuses(shrinking, setReplicas(0, 5));
});

test('a lowering holds off a split and late additions, and ends with its last surplus replica', () => {
  const state = formed();
  for (const [at, command] of [...COMMANDS.slice(0, 2), setReplicas(7, 3)].entries()) state.apply(command, at + 7);
  expect([state.apply(COMMANDS[2], 10).ok, state.apply(COMMANDS[4], 11).ok]).toEqual([false, false]);
  state.apply({ type: 'remove-replica', groupIndex: 0, replicaId: 4 }, 12);
  expect([state.topology.lowering.size, state.apply(COMMANDS[4], 13).ok]).toEqual([0, true]);
});

test('five replicas survive any zone, and the plan of a lowering keeps the best spread', () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  for (let round = 0; round < 20; round++) {
    const zones = Array.from({ length: rng.range(5, 8) }, (_, at) => 'abc'[at] ?? rng.pick([...'abcd']));
    if (crowdsFiveReplicas(zones)) continue;
    const context = `NORI_SEED=${seed} ${zones}`;
    const cluster = new ZonedCluster(zones, rng.range(1, 24));
    const { state } = cluster;
    cluster.apply(setReplicas(0, 5));
    cluster.settle(rng);
    const crowding = (ids) =>
      Math.max(...ids.map((id) => ids.filter((to) => state.zoneOf(to) === state.zoneOf(id)).length));
    expect(new Set(cluster.layout.map((ids) => `${ids.length} ${crowding(ids)}`)), context).toEqual(new Set(['5 2']));
    const removals = planLowering(state, 3, () => true);
    cluster.apply(setReplicas(state.topology.revision, 3, removals));
    for (const [groupIndex, ids] of removals) {
      for (const replicaId of ids) cluster.apply({ type: 'remove-replica', groupIndex, replicaId });
    }
    expect(new Set(cluster.layout.map((ids) => `${ids.length} ${crowding(ids)}`)), context).toEqual(new Set(['3 1']));
    cluster.settle(rng);
    expect(cluster.flaws(), context).toEqual([]);
  }
});
