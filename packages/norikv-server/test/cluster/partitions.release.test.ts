// In a partition the minority refuses writes and consistent reads with `QUORUM_UNAVAILABLE`, and still serves stale
// reads. After healing it catches up from the log, or from a snapshot if the log was truncated.
import { randomBytes } from 'node:crypto';
import { sleep } from 'nori-testkit';
import { NoriError } from 'norikv-client';
import { afterEach, expect, test } from 'vitest';
import { keyLedBy, readAt, readsOf, valueAt, writeAt } from './led-key.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

/** Counts data groups only. The meta group keeps almost no log. */
const SNAPSHOTS = 'norikv_raft_snapshots_installed_total{of="shard"}';
const TIMEOUT_MS = 150_000;
const options = { timeoutMs: TIMEOUT_MS };

let cluster: ServerCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

/** Waits until a stale read at the node returns `value`. */
const becomes = async (one: ServerCluster, number: number, key: string, value: string): Promise<void> => {
  for (let tries = 0; (await valueAt(one, number, key, 'stale_ok')) !== value; tries++) {
    if (tries > 1200) throw new Error(`n${number} has not found ${key}.\n${one.logs()}`);
    await sleep(50);
  }
};

const bytesAt = async (one: ServerCluster, number: number, key: string): Promise<ArrayBuffer | undefined> => {
  const response = await fetch(`${one.http(number)}/kv/${encodeURIComponent(key)}?consistency=stale_ok`);
  return response.status === 200 ? response.arrayBuffer() : undefined;
};

const becomesAbsent = async (one: ServerCluster, number: number, key: string): Promise<void> => {
  for (let tries = 0; (await readAt(one, number, key, 'stale_ok')).status !== 404; tries++) {
    if (tries > 1200) throw new Error(`n${number} has not lost ${key}.\n${one.logs()}`);
    await sleep(50);
  }
};

/** Retries `QUORUM_UNAVAILABLE`, which the client reports until it has learned of the new leader. */
const retryNoQuorum = async <T>(call: () => Promise<T>): Promise<T> => {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof NoriError) || error.code !== 'QUORUM_UNAVAILABLE') throw error;
      await sleep(50);
    }
  }
};

const codeOf = (text: string): string => (JSON.parse(text) as { readonly code: string }).code;

test('a partitioned leader refuses writes, serves stale reads, and catches up from the log', {
  timeout: 400_000,
}, async () => {
  const one = (cluster = await ServerCluster.start({ nodes: 3, args: NO_BALLAST }));
  const client = await one.client();
  const key = await keyLedBy(one, 1);
  for (const link of one.linksOf(1)) link.mode = 'held';
  await one.cutGossip(1, true);
  // It may accept a write at first, whose outcome is then unknown.
  for (;;) {
    const { status, text } = await writeAt(one, 1, key, 'refused');
    expect(status, text).not.toBe(200);
    if (codeOf(text) === 'QUORUM_UNAVAILABLE') break;
    await sleep(50);
  }
  const leases = await readsOf(one, 1, 'lease');
  for (const consistency of ['lease', 'linearizable']) {
    expect(codeOf((await readAt(one, 1, key, consistency)).text), consistency).toBe('QUORUM_UNAVAILABLE');
  }
  expect(await readsOf(one, 1, 'lease')).toBe(leases);
  expect(await valueAt(one, 1, key, 'stale_ok')).toBe('first');
  // Its replica ages, so reads with a staleness bound start to fail.
  const isFresh = async (ms: number) => (await readAt(one, 1, key, 'stale_ok', ms)).status === 200;
  expect(await isFresh(TIMEOUT_MS)).toBe(true);
  while (await isFresh(2000)) await sleep(50);
  // The majority keeps accepting writes.
  await retryNoQuorum(() => client.put(key, 'second', options));
  for (let i = 0; i < 50; i++) await retryNoQuorum(() => client.put(`{${key}}${i}`, 'second', options));
  expect(await valueAt(one, 1, key, 'stale_ok')).toBe('first');
  await one.heal();
  await becomes(one, 1, key, 'second');
  await becomes(one, 1, `{${key}}49`, 'second');
  expect(await one.metric(1, SNAPSHOTS)).toBe(0);
  const found = await retryNoQuorum(() => client.get(key, { consistency: 'linearizable', ...options }));
  expect(new TextDecoder().decode(found?.value)).toBe('second');
});

/** Fills the smallest memtable several times, so that flushes allow the log to be truncated. */
const FILLING_BYTES = 12 * 1024 * 1024;
const VALUE_BYTES = 64 * 1024;
/** Once the log is no longer retained for the node, entries older than 10 s are truncated. */
const DROPPED_MS = 13_000;
/** Truncation may lag behind the flush. */
const ABSENCES_MAX = 3;

test('a node that was down for longer than the log is retained catches up from a snapshot', {
  timeout: 400_000,
}, async () => {
  // The log is retained for a node that is down for only one second.
  const shortLog = ['--memtable-mb', '4', '--log-segment-mb', '4', '--history-mb', '0'];
  const args = [...shortLog, '--replace-after-s', '1', ...NO_BALLAST];
  const one = (cluster = await ServerCluster.start({ nodes: 3, args }));
  const client = await one.client();
  // The hash tag sends all writes to one group.
  const prefix = '{one shard}';
  const key = `${prefix}key`;
  await client.put(key, 'first', options);
  await becomes(one, 1, key, 'first');
  for (let absence = 1; ; absence++) {
    await one.kill(1);
    const filling = Array.from({ length: FILLING_BYTES / VALUE_BYTES }, (_, i) => `${prefix}${absence}/${i}`);
    for (const each of filling) await retryNoQuorum(() => client.put(each, randomBytes(VALUE_BYTES), options));
    await retryNoQuorum(() => client.put(key, `absence ${absence}`, options));
    await retryNoQuorum(() => client.delete(`${prefix}${absence}/0`, options));
    for (const number of [2, 3]) expect(await one.metric(number, 'norikv_lsm_flushed_bytes_total')).toBeGreaterThan(0);
    await sleep(DROPPED_MS);
    await one.startNode(1);
    await becomes(one, 1, key, `absence ${absence}`);
    // The node has every key of the others, and not the deleted one.
    for (const each of filling.slice(1)) {
      const there = await retryNoQuorum(() => client.get(each, options));
      expect(Buffer.from((await bytesAt(one, 1, each)) ?? new ArrayBuffer(0)).equals(there!.value), each).toBe(true);
    }
    await becomesAbsent(one, 1, `${prefix}${absence}/0`);
    if ((await one.metric(1, SNAPSHOTS)) > 0) break;
    expect(absence, 'absences without a snapshot').toBeLessThan(ABSENCES_MAX);
  }
  // It is part of the quorum again.
  await one.kill(2);
  await retryNoQuorum(() => client.put(key, 'without n2', options));
  const found = await retryNoQuorum(() => client.get(key, { consistency: 'linearizable', ...options }));
  expect(new TextDecoder().decode(found?.value)).toBe('without n2');
});
