// Transfers between keys of different Raft groups, through the SDK and REST, while real nodes are killed and cut off.
import { sleep } from 'nori-testkit';
import { expect, test } from 'vitest';
import { startTestCluster } from '../../src/testing.js';

const ACCOUNTS = Array.from({ length: 8 }, (_, i) => `account:${i}`);
const CALLERS = 8;
const LONG_TIMEOUT = { timeoutMs: 90_000 };
const POLL = { timeout: 60_000, interval: 50 };

const numberOf = (entry: { readonly value: Uint8Array } | undefined): number =>
  Number(entry === undefined ? 0 : new TextDecoder().decode(entry.value));

test('transfers apply exactly once, and every read has the total', { timeout: 300_000 }, async () => {
  await using cluster = await startTestCluster({ replicationGroups: 24, leaderPlacement: 'spread' });
  const db = cluster.client;
  const expected = ACCOUNTS.map(() => 0);
  let transfers = 0;
  let isOver = false;
  const balances = async (): Promise<number[]> => {
    const result = await db.txn({ reads: ACCOUNTS }, LONG_TIMEOUT);
    return result.ok ? result.reads.map(numberOf) : [];
  };
  const transfer = async (from: number): Promise<void> => {
    for (let round = 0; !isOver; round++) {
      const to = (from + 1 + (round % (ACCOUNTS.length - 1))) % ACCOUNTS.length;
      const writes = [
        { type: 'increment', key: ACCOUNTS[from]!, by: -1 },
        { type: 'increment', key: ACCOUNTS[to]!, by: 1 },
      ] as const;
      expect(await db.txn({ writes }, LONG_TIMEOUT)).toMatchObject({ ok: true });
      expected[from]!--;
      expected[to]!++;
      transfers++;
    }
  };
  const audit = async (): Promise<void> => {
    while (!isOver) expect((await balances()).reduce((sum, balance) => sum + balance)).toBe(0);
  };
  const load = Promise.all([audit(), ...Array.from({ length: CALLERS }, (_, from) => transfer(from))]);
  const progress = async (): Promise<void> => {
    const target = transfers + 5 * CALLERS;
    await Promise.race([load, expect.poll(() => transfers, POLL).toBeGreaterThan(target)]);
  };

  try {
    for (const [at, id] of ['n1', 'n2', 'n3'].entries()) {
      await progress();
      await (at === 1 ? cluster.partition([id]) : cluster.kill(id));
      await sleep(500);
      await progress();
      await (at === 1 ? cluster.heal() : cluster.restart(id));
    }
  } finally {
    isOver = true;
  }
  await load;
  expect(await balances()).toEqual(expected);

  for (const endpoint of cluster.httpEndpoints) {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' } };
    const response = await fetch(`${endpoint}/txn`, { ...request, body: JSON.stringify({ reads: ACCOUNTS }) });
    expect(await response.json()).toMatchObject({ ok: true, reads: expected.map((sum) => ({ value: `${sum}` })) });
    const metrics = async (): Promise<string> => (await fetch(`${endpoint}/metrics`)).text();
    await expect.poll(metrics, POLL).toMatch(/^norikv_txn_oldest_lock_age_seconds 0$/m);
  }
});
