// The clients. Each runs one operation at a time, on keys that all share, and records the history. A write without a
// response is retried at other nodes with the same sequence. If it is abandoned, its outcome stays unknown, and the
// client continues as a new process in the history, with the same session or a new one.
import { type Operation, UNKNOWN } from 'nori-testkit';
import type { ClientOperation, ReadKind } from './plan.js';
import { type Command, type MapInput, REFUSED } from './replicated-map.js';
import type { Simulation } from './simulation.js';
import { type ClientReply, type ClientRequest, simEvent } from './simulation-event.js';
import { FIRST_CLIENT } from './trace.js';
import { SimViolation } from './violation.js';

/** An operation in the history. `read` records how a read was served. */
export interface Recorded extends Operation<MapInput, number> {
  readonly read: ReadKind | undefined;
}

/** The payload of a client's timer. */
interface ClientTimer {
  /** Changes with each attempt and operation, so that stale timers are ignored. */
  readonly attempt: number;
  readonly wait: 'think' | 'answer' | 'retry';
}

interface Current {
  readonly input: MapInput;
  readonly command: Command | undefined;
  /** A lease read falls back to `index` when there is no lease. */
  read: ReadKind;
  readonly callAt: number;
  readonly giveUpAtMs: number;
  readonly padding: number;
}

const ANSWER_MS_MIN = 150;
const ANSWER_MS_MAX = 900;
const GIVE_UP_MS_MIN = 1500;
const GIVE_UP_MS_MAX = 6000;

export class Client {
  readonly id: number;
  /** Completed operations, counted by kind of read, or as `write`. */
  readonly completed: Record<ReadKind | 'write', number> = { lease: 0, index: 0, follower: 0, log: 0, write: 0 };
  completedSinceHeal = 0;
  readonly #sim: Simulation;
  readonly #operations: readonly ClientOperation[];
  #at = 0;
  #current: Current | undefined;
  #attempt = 0;
  #target = 0;
  /** The client's process ID in the history, and its session ID. */
  #process: number;
  #session: number;
  #sequence = 0;
  #floor = 0;
  /** Last values seen, for compare-and-set. */
  readonly #seen: number[] = [];
  #values = 0;

  constructor(id: number, sim: Simulation, operations: readonly ClientOperation[]) {
    this.id = id;
    this.#sim = sim;
    this.#operations = operations;
    this.#process = id;
    this.#session = id;
  }

  /** The number of planned operations that have started. */
  get begun(): number {
    return this.#at;
  }

  get isBusy(): boolean {
    return this.#current !== undefined;
  }

  start(): void {
    this.#think();
  }

  #think(): void {
    this.#attempt++;
    const operation = this.#next();
    if (operation !== undefined) this.#setTimer(operation.thinkMs, 'think');
  }

  /** Returns the next planned operation or, after the faults, the next one that the liveness check needs. */
  #next(): ClientOperation | undefined {
    const { healed, rng, config } = this.#sim;
    if (!healed) return this.#operations[this.#at];
    if (this.completedSinceHeal >= this.#sim.finalOperations) return undefined;
    const key = rng.int(config.keys);
    const f = rng.chance(0.4) ? 'put' : 'get';
    const read = rng.pick(['lease', 'index', 'follower'] as const);
    return { f, key, read, thinkMs: 5, pick: rng.uint32() };
  }

  /** Whether the client has completed the operations required after the faults. */
  get isDone(): boolean {
    return !this.isBusy && this.completedSinceHeal >= this.#sim.finalOperations;
  }

  /** Resumes the client when more operations are required after the faults. */
  resume(): void {
    if (!this.isBusy) this.#think();
  }

  #setTimer(delayMs: number, wait: ClientTimer['wait']): void {
    const timer: ClientTimer = { attempt: this.#attempt, wait };
    this.#sim.schedule(delayMs, simEvent('client', this.id, -1, timer));
  }

  onTimer({ attempt, wait }: ClientTimer): void {
    if (attempt !== this.#attempt) return;
    if (wait === 'think') this.#begin();
    else this.#tryAgain(wait === 'answer' ? 0 : this.#target);
  }

  #begin(): void {
    const { rng, nowMs, stats } = this.#sim;
    const operation = this.#next();
    if (operation === undefined) return;
    if (!this.#sim.healed) this.#at++;
    const { f, key, read, pick } = operation;
    const isLogged = f !== 'get' || read === 'log';
    const input: MapInput = {
      f,
      key,
      value: f === 'put' || f === 'cas' ? this.id * 10_000 + ++this.#values : 0,
      expected: f === 'cas' ? (this.#seen[key] ?? 0) : 0,
    };
    let command: Command | undefined;
    if (isLogged) {
      this.#sequence++;
      // All earlier requests are resolved or abandoned. Raising the floor late keeps more outcomes stored.
      if ((pick & 3) !== 0) this.#floor = this.#sequence;
      command = { ...input, client: this.#session, sequence: this.#sequence, floor: this.#floor };
    }
    stats.operations++;
    const patienceMs = GIVE_UP_MS_MIN + rng.next() * (GIVE_UP_MS_MAX - GIVE_UP_MS_MIN);
    this.#current = {
      input,
      command,
      read,
      callAt: this.#sim.step,
      giveUpAtMs: this.#sim.healed ? Infinity : nowMs + patienceMs,
      padding: this.#sim.config.paddingMax === 0 ? 0 : (pick >>> 8) % this.#sim.config.paddingMax,
    };
    this.#tryAgain(this.#target);
  }

  /** @param target the node to call; 0: any */
  #tryAgain(target: number): void {
    const { rng, nowMs, members } = this.#sim;
    const current = this.#current!;
    if (nowMs >= current.giveUpAtMs) {
      this.#giveUp();
      return;
    }
    this.#attempt++;
    const anyone = target === 0 || current.read === 'follower' || rng.chance(0.05);
    this.#target = anyone ? rng.pick(members.ids) : target;
    const request: ClientRequest = {
      type: 'client-request',
      client: this.id,
      attempt: this.#attempt,
      input: current.input,
      command: current.command,
      read: current.read,
      padding: current.padding,
    };
    this.#sim.send(this.id, this.#target, request);
    this.#setTimer(ANSWER_MS_MIN + rng.next() * (ANSWER_MS_MAX - ANSWER_MS_MIN), 'answer');
  }

  #giveUp(): void {
    const { input, command, callAt } = this.#current!;
    this.#current = undefined;
    this.#sim.stats.givenUp++;
    if (command !== undefined && input.f !== 'get') {
      this.#record({ process: this.#process, input, output: UNKNOWN, callAt, read: undefined });
      this.#sim.stats.unknown++;
      this.#process = this.#sim.newClientId();
      if (this.#sim.rng.chance(0.5)) {
        this.#session = this.#process;
        this.#sequence = 0;
        this.#floor = 0;
      }
    }
    this.#target = 0;
    this.#think();
  }

  onReply({ attempt, result, output, leader }: ClientReply): void {
    const current = this.#current;
    if (current === undefined || attempt !== this.#attempt) return;
    if (result === 'retry') {
      this.#attempt++;
      if (current.read === 'lease' && leader === this.#target) current.read = 'index';
      this.#target = leader;
      this.#setTimer(leader === 0 ? 20 + this.#sim.rng.int(150) : 2, 'retry');
      return;
    }
    const { input, command, read, callAt } = current;
    if (output === REFUSED) {
      throw new SimViolation('session', `Client ${this.#session} was refused sequence ${this.#sequence}.`, this.id);
    }
    this.#current = undefined;
    const kind = input.f === 'get' ? read : undefined;
    this.#record({ process: this.#process, input, output, callAt, returnAt: this.#sim.step, read: kind });
    this.#seen[input.key] = command === undefined ? output : afterwards(input, output);
    this.completed[kind ?? 'write']++;
    if (this.#sim.healed) this.completedSinceHeal++;
    this.#think();
  }

  #record(operation: Recorded): void {
    this.#sim.history.push(operation);
    const { trace, nowMs } = this.#sim;
    if (!trace.recording) return;
    const { f, key, value, expected } = operation.input;
    const args = f === 'put' ? ` = ${value}` : f === 'cas' ? ` ${expected} -> ${value}` : '';
    const by = operation.read === undefined ? '' : ` (${operation.read})`;
    const output = operation.output === UNKNOWN ? 'unknown' : String(operation.output);
    trace.line(nowMs, this.id, `${f} key ${key}${args}${by}: ${output}`);
  }

  /** Describes the client's state for traces. */
  describe(): string {
    const current = this.#current;
    const state = current === undefined ? 'idle' : `${current.input.f} key ${current.input.key}`;
    return `client ${this.id - FIRST_CLIENT + 1}: ${state}`;
  }
}

/** The key's value after an operation with this result. */
function afterwards({ f, value, expected }: MapInput, before: number): number {
  if (f === 'put') return value;
  if (f === 'delete') return 0;
  return f === 'cas' && before === expected ? value : before;
}
