// Lease reads are never stale. A paused leader resumes without knowing that it has been deposed, and must not serve old
// state to the reads that waited. Its clock runs slow and the others run fast, by the maximum tolerated drift.

import { sleep } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { afterEach, expect, test } from 'vitest';
import { expectLinearizable, historyOf, violationOf } from './checker.js';
import { keyLedBy, readAt, readsOf, valueAt } from './led-key.js';
import { NO_BALLAST, ServerCluster, SPREAD } from './server-cluster.js';
import { freshValue, Observations, StoreClient, type StoreOperation } from './store-client.js';

const ROUNDS = 2;
/** The rounds within which a leader that ignores its lease must be found. The first one nearly always finds it. */
const ROUNDS_TO_FIND_BUG = 5;
const READERS = 40;
const TIMEOUT_MS = 150_000;
/** The maximum drift that leases tolerate: the leader's clock is slow, the others are fast. */
const CLOCK_RATES = [0.96, 1.04, 1.04];

let cluster: ServerCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

/** Pauses the leader of a key, writes through its successor, resumes it, and records the reads that it serves. */
class StoppedLeader {
  readonly #cluster: ServerCluster;
  readonly #key: string;
  readonly #writer: StoreClient;
  readonly #reads: StoreOperation[] = [];

  constructor(one: ServerCluster, key: string, writer: NoriClient) {
    this.#cluster = one;
    this.#key = key;
    this.#writer = new StoreClient(writer, new Observations(), 0);
    this.#writer.timeoutMs = TIMEOUT_MS;
  }

  get history(): StoreOperation[] {
    return [...historyOf(this.#writer), ...this.#reads];
  }

  /** Records a read at n1 if it succeeds. */
  async #read(consistency: string, process: number): Promise<void> {
    const callAt = performance.now();
    const output = await valueAt(this.#cluster, 1, this.#key, consistency);
    if (output === undefined) return;
    this.#reads.push({ process, input: { f: 'get', key: this.#key }, output, callAt, returnAt: performance.now() });
  }

  /** Starts reads that wait in the paused node's sockets. */
  #readers(from: number): Promise<void>[] {
    return Array.from({ length: READERS }, (_, i) => this.#read(i % 4 === 0 ? 'linearizable' : 'lease', from + i));
  }

  /** Retries until the key is written, because the client may get `QUORUM_UNAVAILABLE` first. */
  async #write(): Promise<void> {
    while ((await this.#writer.put(this.#key, freshValue())) !== true) await sleep(50);
  }

  /** @param isCutOff also partition the leader, so that only its clock reveals that the lease has expired */
  async round(isCutOff: boolean): Promise<void> {
    await this.#write();
    // Wait until n1, the preferred leader, leads again and holds a lease.
    for (;;) {
      const count = await readsOf(this.#cluster, 1, 'lease');
      await this.#read('lease', 1);
      if ((await readsOf(this.#cluster, 1, 'lease')) > count) break;
      await sleep(50);
    }
    const node = this.#cluster.node(1)!;
    if (isCutOff) for (const link of this.#cluster.linksOf(1)) link.mode = 'held';
    node.signal('SIGSTOP');
    const early = this.#readers(100);
    await this.#write();
    const late = this.#readers(200);
    await sleep(20);
    node.signal('SIGCONT');
    await Promise.all([...early, ...late]);
    for (const link of this.#cluster.linksOf(1)) link.heal();
    await this.#writer.get(this.#key, 'linearizable');
  }
}

/** Uses a key whose group n1 leads. The writer fails over to the other nodes when n1 does not respond. */
const stoppedLeader = async (one: ServerCluster): Promise<StoppedLeader> =>
  new StoppedLeader(one, await keyLedBy(one, 1), await one.client());

test('a leader that was paused and deposed serves no stale read', {
  timeout: 400_000,
}, async () => {
  cluster = await ServerCluster.start({ nodes: 3, clockRates: CLOCK_RATES, args: [...NO_BALLAST, ...SPREAD] });
  const leader = await stoppedLeader(cluster);
  for (let round = 0; round < ROUNDS; round++) await leader.round(round % 2 === 1);
  expectLinearizable(leader.history);
});

test('the checker detects a leader that ignores its lease', { timeout: 400_000 }, async () => {
  cluster = await ServerCluster.start({
    nodes: 3,
    clockRates: CLOCK_RATES,
    bug: 'lease unchecked',
    args: [...NO_BALLAST, ...SPREAD],
  });
  const leader = await stoppedLeader(cluster);
  let violation: string | undefined;
  for (let round = 0; violation === undefined && round < ROUNDS_TO_FIND_BUG; round++) {
    await leader.round(true);
    violation = violationOf(leader.history);
  }
  expect(violation).toMatch(/^Not linearizable/);
});

test('lease reads need no quorum round, and linearizable reads need one', { timeout: 400_000 }, async () => {
  const one = (cluster = await ServerCluster.start({ nodes: 3, args: NO_BALLAST }));
  const key = await keyLedBy(one, 1);
  const count = async () => ({ lease: await readsOf(one, 1, 'lease'), quorum: await readsOf(one, 1, 'quorum') });
  const before = await count();
  for (let i = 0; i < 20; i++) expect(await valueAt(one, 1, key, 'linearizable')).toBe('first');
  const linearizable = await count();
  expect(linearizable).toEqual({ lease: before.lease, quorum: before.quorum + 20 });
  // On a busy machine the lease may expire, and a read then falls back to a quorum round.
  while ((await readsOf(one, 1, 'lease')) < before.lease + 20)
    expect(await valueAt(one, 1, key, 'lease')).toBe('first');
  const lease = await count();
  expect(lease.lease).toBe(before.lease + 20);
  // Without a quorum, linearizable reads fail at once and lease reads soon after.
  for (const link of one.linksOf(1)) link.mode = 'held';
  const responses = await Promise.all([readAt(one, 1, key, 'linearizable'), readAt(one, 1, key, 'linearizable')]);
  for (const { status, text } of responses) expect(status, text).toBeGreaterThanOrEqual(500);
  expect((await count()).quorum).toBe(lease.quorum);
  while ((await valueAt(one, 1, key, 'lease')) !== undefined) await sleep(50);
  expect(await valueAt(one, 1, key, 'stale_ok')).toBe('first');
});
