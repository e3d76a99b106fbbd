// The tasks of the `ycsb` load generator for NoriKV. go/generator/ycsb.go runs `load` and `mix` in Go.
import { createHistogram } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { DISTRIBUTIONS } from './distributions.mjs';
import {
  keyOf,
  newValue,
  rankOf,
  scramble,
  sortedIds,
  verifyCount,
  verifyEntry,
  verifyScan,
  verifyValue,
} from './records.mjs';

const PAUSE_AFTER_ERROR_MS = 10;
/** A failed insert is retried, because later reads expect the record. Every failed attempt counts as an error. */
const INSERT_ATTEMPTS_MAX = 1000;
const PROBE_PAUSE_MS = 2;
const READ_BACK_KEYS = 1000;
/** An open loop abandons its backlog this long after the window. */
const BACKLOG_MS = 2000;

/**
 * Counts and latencies of one task. Throughput counts the operations that succeeded within the window. Latency covers
 * those that started within it, including failed ones. Errors are counted during the warm-up too.
 */
class Tally {
  #histogram = createHistogram();
  #count = 0;
  #attempts = 0;
  #errors = {};

  /** Until `start`, operations belong to the warm-up. */
  fromMs = Number.POSITIVE_INFINITY;
  toMs = Number.POSITIVE_INFINITY;

  start(durationMs = Number.POSITIVE_INFINITY) {
    this.fromMs = performance.now();
    this.toMs = this.fromMs + durationMs;
    return this;
  }

  /** Records an operation that ends now, and returns the time. */
  add(startMs, error) {
    const nowMs = performance.now();
    this.#attempts++;
    if (startMs >= this.fromMs) this.#histogram.record(Math.ceil((nowMs - startMs) * 1000) || 1);
    if (error !== undefined) {
      const name = typeof error.code === 'string' ? error.code : error.message;
      this.#errors[name] = (this.#errors[name] ?? 0) + 1;
    } else if (nowMs >= this.fromMs && nowMs < this.toMs) this.#count++;
    return nowMs;
  }

  summary() {
    const seconds = (Math.min(this.toMs, performance.now()) - this.fromMs) / 1000;
    const at = (percentile) => this.#histogram.percentile(percentile) / 1000;
    return {
      count: this.#count,
      attempts: this.#attempts,
      seconds,
      perSecond: this.#count / seconds,
      errors: this.#errors,
      p50Ms: at(50),
      p95Ms: at(95),
      p99Ms: at(99),
      maxMs: this.#histogram.max / 1000,
    };
  }
}

const inParallel = (callers, run) => Promise.all(Array.from({ length: callers }, run));

/** The client copies its arguments before it returns, so keys and values can share one buffer each. */
const put = (client, id) => client.put(keyOf(id), newValue(id));

const scan = async (client, ids, rank, limit) => {
  const entries = [];
  for await (const entry of client.scan({ gte: keyOf(ids[rank]), limit })) entries.push(entry);
  verifyScan(ids, rank, limit, entries);
};

const insert = async (client, tally, number) => {
  for (let attempt = 1; attempt <= INSERT_ATTEMPTS_MAX; attempt++) {
    const startMs = performance.now();
    try {
      await put(client, scramble(number));
      return void tally.add(startMs);
    } catch (error) {
      tally.add(startMs, error);
      await sleep(PAUSE_AFTER_ERROR_MS);
    }
  }
};

/** Inserts the records from number `from` up to `records`. */
const load = async (client, { from, records, callers }, tell) => {
  const tally = new Tally().start();
  let next = from;
  tell('measuring');
  await inParallel(callers, async () => {
    while (next < records) await insert(client, tally, next++);
  });
  tell('measured');
  return { ...tally.summary(), records };
};

/** Reads one record from the memtable again and again, to show how long other reads delay a cache hit. */
const probe = async (client, { toMs }, id) => {
  await put(client, id);
  const tally = new Tally().start(toMs - performance.now());
  for (let startMs = performance.now(); startMs < toMs; startMs = performance.now()) {
    try {
      verifyValue(id, (await client.get(keyOf(id)))?.value);
      tally.add(startMs);
    } catch (error) {
      tally.add(startMs, error);
    }
    await sleep(PROBE_PAUSE_MS);
  }
  return tally.summary();
};

/** Runs `warmupCount` operations in a closed loop, for at most `warmupMs`. Returns how many it ran. */
const warmUp = async ({ callers, warmupCount, warmupMs }, operate) => {
  const endMs = performance.now() + warmupMs;
  let count = 0;
  await inParallel(callers, async () => {
    while (count < warmupCount && performance.now() < endMs) {
      count++;
      await operate(performance.now());
    }
  });
  return count;
};

const closedLoop = ({ callers }, { toMs }, operate) =>
  inParallel(callers, async () => {
    for (let startMs = performance.now(); startMs < toMs; ) startMs = await operate(startMs);
  });

/** Times each operation from its scheduled start, so the wait for a timer or for one of `inFlightMax` slots counts. */
const openLoop = ({ perSecond, durationMs, inFlightMax }, tally, operate) => {
  const count = Math.floor((perSecond * durationMs) / 1000);
  let next = 0;
  return inParallel(inFlightMax, async () => {
    while (next < count) {
      const dueMs = tally.fromMs + (next++ * 1000) / perSecond;
      // Timers can fire up to a millisecond early.
      while (performance.now() < dueMs) await sleep(Math.ceil(dueMs - performance.now()));
      if (performance.now() < tally.toMs + BACKLOG_MS) await operate(dueMs);
      else tally.add(dueMs, { code: 'NOT_STARTED' });
    }
  });
};

/** Draws each operation from `job.shares`; the remaining share is gets. With `job.perSecond`, the loop is open. */
const mix = async (client, job, tell) => {
  const { update = 0, readModifyWrite = 0, insert: inserts = 0, scan: scans = 0 } = job.shares;
  const ids = scans > 0 ? sortedIds(job.records) : undefined;
  const counts = { loaded: job.loaded, acknowledged: job.records };
  const draw = DISTRIBUTIONS[job.distribution](counts, Math.random);
  const tally = new Tally();
  const finished = new Set();
  let next = job.records;

  /** Reads only choose records below the lowest insert in flight. */
  const insertNext = async () => {
    const number = next++;
    await insert(client, tally, number);
    finished.add(number);
    while (finished.delete(counts.acknowledged)) counts.acknowledged++;
  };
  const scanLength = () => job.scanMin + Math.floor(Math.random() * (job.scanMax - job.scanMin + 1));
  /** Returns the time at which the caller may continue. */
  const operate = async (startMs) => {
    const choice = Math.random();
    if (choice < inserts) {
      await insertNext();
      return performance.now();
    }
    const id = scramble(draw());
    try {
      if (choice < inserts + update) await put(client, id);
      else if (choice < inserts + update + scans) await scan(client, ids, rankOf(ids, id), scanLength());
      else {
        verifyValue(id, (await client.get(keyOf(id)))?.value);
        if (choice < inserts + update + scans + readModifyWrite) await put(client, id);
      }
      return tally.add(startMs);
    } catch (error) {
      tally.add(startMs, error);
      await sleep(PAUSE_AFTER_ERROR_MS);
      return performance.now();
    }
  };

  const warmedUp = await warmUp(job, operate);
  tell('measuring');
  tally.start(job.durationMs);
  const [probed] = await Promise.all([
    job.withProbe ? probe(client, tally, scramble(0)) : undefined,
    sleep(job.durationMs).then(() => tell('measured')),
    (job.perSecond === undefined ? closedLoop : openLoop)(job, tally, operate),
  ]);
  return { ...tally.summary(), records: next, warmedUp, probe: probed };
};

/**
 * One caller reads the first `keys` keys: once as a warm-up, and then repeatedly for at least `durationMs`. `mode` is
 * `values`, `keys` or `count`. Latencies and errors are per pass; `count` and `perSecond` are keys.
 */
const longScan = async (client, { records, keys, mode, durationMs }, tell) => {
  if (mode !== 'values' && client.count === undefined) return { records, isUnsupported: true };
  const ids = sortedIds(records);
  const range = { gte: Buffer.from(keyOf(ids[0])), lte: Buffer.from(keyOf(ids[keys - 1])) };
  const keysOnly = mode === 'keys';
  const tally = new Tally();
  const iterate = async () => {
    let rank = 0;
    for await (const entry of client.scan(keysOnly ? { ...range, keysOnly } : range)) {
      verifyEntry(ids[rank++], entry, keysOnly);
    }
    return rank;
  };
  const pass = async () => {
    const startMs = performance.now();
    try {
      verifyCount(keys, await (mode === 'count' ? client.count(range) : iterate()));
      tally.add(startMs);
    } catch (error) {
      tally.add(startMs, error);
    }
  };
  await pass();
  tell('measuring');
  tally.start();
  do await pass();
  while (performance.now() < tally.fromMs + durationMs);
  tell('measured');
  const { count, attempts, perSecond, ...summary } = tally.summary();
  return { ...summary, count: count * keys, attempts: attempts * keys, perSecond: perSecond * keys, records };
};

/** Scans and verifies all records. Latencies and errors are per scan; `count` and `perSecond` are records. */
const readBack = async (client, { records, callers }, tell) => {
  const ids = sortedIds(records);
  const tally = new Tally().start();
  let next = 0;
  let count = 0;
  tell('measuring');
  await inParallel(callers, async () => {
    while (next < records) {
      const rank = next;
      const limit = Math.min(READ_BACK_KEYS, records - rank);
      const startMs = performance.now();
      next += limit;
      try {
        await scan(client, ids, rank, limit);
        count += limit;
        tally.add(startMs);
      } catch (error) {
        tally.add(startMs, error);
      }
    }
  });
  tell('measured');
  const summary = tally.summary();
  return { ...summary, count, attempts: records, perSecond: count / summary.seconds, records };
};

const JSON_KEYS = 1000;
/** An order of about 1 KiB, with the usual types. */
const ORDER = {
  id: 'ord_01HZX3K9T4M8Q2W7E5R6Y1B0NC',
  createdAtMs: 1_718_000_000_000,
  paid: true,
  coupon: null,
  customer: { id: 48_213, name: 'Ann Berg', email: 'ann@shop.example', tags: ['returning', 'newsletter'] },
  address: { street: '12 Harbour Road', city: 'Oslo', zip: '0150', country: 'NO' },
  items: Array.from({ length: 8 }, (_, i) => ({
    sku: `SKU-${10_000 + 37 * i}`,
    title: `Merino sweater, colour ${i}`,
    count: 1 + i,
    price: 59.5 + i,
    gift: false,
  })),
};

/** A closed loop of `putJson` or `getJson`, as `method` says. */
const json = async (client, job, tell) => {
  const keys = Array.from({ length: JSON_KEYS }, (_, i) => `order:${i}`);
  await Promise.all(keys.map((key) => client.putJson(key, ORDER)));
  const tally = new Tally();
  let next = 0;
  const operate = async (startMs) => {
    const key = keys[next++ % JSON_KEYS];
    if (job.method === 'putJson') await client.putJson(key, ORDER);
    else if ((await client.getJson(key)).id !== ORDER.id) throw new Error(`${key} has another value`);
    return tally.add(startMs);
  };
  await warmUp(job, operate);
  tell('measuring');
  tally.start(job.durationMs);
  await Promise.all([sleep(job.durationMs).then(() => tell('measured')), closedLoop(job, tally, operate)]);
  return { ...tally.summary(), records: job.records };
};

/** Each takes a client, a job, and a function that reports the start and end of the measurement window. */
export const TASKS = { load, mix, json, 'long-scan': longScan, 'read-back': readBack };
