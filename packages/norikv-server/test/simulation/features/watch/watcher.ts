// A consumer of a watch that is slow at times, is killed, and resumes from a saved cursor on any node.
import type { Rng } from 'nori-testkit';
import { decodeCursor } from '../../../../src/core/watch/cursor.js';
import type { Caller } from '../../clients/caller.js';
import { isExpectedError, shardOf } from '../../clients/requesters.js';
import { TXN_PREFIX } from '../../clients/txn-requests.js';
import type { TextBatch, WatchRequest, WatchStream } from '../../clients/watch-streams.js';
import type { AppliedLog } from '../../cluster/applied-log.js';
import type { Simulation } from '../../runner/simulation.js';
import { LEASE_PREFIX } from '../transactions/expiries.js';
import { BANKS, COUNTERS, ROSTERS, SPREAD } from '../transactions/txn-invariants.js';
import { WatchOracle } from './watch-oracle.js';

/** The longest wait of one step, so that the watcher notices the end of the run. */
const STEP_MS = 1000;
/** After healing, a watch must have caught up within this time. */
const CATCH_UP_MS = 60_000;
/** A watch of all groups starts them all, which is costly with more groups than this. */
const FEW_GROUPS = 24;

type Ranges = Pick<WatchRequest, 'keys' | 'prefixes'>;
type Source = Pick<Caller, 'name' | 'watch'>;

interface OpenWatch {
  readonly stream: WatchStream;
  readonly request: WatchRequest;
  readonly oracle: WatchOracle;
  /** Continues the initial state. */
  resume: string | undefined;
  pending: Promise<TextBatch> | undefined;
  isSynced: boolean;
}

const pickRanges = (sim: Simulation, rng: Rng): Ranges => {
  if (rng.chance(sim.groups > FEW_GROUPS ? 0.05 : 0.5)) {
    return { keys: [], prefixes: [rng.pick(['', TXN_PREFIX, LEASE_PREFIX, `${TXN_PREFIX}{history`])] };
  }
  const families = [...BANKS, ...ROSTERS, ...sim.families.slice(0, 2)];
  const spread = sim.profile.has.crossGroup ? [...SPREAD.banks, ...SPREAD.rosters].flat() : [];
  const keys = rng.shuffle([...families.flat(), ...COUNTERS, ...spread]).slice(0, rng.range(0, 12));
  const tags = rng.shuffle(families).map(([key]) => shardOf(key!));
  return {
    keys,
    prefixes: rng
      .shuffle([...tags.slice(0, 3), `${LEASE_PREFIX} 0}`])
      .slice(0, rng.range(keys.length === 0 ? 1 : 0, 3)),
  };
};

export class Watcher {
  readonly #sim: Simulation;
  readonly #log: AppliedLog;
  readonly #caller: Source;
  readonly #rng: Rng;
  readonly #ranges: Ranges;
  /** From the time at which the run uses expiry events. */
  /** All cursors that it has received. */
  readonly #cursors: string[] = [];
  /** Where the next stream starts. */
  #cursor: string | undefined;
  #initial: boolean;
  #open: OpenWatch | undefined;

  constructor(sim: Simulation, log: AppliedLog, caller: Source, rng: Rng, ranges: Ranges = pickRanges(sim, rng)) {
    this.#sim = sim;
    this.#log = log;
    this.#caller = caller;
    this.#rng = rng;
    this.#ranges = ranges;
    this.#initial = rng.chance(0.5);
  }

  /** Takes one batch, if there is one in time, and then sometimes stalls or is killed. */
  async step(): Promise<void> {
    const rng = this.#rng;
    await this.#receive(false);
    await this.#sim.pause(rng.chance(0.02) ? rng.range(500, 4000) : rng.next() * 40);
    if (!rng.chance(0.06)) return;
    const roll = rng.int(100);
    // A consumer may have saved its cursor long ago, or not at all.
    this.#restart(roll < 50 ? this.#cursor : roll < 70 ? this.#anyCursor() : undefined);
    await this.#sim.pause(rng.range(0, 1000));
  }

  /** Takes batches without a stall or restart of its own. */
  async follow(forMs: number): Promise<void> {
    const { clock } = this.#sim;
    for (const untilMs = clock.monotonic() + forMs; clock.monotonic() < untilMs;) await this.#receive(false);
  }

  /** The open watch must catch up, and so must one that resumes from an old cursor. @throws Error otherwise */
  async finish(): Promise<void> {
    await this.catchUp(CATCH_UP_MS, 'after healing');
    this.#restart(this.#anyCursor());
    await this.catchUp(CATCH_UP_MS, 'after healing', true);
    this.close();
  }

  close(): void {
    this.#open?.pending?.catch(() => {});
    this.#open?.stream.close();
    this.#open = undefined;
  }

  #anyCursor(): string | undefined {
    return this.#cursors[this.#rng.int(this.#cursors.length + 1)];
  }

  #restart(cursor: string | undefined): void {
    this.close();
    this.#cursor = cursor;
    this.#initial = this.#rng.chance(0.8);
  }

  /** @throws Error unless the watch is synced in time, with every change that was applied before the call */
  async catchUp(withinMs: number, when: string, isHealed = false): Promise<void> {
    const { clock } = this.#sim;
    const startMs = clock.monotonic();
    while (!this.#open?.isSynced || this.#open.oracle.missedEntry(startMs) !== undefined) {
      if (clock.monotonic() + STEP_MS > startMs + withinMs)
        throw new Error(`The watch of ${this.#caller.name} is not synced ${when}`);
      await this.#receive(isHealed);
    }
  }

  #connect(): OpenWatch {
    const progressIntervalMs = this.#rng.pick([200, 1000]);
    const isMerged = this.#cursor !== undefined && decodeCursor(this.#cursor).starts !== undefined;
    const partial = !isMerged && this.#rng.chance(0.25);
    const request = {
      ...this.#ranges,
      partial,
      initial: this.#initial,
      cursor: this.#cursor,
      progressIntervalMs,
    };
    const oracle = new WatchOracle(this.#sim, this.#log, this.#caller.name, request);
    if (request.cursor !== undefined) this.#sim.count('watch resumed');
    return {
      stream: this.#caller.watch(request),
      request,
      oracle,
      resume: undefined,
      pending: undefined,
      isSynced: false,
    };
  }

  /** Connects again, to any node, and keeps what the initial state has delivered. */
  #continueLoad(open: OpenWatch): void {
    this.close();
    this.#sim.count('initial state continued');
    this.#open = { ...open, stream: this.#caller.watch({ ...open.request, cursor: open.resume }), pending: undefined };
  }

  async #receive(isHealed: boolean): Promise<void> {
    this.#open ??= this.#connect();
    const open = this.#open;
    open.pending ??= open.stream.next();
    let batch: TextBatch | undefined;
    try {
      batch = (await Promise.race([open.pending, this.#sim.pause(STEP_MS)])) as TextBatch | undefined;
    } catch (error) {
      return this.#onError(open, error as Error & { readonly code: string }, isHealed);
    }
    if (batch === undefined) return;
    open.pending = undefined;
    open.oracle.check(batch);
    open.isSynced = batch.synced;
    this.#sim.count('change checked', batch.changes.length);
    if (batch.reset || batch.cursor !== undefined) open.resume = undefined;
    if (batch.resume !== undefined) {
      open.resume = batch.resume;
      if (batch.madeAtMs !== undefined && this.#rng.chance(0.3)) this.#continueLoad(open);
    }
    if (batch.cursor === undefined) return;
    this.#cursor = batch.cursor;
    this.#cursors.push(batch.cursor);
  }

  async #onError({ oracle }: OpenWatch, error: Error & { readonly code: string }, isHealed: boolean): Promise<void> {
    const { code, message } = error;
    this.close();
    if (code === 'COMPACTED') {
      this.#sim.log(`${this.#caller.name} starts over: ${message}`);
      // Only the message tells this from a history that is too short.
      if (!message.includes('rollback')) oracle.checkCompacted(isHealed);
      // That upgrade first tries one node alone, and takes it back.
      else if (!this.#sim.profile.has.fullStopUpgrade) throw new Error(`${this.#caller.name} reports a rollback`);
      this.#sim.count('watch compacted');
      this.#cursor = undefined;
      this.#initial = true;
    } else if (!isExpectedError(code)) {
      throw new Error(`The watch of ${this.#caller.name} failed with ${code}: ${message}`, { cause: error });
    }
    await this.#sim.pause(this.#rng.range(0, 200));
  }
}
