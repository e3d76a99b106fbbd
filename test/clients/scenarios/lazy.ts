// Clients that are created without a running node, and the keys in the errors of an outage.
import { expect } from 'vitest';
import { expectCode, put, range, type Scenario } from './scenario.js';

export const LAZY: readonly Scenario[] = [
  {
    name: 'a lazy client is created without a node, keeps no failure, and works once a node runs',
    async run(fixture) {
      const cluster = await fixture.cluster(1);
      const { link } = cluster.nodes[0]!;
      link.mode = 'cut';
      const db = await fixture.connect(cluster.endpoints, { lazy: true });
      for (const request of [put('early'), { op: 'get', key: 'early' }, { op: 'increment', key: 'early' }]) {
        const response = await db.send({ ...request, timeoutMs: 300 });
        expectCode(response, 'UNAVAILABLE', 'DEADLINE_EXCEEDED');
        expect(response.error).toMatchObject({ key: btoa('early'), logged: expect.not.stringContaining('early') });
      }
      const waiting = fixture.everyOperation().map((request) => db.send(request));
      link.heal();
      for (const response of await Promise.all(waiting)) expectCode(response, 'OK');
      expect(cluster.attemptsOf('early')).toEqual([]);
    },
  },
  {
    name: 'a lazy client never writes to two clusters',
    async run(fixture) {
      const clusters = [await fixture.cluster(1), await fixture.cluster(1)];
      const db = await fixture.connect(
        clusters.flatMap(({ endpoints }) => endpoints),
        { lazy: true },
      );
      const responses = await Promise.all(range(6).map(() => db.send(put('a'))));
      for (const response of responses) expectCode(response, 'OK', 'CLUSTER_MISMATCH');
      expect(clusters.filter(({ attempts }) => attempts.some(({ kind }) => kind === 'write')).length).toBeLessThan(2);
    },
  },
];
