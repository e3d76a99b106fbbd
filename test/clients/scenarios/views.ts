// Snapshots and callback transactions under the failure contract.
import { expect } from 'vitest';
import { expectCode, expectOneWrite, put, type Scenario } from './scenario.js';

export const VIEW_FAULTS: readonly Scenario[] = [
  {
    name: 'views: transact does not rerun after an unknown outcome',
    needs: 'views',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      cluster.script = ({ kind }) => (kind === 'write' ? 'OUTCOME_UNKNOWN' : 'serve');
      expect((await db.send({ op: 'transact', steps: [put('a')] })).error).toMatchObject({
        code: 'OUTCOME_UNKNOWN',
        runs: 1,
      });
      expectOneWrite(cluster.attemptsOf('a'));
    },
  },
  {
    name: 'views: transact repeats a commit that an overloaded node has refused (rule 24)',
    needs: 'views',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      let commits = 0;
      cluster.script = ({ kind }) => (kind === 'write' && ++commits === 1 ? 'overload' : 'serve');
      expectCode(await db.send({ op: 'transact', steps: [put('a')] }), 'OK');
      expectOneWrite(cluster.attemptsOf('a'));
    },
  },
  {
    name: 'views: transact does not commit after a failed read that its function has caught',
    needs: 'views',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      cluster.script = ({ key }) => (key === 'secret' ? 'PERMISSION_DENIED' : 'serve');
      const steps = [put('a'), { op: 'get', key: 'secret', catch: true }];
      expect((await db.send({ op: 'transact', steps })).error).toMatchObject({ code: 'PERMISSION_DENIED', runs: 1 });
      expect(cluster.attempts.filter(({ kind }) => kind === 'write')).toEqual([]);
    },
  },
];
