// Replacement of a node that is up but cannot keep up. Each node runs its own reconciler on one shared meta state.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import { MetaPlacement } from '../../../src/core/cluster/meta-placement.js';
import type { MetaClient } from '../../../src/core/meta/meta-client.js';
import { type ControllableLog, PlacementReconciler } from '../../../src/core/placement/placement-reconciler.js';
import { decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import { type GroupConfig, votersOnly } from '../../../src/domain/cluster/group-config.js';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import type { MetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import type { NodeDescriptor } from '../../../src/domain/cluster/node-descriptor.js';
import type { GroupControl } from '../../../src/ports/group-control.js';
import { silentLogger } from '../../../src/ports/logger.js';
import type { Membership, Peer } from '../../../src/ports/membership.js';
import type { PeerLag } from '../../../src/ports/replicated-log.js';

const REPLACE_AFTER_MS = 20_000;

/** One group on n1 to n3. The last node leads the meta group, so with four nodes it sees no lag itself. */
const startCluster = (count: number) => {
  const clock = new VirtualClock();
  const ids = Array.from({ length: count }, (_, i) => `n${i + 1}`);
  const state = new MetaState();
  let index = 0;
  const apply = (command: MetaCommand) => ({ result: state.apply(command, ++index), state });
  const settings = { shardCount: 1, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
  apply({ type: 'form', settings, members: ids.slice(0, 3) });
  for (const id of ids.slice(3)) {
    apply({
      type: 'join',
      node: { id, incarnation: id, capabilities: decodeCapabilities('1'), gossip: '', http: '', stores: [] },
    });
  }
  const hosts = (): string[] => state.groups[0]!.replicas.map(({ nodeId }) => nodeId);
  const [leader, other, slow] = hosts() as [string, string, string];
  const lag = { nodeId: slow, bytes: 1 << 30, isPaced: false, isAbandoned: false, isStalled: false };
  const down = new Set<string>();
  let config: GroupConfig = votersOnly([1, 2, 3]);
  const group: GroupControl = {
    isDamaged: false,
    leads: true,
    leaderNode: leader,
    get config() {
      return config;
    },
    isCaughtUp: () => true,
    add: async (learners) => {
      config = { ...config, learners };
    },
    replace: async (replicaId, by) => {
      config = votersOnly([...config.voters.filter((id) => id !== replicaId), by]);
    },
    remove: () => Promise.reject(new Error('a voter must be replaced, not removed')),
    transferLeadership: () => true,
    prefer: () => {},
    setPeer: () => {},
  };
  const keepers = new Map<string, PlacementReconciler>();
  for (const nodeId of ids) {
    const others = ids.filter((id) => id !== nodeId);
    const reachable = (): string[] => others.filter((id) => !down.has(id));
    const peers = others.map(
      (id): Peer => ({ nodeId: id, address: '', state: 'alive', descriptor: new Uint8Array(0) }),
    );
    const membership = { peers: () => peers, onChange: () => () => {} } as unknown as Membership;
    const directory = new ClusterDirectory({ nodeId, descriptor: {} as NodeDescriptor, membership });
    const meta = { leads: nodeId === ids.at(-1) };
    const log = {
      control: (id: number) => (id === META_GROUP ? meta : nodeId === leader ? group : undefined),
      localReplicas: () => [],
      readBarrier: async () => {},
      health: { peerLag: (): PeerLag[] => (nodeId === leader && hosts().includes(slow) ? [lag] : []) },
    } as unknown as ControllableLog;
    const reconciler = new PlacementReconciler({
      clock,
      logger: silentLogger,
      directory,
      connected: reachable,
      calls: { reachable, call: (peer, _method, body) => keepers.get(peer)!.handleSlowNodeReport(body) },
      placement: new MetaPlacement(() => state, directory, undefined),
      client: { propose: async (command: MetaCommand) => apply(command) } as unknown as MetaClient,
      state: () => state,
      log,
      replaceAfterMs: REPLACE_AFTER_MS,
    });
    keepers.set(nodeId, reconciler);
    reconciler.wake();
  }
  const pass = async (ms: number): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += 250) {
      await new Promise((resolve) => setImmediate(resolve));
      clock.advance(250);
    }
  };
  return { state, hosts, leader, other, slow, lag, down, pass };
};

test.each(['isAbandoned', 'isStalled'] as const)(
  'moves a replica to a free node after replace-after-s: %s',
  async (why) => {
    const { state, hosts, leader, other, slow, lag, pass } = startCluster(4);
    lag[why] = true;
    await pass(REPLACE_AFTER_MS - 1_000);
    expect(hosts()).toEqual([leader, other, slow]);
    await pass(5_000);
    expect(hosts()).toEqual([leader, other, 'n4']);
    expect(state.nodes.has(slow)).toBe(true);
  },
);

test('keeps a node that recovers in time, and counts from the start when it falls behind again', async () => {
  const { hosts, slow, lag, pass } = startCluster(4);
  for (const isAbandoned of [true, false, true]) {
    lag.isAbandoned = isAbandoned;
    await pass(REPLACE_AFTER_MS - 2_000);
  }
  expect(hosts()).toContain(slow);
  expect(hosts()).toHaveLength(3);
});

test('changes nothing when no node is free', async () => {
  const { state, lag, pass } = startCluster(3);
  const { epoch } = state;
  lag.isAbandoned = true;
  await pass(2 * REPLACE_AFTER_MS);
  expect(state.epoch).toBe(epoch);
});

test('uses the slow node again to replace a dead one', async () => {
  const { hosts, other, slow, lag, down, pass } = startCluster(4);
  lag.isAbandoned = true;
  await pass(REPLACE_AFTER_MS + 5_000);
  expect(hosts()).not.toContain(slow);
  lag.isAbandoned = false;
  down.add(other);
  await pass(REPLACE_AFTER_MS + 5_000);
  expect(hosts()).toContain(slow);
  expect(hosts()).not.toContain(other);
});
