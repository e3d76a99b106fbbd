// Transactions whose home is the group of a busy counter (docs/rules.md, 18), on real nodes in virtual time.
import { afterEach, describe, expect, test, vi } from 'vitest';
import { Coordinator } from '../../src/core/txn/coordinator.js';
import { LeaderCalls } from '../../src/core/txn/leader-calls.js';
import { asGroupId } from '../../src/domain/cluster/groups.js';
import { splitTxn } from '../../src/domain/txn/parts.js';
import { utf8 } from '../core/fixture.js';
import { check, incrementOf, putOf, requestOf, transact, txnOf, valuesOf } from '../core/txns.js';
import { TransactCluster } from './transact-cluster.js';

const GROUPS = 3;
const [LOW, HIGH] = [asGroupId(1), asGroupId(GROUPS)];
const CALLERS = 12;
const RUN_MS = 60;

let cluster: TransactCluster;
let serial = 0;

afterEach(() => {
  vi.restoreAllMocks();
  cluster.close();
});

/** A key of the group that has not been used. */
const keyIn = (group: number): string => {
  for (;;) if (cluster.groupOf(utf8(`key:${++serial}`)) === group) return `key:${serial}`;
};
const nodeOf = (key: string) => cluster.nodes[cluster.leaderOf(key)];
const read = async (key: string) =>
  valuesOf(await cluster.settle(transact(nodeOf(key).forwarder, { reads: [key] })))[0];
const identityOf = (sequence: number, ageMs = 0) => ({ clientId: 'ab'.repeat(16), sequence, floor: sequence, ageMs });

/** The calls that succeed within {@link RUN_MS}. */
const callsDone = async (call: (caller: number) => Promise<unknown>): Promise<number> => {
  const { tookMs, failures } = await cluster.settle(cluster.repeat(CALLERS, RUN_MS, call));
  expect(failures).toEqual([]);
  return tookMs.length;
};

const indexPuts = () => [1, 2, 3].map((group) => putOf(keyIn(group), 'x'));
const WORKLOADS = {
  'a put': (counter: string) => () => cluster.send(txnOf({ writes: [putOf(keyIn(HIGH), 'x'), incrementOf(counter)] })),
  'index keys': (counter: string) => () => cluster.send(txnOf({ writes: [incrementOf(counter), ...indexPuts()] })),
  'a common condition': (counter: string) => {
    const checks = [check(keyIn(HIGH), 'absent'), check(keyIn(LOW), 'absent')];
    return () => cluster.send(txnOf({ checks, writes: [incrementOf(counter, 1n, { min: 0n })] }));
  },
  'a quiet counter': (counter: string) => () =>
    cluster.send(txnOf({ writes: [incrementOf(keyIn(HIGH)), incrementOf(keyIn(LOW)), incrementOf(counter)] })),
  'a callback': (counter: string) => {
    const client = cluster.client();
    return () => {
      const key = keyIn(HIGH);
      return client(async (tx) => {
        await tx.get(key);
        tx.put(key, 'x');
        tx.increment(counter);
      });
    };
  },
};

test.each(Object.entries(WORKLOADS))('transactions with a busy counter and %s run together', async (_, workload) => {
  cluster = await TransactCluster.start(3, GROUPS);
  const counter = keyIn(LOW);
  const call = workload(counter);
  const alone = await cluster.timed(call);
  const done = await callsDone(call);
  expect(done).toBeGreaterThan(((CALLERS / 2.5) * RUN_MS) / alone);
  expect(await read(counter)).toBe(`${done + 1}`);
});

test('the home stays the highest group for a lone caller, two busy counters, and below level 16 (rule 18)', async () => {
  cluster = await TransactCluster.start(3, GROUPS);
  const { mock } = vi.spyOn(LeaderCalls.prototype, 'prepare');
  const call = WORKLOADS['a put'](keyIn(LOW));
  await cluster.settle(cluster.repeat(1, RUN_MS, call));
  const writes = [incrementOf(keyIn(LOW)), incrementOf(keyIn(HIGH))];
  await callsDone(() => cluster.send(txnOf({ writes })));
  for (const { service } of Object.values(cluster.nodes)) vi.spyOn(service, 'featureLevel').mockReturnValue(15);
  await callsDone(call);
  expect(new Set(mock.calls.map(([{ attempt }]) => attempt.home))).toEqual(new Set([HIGH]));
});

describe.each([
  { first: LOW, second: HIGH },
  { first: HIGH, second: LOW },
])('after an attempt with the home $first, a retry with the home $second', ({ first, second }) => {
  const start = async () => {
    cluster = await TransactCluster.start(3, GROUPS);
    const [counter, other] = [keyIn(LOW), keyIn(HIGH)];
    const parts = { checks: [check(other, 'absent')], writes: [incrementOf(counter)] };
    const send = (home, identity) =>
      transact(cluster.nodes.n2.forwarder, parts, { home, identity }).catch((error) => error);
    return { counter, other, parts, send };
  };

  test('gets the original result (rule 18)', async () => {
    const { counter, send } = await start();
    const result = await cluster.settle(send(first, identityOf(1)));
    expect(await cluster.settle(send(second, identityOf(1, 50)))).toEqual(result);
    expect(await read(counter)).toBe('1');
  });

  test('is refused below the floor (rule 18)', async () => {
    const { counter, send } = await start();
    for (const sequence of [1, 2]) await cluster.settle(send(first, identityOf(sequence)));
    expect(await cluster.settle(send(second, identityOf(1)))).toMatchObject({ code: 'STALE_SEQUENCE' });
    expect(await read(counter)).toBe('2');
  });

  test('is refused if the first home may have evicted the result (rule 18)', async () => {
    const { counter, other, send } = await start();
    const { store } = nodeOf(first === LOW ? counter : other).parts.opened;
    store.settledMachine(first).dedup.forgetUntil(cluster.clock.now());
    expect(await cluster.settle(send(second, identityOf(1, 50)))).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    expect(await read(counter)).toBeUndefined();
  });

  test('is not applied while that attempt still runs (rule 18)', async () => {
    const { counter, send } = await start();
    const { prepare } = LeaderCalls.prototype;
    vi.spyOn(LeaderCalls.prototype, 'prepare').mockImplementationOnce(async function (request) {
      const vote = await prepare.call(this, request);
      await cluster.sleep(200);
      return vote;
    });
    const slow = send(first, identityOf(1));
    await cluster.clock.advanceAsync(50);
    const results = await cluster.settle(Promise.all([slow, send(second, identityOf(1, 50))]));
    expect(results).toMatchObject([{ ok: true }, results[0]]);
    expect(await read(counter)).toBe('1');
  });

  test('is not rejected by a check that the commit itself has broken (rule 18)', async () => {
    const { counter, other, parts, send } = await start();
    parts.checks.push(check(counter, 'absent'));
    const result = await cluster.settle(send(first, identityOf(1)));
    const request = requestOf(parts, { home: second, identity: identityOf(1, 50) });
    const failure = { ok: false, reason: 'check', index: 1, current: result.writes[0].version };
    const { txns } = nodeOf(second === LOW ? counter : other).parts;
    const retry = txns.run(request, splitTxn(request.txn, cluster.groupOf), { failure });
    expect(await cluster.settle(retry)).toEqual(result);
  });
});

test('an attempt that waits below its locks gives way to one that waits for them (rule 18)', async () => {
  cluster = await TransactCluster.start(3, GROUPS);
  const { mock } = vi.spyOn(Coordinator.prototype, 'inquire');
  const [counter, other] = [keyIn(LOW), keyIn(HIGH)];
  const send = (home, key) =>
    transact(nodeOf(key).forwarder, { writes: [incrementOf(counter), incrementOf(other)] }, { home });
  expect(await cluster.timed(() => Promise.all([send(LOW, counter), send(HIGH, other)]))).toBeLessThan(150);
  expect(mock.calls).not.toEqual([]);
  await cluster.clock.advanceAsync(100);
  expect([await read(counter), await read(other)]).toEqual(['2', '2']);
});

test('transactions that lock a busy counter make no others lock it', async () => {
  cluster = await TransactCluster.start(3, GROUPS);
  const counter = keyIn(LOW);
  const call = WORKLOADS['a put'](counter);
  await callsDone(call);
  const { mock } = vi.spyOn(LeaderCalls.prototype, 'prepare');
  let locking = 0;
  const lock = () => {
    locking++;
    return cluster.send(txnOf({ writes: [putOf(counter, '0'), putOf(keyIn(HIGH), 'x')] }));
  };
  await callsDone((caller) => (caller === 0 ? lock() : call()));
  expect(mock.calls.filter(([{ group }]) => group === LOW)).toHaveLength(locking);
});
