// Snapshots on real processes: many short ones while leaders move and nodes restart, and one long one under overwrites.
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { IS_SOAK, Rng, roundsFromEnv, sleep, until } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { MANY_GROUPS, NO_BALLAST, ServerCluster, SPREAD } from './server-cluster.js';

const AUDITS = roundsFromEnv(600, 10_000, 'NORI_AUDITS');
const AUDITORS = 24;
const ACCOUNTS = 40;
const TELLERS = 4;
const READ_FOR_MS = roundsFromEnv(10_000, 300_000, 'NORI_SNAPSHOT_MS');
const KEYS = 3000;
const VALUE_BYTES = 4096;
const WAIT = { timeoutMs: 180_000, intervalMs: 200 };
const POLL = { timeout: WAIT.timeoutMs, interval: 500 };

const textOf = (bytes) => Buffer.from(bytes).toString();
const times = (length, make) => Array.from({ length }, (_, i) => make(i));

/** The sum of a metric's series on one node. */
const total = async (cluster, number, name) => {
  const text = await (await cluster.fetch(number, '/metrics')).text();
  const series = [...text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'gm'))];
  expect(series, name).not.toEqual([]);
  return series.reduce((sum, [, value]) => sum + Number(value), 0);
};
const totals = (cluster, name) => Promise.all(cluster.numbers.map((number) => total(cluster, number, name)));

/** Moves all leaderships off a node that keeps running: a node with a wrong clock hands them over. */
const transferLeaders = async (cluster) => {
  const leaders = async (number) => {
    const { shardLeaders, stores } = await cluster.view(number);
    return shardLeaders.flatMap((at) => (at === 0 ? [] : Number.parseInt(stores[at - 1].nodeId.slice(1), 10)));
  };
  const [leader] = await leaders(1);
  await cluster.inject(leader, { clock: { jumpMs: 60_000 } });
  await until(async () => !(await leaders(leader)).includes(leader), WAIT);
  await cluster.resetClocks();
};

/** A teller carries one coin from account to account, so its number of transfers determines where the coin is. */
const accountAt = (teller, transfers) => `bank:account:${(teller * 10 + transfers * 7) % ACCOUNTS}`;
const counterOf = (teller) => `bank:transfers:${teller}`;

const bankAfter = (counts) => {
  const bank = Object.fromEntries(times(ACCOUNTS, (i) => [`bank:account:${i}`, 0]));
  for (const [teller, count] of counts.entries()) {
    bank[accountAt(teller, count)]++;
    bank[counterOf(teller)] = count;
  }
  return bank;
};

const transfer = async (db, teller, done) => {
  const amounts = { [accountAt(teller, done)]: -1, [accountAt(teller, done + 1)]: 1, [counterOf(teller)]: 1 };
  const writes = Object.entries(amounts).map(([key, by]) => ({ type: 'increment', key, by }));
  if (teller % 2 === 0) return expect(await db.txn({ writes })).toMatchObject({ ok: true });
  await db.transact(async (tx) => {
    for (const { key, by } of writes) tx.putJson(key, (await tx.getJson(key)) + by);
  });
};

/** Reads the bank with one scan, or with several calls on one snapshot. */
const readBank = async (db, isOneScan) => {
  const bank = {};
  const add = async (entries) => {
    for await (const { key, value } of entries) bank[textOf(key)] = Number(textOf(value));
    return bank;
  };
  if (isOneScan) return add(db.scan({ prefix: 'bank:', snapshot: true }));
  await using snapshot = await db.snapshot();
  const counters = await snapshot.getMany(times(TELLERS, counterOf));
  for (const [teller, { value }] of counters.entries()) bank[counterOf(teller)] = Number(textOf(value));
  return await add(snapshot.scan({ prefix: 'bank:account:', reverse: true }));
};

test.each([['spread', 1], ...(IS_SOAK ? [['gather', 2]] : [])])(
  `with %s and %i workers, ${AUDITS} audits are exact, and only a restart fails one`,
  async (placement, workers) => {
    const args = [...MANY_GROUPS, ...NO_BALLAST, '--leader-placement', placement];
    const cluster = await ServerCluster.start({ nodes: 3, workers, args });
    onTestFinished(() => cluster.close());
    const db = await cluster.client({ timeoutMs: 90_000 });
    const acknowledged = times(TELLERS, () => 0);
    await Promise.all(Object.entries(bankAfter(acknowledged)).map(([key, value]) => db.putJson(key, value)));

    let audits = 0;
    let lost = 0;
    /** Odd while a node restarts. */
    let phase = 0;
    let isOver = false;
    const tellers = times(TELLERS, async (teller) => {
      for (; !isOver; await sleep(10)) {
        await transfer(db, teller, acknowledged[teller]);
        acknowledged[teller]++;
      }
    });
    const auditors = times(AUDITORS, async (auditor) => {
      while (!isOver) {
        const [before, firstPhase] = [[...acknowledged], phase];
        const bank = await readBank(db, auditor % 2 === 0).catch((error) => {
          if (phase === firstPhase && phase % 2 === 0) throw error;
          expect(error).toMatchObject({ code: 'COMPACTED', message: expect.stringMatching(/snapshot/i) });
          lost++;
        });
        if (bank === undefined) continue;
        const counts = times(TELLERS, (teller) => bank[counterOf(teller)]);
        expect(bank).toEqual(bankAfter(counts));
        for (const [teller, count] of counts.entries()) expect(count).toBeGreaterThanOrEqual(before[teller]);
        audits++;
      }
    });
    const load = Promise.all([...tellers, ...auditors]);
    const restart = async (number) => {
      phase++;
      await cluster.upgrade(number);
      phase++;
    };
    const faults = cluster.numbers.flatMap((number) => [() => transferLeaders(cluster), () => restart(number)]);
    try {
      for (const [at, fault] of faults.entries()) {
        await Promise.race([load, cluster.broken, fault()]);
        const before = [...acknowledged];
        const target = Math.max(audits + AUDITORS, (AUDITS * (at + 1)) / faults.length);
        const hasProgressed = () => audits >= target && acknowledged.every((count, teller) => count > before[teller]);
        await Promise.race([load, cluster.broken, until(() => isOver || hasProgressed(), WAIT)]);
      }
    } finally {
      isOver = true;
    }
    await load;
    if (process.env.NORI_VERBOSE) process.stdout.write(`${JSON.stringify({ audits, lost, acknowledged })}\n`);
    expect(await readBank(db, true)).toEqual(bankAfter(acknowledged));
  },
  900_000,
);

const keyAt = (at) => `row:${String(at).padStart(5, '0')}`;
/** Random bytes, so that compression does not hide the pinned space. */
const valueAt = (at, round) => new Rng(round * KEYS + at).bytes(VALUE_BYTES);

/** The size of each node's table files, as a multiple of the live data. */
const amplification = (cluster) =>
  cluster.numbers.map((number) => {
    const dir = join(cluster.dir, `n${number}`);
    const tables = readdirSync(dir, { recursive: true }).filter((name) => name.endsWith('.sst'));
    const sizes = tables.map((name) => statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0);
    return sizes.reduce((sum, size) => sum + size, 0) / (KEYS * VALUE_BYTES);
  });

test(`a snapshot stays exact for ${READ_FOR_MS / 1000} s of overwrites, and then releases its space`, {
  timeout: READ_FOR_MS + 600_000,
}, async () => {
  const cluster = await ServerCluster.start({ nodes: 3, args: [...NO_BALLAST, ...SPREAD, '--memtable-mb', '4'] });
  onTestFinished(() => cluster.close());
  const db = await cluster.client({ timeoutMs: 90_000 });
  /** Each round omits another tenth of the keys, so keys also appear and disappear. */
  const exists = (at, round) => at % 10 !== round % 10;
  const write = async (round) => {
    const one = (at) => (exists(at, round) ? db.put(keyAt(at), valueAt(at, round)) : db.delete(keyAt(at)));
    for (let at = 0; at < KEYS; at += 50) await Promise.all([sleep(100), ...times(50, (i) => one(at + i))]);
  };
  await write(0);
  const rows = times(KEYS, (at) => at).filter((at) => exists(at, 0));
  const snapshot = await db.snapshot();
  const compacted = await totals(cluster, 'norikv_lsm_compaction_written_bytes_total');
  const endMs = performance.now() + READ_FOR_MS;

  let isOver = false;
  const overwrite = async () => {
    for (let round = 1; !isOver && (round <= 3 || performance.now() < endMs); round++) await write(round);
    isOver = true;
  };
  const verify = async () => {
    let read = 0;
    for await (const { key, value } of snapshot.scan({ prefix: 'row:' })) {
      const at = rows[read++];
      expect([textOf(key), Buffer.compare(value, valueAt(at, 0))]).toEqual([keyAt(at), 0]);
    }
    expect([read, await snapshot.count({ prefix: 'row:' })]).toEqual([rows.length, rows.length]);
    const [absent, present] = await snapshot.getMany([keyAt(0), keyAt(1)]);
    expect([absent, Buffer.compare(present.value, valueAt(1, 0))]).toEqual([undefined, 0]);
  };
  const keepReading = async () => {
    for (; !isOver; await sleep(3000)) await verify();
  };
  await Promise.all([overwrite(), keepReading(), transferLeaders(cluster)]).finally(() => {
    isOver = true;
  });
  await verify();
  for (const [at, bytes] of (await totals(cluster, 'norikv_lsm_compaction_written_bytes_total')).entries()) {
    expect(bytes - compacted[at]).toBeGreaterThan(rows.length * VALUE_BYTES);
  }

  // Without live keys, only the snapshot keeps the tables.
  await db.deletePrefix('row:');
  await sleep(5000);
  await verify();
  expect(Math.max(...amplification(cluster))).toBeGreaterThan(0.25);
  await snapshot.close();
  // The idle timeout would also free the space, so check first that the close has ended the snapshot.
  await expect.poll(() => totals(cluster, 'norikv_snapshots_open'), { timeout: 30_000 }).toEqual([0, 0, 0]);
  await expect.poll(() => Math.max(...amplification(cluster)), POLL).toBeLessThan(0.1);
});
