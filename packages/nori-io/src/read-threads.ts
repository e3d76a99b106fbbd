import type { Worker } from 'node:worker_threads';
import { builtinModule } from './builtin-module.js';
import type { Clock } from './clock.js';
import { systemClock } from './system-clock.js';

/** Enough to keep an event loop busy at 100 µs for each read. Each takes about 8 MiB. */
const THREADS = 6;
/** Reads in flight. A power of two. */
const SLOTS = 64;
const SLOT_BYTES = 16 * 1024;
const TICK_MS = 1_000;
/** The threads start after a tick with this many reads, and stop after `QUIET_TICKS` with fewer. */
const BUSY_READS = 2_000;
const QUIET_TICKS = 10;
/** If this many reads in a row are slow, the device needs more reads in flight than there are threads. */
const SLOW_READS_MAX = 64;
const SLOW_READ_MS = 0.5;

// Positions in `control`. The counters wrap around, and have a cache line each.
const SUBMITTED = 0;
const CLAIMED = 16;
/** 1 while the event loop wants a message for the next result. */
const WANTS_MESSAGE = 32;
/** The slow reads since the last fast one. */
const SLOW_READS = 48;
/** The slots of the submitted reads, as a ring. */
const RING = 64;
/** For each slot: the number of bytes read, or `IN_FLIGHT`. */
const RESULTS = RING + SLOTS;
const IN_FLIGHT = -1;
/** For each slot, `requests` has the descriptor, the length and the position. */
const REQUEST_FIELDS = 3;

/** It is text, so that it needs no file of its own in a bundled application. */
const THREAD_SOURCE = `
const { readSync } = require('node:fs');
const { parentPort, workerData: { control, requests, bytes } } = require('node:worker_threads');
parentPort.postMessage(true);
for (;;) {
  const next = Atomics.load(control, ${CLAIMED});
  if (Atomics.load(control, ${SUBMITTED}) === next) {
    Atomics.wait(control, ${SUBMITTED}, next);
    continue;
  }
  const slot = Atomics.load(control, ${RING} + (next & ${SLOTS - 1}));
  if (Atomics.compareExchange(control, ${CLAIMED}, next, next + 1) !== next) continue;
  const at = slot * ${REQUEST_FIELDS};
  const startMs = performance.now();
  let count = 0;
  try {
    count = readSync(requests[at], bytes, slot * ${SLOT_BYTES}, requests[at + 1], requests[at + 2]);
  } catch {}
  if (performance.now() - startMs > ${SLOW_READ_MS}) Atomics.add(control, ${SLOW_READS}, 1);
  else Atomics.store(control, ${SLOW_READS}, 0);
  Atomics.store(control, ${RESULTS} + slot, count);
  if (Atomics.exchange(control, ${WANTS_MESSAGE}, 0) === 1) parentPort.postMessage(false);
}`;

interface Request {
  readonly slot: number;
  readonly buffer: Uint8Array;
  readonly done: (count: number) => void;
}

/** The threads and their shared memory, from one start until they have all exited. */
class ThreadGroup {
  /** True from when all threads run until one exits or they are stopped. */
  isReady = false;
  readonly #control = new Int32Array(new SharedArrayBuffer(4 * (RESULTS + SLOTS)));
  readonly #requests = new Float64Array(new SharedArrayBuffer(8 * SLOTS * REQUEST_FIELDS));
  readonly #bytes = new Uint8Array(new SharedArrayBuffer(SLOTS * SLOT_BYTES));
  readonly #workers: Worker[] = [];
  readonly #freeSlots = Array.from({ length: SLOTS }, (_, slot) => slot);
  #inFlight: Request[] = [];
  #started = 0;
  #stopped: Promise<void> | undefined;

  constructor() {
    const workerData = { control: this.#control, requests: this.#requests, bytes: this.#bytes };
    this.#control[WANTS_MESSAGE] = 1;
    try {
      while (this.#workers.length < THREADS) {
        // The application's preloaded modules and options do not concern these threads.
        const worker = new (builtinModule('node:worker_threads').Worker)(THREAD_SOURCE, {
          eval: true,
          env: {},
          execArgv: [],
          workerData,
        });
        this.#workers.push(worker);
        worker.on('message', (hasStarted: boolean) => {
          if (!hasStarted) this.#collect();
          else this.isReady = ++this.#started === THREADS && this.#stopped === undefined;
        });
        // An exit follows.
        worker.on('error', () => {});
        worker.on('exit', () => void this.stop());
        worker.unref();
      }
    } catch {
      void this.stop();
    }
  }

  /** Whether the latest reads were all slow. Asking starts a new count. */
  takeSlow(): boolean {
    return (
      Atomics.load(this.#control, SLOW_READS) >= SLOW_READS_MAX && Atomics.exchange(this.#control, SLOW_READS, 0) > 0
    );
  }

  read(fd: number, buffer: Uint8Array, position: number, done: Request['done']): boolean {
    const slot = this.isReady ? this.#freeSlots.pop() : undefined;
    if (slot === undefined) return false;
    const control = this.#control;
    const at = slot * REQUEST_FIELDS;
    this.#requests[at] = fd;
    this.#requests[at + 1] = buffer.length;
    this.#requests[at + 2] = position;
    if (this.#inFlight.push({ slot, buffer, done }) === 1) this.#workers[0]!.ref();
    Atomics.store(control, RESULTS + slot, IN_FLIGHT);
    Atomics.store(control, RING + (Atomics.load(control, SUBMITTED) & (SLOTS - 1)), slot);
    Atomics.add(control, SUBMITTED, 1);
    Atomics.notify(control, SUBMITTED, 1);
    return true;
  }

  #collect(): void {
    // First, so that a result is either found below or followed by a message.
    Atomics.store(this.#control, WANTS_MESSAGE, 1);
    const requests = this.#inFlight;
    const finished: [Request, number][] = [];
    this.#inFlight = [];
    for (const request of requests) {
      const count = Atomics.load(this.#control, RESULTS + request.slot);
      if (count === IN_FLIGHT) this.#inFlight.push(request);
      else finished.push([request, count]);
    }
    if (this.#inFlight.length === 0 && this.#stopped === undefined) this.#workers[0]!.unref();
    for (const [{ slot, buffer, done }, count] of finished) {
      // A detached buffer has length 0.
      if (count <= buffer.length && count > 0)
        buffer.set(this.#bytes.subarray(slot * SLOT_BYTES, slot * SLOT_BYTES + count));
      this.#freeSlots.push(slot);
      done(count);
    }
  }

  /** Reads in flight end only after the threads, which may still be using their descriptors. */
  stop(): Promise<void> {
    this.isReady = false;
    return (this.#stopped ??= Promise.all(this.#workers.map((worker) => worker.terminate())).then(() => {
      for (const { done } of this.#inFlight.splice(0)) done(0);
    }));
  }
}

/**
 * Threads that serve many small reads from a fast device, at about half the CPU time of Node's thread pool. The pool
 * wakes a thread for each read, which then often takes the event loop's core. These threads take one read after another
 * from shared memory, and report all that have finished with one message.
 *
 * They start when they are wanted often, and stop when that has ended. They keep the process alive only during a read.
 * They are only an optimization: the thread pool performs the reads that they decline or fail to complete, and reports
 * any error. It therefore also takes over where threads cannot be started, and on a slow device.
 */
export class ReadThreads {
  /** The reads that can be in flight. Further ones go to the thread pool. */
  readonly concurrentMax: number = SLOTS;
  readonly #clock: Clock;
  #group: ThreadGroup | undefined;
  /** The reads that wanted the threads during this tick. */
  #wanted = 0;
  #quietTicks = 0;
  #isTicking = false;
  /** Until the next tick. */
  #isPaused = false;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
  }

  /** Notes the demand, and returns whether the threads would now take a read of this size. Ask once for each read. */
  accepts(lengthBytes: number): boolean {
    if (lengthBytes > SLOT_BYTES) return false;
    this.#wanted++;
    if (!this.#isTicking) this.#scheduleTick();
    if (this.#group?.isReady !== true) return false;
    this.#isPaused ||= this.#group.takeSlow();
    return !this.#isPaused;
  }

  /**
   * Starts a read, unless it returns false. `done` gets the number of bytes, which is 0 after a failure.
   * @internal
   */
  read(fd: number, buffer: Uint8Array, position: number, done: (count: number) => void): boolean {
    return buffer.length <= SLOT_BYTES && this.#group !== undefined && this.#group.read(fd, buffer, position, done);
  }

  /** Stops the threads, and resolves when they have exited. Later demand starts them again. */
  async stop(): Promise<void> {
    const group = this.#group;
    this.#group = undefined;
    await group?.stop();
  }

  #scheduleTick(): void {
    this.#isTicking = true;
    this.#clock.setTimer(TICK_MS, this.#tick, { unref: true });
  }

  readonly #tick = (): void => {
    const isBusy = this.#wanted >= BUSY_READS;
    this.#wanted = 0;
    this.#isTicking = this.#isPaused = false;
    this.#quietTicks = isBusy ? 0 : this.#quietTicks + 1;
    // A group that has failed stays until the demand ends, so that it is not restarted every second.
    if (isBusy && sharesDescriptors()) this.#group ??= new ThreadGroup();
    else if (this.#quietTicks >= QUIET_TICKS) void this.stop();
    if (this.#group !== undefined) this.#scheduleTick();
  };
}

/** Other runtimes may number the descriptors of each thread separately. */
const sharesDescriptors = (): boolean => process.versions.bun === undefined && process.versions.deno === undefined;
