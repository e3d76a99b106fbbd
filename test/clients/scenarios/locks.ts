// clients/locks.md. The keys of a scripted cluster never expire, and it has no lock queues. Its watches do
// not follow its keys, so scenarios refuse a holder's watch.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { Attempt, Reaction } from '../scripted-cluster.js';
import { Session } from '../session.js';
import { eventually, expectCode, type Scenario } from './scenario.js';

const isRenewal = ({ request }: Attempt): boolean => request?.txn.writes[0]?.kind === 'touch';

export const LOCK_FAULTS: readonly Scenario[] = [
  {
    name: 'a lock is lost while its renewal hangs',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      cluster.watches.script = () => 'UNIMPLEMENTED';
      // On a busy machine, a lock can be lost before its first renewal.
      for (let round = 0, hasHung = false; !hasHung; round++) {
        const key = `lock ${round}`;
        cluster.script = () => 'serve';
        const lock = (await new Session(db).lock(key, { ttlMs: 1_000 }))!;
        cluster.script = (attempt) => {
          hasHung ||= attempt.key === key && isRenewal(attempt);
          return 'ignore';
        };
        await lock.lost();
      }
    },
  },
  {
    name: 'a lock retries a failed renewal, and is lost once its key has changed',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      const session = new Session(db);
      cluster.watches.script = () => 'UNIMPLEMENTED';
      for (let ttlMs = 1_500, renewals = 0; renewals < 2; ttlMs *= 2) {
        const key = `lock ${ttlMs}`;
        cluster.script = () => 'serve';
        const lock = (await session.lock(key, { ttlMs }))!;
        const sequences = new Set<number>();
        cluster.script = (attempt) => {
          // A holder without a watch may check its token.
          if (attempt.request?.txn.writes.length === 0) return 'UNAVAILABLE';
          if (!isRenewal(attempt) || attempt.key !== key) return 'serve';
          return sequences.add(attempt.identity!.sequence).size === 1 ? 'OUTCOME_UNKNOWN' : 'serve';
        };
        const version = await session.put(key, 'taken');
        await lock.lost();
        await lock.release();
        expect(await session.get(key)).toEqual({ value: 'taken', version });
        renewals = sequences.size;
      }
    },
  },
  {
    name: 'a waiter for a lock survives an outage',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      const session = new Session(db);
      await session.put('lock', '', 3_600_000);
      const outage: Reaction[] = ['QUORUM_UNAVAILABLE', 'OUTCOME_UNKNOWN'];
      let served = 0;
      cluster.script = ({ request }) => {
        if (request !== undefined && outage.length === 0) served++;
        return outage.pop() ?? 'serve';
      };
      cluster.watches.script = () => 'UNIMPLEMENTED';
      const release = async () => {
        await eventually(() => expect(served).toBeGreaterThan(0));
        await session.call({ op: 'delete', key: 'lock' });
      };
      const [lock] = await Promise.all([session.lock('lock', { ttlMs: 3_600_000 }), release()]);
      expect(await session.get('lock')).toMatchObject({ version: lock!.token });
    },
  },
  {
    name: 'a tryLock that succeeds after its timeout is released, even while its client closes',
    // On a busy machine, the second for which closing waits can pass first.
    run: (fixture) =>
      eventually(async () => {
        const { cluster, db } = await fixture.connected(1);
        const response = db.send({ op: 'lock', name: 'late', key: 'lock', try: true, timeoutMs: 100 });
        const late = response.then(() => sleep(100));
        cluster.script = () => late.then(() => 'serve');
        expectCode(await response, 'DEADLINE_EXCEEDED');
        await Promise.all([db.close(), late]);
        const sent = cluster.attemptsOf('lock').map(({ request }) => request?.txn.writes[0]?.kind ?? 'delete');
        expect(sent).toEqual(['put', 'delete']);
      }),
  },
  {
    name: 'a wait for a lock outlasts overload, also when a claim fails with it (rule 24)',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      const refusals: Reaction[] = ['overload', 'RESOURCE_EXHAUSTED'];
      cluster.script = () => refusals.shift() ?? 'serve';
      expect(await new Session(db).lock('lock')).toBeDefined();
      expect(refusals).toEqual([]);
    },
  },
  {
    name: 'a lock has a TTL of 10 seconds by default',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      await new Session(db).lock('lock');
      expect(cluster.attemptsOf('lock')[0]!.request!.txn).toMatchObject({
        checks: [{ kind: 'absent' }],
        writes: [{ kind: 'put', ttlMs: 10_000 }],
      });
    },
  },
];
