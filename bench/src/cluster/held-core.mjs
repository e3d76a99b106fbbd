// Detects intervals in which DAMON, the kernel's memory access monitor, occupies a core. Many kernels do not preempt
// its thread, so it can block a core for tens of milliseconds. Operations that start then are reported separately.
import { existsSync, openSync, readdirSync, readFileSync, readSync } from 'node:fs';

const THREAD = 'kdamond';
const NS_PER_MS = 1e6;
/** Shorter runs are only the thread's periodic wakeups. */
const HELD_MIN_MS = 0.1;
/** Intervals closer than this are merged. The kernel updates a thread's run time at least every 4 ms. */
const APART_MS = 5;
/** The backlog from a blocked core delays other work for this long. */
const AROUND_MS = 10;

const isWatcher = (pid) => {
  try {
    return readFileSync(`/proc/${pid}/comm`, 'latin1').startsWith(THREAD);
  } catch {
    return false;
  }
};

/** Records when a core was occupied. `look` must be called every millisecond. */
class HeldCore {
  #file;
  #buffer = Buffer.alloc(64);
  #ranMs;
  /** Intervals, in ascending order. */
  #times = [];

  constructor(pid) {
    this.#file = openSync(`/proc/${pid}/schedstat`);
    this.#ranMs = this.#read();
  }

  #read() {
    const length = readSync(this.#file, this.#buffer, 0, this.#buffer.length, 0);
    return Number.parseInt(this.#buffer.latin1Slice(0, length), 10) / NS_PER_MS;
  }

  look(nowMs) {
    const ranMs = this.#read();
    const fromMs = nowMs - (ranMs - this.#ranMs);
    this.#ranMs = ranMs;
    if (nowMs - fromMs < HELD_MIN_MS) return;
    const last = this.#times.at(-1);
    if (last !== undefined && fromMs - last.toMs < APART_MS) last.toMs = nowMs;
    else this.#times.push({ fromMs, toMs: nowMs });
  }

  /** Returns a flag for each millisecond of the window: whether a core was occupied within `AROUND_MS` of it. */
  around({ fromMs, toMs }) {
    const held = new Uint8Array(Math.ceil(toMs - fromMs));
    const at = (ms) => Math.max(0, Math.floor(ms - fromMs));
    for (const time of this.#times) held.fill(1, at(time.fromMs - AROUND_MS), at(time.toMs + AROUND_MS));
    return held;
  }
}

/** Returns undefined if DAMON is not running, as on most machines. */
export const watchHeldCore = () => {
  if (!existsSync('/proc')) return undefined;
  const pid = readdirSync('/proc').find((entry) => /^\d+$/.test(entry) && isWatcher(entry));
  return pid === undefined ? undefined : new HeldCore(pid);
};
