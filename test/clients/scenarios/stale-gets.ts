// Which replicas serve stale gets: "Stale gets" in the README of norikv-protocol.
import { NodeRole } from 'norikv-protocol';
import { expect } from 'vitest';
import { newClusterId } from '../scripted-cluster.js';
import { eventually, expectCode, type Fixture, range, type Scenario } from './scenario.js';

const { LEADER, FOLLOWER, PARTIAL_FOLLOWER, UNSPECIFIED } = NodeRole;
/** Delays in each direction. */
const [NEAR, MID, FAR] = [0, 50, 120];

const SINGLE = [{ op: 'get', key: 'hot', consistency: 'stale' }];
const HEAVY = range(2).map(() => ({ op: 'getMany', keys: range(200).map((i) => `{hot}${i}`), consistency: 'stale' }));

/** Nodes with these roles and delays, of which the first leads the keys. */
const regions = async (fixture: Fixture, layout: readonly [NodeRole, number][], replicas?: number[]) => {
  const cluster = await fixture.cluster(layout.length, newClusterId(), true);
  const { nodes, attempts } = cluster;
  cluster.replicas = replicas;
  for (const [at, [role, delayMs]] of layout.entries()) {
    nodes[at].role = role;
    nodes[at].link.delayMs = delayMs;
  }
  const db = await fixture.connect(cluster.endpoints);
  const send = async (requests: readonly object[]) => {
    for (const response of await Promise.all(requests.map((request) => db.send(request)))) expectCode(response, 'OK');
  };
  /** Waits until five rounds of the requests reach exactly the nodes with these numbers. */
  const servedBy = (requests: readonly object[], ...numbers: number[]) =>
    eventually(async () => {
      attempts.length = 0;
      for (const _ of range(5)) await send(requests);
      expect([...new Set(attempts.map(({ node }) => nodes.indexOf(node) + 1))].sort()).toEqual(numbers);
    });
  return { nodes, servedBy };
};

export const STALE_GETS: readonly Scenario[] = [
  {
    name: 'stale gets stay with a near leader, and other gets measure no distance',
    needs: 'pipeline',
    async run(fixture) {
      const { nodes, servedBy } = await regions(fixture, [
        [LEADER, NEAR],
        [FOLLOWER, MID],
      ]);
      await eventually(async () => {
        const { bytes } = nodes[1].link;
        const endMs = performance.now() + 1200;
        while (performance.now() < endMs) await servedBy([{ op: 'get', key: 'hot' }], 1);
        expect(nodes[1].link.bytes).toBe(bytes);
      });
      // By then the follower's distance is known.
      for (const endMs = performance.now() + 500; performance.now() < endMs;) await servedBy(SINGLE, 1);
      await servedBy(HEAVY, 1);
    },
  },
  {
    name: 'stale gets go to the nearest follower that is neither lagging nor frozen',
    needs: 'pipeline',
    async run(fixture) {
      const { nodes, servedBy } = await regions(fixture, [
        [LEADER, FAR],
        [FOLLOWER, MID],
        [FOLLOWER, NEAR],
      ]);
      await servedBy(SINGLE, 3);
      await servedBy(HEAVY, 3);
      nodes[2].role = UNSPECIFIED;
      await servedBy(SINGLE, 2);
      nodes[2].role = FOLLOWER;
      await servedBy(SINGLE, 3);
      nodes[2].link.mode = 'held';
      await servedBy(SINGLE, 2);
      nodes[2].link.mode = 'open';
      await servedBy(SINGLE, 3);
    },
  },
  {
    name: 'near replicas share a heavy load of stale gets, also if no node leads every group',
    needs: 'pipeline',
    async run(fixture) {
      const { nodes, servedBy } = await regions(fixture, [
        [FOLLOWER, NEAR],
        [FOLLOWER, NEAR],
        [FOLLOWER, NEAR],
        [FOLLOWER, MID],
      ]);
      await servedBy(HEAVY, 1, 2, 3);
      nodes[0].link.mode = 'cut';
      await servedBy(HEAVY, 2, 3);
    },
  },
  {
    name: 'a heavy load of stale gets also reaches a replica that takes less than twice as long',
    needs: 'pipeline',
    async run(fixture) {
      const { servedBy } = await regions(fixture, [
        [LEADER, MID],
        [FOLLOWER, 1.5 * MID],
      ]);
      await servedBy(HEAVY, 1, 2);
    },
  },
  {
    name: 'a node with replicas of only some groups gets the stale gets of those',
    needs: 'cluster views',
    async run(fixture) {
      const layout: [NodeRole, number][] = [FAR, MID, NEAR].map((delayMs) => [PARTIAL_FOLLOWER, delayMs]);
      await (await regions(fixture, layout, [1, 2])).servedBy(SINGLE, 2);
    },
  },
];
