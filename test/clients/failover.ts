// All SDKs write to and watch one real cluster while its nodes are frozen, isolated and killed in turn.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, vi } from 'vitest';
import type { TestCluster } from '../../packages/norikv-server/dist/testing.js';
import { type DriverClient, type DriverResponse, readable } from './driver.js';
import { type Batch, Session, type Watch } from './session.js';

export const FAILOVER_TIMEOUT_MS = 400_000;
/** Per SDK. In each round, a caller sends an update, an increment, a transfer and a put at once. */
const CALLERS = 2;
/** Rounds that every caller completes under each fault. */
const ROUNDS = 4;
/** Shared by all SDKs. The keys of the puts have no hash tag, so they reach every Raft group. */
const COUNTERS = Array.from({ length: 8 }, (_, i) => `counter ${i}`);

/** Beside each counter: a key that increments count in, and two accounts between which transactions transfer 1. */
const keysBeside = (counter: string) => ({
  hits: `{${counter}} hits`,
  from: `{${counter}} from`,
  to: `{${counter}} to`,
});
const WATCHED = COUNTERS.flatMap((counter) => Object.values(keysBeside(counter)));

const oneTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);

/** Reads until each watched key is deleted. */
const follow = async (watch: Watch): Promise<void> => {
  let left = WATCHED.length;
  await watch.until(({ changes }) => (left -= changes.filter(({ kind }) => kind === 'delete').length) === 0);
};

/** Expects that the watch has seen each value of each key once and in order, and no half of a transfer. */
const expectExact = (sdk: string, watch: Watch, counter: string, writes: number): void => {
  const { hits, from, to } = keysBeside(counter);
  const valuesOf = (key: string, { changes }: Pick<Batch, 'changes'>) =>
    changes.filter((change) => change.key === key && change.kind === 'put').map(({ value }) => Number(value));
  for (const key of [hits, to]) expect(valuesOf(key, watch), `${sdk}: ${key}`).toEqual(oneTo(writes));
  for (const batch of watch.batches) expect(valuesOf(from, batch), sdk).toEqual(valuesOf(to, batch).map((n) => -n));
};

/** @param clients by the name of their SDK */
export const runFailover = async (cluster: TestCluster, clients: ReadonlyMap<string, DriverClient>): Promise<void> => {
  const failures: string[] = [];
  let fault = 'no fault';
  let isStopped = false;
  /** For each counter, what each round's update, increment and transfer returned. */
  const counted = new Map(COUNTERS.map((key) => [key, [] as number[][]]));
  const watches = await Promise.all(
    [...clients].map(async ([sdk, db]) => {
      const watch = await new Session(db).started({ keys: WATCHED, progressIntervalMs: 500 });
      const ended = follow(watch).catch((error) => void failures.push(`${fault}: ${sdk}: ${error}`));
      return { sdk, watch, ended };
    }),
  );
  const callers = [...clients].flatMap(([sdk, db]) =>
    Array.from({ length: CALLERS }, (_, i) => ({ name: `${sdk} ${i}`, db, keys: [] as string[] })),
  );

  const running = callers.map(async ({ name, db, keys }, at) => {
    const send = async (request: { readonly op: string; readonly [field: string]: unknown }) => {
      let response: DriverResponse;
      // On a busy machine, the two healthy nodes can lose their quorum too. The write was not applied.
      do response = await db.send(request);
      while (response.error?.code === 'QUORUM_UNAVAILABLE' && !isStopped);
      const { error } = response;
      if (error !== undefined) failures.push(`${fault}: ${name}: ${request.op}: ${error.code}: ${error.message}`);
      return response;
    };
    while (!isStopped) {
      const [key, counter] = [`${name} ${keys.length}`, COUNTERS[(at + keys.length) % COUNTERS.length]!];
      const { hits, from, to } = keysBeside(counter);
      const writes = [
        { type: 'increment', key: to },
        { type: 'increment', key: from, by: '-1' },
      ];
      const [updated, incremented, transferred] = await Promise.all([
        send({ op: 'update', key: counter }),
        send({ op: 'increment', key: hits }),
        send({ op: 'txn', writes }),
        // With ifAbsent, a retry that is applied a second time would fail.
        send({ op: 'put', key, value: key, ifAbsent: true }),
      ]);
      const balance = (transferred.writes as { value: string }[] | undefined)?.[0]?.value;
      counted.get(counter)!.push([readable(updated).value, incremented.value, balance].map(Number));
      keys.push(key);
      await sleep(100);
    }
  });
  const progress = async (name: string, rounds: number): Promise<void> => {
    fault = name;
    const goals = callers.map(({ keys }) => keys.length + rounds);
    const behind = () => callers.filter(({ keys }, at) => keys.length < goals[at]!).map((caller) => caller.name);
    await vi.waitFor(() => expect(behind(), name).toEqual([]), { timeout: FAILOVER_TIMEOUT_MS / 4, interval: 20 });
    expect(failures).toEqual([]);
  };

  try {
    await progress('no fault', 1);
    await cluster.pause('n1');
    await progress('n1 frozen', ROUNDS);
    await cluster.resume('n1');
    await progress('n1 resumed', ROUNDS);
    await cluster.partition(['n2']);
    await progress('n2 isolated', ROUNDS);
    await cluster.heal();
    await progress('n2 reconnected', ROUNDS);
    await cluster.kill('n3');
    await progress('n3 killed', ROUNDS);
  } finally {
    isStopped = true;
    await Promise.all(running);
  }
  expect(failures).toEqual([]);

  const session = new Session(callers[0]!.db);
  await Promise.all(WATCHED.map((key) => session.call({ op: 'delete', key })));
  await Promise.all(watches.map(({ ended, watch }) => ended.then(() => watch.close())));
  expect(failures).toEqual([]);
  for (const [key, rounds] of counted) {
    for (const at of rounds[0]!.keys()) {
      expect(rounds.map((values) => values[at]!).sort((a, b) => a - b)).toEqual(oneTo(rounds.length));
    }
    expect(await session.get(key)).toMatchObject({ value: `${rounds.length}` });
    for (const { sdk, watch } of watches) expectExact(sdk, watch, key, rounds.length);
  }
  for (const { db, keys } of callers) {
    expect(readable(await db.send({ op: 'getMany', keys }))).toMatchObject({ values: keys });
  }
};
