// The part of a golden data directory that needs feature levels 9 to 11: two workers, and transactions between them.
// The node is killed while two of those are prepared. One was acknowledged and must commit; the other must abort.
import { execFileSync } from 'node:child_process';
import { sleep } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { loadKeyHasher } from 'norikv-protocol';
import { expect } from 'vitest';

/** Of all keys that the transactions write. */
export const TRANSFER_PREFIX = 'transfer ';
/** Long enough for a running worker to take one step of a transaction. */
const STEP_MS = 300;

/** The golden files store it as JSON under these names. A transaction's first key is in its home group. */
export interface GoldenTransfers {
  /** From before the first transaction. */
  readonly cursor: string;
  /** Keys of workers 0 and 1. */
  readonly committed: readonly string[];
  /** Keys of workers 0, 1 and 0, in three groups. */
  readonly undecided: readonly string[];
  /** From level 11 on: an absent key of worker 0, on which the undecided transaction holds a shared lock. */
  readonly checked?: string;
}

const connect = (node) => NoriClient.connect({ endpoints: node.rpc, timeoutMs: 60_000 });
const increment = (client, keys, checks = []) =>
  client.txn({ checks, writes: keys.map((key) => ({ type: 'increment', key, by: 1 })) });

/** For each shard, the number of the worker that leads it, or -1. */
const leadersOf = async (node) => {
  await using client = await connect(node);
  const { stores, shardLeaders } = (await client.watchCluster().next()).value;
  return shardLeaders.map((at) => (at < 0 ? -1 : Number(stores[at].nodeId.split('~')[1] ?? stores[at].store)));
};

/** Waits until each worker has half of the groups. */
export const untilWorkersLead = async (node) => {
  for (;;) {
    const leaders = await leadersOf(node);
    if ([0, 1].every((worker) => leaders.filter((each) => each === worker).length > 0.48 * leaders.length)) return;
    await sleep(200);
  }
};

/** In the order of the workers' numbers. */
const workerPids = (node) => {
  const lines = execFileSync('ps', ['-ww', '-o', 'pid=,args=', '--ppid', String(node.pid)], { encoding: 'utf8' });
  return lines
    .trim()
    .split('\n')
    .sort((a, b) => Number(a.endsWith('~1')) - Number(b.endsWith('~1')))
    .map((line) => Number.parseInt(line, 10));
};

/** Workers would otherwise stop cleanly when their supervisor is killed. */
export const killWorkers = (node) => {
  node.signal('SIGSTOP');
  for (const pid of workerPids(node)) process.kill(pid, 'SIGKILL');
};

/** Chooses the keys, and commits one transaction on each set. */
export const writeTransfers = async (node, level): Promise<GoldenTransfers> => {
  const [leaders, hasher] = [await leadersOf(node), await loadKeyHasher()];
  const home = leaders.lastIndexOf(0);
  const other = leaders.lastIndexOf(1, home);
  const lowest = leaders.indexOf(0);
  let number = 0;
  const keyIn = (shard) => {
    for (;;) {
      const key = TRANSFER_PREFIX + number++;
      if (hasher.shardOf(Buffer.from(key), leaders.length) === shard) return key;
    }
  };
  const [committed, undecided] = [[home, other].map(keyIn), [home, other, lowest].map(keyIn)];
  await using client = await connect(node);
  const { cursor } = (await client.watch({ prefix: TRANSFER_PREFIX }).next()).value;
  for (const keys of [committed, undecided]) expect((await increment(client, keys)).ok).toBe(true);
  return { cursor, committed, undecided, checked: level >= 11 ? keyIn(lowest) : undefined };
};

/** Lets the workers run in turns, and leaves worker 1 paused. */
export const leavePrepared = async (node, { committed, undecided, checked }) => {
  await using client = await connect(node);
  const expectLocked = async (key, free) => {
    await expect(client.get(key, { timeoutMs: STEP_MS })).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
    await client.get(free);
  };
  const pids = workerPids(node);
  const runOnly = (worker) => {
    process.kill(pids[1 - worker], 'SIGSTOP');
    process.kill(pids[worker], 'SIGCONT');
  };
  await client.txn({ reads: undecided });
  await client.getMany(undecided);
  runOnly(0);
  const committing = increment(client, committed);
  await sleep(STEP_MS);
  runOnly(1);
  await sleep(STEP_MS);
  runOnly(0);
  expect((await committing).ok).toBe(true);
  increment(client, undecided, checked && [{ key: checked, absent: true }]).catch(() => {});
  await sleep(STEP_MS);
  await expectLocked(undecided[2], committed[0]);
};

/** Both prepared transactions are resolved, their keys accept another, and a watch has exactly the committed writes. */
export const checkTransfers = async (node, { cursor, committed, undecided, checked }) => {
  await using client = await connect(node);
  const keys = [...committed, ...undecided];
  expect(await Promise.all(keys.map((key) => client.getString(key)))).toEqual(['2', '2', '1', '1', '1']);
  expect((await increment(client, keys)).ok).toBe(true);
  const expected = keys.map((key) => (committed.includes(key) ? ['1', '2', '3'] : ['1', '2']));
  const seen = keys.map(() => []);
  for await (const { changes } of client.watch({ prefix: TRANSFER_PREFIX, cursor })) {
    for (const { key, value } of changes) seen[keys.indexOf(String(Buffer.from(key)))].push(String(Buffer.from(value)));
    if (seen.flat().length >= expected.flat().length) break;
  }
  expect(seen).toEqual(expected);
  if (checked !== undefined) expect(await client.increment(checked)).toBe(1);
};
