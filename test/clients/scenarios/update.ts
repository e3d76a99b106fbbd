// The read-modify-write loop. The drivers' `update` increments a counter.
import { expect } from 'vitest';
import { readable } from '../driver.js';
import { eventually, expectCode, expectOneWrite, range, type Scenario } from './scenario.js';

const UPDATE = { op: 'update', key: 'counter' };
const CALLERS = 16;

export const UPDATES: readonly Scenario[] = [
  {
    name: 'concurrent updates of an absent key all count',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(3);
      // No write is applied before two callers have found the key absent.
      cluster.script = async ({ kind }) => {
        const writers = () => new Set(cluster.attempts.flatMap(({ identity }) => identity?.sequence ?? [])).size;
        if (kind === 'write') await eventually(() => expect(writers()).toBeGreaterThan(1));
        return 'serve' as const;
      };
      const responses = await Promise.all(range(CALLERS).map(() => db.send(UPDATE)));
      for (const response of responses) expectCode(response, 'OK');
      const values = responses.map((response) => Number(readable(response).value));
      expect(values.sort((a, b) => a - b)).toEqual(range(CALLERS).map((i) => i + 1));
    },
  },
  {
    name: 'an update is not repeated after OUTCOME_UNKNOWN',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      cluster.script = ({ kind }) => (kind === 'write' ? 'OUTCOME_UNKNOWN' : 'serve');
      expectCode(await db.send(UPDATE), 'OUTCOME_UNKNOWN');
      expectOneWrite(cluster.attempts.filter(({ kind }) => kind === 'write'));
    },
  },
  {
    name: 'one deadline ends an update whose condition keeps failing',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      cluster.script = ({ kind }) => (kind === 'write' ? 'ALREADY_EXISTS' : 'serve');
      // The result is OUTCOME_UNKNOWN if the deadline passes while a put is in flight.
      await eventually(async () => expectCode(await db.send({ ...UPDATE, timeoutMs: 300 }), 'DEADLINE_EXCEEDED'));
    },
  },
];
