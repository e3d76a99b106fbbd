// The meta state machine is deterministic, never reuses ids, and survives snapshots.
import fc from 'fast-check';
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { capabilitiesOf, decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import {
  decodeMetaCommand,
  encodeMetaCommand,
  type MetaCommand,
  type NodeDescription,
} from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { planChanges } from '../../../src/domain/cluster/placement-plan.js';

const SETTINGS = { shardCount: 16, groupCount: 16, replicationFactor: 3, protocolVersion: 1 };
const MEMBERS = ['n1', 'n2', 'n3'];
const node = (id: string, incarnation = `log-${id}`, client = `${id}:7447`): NodeDescription => ({
  id,
  incarnation,
  capabilities: decodeCapabilities('1.0.0'),
  gossip: `${id}:7449`,
  http: `${id}:8080`,
  stores: [{ client, peer: `${id}:7448` }],
});
const formed = (): MetaState => {
  const state = new MetaState();
  state.apply({ type: 'form', settings: SETTINGS, members: MEMBERS }, 2);
  return state;
};

test('the bootstrap numbers the nodes by id, places all groups, and happens once', () => {
  const state = new MetaState();
  expect(state.apply({ type: 'form', settings: SETTINGS, members: ['n3', 'n1', 'n2'] }, 2)).toEqual({ ok: true });
  expect([...state.nodes.values()].map(({ id, number }) => [id, number])).toEqual([
    ['n1', 1],
    ['n2', 2],
    ['n3', 3],
  ]);
  expect(state.groups).toHaveLength(16);
  expect(state.groups.every(({ replicas }) => replicas.length === 3)).toBe(true);
  const before = state.encode();
  expect(state.apply({ type: 'form', settings: SETTINGS, members: ['x'] }, 9)).toEqual({ ok: true });
  expect(state.encode()).toEqual(before);
});

test('shards share groups, in ranges that are even to within one', () => {
  const settings = { ...SETTINGS, shardCount: 1024, groupCount: 24 };
  const command = { type: 'form', settings, members: MEMBERS } as const;
  const state = new MetaState();
  expect(state.apply(decodeMetaCommand(encodeMetaCommand(command)), 2)).toEqual({ ok: true });
  expect(state.groups).toHaveLength(24);
  const { groupOfShard } = state;
  const sizes = state.groups.map((_, place) => groupOfShard.filter((group) => group === place + 1).length);
  expect(new Set(sizes)).toEqual(new Set([42, 43]));
  expect([...groupOfShard].sort((a, b) => a - b)).toEqual([...groupOfShard]);
  const read = MetaState.decode(state.encode());
  expect(read.settings).toEqual(settings);
  expect(read.groupOfShard).toEqual(groupOfShard);
  expect(read.encode()).toEqual(state.encode());
});

test('uses the format of older nodes when each shard has its own group', () => {
  const state = formed();
  expect(state.encode()[0]).toBe(2);
  expect([...state.groupOfShard]).toEqual(Array.from({ length: 16 }, (_, shard) => shard + 1));
  expect(MetaState.decode(state.encode()).groupOfShard).toEqual(state.groupOfShard);
});

test('refuses commands before the bootstrap', () => {
  expect(new MetaState().apply({ type: 'join', node: node('n9') }, 2)).toMatchObject({ ok: false, code: 'NOT_FORMED' });
});

describe('the feature level', () => {
  const at = (id: string, level: number, version = '1.0.0') => ({
    ...node(id),
    capabilities: level === 1 ? decodeCapabilities(version) : capabilitiesOf(version, { buildLevel: level }),
  });

  test('is the lowest level of all members, including those that have not registered', () => {
    const state = formed();
    for (const [i, id] of MEMBERS.entries()) {
      expect(state.level).toBe(1);
      state.apply({ type: 'register', node: at(id, 2) }, i + 3);
    }
    expect(state.level).toBe(2);
    expect(MetaState.decode(state.encode()).level).toBe(2);
    expect(new MetaState().level).toBe(1);
  });

  test('never falls: older nodes are refused once all members have it', () => {
    const state = formed();
    state.apply({ type: 'register', node: at('n1', 2) }, 3);
    state.apply({ type: 'register', node: at('n2', 2) }, 4);
    // During the upgrade, old nodes can still restart and join.
    expect(state.apply({ type: 'register', node: at('n3', 1) }, 5)).toEqual({ ok: true });
    expect(state.apply({ type: 'join', node: at('n4', 1) }, 6)).toEqual({ ok: true });
    state.apply({ type: 'register', node: at('n3', 2) }, 7);
    state.apply({ type: 'register', node: at('n4', 2) }, 8);
    expect(state.apply({ type: 'register', node: at('n3', 1) }, 9)).toMatchObject({ code: 'TOO_OLD' });
    expect(state.apply({ type: 'join', node: at('n5', 1) }, 10)).toMatchObject({
      code: 'TOO_OLD',
      why: expect.stringContaining('version 1.0.0,'),
    });
    expect(state.level).toBe(2);
    expect(state.apply({ type: 'join', node: at('n5', 3) }, 11)).toEqual({ ok: true });
  });
});

describe('a node', () => {
  test('that registers with another log than it had is refused, and nothing changes', () => {
    const state = formed();
    expect(state.apply({ type: 'register', node: node('n1') }, 3)).toEqual({ ok: true });
    const before = state.encode();
    expect(state.apply({ type: 'register', node: node('n1', 'another') }, 4)).toMatchObject({ code: 'OTHER_LOG' });
    expect(state.apply({ type: 'join', node: node('n1', 'another') }, 5)).toMatchObject({ code: 'OTHER_LOG' });
    expect(state.encode()).toEqual(before);
    expect(state.apply({ type: 'register', node: node('n1', 'log-n1', 'elsewhere:1') }, 6)).toEqual({ ok: true });
    expect(state.nodes.get('n1')!.stores[0]!.client).toBe('elsewhere:1');
    expect(state.epoch).toBe(6);
  });

  test('that joins gets a number of its own, once', () => {
    const state = formed();
    expect(state.apply({ type: 'join', node: node('n4') }, 3)).toEqual({ ok: true });
    expect(state.apply({ type: 'join', node: node('n4') }, 4)).toEqual({ ok: true });
    expect(state.nodes.get('n4')!.number).toBe(4);
    expect(state.apply({ type: 'join', node: node('n5') }, 5)).toEqual({ ok: true });
    expect(state.nodes.get('n5')!.number).toBe(5);
  });

  test('is removed once it has no replicas, and cannot join again with its log', () => {
    const state = formed();
    state.apply({ type: 'join', node: node('n4') }, 3);
    expect(state.apply({ type: 'remove-node', id: 'n1' }, 4)).toMatchObject({ code: 'NODE_BUSY' });
    state.apply({ type: 'decommission', id: 'n4', isLeaving: true }, 5);
    expect(state.apply({ type: 'remove-node', id: 'n4' }, 6)).toEqual({ ok: true });
    expect(state.apply({ type: 'join', node: node('n4') }, 7)).toMatchObject({ code: 'NODE_REMOVED' });
    state.apply({ type: 'join', node: node('n5') }, 8);
    expect(state.nodes.get('n5')!.number).toBe(5);
  });
});

test('a decommission needs enough remaining nodes, and can be cancelled', () => {
  const state = formed();
  const leave = (id: string, index: number, isLeaving = true) =>
    state.apply({ type: 'decommission', id, isLeaving }, index);
  expect(leave('n1', 3)).toMatchObject({
    code: 'TOO_FEW_NODES',
    why: expect.stringMatching(/fall to 2, .* factor of 3\./),
  });
  expect(leave('n9', 4)).toMatchObject({ code: 'UNKNOWN_NODE' });
  state.apply({ type: 'join', node: node('n4') }, 5);
  expect(leave('n1', 6)).toEqual({ ok: true });
  expect(leave('n1', 7)).toEqual({ ok: true });
  expect(state.epoch).toBe(6);
  expect(leave('n2', 8)).toMatchObject({ code: 'TOO_FEW_NODES' });
  expect(leave('n1', 9, false)).toEqual({ ok: true });
  expect([...state.leavingNodes]).toEqual([]);
  expect(leave('n4', 10)).toEqual({ ok: true });
  expect([...MetaState.decode(state.encode()).leavingNodes]).toEqual(['n4']);
  state.apply({ type: 'remove-node', id: 'n4' }, 11);
  expect([...state.leavingNodes]).toEqual([]);
});

test('a removal that was proposed before the decommission was cancelled is refused', () => {
  const state = formed();
  state.apply({ type: 'join', node: node('n4') }, 3);
  state.apply({ type: 'decommission', id: 'n4', isLeaving: true }, 4);
  const decided = planChanges(state, () => 'leaving', 64);
  expect(decided).toEqual([{ type: 'remove-node', id: 'n4' }]);
  expect(state.apply({ type: 'decommission', id: 'n4', isLeaving: false }, 5)).toEqual({ ok: true });
  for (const command of decided) state.apply(command, 6);
  expect([...state.nodes.keys()]).toContain('n4');
});

test('the replication factor rises when there are enough nodes, and never falls', () => {
  const state = new MetaState();
  state.apply({ type: 'form', settings: { ...SETTINGS, replicationFactor: 1 }, members: ['n1'] }, 2);
  const replicate = (replicationFactor: number, index: number) =>
    state.apply({ type: 'replicate', replicationFactor }, index);
  expect(replicate(3, 3)).toMatchObject({ code: 'INVALID' });
  for (const id of ['n2', 'n3']) state.apply({ type: 'join', node: node(id) }, 4);
  expect(replicate(3, 5)).toEqual({ ok: true });
  expect(replicate(1, 6)).toEqual({ ok: true });
  expect([state.settings!.replicationFactor, state.epoch]).toEqual([3, 5]);
});

test('replica ids are never reused, and the last replica cannot be removed (rule 4)', () => {
  const state = formed();
  state.apply({ type: 'join', node: node('n4') }, 3);
  const given = new Set(state.groups[0]!.replicas.map(({ replicaId }) => replicaId));
  for (let index = 4; index < 20; index += 2) {
    state.apply({ type: 'add-replica', groupIndex: 0, nodeId: 'n4' }, index);
    const { replicaId } = state.groups[0]!.replicas.find(({ nodeId }) => nodeId === 'n4')!;
    expect(given.has(replicaId)).toBe(false);
    given.add(replicaId);
    state.apply({ type: 'remove-replica', groupIndex: 0, replicaId }, index + 1);
  }
  expect(state.groups[0]!.initialReplicas).toEqual([1, 2, 3]);
  for (const replicaId of [1, 2]) state.apply({ type: 'remove-replica', groupIndex: 0, replicaId }, 30);
  expect(state.apply({ type: 'remove-replica', groupIndex: 0, replicaId: 3 }, 31)).toMatchObject({ code: 'INVALID' });
  expect(state.apply({ type: 'prefer', groupIndex: 1, replicaId: 3 }, 32)).toEqual({ ok: true });
  expect(state.groups[1]!.replicas[0]!.replicaId).toBe(3);
});

const randomCommand = (rng: Rng): MetaCommand => {
  const id = `n${rng.range(1, 7)}`;
  const kinds: (() => MetaCommand)[] = [
    () => ({ type: 'register', node: node(id, rng.chance(0.8) ? `log-${id}` : 'another', `${id}:${rng.int(100)}`) }),
    () => ({ type: 'join', node: node(id) }),
    () => ({ type: 'remove-node', id }),
    () => ({ type: 'add-replica', groupIndex: rng.int(17), nodeId: id }),
    () => ({ type: 'remove-replica', groupIndex: rng.int(17), replicaId: rng.range(1, 9) }),
    () => ({ type: 'prefer', groupIndex: rng.int(17), replicaId: rng.range(1, 9) }),
    () => ({ type: 'decommission', id, isLeaving: rng.chance(0.7) }),
    () => ({ type: 'replicate', replicationFactor: rng.range(1, 5) }),
  ];
  return rng.pick(kinds)();
};

test('random commands give the same state after encoding and after a snapshot at any point', () => {
  const first = seedFromEnv();
  for (let seed = first; seed < first + 200; seed++) {
    const rng = new Rng(seed);
    const one = formed();
    let other = formed();
    for (let index = 3; index < 80; index++) {
      const command = randomCommand(rng);
      const result = one.apply(command, index);
      expect(other.apply(decodeMetaCommand(encodeMetaCommand(command)), index), `NORI_SEED=${seed}`).toEqual(result);
      if (rng.chance(0.1)) other = MetaState.decode(other.encode());
    }
    expect(other.encode(), `NORI_SEED=${seed}`).toEqual(one.encode());
    for (const { replicas } of one.groups) {
      expect(replicas.length).toBeGreaterThan(0);
      expect(new Set(replicas.map(({ nodeId }) => nodeId)).size).toBe(replicas.length);
      for (const { nodeId } of replicas) expect(one.nodes.has(nodeId)).toBe(true);
    }
  }
});

test('damaged bytes give a RangeError, never a hang', async () => {
  const state = formed().encode();
  const command = encodeMetaCommand({ type: 'join', node: node('n4') });
  await fc.assert(
    fc.property(fc.boolean(), fc.nat(), fc.nat(255), fc.nat(), (isState, at, byte, cut) => {
      const bytes = (isState ? state : command).slice();
      bytes[at % bytes.length] = byte;
      const damaged = bytes.subarray(0, bytes.length - (cut % 3));
      try {
        if (isState) MetaState.decode(damaged);
        else decodeMetaCommand(damaged);
      } catch (error) {
        expect(error).toBeInstanceOf(RangeError);
      }
    }),
    { seed: seedFromEnv() },
  );
});
