// Load loops and latency recording. Latency covers operations scheduled within the measurement window, however late
// they complete. Throughput counts responses received within the window.
import { createHistogram } from 'node:perf_hooks';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';

const NS_PER_MS = 1e6;
const PAUSE_AFTER_ERROR_MS = 10;
const ATTEMPTS_MAX = 100;
const TICK_MS = 1;
const REPORT_MS = 500;
const STARTED_AT_ONCE = 1024;
/** Operations are timed from their tick if it is at most this late, otherwise from their scheduled start. */
const TICK_LATE_MS = 2;

const nameOf = (error) => (typeof error?.code === 'string' ? error.code : (error?.message ?? String(error)));

/** Counts and latencies of one measurement, from `fromMs` to `toMs`. */
class Record {
  #histogram = createHistogram();
  #answered = 0;
  #misses = 0;
  #errors = {};

  constructor({ fromMs, toMs }) {
    this.fromMs = fromMs;
    this.toMs = toMs;
  }

  #holds(ms) {
    return ms >= this.fromMs && ms < this.toMs;
  }

  done(plannedMs, nowMs, found) {
    if (this.#holds(nowMs)) {
      this.#answered++;
      if (!found) this.#misses++;
    }
    if (this.#holds(plannedMs)) this.#histogram.record(Math.max(1, Math.round((nowMs - plannedMs) * NS_PER_MS)));
  }

  failed(plannedMs, error) {
    if (!this.#holds(plannedMs)) return;
    const name = nameOf(error);
    this.#errors[name] = (this.#errors[name] ?? 0) + 1;
  }

  summary() {
    const at = (percentile) => this.#histogram.percentile(percentile) / NS_PER_MS;
    return {
      count: this.#answered,
      perSecond: (this.#answered * 1000) / (this.toMs - this.fromMs),
      misses: this.#misses,
      errors: this.#errors,
      p50Ms: at(50),
      p95Ms: at(95),
      p99Ms: at(99),
      maxMs: this.#histogram.max / NS_PER_MS,
    };
  }
}

/** Counts and latencies for `count` consecutive intervals, excluding the first `settleMs` of each. */
class Pieces {
  #records;
  #fromMs;
  #eachMs;

  constructor({ fromMs, toMs }, { count, settleMs }) {
    this.#fromMs = fromMs;
    this.#eachMs = (toMs - fromMs) / count;
    this.#records = Array.from({ length: count }, (_, at) => {
      const beginMs = fromMs + at * this.#eachMs;
      return new Record({ fromMs: beginMs + settleMs, toMs: beginMs + this.#eachMs });
    });
  }

  #at(ms) {
    return this.#records[Math.floor((ms - this.#fromMs) / this.#eachMs)];
  }

  done(plannedMs, nowMs, found) {
    const begun = this.#at(plannedMs);
    const answered = this.#at(nowMs);
    begun?.done(plannedMs, nowMs, found);
    if (answered !== begun) answered?.done(plannedMs, nowMs, found);
  }

  failed(plannedMs, error) {
    this.#at(plannedMs)?.failed(plannedMs, error);
  }

  summary() {
    return { pieces: this.#records.map((record) => record.summary()) };
  }
}

const recordOf = (job, window) => (job.pieces === undefined ? new Record(window) : new Pieces(window, job.pieces));

const windowOf = ({ warmupMs, durationMs }) => {
  const fromMs = performance.now() + warmupMs;
  return { fromMs, toMs: fromMs + durationMs };
};

const perform = async (record, call, plannedMs) => {
  try {
    const found = await call();
    record.done(plannedMs, performance.now(), found !== undefined && found !== null);
    return true;
  } catch (error) {
    record.failed(plannedMs, error);
    return false;
  }
};

/** Calls `write(index)` once for each key. */
export const writeAll = async ({ keys, callers }, write) => {
  let next = 0;
  const run = async () => {
    for (let index = next++; index < keys; index = next++) {
      for (let attempt = 1; ; attempt++) {
        try {
          await write(index);
          break;
        } catch (error) {
          if (attempt === ATTEMPTS_MAX) throw error;
          await sleep(10 * PAUSE_AFTER_ERROR_MS);
        }
      }
    }
  };
  await Promise.all(Array.from({ length: callers }, run));
  return { keys };
};

/** Each of `callers` waits for a response before it sends its next request. */
export const closedLoop = async (job, call, announce) => {
  const window = windowOf(job);
  const record = recordOf(job, window);
  announce(window);
  const run = async () => {
    for (let startMs = performance.now(); startMs < window.toMs; startMs = performance.now()) {
      if (!(await perform(record, call, startMs))) await sleep(PAUSE_AFTER_ERROR_MS);
    }
  };
  await Promise.all(Array.from({ length: job.callers }, run));
  return record.summary();
};

/** Starts operations at a fixed rate, whether or not earlier ones have completed. */
export const openLoop = async (job, call, announce) => {
  const window = windowOf(job);
  const record = recordOf(job, window);
  announce(window);
  const beginMs = performance.now();
  const perMs = job.perSecond / 1000;
  let underway = 0;
  let allAnswered = () => {};
  const one = async (plannedMs) => {
    underway++;
    await perform(record, call, plannedMs);
    if (--underway === 0) allAnswered();
  };
  let lastMs = beginMs;
  let started = 0;
  for (;;) {
    await sleep(TICK_MS);
    const nowMs = performance.now();
    if (nowMs >= window.toMs) break;
    const isLate = nowMs - lastMs > TICK_LATE_MS + TICK_MS;
    for (const due = Math.floor((nowMs - beginMs) * perMs); started < due; started++) {
      void one(isLate ? beginMs + started / perMs : nowMs);
      // Yield while working off a backlog, so that responses are read in between.
      if (started % STARTED_AT_ONCE === 0) await nextTurn();
    }
    lastMs = nowMs;
  }
  if (underway > 0) {
    await new Promise((resolve) => {
      allAnswered = resolve;
    });
  }
  return record.summary();
};

/** An endless closed loop. Calls `report` twice a second with the counts of successful and failed operations. */
export const endlessLoop = async ({ callers }, call, report) => {
  const totals = { done: 0, failed: 0 };
  setInterval(() => report(totals), REPORT_MS);
  const run = async () => {
    for (;;) {
      try {
        await call();
        totals.done++;
      } catch {
        totals.failed++;
        await sleep(PAUSE_AFTER_ERROR_MS);
      }
    }
  };
  await Promise.all(Array.from({ length: callers }, run));
};
