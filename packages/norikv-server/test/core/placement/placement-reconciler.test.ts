// Leadership transfers and configuration changes while replicas move.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import { MetaPlacement } from '../../../src/core/cluster/meta-placement.js';
import type { MetaClient } from '../../../src/core/meta/meta-client.js';
import { type ControllableLog, PlacementReconciler } from '../../../src/core/placement/placement-reconciler.js';
import { decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { asGroupId, type GroupId, META_GROUP } from '../../../src/domain/cluster/groups.js';
import type { MetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { encodeDescriptor, type NodeDescriptor } from '../../../src/domain/cluster/node-descriptor.js';
import type { GroupControl } from '../../../src/ports/group-control.js';
import { silentLogger } from '../../../src/ports/logger.js';
import type { Membership, Peer } from '../../../src/ports/membership.js';
import { describeNode, ZonedCluster } from '../../domain/cluster/zoned-cluster.js';

const leavingLeader = (): MetaState => {
  const state = new MetaState();
  const settings = { shardCount: 1, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
  const n4 = {
    id: 'n4',
    incarnation: 'log of n4',
    capabilities: decodeCapabilities('1'),
    gossip: '',
    http: '',
    stores: [],
  };
  const commands: MetaCommand[] = [
    { type: 'form', settings, members: ['n1', 'n2', 'n3'] },
    { type: 'join', node: n4 },
  ];
  for (const [index, command] of commands.entries()) expect(state.apply(command, index + 1)).toEqual({ ok: true });
  const leader = state.groups[0]!.replicas[0]!.nodeId;
  expect(state.apply({ type: 'decommission', id: leader, isLeaving: true }, 3)).toEqual({ ok: true });
  expect(state.apply({ type: 'add-replica', groupIndex: 0, nodeId: 'n4' }, 4)).toEqual({ ok: true });
  return state;
};

/** A log that returns this control for all its groups. */
const logOf = (control: GroupControl | undefined) =>
  ({
    control: (group: GroupId) => (group === META_GROUP ? undefined : control),
    localReplicas: () => [],
  }) as unknown as ControllableLog;

const keeperOf = (
  state: MetaState,
  directory: ClusterDirectory,
  connected: readonly string[],
  log: ControllableLog,
  logger = silentLogger,
  isFenced = () => false,
  client = {} as MetaClient,
) => {
  const clock = new VirtualClock();
  const placement = new MetaPlacement(() => state, directory, undefined);
  const reconciler = new PlacementReconciler({
    clock,
    logger,
    directory,
    connected: () => connected,
    placement,
    client,
    state: () => state,
    log,
    replaceAfterMs: 300_000,
    isFenced,
  });
  return { reconciler, placement, clock };
};

test('does not transfer leadership to a replica that has not caught up', async () => {
  const state = leavingLeader();
  const [own, dead, alive] = state.groups[0]!.replicas;
  const peers = state.groups[0]!.replicas.slice(1).map(
    ({ nodeId }): Peer => ({
      nodeId,
      address: '',
      state: nodeId === dead!.nodeId ? 'dead' : 'alive',
      descriptor: new Uint8Array(0),
    }),
  );
  const membership = { peers: () => peers, onChange: () => () => {} } as unknown as Membership;
  const directory = new ClusterDirectory({ nodeId: own!.nodeId, descriptor: {} as NodeDescriptor, membership });
  const heirs = new Set<number>();
  const control = {
    leads: true,
    config: votersOnly([1, 2, 3, 4]),
    isCaughtUp: (replicaId: number) => replicaId !== dead!.replicaId,
    transferLeadership: (candidates: readonly number[]) => candidates.every((id) => heirs.add(id)),
    setPeer: () => {},
    prefer: () => {},
  } as unknown as GroupControl;
  const { reconciler } = keeperOf(state, directory, [alive!.nodeId, 'n4'], logOf(control));
  reconciler.wake();
  await new Promise((resolve) => setImmediate(resolve));
  reconciler.close();
  expect([...heirs]).toEqual([alive!.replicaId, 4]);
});

test.each([
  [3, []],
  [1, ['voter']],
])(
  "a leader that cannot hand over promotes its own host's learner only on a single host (%d)",
  async (hosts, added) => {
    const cluster = new ZonedCluster(new Array(hosts).fill(''), 1);
    const { nodeId } = cluster.state.groups[0].replicas[0];
    cluster.apply({ type: 'join', node: describeNode(`${nodeId}~1`) });
    cluster.apply({ type: 'add-replica', groupIndex: 0, nodeId: `${nodeId}~1` });
    const others = cluster.up.filter((id) => id !== nodeId);
    const peers = others.map((id) => ({ nodeId: id, address: '', state: 'alive', descriptor: new Uint8Array(0) }));
    const membership = { peers: () => peers, onChange: () => () => {} };
    const directory = new ClusterDirectory({ nodeId, descriptor: {}, membership });
    const actions = [];
    const control = {
      leads: true,
      config: { ...votersOnly([1, 2, 3].slice(0, hosts)), learners: [hosts + 1] },
      isCaughtUp: () => true,
      transferLeadership: () => void actions.push('transfer'),
      add: async (_ids, as) => void actions.push(as),
      setPeer: () => {},
      prefer: () => {},
    };
    const { reconciler } = keeperOf(cluster.state, directory, others, logOf(control));
    reconciler.wake();
    await new Promise((resolve) => setImmediate(resolve));
    reconciler.close();
    expect(actions).toEqual(['transfer', ...added]);
  },
);

test('a new replica joins as a learner, and replaces a voter only once it has caught up (rule 11)', async () => {
  const state = leavingLeader();
  const [leaving, own] = state.groups[0].replicas;
  const others = [...state.nodes.keys()].filter((id) => id !== own.nodeId);
  const peers = others.map((nodeId) => ({ nodeId, address: '', state: 'alive', descriptor: new Uint8Array(0) }));
  const membership = { peers: () => peers, onChange: () => () => {} };
  const directory = new ClusterDirectory({ nodeId: own.nodeId, descriptor: {}, membership });
  const nextChanges = async (learners, hasCaughtUp) => {
    const changes = [];
    const control = {
      leads: true,
      config: { ...votersOnly([1, 2, 3]), learners },
      isCaughtUp: (replicaId) => replicaId !== 4 || hasCaughtUp,
      add: async (ids, role) => void changes.push(`add ${ids} as ${role}`),
      remove: async (id) => void changes.push(`remove ${id}`),
      replace: async (id, next) => void changes.push(`replace ${id} with ${next}`),
      setPeer: () => {},
      prefer: () => {},
    };
    const { reconciler } = keeperOf(state, directory, others, logOf(control));
    reconciler.wake();
    await new Promise((resolve) => setImmediate(resolve));
    reconciler.close();
    return changes;
  };
  expect(await nextChanges([], false)).toEqual(['add 4 as learner']);
  expect(await nextChanges([4], false)).toEqual([]);
  expect(await nextChanges([4], true)).toEqual([`replace ${leaving.replicaId} with 4`]);
});

test("removes a move's new voter instead of a live one once it has died (rule 27)", async () => {
  const state = leavingLeader();
  const [, own, other] = state.groups[0].replicas;
  const up = [state.groups[0].replicas[0].nodeId, other.nodeId];
  const peers = up.map((nodeId) => ({ nodeId, address: '', state: 'alive', descriptor: new Uint8Array(0) }));
  const membership = { peers: () => peers, onChange: () => () => {} };
  const directory = new ClusterDirectory({ nodeId: own.nodeId, descriptor: {}, membership });
  const removed = [];
  const control = {
    ...{ leads: true, config: votersOnly([1, 2, 3, 4]), setPeer: () => {}, prefer: () => {} },
    isCaughtUp: (replicaId) => replicaId !== 4,
    remove: async (replicaId) => void removed.push(replicaId),
  };
  const { reconciler } = keeperOf(state, directory, up, logOf(control));
  reconciler.wake();
  await new Promise((resolve) => setImmediate(resolve));
  reconciler.close();
  expect(removed).toEqual([4]);
});

test('soon stops expecting a node to lead that gossips but is not connected', async () => {
  const state = new MetaState();
  const settings = { shardCount: 1, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
  state.apply({ type: 'form', settings, members: ['n1', 'n2', 'n3'] }, 1);
  const [broken, next, own] = state.groups[0]!.replicas.map(({ nodeId }) => nodeId);
  const peers = [broken!, next!].map(
    (nodeId): Peer => ({ nodeId, address: '', state: 'alive', descriptor: new Uint8Array(0) }),
  );
  const membership = { peers: () => peers, onChange: () => () => {} } as unknown as Membership;
  const directory = new ClusterDirectory({ nodeId: own!, descriptor: {} as NodeDescriptor, membership });
  const { reconciler, placement, clock } = keeperOf(state, directory, [next!], logOf(undefined));
  reconciler.wake();
  await new Promise((resolve) => setImmediate(resolve));
  expect(placement.expectedLeader(asGroupId(1))).toBe(broken);
  clock.advance(3_000);
  expect(placement.expectedLeader(asGroupId(1))).toBe(next);
  reconciler.close();
});

test('removes a replica from the configuration that the meta state has already removed', async () => {
  const state = new MetaState();
  const settings = { shardCount: 1, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
  const n4 = {
    id: 'n4',
    incarnation: 'log of n4',
    capabilities: decodeCapabilities('1'),
    gossip: '',
    http: '',
    stores: [],
  };
  state.apply({ type: 'form', settings, members: ['n1', 'n2', 'n3'] }, 1);
  state.apply({ type: 'join', node: n4 }, 2);
  state.apply({ type: 'add-replica', groupIndex: 0, nodeId: 'n4' }, 3);
  const own = state.groups[0]!.replicas[0]!.nodeId;
  const others = ['n1', 'n2', 'n3', 'n4'].filter((nodeId) => nodeId !== own);
  const peers = others.map((nodeId): Peer => ({ nodeId, address: '', state: 'alive', descriptor: new Uint8Array(0) }));
  const membership = { peers: () => peers, onChange: () => () => {} } as unknown as Membership;
  const directory = new ClusterDirectory({ nodeId: own, descriptor: {} as NodeDescriptor, membership });
  let config = votersOnly([1, 2, 3]);
  const control = {
    leads: true,
    get config() {
      return config;
    },
    isCaughtUp: () => false,
    setPeer: () => {},
    prefer: () => {},
    add: async (learners: readonly number[]) => {
      config = { ...config, learners };
    },
    remove: async (id: number) => {
      config = { ...config, learners: config.learners.filter((each) => each !== id) };
    },
  } as unknown as GroupControl;
  const { reconciler, clock } = keeperOf(state, directory, others, logOf(control));
  const pass = async () => {
    for (let steps = 0; steps < 50; steps++) {
      clock.advance(20);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  reconciler.wake();
  await pass();
  expect(config.learners).toEqual([4]);
  state.apply({ type: 'remove-replica', groupIndex: 0, replicaId: 4 }, 4);
  await pass();
  reconciler.close();
  expect(config).toEqual(votersOnly([1, 2, 3]));
});

test('logs a failed move with the group id and the released `shard` field', async () => {
  const state = leavingLeader();
  const nodeId = state.groups[0]!.replicas[0]!.nodeId;
  const directory = new ClusterDirectory({ nodeId, descriptor: {} as NodeDescriptor, membership: undefined });
  const log = { ...logOf(undefined), awaitLeader: () => Promise.reject(new Error('no leader')) };
  const logged: object[] = [];
  const logger = { ...silentLogger, debug: (fields: object) => void logged.push(fields) };
  const { reconciler } = keeperOf(state, directory, ['n1', 'n2', 'n3', 'n4'], log, logger);
  reconciler.wake();
  await new Promise((resolve) => setImmediate(resolve));
  reconciler.close();
  expect(logged).toEqual([{ err: expect.any(Error), group: 1, shard: 0 }]);
});

test('neither moves nor deletes replicas while the node is fenced', async () => {
  const state = leavingLeader();
  const { nodeId } = state.groups[0]!.replicas[0]!;
  const directory = new ClusterDirectory({ nodeId, descriptor: {} as NodeDescriptor, membership: undefined });
  const actions = new Set<string>();
  const control = {
    leads: true,
    config: votersOnly([1, 2, 3]),
    setPeer: () => {},
    prefer: () => {},
    add: async () => void actions.add('add'),
  } as unknown as GroupControl;
  // The meta state does not list replica 0.
  const localReplicas = () => [{ group: asGroupId(1), replicaId: 0 }];
  const log = { ...logOf(control), localReplicas, retire: async () => void actions.add('retire') };
  let isFenced = true;
  const { reconciler } = keeperOf(state, directory, [], log, silentLogger, () => isFenced);
  reconciler.wake();
  await new Promise((resolve) => setImmediate(resolve));
  expect([...actions]).toEqual([]);
  isFenced = false;
  reconciler.wake();
  await new Promise((resolve) => setImmediate(resolve));
  reconciler.close();
  expect([...actions]).toEqual(['retire', 'add']);
});

test('gives a new node no replicas until it has recorded the zone that it gossips', async () => {
  const cluster = new ZonedCluster([...'abc'], 4);
  cluster.apply({ type: 'join', node: describeNode('n4') });
  const descriptorIn = (zone: string): NodeDescriptor => ({
    ...{ protocolVersion: 1, shardCount: 4, groups: 4, phase: 'formed', clusterId: 'ff', members: '' },
    ...{ version: '', http: '', stores: [], zone },
  });
  const peers = Object.entries({ n2: 'b', n3: 'c', n4: 'a' }).map(
    ([nodeId, zone]): Peer => ({
      nodeId,
      address: '',
      state: 'alive',
      descriptor: encodeDescriptor(descriptorIn(zone)),
    }),
  );
  const membership = { peers: () => peers, onChange: () => () => {} } as unknown as Membership;
  const directory = new ClusterDirectory({ nodeId: 'n1', descriptor: descriptorIn('a'), membership });
  const control = (group: GroupId) => (group === META_GROUP ? { leads: true } : undefined);
  const log = { control, localReplicas: () => [] } as unknown as ControllableLog;
  const proposed: MetaCommand[] = [];
  const client = { propose: async (command: MetaCommand) => proposed.push(command) } as unknown as MetaClient;
  const { reconciler } = keeperOf(cluster.state, directory, ['n2', 'n3', 'n4'], log, silentLogger, undefined, client);
  reconciler.wake();
  await new Promise((resolve) => setImmediate(resolve));
  expect(proposed).toEqual([]);
  cluster.apply({ type: 'set-zone', id: 'n4', zone: 'a' });
  reconciler.wake();
  await new Promise((resolve) => setImmediate(resolve));
  reconciler.close();
  expect(proposed).toMatchObject([{ nodeId: 'n4' }, { nodeId: 'n4' }]);
});

test.each([
  { isDamaged: false, isUp: true, removed: [1] },
  { isDamaged: true, isUp: true, removed: [] },
  { isDamaged: true, isUp: false, removed: [1] },
])('a damaged leader removes a decommissioned replica only if its node is down: %o', async (given) => {
  const state = leavingLeader();
  const [leaving, own, ...others] = state.groups[0]!.replicas.map(({ nodeId }) => nodeId);
  const up = given.isUp ? [leaving!, ...others] : others;
  const peers = up.map((nodeId): Peer => ({ nodeId, address: '', state: 'alive', descriptor: new Uint8Array(0) }));
  const membership = { peers: () => peers, onChange: () => () => {} } as unknown as Membership;
  const directory = new ClusterDirectory({ nodeId: own!, descriptor: {} as NodeDescriptor, membership });
  const removed: number[] = [];
  const control = {
    ...{ leads: true, isDamaged: given.isDamaged, config: { ...votersOnly([1, 2, 3]), learners: [4] } },
    ...{ isCaughtUp: () => true, setPeer: () => {}, prefer: () => {} },
    replace: async (replicaId: number) => removed.push(replicaId),
  } as unknown as GroupControl;
  const { reconciler } = keeperOf(state, directory, up, logOf(control));
  reconciler.wake();
  await new Promise((resolve) => setImmediate(resolve));
  reconciler.close();
  expect(removed).toEqual(given.removed);
});
