// The tasks of the `ycsb` load generator for NoriKV. go/generator/ycsb.go runs `load` and `mix` on etcd.
import { createHistogram } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { DISTRIBUTIONS } from './distributions.mjs';
import { keyOf, newValue, rankOf, scramble, sortedIds, verifyScan, verifyValue } from './records.mjs';

const PAUSE_AFTER_ERROR_MS = 10;
/** A failed insert is retried, because later reads expect the record. Every failed attempt counts as an error. */
const INSERT_ATTEMPTS_MAX = 10;
const PROBE_PAUSE_MS = 2;
const READ_BACK_KEYS = 1000;

/**
 * Counts and latencies of one task. Throughput counts the operations that succeeded within the window. Latency covers
 * those that started within it, including failed ones. Errors are counted during the warm-up too.
 */
class Tally {
  #histogram = createHistogram();
  #count = 0;
  #attempts = 0;
  #errors = {};

  constructor(warmupMs = 0, durationMs = Number.POSITIVE_INFINITY) {
    this.fromMs = performance.now() + warmupMs;
    this.toMs = this.fromMs + durationMs;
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
  const tally = new Tally();
  let next = from;
  tell('measuring');
  await inParallel(callers, async () => {
    while (next < records) await insert(client, tally, next++);
  });
  tell('measured');
  return { ...tally.summary(), records };
};

/** Reads one record from the memtable again and again, to show how long other reads delay a cache hit. */
const probe = async (client, { fromMs, toMs }, id) => {
  await put(client, id);
  const tally = new Tally(fromMs - performance.now(), toMs - fromMs);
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

/** A closed loop that draws each operation from `job.shares`. The remaining share is gets. */
const mix = async (client, job, tell) => {
  const { update = 0, readModifyWrite = 0, insert: inserts = 0, scan: scans = 0 } = job.shares;
  const ids = scans > 0 ? sortedIds(job.records) : undefined;
  const counts = { loaded: job.loaded, acknowledged: job.records };
  const draw = DISTRIBUTIONS[job.distribution](counts, Math.random);
  const tally = new Tally(job.warmupMs, job.durationMs);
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
  const call = async () => {
    for (let startMs = performance.now(); startMs < tally.toMs; ) {
      const choice = Math.random();
      if (choice < inserts) {
        await insertNext();
        startMs = performance.now();
        continue;
      }
      const id = scramble(draw());
      try {
        if (choice < inserts + update) await put(client, id);
        else if (choice < inserts + update + scans) await scan(client, ids, rankOf(ids, id), scanLength());
        else {
          verifyValue(id, (await client.get(keyOf(id)))?.value);
          if (choice < inserts + update + scans + readModifyWrite) await put(client, id);
        }
        startMs = tally.add(startMs);
      } catch (error) {
        tally.add(startMs, error);
        await sleep(PAUSE_AFTER_ERROR_MS);
        startMs = performance.now();
      }
    }
  };
  const announce = async () => {
    await sleep(tally.fromMs - performance.now());
    tell('measuring');
    await sleep(tally.toMs - performance.now());
    tell('measured');
  };
  const probing = job.withProbe ? probe(client, tally, scramble(0)) : undefined;
  const [probed] = await Promise.all([probing, inParallel(job.callers, call), announce()]);
  return { ...tally.summary(), records: next, probe: probed };
};

/** Scans and verifies all records. Latencies and errors are per scan; `count` and `perSecond` are records. */
const readBack = async (client, { records, callers }, tell) => {
  const ids = sortedIds(records);
  const tally = new Tally();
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

/** Each takes a client, a job, and a function that reports the start and end of the measurement window. */
export const TASKS = { load, mix, 'read-back': readBack };
