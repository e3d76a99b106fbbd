// Replacement of the meta group's voters when nodes are down.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import { MetaReconciler } from '../../../src/core/cluster/meta-reconciler.js';
import type { MetaClient } from '../../../src/core/meta/meta-client.js';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import type { NodeDescriptor } from '../../../src/domain/cluster/node-descriptor.js';
import type { GroupControl } from '../../../src/ports/group-control.js';
import { silentLogger } from '../../../src/ports/logger.js';
import type { Membership, Peer } from '../../../src/ports/membership.js';

const REPLACE_AFTER_MS = 300_000;
const MEMBERS = ['n1', 'n2', 'n3', 'n4'];

/** The reconciler of n1, with n2 dead. `setState` changes n2's gossip state and whether it is connected. */
const start = (isFenced = () => false, replaceAfterMs = REPLACE_AFTER_MS) => {
  const state = new MetaState();
  const settings = { shardCount: 1, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
  state.apply({ type: 'form', settings, members: MEMBERS }, 1);
  let n2: Peer['state'] = 'dead';
  let isConnected = false;
  let changed = () => {};
  const membership = {
    address: '',
    peers: () =>
      MEMBERS.slice(1).map(
        (nodeId): Peer => ({
          nodeId,
          address: '',
          state: nodeId === 'n2' ? n2 : 'alive',
          descriptor: new Uint8Array(0),
        }),
      ),
    onChange: (listener: () => void) => {
      changed = listener;
      return () => {};
    },
  } as unknown as Membership;
  let config = { ...votersOnly([1, 2, 3]), learners: [4] };
  const control = {
    leads: true as boolean,
    get config() {
      return config;
    },
    isCaughtUp: (number: number) => number !== 2,
    setPeer: () => {},
    remove: async (number: number) => {
      const others = (ids: readonly number[]) => ids.filter((id) => id !== number);
      config = { ...config, voters: others(config.voters), learners: others(config.learners) };
    },
    add: async (numbers: readonly number[], as: 'learner' | 'voter') => {
      const others = (ids: readonly number[]) => ids.filter((id) => !numbers.includes(id));
      const voters = [...others(config.voters), ...(as === 'voter' ? numbers : [])];
      config = { ...config, voters, learners: [...others(config.learners), ...(as === 'learner' ? numbers : [])] };
    },
  };
  const clock = new VirtualClock();
  const reconciler = new MetaReconciler({
    clock,
    logger: silentLogger,
    directory: new ClusterDirectory({ nodeId: 'n1', descriptor: { version: '1.0.0' } as NodeDescriptor, membership }),
    connected: () => (isConnected ? MEMBERS : MEMBERS.filter((id) => id !== 'n2')),
    client: { propose: async () => ({ result: { ok: true }, state }) } as unknown as MetaClient,
    state: () => state,
    control: () => control as unknown as GroupControl,
    initialMembers: MEMBERS,
    groupCount: 1,
    incarnation: 'log',
    replaceAfterMs,
    isFenced,
    mayRegister: () => true,
    onRegistered: () => {},
    onRefused: () => {},
  });
  const look = async (): Promise<void> => {
    for (let i = 0; i < 4; i++) {
      reconciler.wake();
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  const setState = (state: Peer['state'], connected = state === 'alive'): void => {
    n2 = state;
    isConnected = connected;
    changed();
  };
  return { reconciler, clock, control, look, setState, state };
};

test('replaces a voter that has been down for replaceAfterMs, and not earlier', async () => {
  const { reconciler, clock, control, look } = start();
  await look();
  expect(control.config).toMatchObject({ voters: [1, 2, 3], learners: [4] });
  clock.advance(REPLACE_AFTER_MS);
  await look();
  expect(control.config).toMatchObject({ voters: [1, 3, 4], learners: [2] });
  reconciler.close();
});

test('counts no node that is up as lost, even if nodes are replaced without a delay', async () => {
  const { reconciler, control, look, setState } = start(undefined, 0);
  setState('alive');
  await look();
  expect(control.config).toMatchObject({ voters: [1, 2, 3], learners: [4] });
  reconciler.close();
});

test('resets the downtime of a node that was back while another node led', async () => {
  const { reconciler, clock, control, look, setState } = start();
  await look();
  control.leads = false;
  setState('alive');
  await look();
  clock.advance(REPLACE_AFTER_MS);
  setState('dead');
  control.leads = true;
  await look();
  expect(control.config).toMatchObject({ voters: [1, 2, 3], learners: [4] });
  reconciler.close();
});

test('replaces a node in a crash loop as soon as a dead one', async () => {
  const { reconciler, clock, control, look, setState } = start();
  for (const state of ['alive', 'left'] as const) {
    setState(state, false);
    await look();
    clock.advance(REPLACE_AFTER_MS / 2);
  }
  await look();
  expect(control.config).toMatchObject({ voters: [1, 3, 4], learners: [2] });
  reconciler.close();
});

test('replaces no voter while the node is fenced', async () => {
  const { reconciler, clock, control, look } = start(() => true);
  await look();
  clock.advance(REPLACE_AFTER_MS);
  await look();
  expect(control.config).toMatchObject({ voters: [1, 2, 3], learners: [4] });
  reconciler.close();
});

test('removes the former voter of a reused node ID without waiting for a successor', async () => {
  const { reconciler, control, look, setState, state } = start();
  const node = { incarnation: '', capabilities: capabilitiesOf('1.0.0'), gossip: '', http: '', stores: [] };
  for (const id of MEMBERS) state.apply({ type: 'register', node: { ...node, id } }, 2);
  state.apply({ type: 'replace-node', node: { ...node, id: 'n2', incarnation: 'blank-7f' }, formerNumber: 2 }, 3);
  setState('alive');
  control.isCaughtUp = () => false;
  await look();
  expect(control.config).toMatchObject({ voters: [1, 3], learners: [4, 5] });
  control.isCaughtUp = () => true;
  await look();
  expect(control.config).toMatchObject({ voters: [1, 3, 5], learners: [4] });
  reconciler.close();
});
