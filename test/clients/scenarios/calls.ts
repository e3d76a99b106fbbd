// What a healthy node receives for a call: nothing if it is cancelled or invalid, and otherwise the caller's trace.
import { randomBytes } from 'node:crypto';
import { expect } from 'vitest';
import type { DriverClient } from '../driver.js';
import type { ScriptedCluster } from '../scripted-cluster.js';
import { codeOf, expectCode, put, range, type Scenario } from './scenario.js';

/** A later write must succeed, and be the first to arrive. */
const expectNothingSent = async (cluster: ScriptedCluster, db: DriverClient): Promise<void> => {
  expectCode(await db.send(put('later')), 'OK');
  expect(cluster.attempts.map(({ key }) => key).filter((key) => key !== 'later' && key !== 'connected')).toEqual([]);
};

export const CALLS: readonly Scenario[] = [
  {
    name: 'a call that is cancelled beforehand sends nothing',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      // Many times, because an SDK that races the cancellation against sending loses only sometimes.
      const requests = range(10).flatMap(() => fixture.everyOperation());
      const responses = await Promise.all(requests.map((request) => db.send({ ...request, cancelled: true })));
      for (const [at, { op }] of requests.entries()) expect(codeOf(responses[at]!), op).toBe('CANCELLED');
      await expectNothingSent(cluster, db);
    },
  },
  {
    name: 'a version or TTL out of range is rejected before sending',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      const versions = [`${2 ** 53}.1`, `1.${2 ** 53}`, `1.${2n ** 64n}`, '-1.1', '1', 'one.two'];
      const ttls = [0, -1, ...(fixture.offers('huge TTLs') ? [2 ** 54] : [])];
      for (const request of [
        ...versions.flatMap((ifVersion) => [put('a', { ifVersion }), { op: 'delete', key: 'a', ifVersion }]),
        ...ttls.map((ttlMs) => put('a', { ttlMs })),
      ]) {
        expect(codeOf(await db.send(request)), JSON.stringify(request)).toBe('INVALID_ARGUMENT');
      }
      await expectNothingSent(cluster, db);
      const largest = `${Number.MAX_SAFE_INTEGER}.${Number.MAX_SAFE_INTEGER}`;
      expectCode(await db.send(put('later', { ifVersion: largest })), 'VERSION_MISMATCH');
    },
  },
  {
    name: 'every attempt carries the trace of its own caller',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      cluster.script = ({ key }) => (cluster.attemptsOf(key).length === 1 ? 'UNAVAILABLE' : 'serve');
      const requests = fixture.everyOperation();
      const traceIds = new Map(requests.map(({ op }) => [op, randomBytes(16).toString('hex')]));
      // Concurrently, so that calls of different traces share frames.
      const responses = await Promise.all([
        ...requests.map((each) => db.send({ ...each, traceparent: `00-${traceIds.get(each.op)}-00f067aa0ba902b7-01` })),
        db.send(put('untraced')),
      ]);
      for (const response of responses) expectCode(response, 'OK');
      for (const key of [...traceIds.keys(), 'untraced']) {
        expect([...new Set(cluster.attemptsOf(key).map(({ traceId }) => traceId))], key).toEqual([traceIds.get(key)]);
      }
    },
  },
];
