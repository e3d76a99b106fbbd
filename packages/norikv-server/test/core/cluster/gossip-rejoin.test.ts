import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import { GossipRejoin } from '../../../src/core/cluster/gossip-rejoin.js';
import type { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { silentLogger } from '../../../src/ports/logger.js';

const SEEDS = ['n1:7946', 'n2:7946'];

/** The seeds of each join in three seconds, for a node with these members, of which gossip has `heard` some. */
const asked = async (nodes: readonly string[], heard: readonly string[]): Promise<readonly (readonly string[])[]> => {
  const clock = new VirtualClock();
  const calls: (readonly string[])[] = [];
  const directory = {
    seen: new Map(heard.map((id) => [id, {}])),
    isGone: () => false,
    storedGossipOf: (id: string) => `${id}:7946`,
    membership: { join: async (addresses: readonly string[]) => calls.push(addresses) },
  } as unknown as ClusterDirectory;
  const state = { nodes: new Map(nodes.map((id) => [id, { id, gossip: `${id}:7946` }])) } as unknown as MetaState;
  const guard = { isConfirmed: true, onIdConflict: () => {} };
  const task = new GossipRejoin({ clock, logger: silentLogger, directory, guard, state: () => state, seeds: SEEDS });
  task.wake();
  await clock.advanceAsync(2_900);
  task.close();
  return calls;
};

test('a joining node retries its seeds until it has the meta state', async () => {
  expect(await asked([], [])).toEqual([SEEDS, SEEDS, SEEDS]);
});

test('joins at the stored address of an unseen member, and at the seeds', async () => {
  expect(await asked(['n2', 'n3'], ['n2'])).toContainEqual(['n3:7946', ...SEEDS]);
  expect(await asked(['n2', 'n3'], ['n2', 'n3'])).toEqual([]);
});
