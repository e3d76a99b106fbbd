// "Was the write applied?", deadlines, outages and backpressure in docs/sdks/failures.md.
import { expect } from 'vitest';
import type { DriverClient } from '../driver.js';
import type { Reaction, ScriptedCluster } from '../scripted-cluster.js';
import { codeOf, eventually, expectCode, put, range, type Scenario } from './scenario.js';

const REJECTIONS: readonly Reaction[] = [
  ...(['UNAVAILABLE', 'NOT_LEADER', 'QUORUM_UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'DEADLINE_EXCEEDED'] as const),
  ...(['CANCELLED', 'STALE_SEQUENCE', 'UNAUTHENTICATED', 'PERMISSION_DENIED'] as const),
];
const UNREACHABLE = ['UNAVAILABLE', 'DEADLINE_EXCEEDED'];

/** Sends writes with short deadlines. Returns the keys of those that were reported as not applied. */
const hurriedWrites = async (db: DriverClient, prefix: string, count: number): Promise<string[]> => {
  const responses = await Promise.all(range(count).map((i) => db.send(put(prefix + i, { timeoutMs: 1 + (i % 20) }))));
  return responses.flatMap((response, i) => (['OK', 'OUTCOME_UNKNOWN'].includes(codeOf(response)) ? [] : prefix + i));
};

const setLinks = ({ nodes }: ScriptedCluster, mode: 'open' | 'held' | 'cut'): void => {
  for (const { link } of nodes) link.mode = mode;
};

export const OUTCOMES: readonly Scenario[] = [
  {
    name: 'a write that may have been applied is never reported as not applied',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      // A key starts with the node's reaction to the retries.
      cluster.script = ({ key }) => {
        const reaction = key.split(' ')[0] as Reaction;
        return reaction !== 'ignore' && cluster.attemptsOf(key).length === 1 ? 'COMMIT_TIMEOUT' : reaction;
      };
      const check = async (key: string): Promise<void> => {
        const response = await db.send(put(key, { timeoutMs: 1_000 }));
        // The deadline passed early. The write may still arrive, so the next one needs another key.
        if (cluster.attemptsOf(key).length === 0) return check(`${key} +`);
        expect(codeOf(response), `${key}: ${response.error?.message}`).toBe('OUTCOME_UNKNOWN');
      };
      await Promise.all(['ignore', 'COMMIT_TIMEOUT', ...REJECTIONS].map(check));
    },
  },
  {
    name: 'a write that is reported as not applied never reaches a node',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(2);
      const notApplied = await hurriedWrites(db, 'healthy ', 100);
      setLinks(cluster, 'held');
      notApplied.push(...(await hurriedWrites(db, 'frozen ', 40)));
      setLinks(cluster, 'open');
      expectCode(await db.send(put('resumed')), 'OK');
      setLinks(cluster, 'cut');
      let round = 0;
      await eventually(async () => {
        const keys = await hurriedWrites(db, `down ${round++} `, 20);
        notApplied.push(...keys);
        expect(keys, 'writes that were not sent during an outage').not.toEqual([]);
      });
      setLinks(cluster, 'open');
      for (const i of range(10)) expectCode(await db.send(put(`recovered ${i}`)), 'OK');
      await db.close();
      expect(notApplied.filter((key) => cluster.attemptsOf(key).length > 0)).toEqual([]);
    },
  },
  {
    // A node reads only so much of a stream. It can neither run nor refuse the rest, whose outcome would be unknown.
    name: 'a write behind 4 MiB of unanswered ones stays in the client',
    needs: 'short pipeline',
    async run(fixture) {
      await eventually(async () => {
        const { cluster, db } = await fixture.connected(1);
        cluster.script = () => 'ignore';
        for (const i of range(4)) void db.send(put(`large ${i}`, { value: 'x'.repeat(2 ** 20), timeoutMs: 10_000 }));
        await eventually(() => expect(cluster.attempts.length).toBeGreaterThanOrEqual(4));
        expectCode(await db.send({ op: 'increment', key: 'behind', timeoutMs: 200 }), 'DEADLINE_EXCEEDED');
        cluster.script = () => 'serve';
        cluster.nodes[0]!.link.reset();
      });
    },
  },
  {
    name: 'while all nodes are down, a call retries until its deadline and names them',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(3);
      setLinks(cluster, 'cut');
      const patient = db.send(put('patient'));
      let round = 0;
      await eventually(async () => {
        const requests = [put('a'), { op: 'get', key: 'a' }, { op: 'scan', prefix: 'a' }];
        // A busy machine needs longer to try all nodes.
        const timeoutMs = 700 * ++round;
        for (const response of await Promise.all(requests.map((each) => db.send({ ...each, timeoutMs })))) {
          expectCode(response, ...UNREACHABLE);
          for (const address of cluster.endpoints) expect(response.error!.message).toContain(address);
        }
      });
      cluster.nodes[2]!.link.heal();
      expectCode(await patient, 'OK');
    },
  },
  {
    name: 'a client that has never reached a node fails in time',
    async run(fixture) {
      const cluster = await fixture.cluster(1);
      setLinks(cluster, 'cut');
      const db = await fixture.connect(cluster.endpoints, { timeoutMs: 500 });
      expectCode(await db.send({ op: 'get', key: 'a' }), ...UNREACHABLE);
    },
  },
  {
    name: 'a call beyond the limit of pending operations is not sent',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1, { pendingOperationsMax: 2 });
      let release!: (reaction: Reaction) => void;
      const released = new Promise<Reaction>((resolve) => (release = resolve));
      cluster.script = ({ key }) => (key.startsWith('held') ? released : 'serve');
      const admitted = ['held 1', 'held 2'].map((key) => db.send(put(key)));
      await eventually(() => expect(cluster.attemptsOf('held 1')[0] && cluster.attemptsOf('held 2')[0]).toBeDefined());
      if (fixture.offers('waiting for room')) {
        admitted.push(db.send(put('waiting')));
        expectCode(await db.send(put('excess', { timeoutMs: 200 })), 'DEADLINE_EXCEEDED', 'RESOURCE_EXHAUSTED');
        expect(cluster.attemptsOf('waiting')).toEqual([]);
      } else expectCode(await db.send(put('excess')), 'RESOURCE_EXHAUSTED');
      release('serve');
      for (const response of await Promise.all(admitted)) expectCode(response, 'OK');

      // Operations that fail release their room, too.
      setLinks(cluster, 'cut');
      await hurriedWrites(db, 'down', 10);
      setLinks(cluster, 'open');
      expectCode(await db.send(put('later')), 'OK');
      expect(cluster.attemptsOf('excess')).toEqual([]);
    },
  },
];
