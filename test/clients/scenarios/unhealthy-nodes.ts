// "Unhealthy nodes" in docs/sdks/failures.md. A fault hits the node that receives the first attempt, so the scenarios
// do not depend on how an SDK chooses nodes.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { type DriverClient, readable } from '../driver.js';
import type { Attempt, ScriptedCluster, ScriptedNode } from '../scripted-cluster.js';
import { eventually, expectCode, expectOneWrite, type Fixture, put, range, type Scenario } from './scenario.js';

/** Requests for the key `a`, which holds `old`, and what they return. */
const REQUESTS = {
  put: { request: put('a'), returns: {} },
  get: { request: { op: 'get', key: 'a' }, returns: { value: 'old' } },
  scan: { request: { op: 'scan', prefix: 'a' }, returns: { entries: ['a'] } },
};

/** Errors after which a client retries, and that one node may return for as long as it likes. */
const REFUSALS = ['UNAVAILABLE', 'NOT_LEADER', 'COMMIT_TIMEOUT', 'DEADLINE_EXCEEDED'] as const;

/** Attempts that double from 2 s number no more than this before a scenario times out. */
const ATTEMPTS_MAX = 6;

let lastKey = 0;

/** Sends puts one after another, and returns the nodes that received them. */
const nodesInUse = async (cluster: ScriptedCluster, db: DriverClient): Promise<string[]> => {
  const keys = range(8).map(() => `key ${++lastKey}`);
  for (const key of keys) expectCode(await db.send(put(key)), 'OK');
  return keys.flatMap((key) => cluster.attemptsOf(key)).map(({ node }) => node.nodeId);
};

/**
 * Sends a request whose first attempt meets a fault, and expects its success.
 * @param fault starts the fault, and returns the node's reaction to all attempts from then on
 */
const survive = async (
  fixture: Fixture,
  op: keyof typeof REQUESTS,
  fault: (node: ScriptedNode, cluster: ScriptedCluster) => 'serve' | 'ignore' | 'QUORUM_UNAVAILABLE',
) => {
  const { cluster, db } = await fixture.connected(3);
  const { version } = await db.send(put('a', { value: 'old' }));
  const applied = cluster.store.writes[0]!.identity!.sequence;
  /** After a stall, a retry of the calls above can arrive at any time. */
  const isOfRequest = ({ key, identity }: Attempt) => key === 'a' && identity?.sequence !== applied;
  let faulty: ScriptedNode | undefined;
  let reaction: ReturnType<typeof fault>;
  cluster.script = (attempt) => {
    const { node } = attempt;
    if (faulty === undefined && isOfRequest(attempt)) [faulty, reaction] = [node, fault(node, cluster)];
    return node === faulty ? reaction : 'serve';
  };
  const { request, returns } = REQUESTS[op];
  // With its condition, a put that is executed twice fails.
  const response = await db.send({ ...request, ...(op === 'put' && { ifVersion: version }) });
  expectCode(response, 'OK');
  expect(readable(response)).toMatchObject(returns);
  if (op === 'put') expectOneWrite(cluster.attempts.filter(isOfRequest));
  return { cluster, db, faulty: faulty! };
};

const OPERATIONS = Object.keys(REQUESTS) as (keyof typeof REQUESTS)[];

export const UNHEALTHY_NODES: readonly Scenario[] = [
  ...OPERATIONS.flatMap((op): Scenario[] => [
    {
      name: `a ${op} fails over from a frozen node`,
      async run(fixture) {
        await survive(fixture, op, ({ link }) => {
          link.mode = 'held';
          return 'serve';
        });
      },
    },
    {
      name: `a ${op} fails over from a node that passes health checks but does not respond to it`,
      async run(fixture) {
        await survive(fixture, op, () => 'ignore');
      },
    },
    {
      name: `a ${op} fails over from an isolated node, which is avoided until it is ready`,
      async run(fixture) {
        const { cluster, db, faulty } = await survive(fixture, op, (node, all) => {
          node.ready = false;
          all.elect(all.nodes.find((other) => other !== node)!);
          return 'QUORUM_UNAVAILABLE';
        });
        await eventually(async () => expect(await nodesInUse(cluster, db)).not.toContain(faulty.nodeId));
        if (op !== 'put' || !fixture.offers('load balancing')) return;
        cluster.script = () => 'serve';
        faulty.ready = true;
        cluster.elect(faulty);
        await eventually(async () => {
          await sleep(200);
          expect(await nodesInUse(cluster, db)).toContain(faulty.nodeId);
        });
      },
    },
  ]),
  ...REFUSALS.map(
    (refusal): Scenario => ({
      name: `a call finds the only node that does not return ${refusal}`,
      async run(fixture) {
        const { cluster, db } = await fixture.connected(3);
        for (const serving of cluster.nodes) {
          cluster.elect(serving);
          cluster.script = ({ node }) => (node === serving ? 'serve' : refusal);
          expectCode(await db.send(put(serving.nodeId)), 'OK');
        }
      },
    }),
  ),
  {
    name: 'QUORUM_UNAVAILABLE is reported once all reachable nodes have returned it',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(3);
      cluster.script = () => 'QUORUM_UNAVAILABLE';
      const expectReported = async (nodeIds: readonly string[]) => {
        for (const op of ['get', 'scan', 'put'] as const) {
          await eventually(async () => {
            cluster.attempts.length = 0;
            // A put that meets a lost connection may be retried until its deadline.
            expectCode(await db.send({ ...REQUESTS[op].request, timeoutMs: 3_000 }), 'QUORUM_UNAVAILABLE');
            expect([...new Set(cluster.attempts.map(({ node }) => node.nodeId))].sort(), op).toEqual(nodeIds);
          });
        }
      };
      await expectReported(['n1', 'n2', 'n3']);
      cluster.nodes[2]!.link.mode = 'cut';
      await expectReported(['n1', 'n2']);
      // All nodes are avoided now, which must not fail a call.
      cluster.script = () => 'serve';
      expectCode(await db.send(put('a')), 'OK');
    },
  },
  {
    name: 'QUORUM_UNAVAILABLE after an attempt without a response is OUTCOME_UNKNOWN',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(3);
      cluster.script = ({ node, identity }) => {
        if (identity?.ageMs !== 0) return 'QUORUM_UNAVAILABLE';
        node.link.reset();
        return 'serve';
      };
      // An SDK may keep retrying until the deadline, to learn the outcome.
      const response = await eventually(async () => {
        const key = `key ${++lastKey}`;
        const latest = await db.send(put(key, { timeoutMs: 1_000 }));
        expect(cluster.attemptsOf(key).length, 'attempts').toBeGreaterThan(1);
        return latest;
      });
      expectCode(response, 'OUTCOME_UNKNOWN');
    },
  },
  {
    name: 'a single node with a slow disk and a slow link causes no failure and few retries',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      // Beyond the limits for both a health check and an operation.
      cluster.nodes[0]!.link.delayMs = 350;
      cluster.script = () => sleep<'serve'>(1_600, 'serve');
      const requests = [put('put'), { op: 'get', key: 'get' }, { op: 'scan', prefix: 'scan' }];
      for (const response of await Promise.all(requests.map((each) => db.send(each)))) expectCode(response, 'OK');
      for (const op of OPERATIONS) expect(cluster.attemptsOf(op).length, op).toBeLessThanOrEqual(ATTEMPTS_MAX);
      expectOneWrite(cluster.attemptsOf('put'));
    },
  },
  {
    name: 'a pause of all nodes causes no failure and few retries',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(3);
      for (const { link } of cluster.nodes) link.mode = 'held';
      const pending = db.send(put('a', { ifAbsent: true }));
      await sleep(1_500);
      for (const { link } of cluster.nodes) link.heal();
      expectCode(await pending, 'OK');
      expect(cluster.attemptsOf('a').length).toBeLessThanOrEqual(cluster.nodes.length + ATTEMPTS_MAX);
      expectOneWrite(cluster.attemptsOf('a'));
    },
  },
];
