// A machine: its disk, its clocks, and its process, which may pause, crash and restart.
import type { Clock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import type { NodeId } from '../../src/index.js';
import { NodeClock, slowestRate } from '../sim/node-clock.js';
import { damageLog } from './damage.js';
import { HostProcess } from './host-process.js';
import type { MachineDisk } from './map-machine.js';
import type { DiskSpeed } from './plan.js';
import type { MultiSimulation } from './simulation.js';
import { StoredLogs } from './stored-logs.js';

export type CrashKind = 'kill' | 'power';

/** A crash that is scheduled for a disk operation. */
interface ArmedCrash {
  /** Counting starts at the first operation of this kind, or immediately if undefined. */
  trigger: string | undefined;
  operationsLeft: number;
  readonly kind: CrashKind;
  readonly downMs: number;
}

/** The longest delay before a process restarts and reopens its log. */
const RESTART_MS_MAX = 800;

export class SimMachine {
  readonly clock: NodeClock;
  readonly name: NodeId;
  fs = new MemoryFileSystem();
  process: HostProcess | undefined;
  /** Changes with every crash. */
  epoch = 0;
  /** The model of what the disk must hold. */
  readonly logs = new StoredLogs(this);
  /** Durable data of the state machines, by group and replica. */
  readonly disks = new Map<string, MachineDisk>();
  /** The log incarnations of the other nodes, which the application stores durably. */
  readonly incarnations = new Map<NodeId, string>();
  /** The disk is lost, and this node's replicas have not been replaced yet. */
  wiped = false;
  /** A durable byte of its log was corrupted. */
  isDamaged = false;
  /** The other nodes have yet to learn this log's incarnation. */
  isNew = true;
  /** Whether a disk error has been injected since the process started. */
  diskFailed = false;
  speed: DiskSpeed;
  /** The number of active disk stalls. Submitted operations wait until all have ended. */
  #stalls = 0;
  #stalled: (() => void)[] = [];
  #held = 0;
  #suspended = 0;
  #backlog: (() => void)[] = [];
  #armed: ArmedCrash | undefined;

  constructor(
    readonly number: number,
    readonly sim: MultiSimulation,
  ) {
    this.name = `n${number}`;
    this.speed = sim.config.disk;
    this.clock = new NodeClock(this.drawRate(sim.rng.next()), sim.rng.next() * 1e6, sim.rng.next() * 1000);
    this.#attachDisk();
  }

  /** Draws a clock rate within the permitted drift. */
  drawRate(degree: number): number {
    const slowest = slowestRate(this.sim.config.maxClockDrift);
    return slowest * (1 / slowest / slowest) ** (this.sim.config.hasExtremeClocks ? Math.round(degree) : degree);
  }

  get isUp(): boolean {
    return this.process !== undefined;
  }

  get isHeld(): boolean {
    return this.#held > 0;
  }

  get isStalled(): boolean {
    return this.#stalls > 0;
  }

  /** Calls `fn` after a delay, unless the current process has died. A pause defers the call. */
  after(delayMs: number, fn: () => void): void {
    const { epoch } = this;
    this.sim.schedule(delayMs, this.number, () => {
      if (epoch === this.epoch) this.run(fn);
    });
  }

  /** Calls `fn`, or defers it until the process resumes. */
  run(fn: () => void): void {
    if (this.#held > 0) this.#backlog.push(fn);
    else fn();
  }

  /** The clock of the current process. */
  processClock(): Clock {
    const { epoch, sim } = this;
    return {
      now: () => Math.floor(1.7e12 + this.clock.monotonicMs(sim.nowMs) + this.clock.wallAheadMs(sim.nowMs)),
      monotonic: () => this.clock.monotonicMs(sim.nowMs),
      setTimer: (delayMs, fn) => {
        let cancelled = false;
        if (epoch === this.epoch) {
          this.after(this.clock.realMs(Math.max(0, delayMs)), () => {
            if (!cancelled) fn();
          });
        }
        return {
          cancel: () => {
            cancelled = true;
          },
        };
      },
      nextTurn: (fn) => {
        if (epoch === this.epoch) this.after(0, fn);
      },
    };
  }

  start(): void {
    if (this.process !== undefined) return;
    this.process = new HostProcess(this);
    this.process.open();
  }

  // Pauses.

  /** Pauses the process while its clocks keep running. @returns a function that resumes it */
  pause(): () => void {
    this.#held++;
    const { epoch } = this;
    return () => {
      if (epoch === this.epoch) this.#release();
    };
  }

  /** Like {@link SimMachine.pause}, but the monotonic clock stops. */
  suspend(): () => void {
    this.#held++;
    if (this.#suspended++ === 0) this.clock.suspend(this.sim.nowMs);
    const { epoch } = this;
    return () => {
      if (epoch !== this.epoch) return;
      if (--this.#suspended === 0) this.clock.resume(this.sim.nowMs);
      this.#release();
    };
  }

  #release(): void {
    if (--this.#held > 0) return;
    const backlog = this.#backlog;
    this.#backlog = [];
    // Run the deferred calls in order, as separate events.
    for (const fn of backlog) this.after(0, fn);
  }

  // Crashes.

  /** Crashes the process, and restarts it after `downMs`. */
  crash(kind: CrashKind, downMs: number): void {
    const { sim } = this;
    sim.line(this.number, kind === 'power' ? 'loses power' : 'is killed');
    sim.stats.crashes++;
    if (kind === 'kill') sim.hints.killed(this);
    this.process?.die();
    this.process = undefined;
    this.epoch++;
    this.#held = 0;
    if (this.#suspended > 0) this.clock.resume(sim.nowMs);
    this.#suspended = 0;
    this.#backlog = [];
    this.#armed = undefined;
    this.diskFailed = false;
    const { fs } = this;
    fs.onOperation = () => new Promise(() => {});
    const capacityBytes = fs.capacityBytes;
    this.fs = kind === 'power' ? fs.crash(sim.rng) : fs.kill();
    this.fs.capacityBytes = capacityBytes;
    this.#stalled = [];
    this.#attachDisk();
    this.#restartAfter(downMs);
  }

  #restartAfter(downMs: number): void {
    if (downMs === Infinity) return;
    const { epoch } = this;
    this.sim.schedule(downMs, this.number, () => {
      if (epoch === this.epoch) this.start();
    });
  }

  /** The process exits because its log cannot be written or read. */
  failStop(): void {
    const { sim } = this;
    sim.stats.failStops++;
    const downMs = 20 + sim.rng.next() * RESTART_MS_MAX;
    const isKill = sim.rng.chance(0.5);
    this.crash(isKill ? 'kill' : 'power', downMs);
    // A machine with a bad disk loses power more often. That loses unsynced data, which the next process may already
    // have read.
    const atMs = downMs + sim.rng.next() * 300;
    if (!isKill || sim.nowMs + atMs > sim.config.faultMs) return;
    const { epoch } = this;
    sim.schedule(atMs, this.number, () => {
      if (epoch === this.epoch) this.crash('power', sim.rng.next() * RESTART_MS_MAX);
    });
  }

  /** Crashes the process at its (operations + 1)th disk operation, counted from the first `trigger` or from now. */
  arm(trigger: string | undefined, operations: number, kind: CrashKind, downMs: number): void {
    this.#armed = { trigger, operationsLeft: operations, kind, downMs };
  }

  // The disk.

  /** Simulates a power failure that corrupts one durable byte, chosen by `pick`. */
  damage(pick: number, downMs: number): void {
    this.crash('power', Infinity);
    const { fs, epoch } = this;
    void damageLog(fs, pick).then((done) => {
      if (done !== undefined) {
        this.sim.line(this.number, `${done} is damaged`);
        this.sim.stats.damages++;
        this.isDamaged = true;
      }
      if (epoch === this.epoch) this.#restartAfter(downMs);
    });
  }

  /** Replaces the disk with an empty one. */
  wipe(downMs: number): void {
    this.wiped = true;
    this.isDamaged = false;
    this.isNew = false;
    this.crash('kill', downMs);
    this.fs = new MemoryFileSystem();
    this.#attachDisk();
    this.disks.clear();
    this.logs.wiped();
    this.incarnations.clear();
    this.sim.line(this.number, 'has lost its disk');
  }

  /** Returns as a new machine that its peers do not know. */
  comeBack(): void {
    this.wipe(this.sim.rng.next() * 500);
    this.wiped = false;
    this.isNew = true;
  }

  /**
   * Stalls all disk operations.
   * @returns a function that ends the stall
   */
  stall(): () => void {
    this.#stalls++;
    let ended = false;
    return () => {
      if (ended) return;
      ended = true;
      if (--this.#stalls > 0) return;
      for (const goOn of this.#stalled.splice(0)) this.after(0, goOn);
    };
  }

  /** The next operation of this kind fails. */
  failNext(on: 'write' | 'datasync' | 'sync-dir' | 'create', writtenFraction: number): void {
    this.fs.inject({ on, path: '/raft', writtenFraction });
    this.diskFailed = true;
  }

  /** Fills the disk, leaving `freeBytes` free. */
  fill(freeBytes: number): void {
    const { fs } = this;
    void fs.freeBytes('/').then((free) => {
      fs.capacityBytes =
        (fs.capacityBytes === Infinity ? Number.MAX_SAFE_INTEGER : fs.capacityBytes) - free + freeBytes;
    });
  }

  heal(): void {
    this.#armed = undefined;
    this.fs.capacityBytes = Infinity;
    this.speed = this.sim.config.disk;
    this.start();
  }

  #attachDisk(): void {
    const { fs, epoch, sim } = this;
    fs.onOperation = ({ kind }) => {
      if (epoch !== this.epoch) return new Promise(() => {});
      sim.trace.add(kind.length);
      const armed = this.#armed;
      if (armed?.trigger === kind) armed.trigger = undefined;
      if (armed !== undefined && armed.trigger === undefined && armed.operationsLeft-- <= 0) {
        sim.stats.crashesAtOperations++;
        sim.line(this.number, `dies before ${kind}`);
        this.crash(armed.kind, armed.downMs);
        return new Promise(() => {});
      }
      return this.#latency(kind === 'datasync' || kind === 'sync-dir');
    };
  }

  #latency(isSync: boolean): Promise<void> {
    const { writeMaxMs, syncMaxMs } = this.speed;
    const delayMs = 0.02 + this.sim.rng.next() * (isSync ? syncMaxMs : writeMaxMs);
    return new Promise((resolve) => {
      this.after(delayMs, () => {
        if (this.#stalls > 0) this.#stalled.push(resolve);
        else resolve();
      });
    });
  }
}
