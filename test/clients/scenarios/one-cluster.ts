// "One cluster" in docs/sdks/failures.md.
import { successorClusterId } from 'norikv-protocol';
import { expect } from 'vitest';
import type { DriverClient } from '../driver.js';
import { newClusterId, type ScriptedCluster } from '../scripted-cluster.js';
import { codeOf, eventually, expectCode, type Fixture, put, range, type Scenario } from './scenario.js';

const keysAt = ({ attempts }: ScriptedCluster): string[] => attempts.map(({ key }) => key);

const expectUntouched = (cluster: ScriptedCluster): void => expect(keysAt(cluster)).toEqual([]);

const expectServed = async (fixture: Fixture, db: DriverClient): Promise<void> => {
  for (const request of fixture.everyOperation()) expectCode(await db.send(request), 'OK');
};

/** An SDK may report the mismatch at once, or wait for its own cluster until the deadline. */
const expectMismatch = (db: DriverClient): Promise<void> =>
  eventually(async () => {
    const requests = [put('a'), { op: 'get', key: 'a' }, { op: 'scan', prefix: 'a' }];
    const responses = await Promise.all(requests.map((each) => db.send({ ...each, timeoutMs: 500 })));
    for (const response of responses) expectCode(response, 'CLUSTER_MISMATCH');
  });

export const ONE_CLUSTER: readonly Scenario[] = [
  {
    name: 'endpoints of two clusters are refused',
    async run(fixture) {
      const clusters = [await fixture.cluster(1), await fixture.cluster(1)];
      let round = 0;
      let mixed = false;
      // A client that connects before the second endpoint responds must keep to the first.
      await eventually(async () => {
        const key = `round ${round++}`;
        const db = await fixture.connect(clusters.flatMap(({ endpoints }) => endpoints));
        const responses = await Promise.all(range(6).map(() => db.send(put(key))));
        await db.close();
        mixed ||= clusters.every((cluster) => keysAt(cluster).includes(key));
        if (!mixed) expect(responses.map(codeOf)).toContain('CLUSTER_MISMATCH');
      });
      expect(mixed, 'one client wrote to both clusters').toBe(false);
    },
  },
  {
    name: 'the cluster ID option admits its cluster and a successor, and no other',
    async run(fixture) {
      const formerId = newClusterId();
      const cluster = await fixture.cluster(1, successorClusterId(formerId, newClusterId()));
      await expectMismatch(await fixture.connect(cluster.endpoints, { clusterId: newClusterId() }));
      const malformed = await fixture.connect(cluster.endpoints, { clusterId: cluster.id.slice(0, 8) });
      expectCode(await malformed.send(put('a')), 'INVALID_ARGUMENT');
      expectUntouched(cluster);
      for (const clusterId of [` ${cluster.id.toUpperCase()}\r\n`, formerId]) {
        expectCode(await (await fixture.connect(cluster.endpoints, { clusterId })).send(put('a')), 'OK');
      }
    },
  },
  {
    name: 'a foreign node at a known address is skipped, and fails calls only while no other is reachable',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(2);
      const foreign = await fixture.cluster(1);
      const [replaced, remaining] = cluster.nodes;
      replaced!.replaceWith(foreign.nodes[0]!);
      cluster.elect(remaining!);
      await expectServed(fixture, db);
      remaining!.link.mode = 'cut';
      await expectMismatch(db);
      remaining!.link.heal();
      await eventually(() => expectServed(fixture, db));
      expectUntouched(foreign);
    },
  },
  {
    name: 'a write in flight is not retried on a foreign node',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      const foreign = await fixture.cluster(1);
      cluster.script = ({ node }) => {
        node.replaceWith(foreign.nodes[0]!);
        return 'ignore';
      };
      await eventually(async () => expectCode(await db.send(put('a', { timeoutMs: 700 })), 'OUTCOME_UNKNOWN'));
      await expectMismatch(db);
      expectUntouched(foreign);
    },
  },
  {
    name: 'a client follows a successor without its pending write, and refuses the former cluster and another restore',
    async run(fixture) {
      const { cluster: former, db } = await fixture.connected(1);
      const restore = () => fixture.cluster(1, successorClusterId(former.id, newClusterId()));
      const [successor, sibling] = [await restore(), await restore()];
      const lagging = await fixture.cluster(1, former.id);
      former.script = () => 'ignore';
      const [write, read] = [db.send(put('pending')), db.send({ op: 'get', key: 'read' })];
      await eventually(() => expect(keysAt(former)).toEqual(expect.arrayContaining(['pending', 'read'])));
      former.nodes[0]!.replaceWith(successor.nodes[0]!);
      expectCode(await write, 'OUTCOME_UNKNOWN');
      expectCode(await read, 'OK');
      await expectServed(fixture, db);
      expect(keysAt(successor)).not.toContain('pending');

      successor.nodes[0]!.link.mode = 'cut';
      for (const other of [lagging, sibling]) {
        former.nodes[0]!.replaceWith(other.nodes[0]!);
        await expectMismatch(db);
        expectUntouched(other);
      }
    },
  },
  {
    name: 'a node of the previous protocol revision is refused and gets no operation, while other endpoints serve',
    // The web client reads the revision from a header. last-release.release.test.ts covers it.
    needs: 'pipeline',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(2);
      const [leader, follower] = cluster.nodes;
      leader!.isOlder = true;
      leader!.link.reset();
      expect((await (await fixture.connect([leader!.address])).send(put('a'))).error).toMatchObject({
        code: 'CLUSTER_MISMATCH',
        message: expect.stringMatching(/protocol revision 4, and this client needs 5. Upgrade the nodes first/),
      });
      await expectServed(fixture, db);
      for (const endpoints of [cluster.endpoints, [follower!.address]])
        await expectServed(fixture, await fixture.connect(endpoints));
      expect(cluster.attempts.filter(({ node }) => node === leader).map(({ key }) => key)).toEqual([]);
    },
  },
];
