// Shrinks a failing plan: removes faults, operations and clients while the same invariant still fails (delta debugging,
// Zeller and Hildebrandt 2002). A removal shifts all later random choices, so each is tried with a few noise seeds.
import { type ClientOperation, type Fault, makePlan, type Plan } from './plan.js';
import { type RunOptions, type RunResult, runSeed } from './run-seeds.js';
import { type TraceLine, traceText } from './trace.js';

/** Options of {@link shrink}. */
export interface ShrinkOptions extends RunOptions {
  /** The maximum number of runs. Default 800. */
  readonly runsMax?: number;
  /** The number of noise seeds tried for each reduction. Default 2. */
  readonly noises?: number;
}

/** A failing plan after shrinking. */
export interface Shrunk {
  readonly plan: Plan;
  /** The result of the last run, with its trace. */
  readonly result: RunResult;
  readonly runs: number;
}

/** @throws Error when the seed does not fail */
export function shrink(seed: number, options: ShrinkOptions = {}): Shrunk {
  const shrinker = new Shrinker(seed, options);
  shrinker.run();
  return shrinker.finish();
}

/** Formats a shrunk failure: the plan, then the trace without heartbeats and requests. */
export function shrunkText({ plan, result, runs }: Shrunk, linesMax = 200): string {
  const { violation } = result;
  const operations = plan.operations.map(({ length }) => length).join(' + ');
  return [
    `${violation?.kind} with ${plan.faults.length} faults and ${operations || 'no'} operations, after ${runs} runs:`,
    ...plan.faults.map(faultText),
    violation?.message ?? '',
    traceText(result.lines.filter(isTelling), linesMax),
  ].join('\n');
}

function faultText({ atMs, type, aim, durationMs, degree }: Fault): string {
  return `  ${atMs.toFixed(0)} ms: ${type} (${aim}, ${durationMs.toFixed(0)} ms, degree ${degree.toFixed(2)})`;
}

function isTelling({ text }: TraceLine): boolean {
  return !text.startsWith('<- client') && !text.includes(': heartbeat');
}

class Shrinker {
  readonly #seed: number;
  readonly #options: ShrinkOptions;
  readonly #kind: string | undefined;
  #plan: Plan;
  /** The time of the failure, and the number of operations that each client had started by then. */
  #atMs = 0;
  #begun: readonly number[] = [];
  #runs = 0;

  constructor(seed: number, options: ShrinkOptions) {
    this.#seed = seed;
    this.#options = options;
    this.#plan = options.plan ?? makePlan(seed);
    const { violation } = this.#run(this.#plan);
    if (violation === undefined) throw new Error(`Seed ${seed} does not fail.`);
    this.#kind = violation.kind;
  }

  run(): void {
    for (let before = ''; before !== this.#size && this.#isLeft;) {
      before = this.#size;
      this.#cutEnd();
      this.#cutFaults();
      this.#cutClients();
      this.#cutOperations();
    }
    this.#calmDown();
  }

  finish(): Shrunk {
    const result = runSeed(this.#seed, { ...this.#options, plan: this.#plan, recording: true });
    return { plan: this.#plan, result, runs: this.#runs };
  }

  get #isLeft(): boolean {
    return this.#runs < (this.#options.runsMax ?? 800);
  }

  get #size(): string {
    return `${this.#plan.faults.length} ${this.#plan.operations.map(({ length }) => length).join()}`;
  }

  #run(plan: Plan): RunResult {
    this.#runs++;
    const result = runSeed(this.#seed, { ...this.#options, plan, recording: false });
    if (result.violation !== undefined && (this.#kind ?? result.violation.kind) === result.violation.kind) {
      this.#plan = plan;
      this.#atMs = result.violation.atMs;
      this.#begun = result.begun;
    }
    return result;
  }

  /** Keeps a smaller plan if it still fails in the same way. */
  #accept(plan: Plan): boolean {
    const { noises = 2 } = this.#options;
    const { noise } = this.#plan;
    for (let i = 0; i < noises && this.#isLeft; i++) {
      if (this.#run({ ...plan, noise: noise + i }).violation?.kind === this.#kind) return true;
    }
    return false;
  }

  /** Removes the operations that had not started at the failure, then tries to shorten the fault phase. */
  #cutEnd(): void {
    const begun = this.#plan.operations.map((operations, i) => operations.slice(0, this.#begun[i]));
    this.#accept({ ...this.#plan, operations: begun });
    for (const share of [0.25, 0.5, 0.75, 0.9]) {
      const { faultMs } = this.#plan.config;
      if (this.#cutAt(Math.ceil(share * Math.min(faultMs, this.#atMs)))) return;
    }
  }

  #cutAt(faultMs: number): boolean {
    const faults = this.#plan.faults.filter(({ atMs }) => atMs <= faultMs);
    return this.#accept({ ...this.#plan, faults, config: { ...this.#plan.config, faultMs } });
  }

  #cutFaults(): void {
    minimize(this.#plan.faults, (faults) => this.#accept({ ...this.#plan, faults }));
  }

  #cutClients(): void {
    for (let i = this.#plan.operations.length - 1; i >= 0; i--) {
      this.#accept({ ...this.#plan, operations: this.#plan.operations.filter((_, at) => at !== i) });
    }
  }

  #cutOperations(): void {
    for (let i = 0; i < this.#plan.operations.length; i++) {
      const replace = (operations: readonly ClientOperation[]) =>
        this.#accept({
          ...this.#plan,
          operations: this.#plan.operations.map((old, at) => (at === i ? operations : old)),
        });
      minimize(this.#plan.operations[i]!, replace);
    }
  }

  /** Tries a simpler cluster configuration. */
  #calmDown(): void {
    const { network } = this.#plan.config;
    const calm = { ...network, tailRate: 0, lossRate: 0, duplicateRate: 0, ordered: true };
    for (const change of [{ network: calm }, { drift: false }, { paddingMax: 0 }, { keys: 1 }, { voters: 3 }]) {
      this.#accept({ ...this.#plan, config: { ...this.#plan.config, ...change } });
    }
  }
}

/** Removes ever smaller chunks of a list, as long as `accept` accepts the remainder. */
function minimize<T>(all: readonly T[], accept: (remaining: readonly T[]) => boolean): void {
  let items = all;
  if (items.length > 0 && accept([])) return;
  for (let size = Math.ceil(items.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let from = 0; from < items.length;) {
      const remaining = [...items.slice(0, from), ...items.slice(from + size)];
      if (accept(remaining)) items = remaining;
      else from += size;
    }
  }
}
