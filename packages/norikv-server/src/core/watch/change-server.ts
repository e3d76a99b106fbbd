import type { TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import {
  type ChangesRequest,
  decodeChangesRequest,
  encodeGroupChanges,
  encodeGroups,
  type GroupChanges,
  type PinRequest,
  type ReadRequest,
} from '../../domain/peer-calls/read-changes.js';
import type { LogPin } from '../../ports/log-history.js';
import type { Store } from '../store/store.js';
import { within } from '../time/waiting.js';
import { ChangeReader, type ChangeReaderDependencies } from './change-reader.js';

const SWEEP_INTERVAL_MS = 1_000;
/** How long pins outlive their last renewal. */
const PIN_MS = 10_000;
/** One `locate` starts at most this many groups that were never used. */
const STARTS_MAX = 32;
/** How long `locate` waits for read barriers, and how long a barrier that passes later counts for the next one. */
const LOCATE_WAIT_MS = 100;
const CONFIRMED_MS = 500;

export interface ChangeServerDependencies extends ChangeReaderDependencies {
  readonly store: Pick<Store, 'reads' | 'refusals' | 'timelines' | 'tableOf' | 'leads' | 'isBlank' | 'log'>;
}

/**
 * The replica's side of watches: serves the `readChanges` requests of all nodes, this one included. Everything that it
 * holds for a caller expires, so a caller may disappear at any time.
 */
export class ChangeServer {
  readonly #deps: ChangeServerDependencies;
  readonly #reader: ChangeReader;
  /** By caller. */
  readonly #pins = new Map<string, { readonly pins: readonly LogPin[]; readonly untilMs: number }>();
  readonly #barriers = new Map<GroupId, Promise<unknown>>();
  readonly #confirmedMs = new Map<GroupId, number>();
  #timer: TimerHandle | undefined;
  #isClosed = false;

  constructor(deps: ChangeServerDependencies) {
    this.#deps = deps;
    this.#reader = new ChangeReader(deps);
  }

  /** Serves a peer call. @throws NodeError */
  async handle(body: Uint8Array): Promise<Uint8Array> {
    let request: ChangesRequest;
    try {
      request = decodeChangesRequest(body);
    } catch (cause) {
      throw new NodeError('INVALID_ARGUMENT', 'The request for changes is malformed.', { cause });
    }
    if (request.step === 'locate') return encodeGroups(await this.locate(request.groups));
    if (request.step === 'read') return encodeGroupChanges(await this.read(request));
    this.pin(request);
    return new Uint8Array(0);
  }

  /** @throws NodeError */
  read(request: ReadRequest): Promise<readonly GroupChanges[]> {
    if (this.#isClosed) return Promise.reject(new NodeError('UNAVAILABLE', 'The node is shutting down.'));
    this.#scheduleSweep();
    return this.#reader.read(request);
  }

  /** 0: this node has no replica of the group. */
  appliedIndex(group: GroupId): number {
    return this.#deps.history.applied(group)?.index ?? 0;
  }

  /** The groups whose leadership a lease or a quorum confirms. Starts unused ones if this is their expected leader. */
  async locate(groups: readonly GroupId[]): Promise<readonly GroupId[]> {
    if (this.#isClosed) return [];
    const { store, clock } = this.#deps;
    const hasLease = store.reads.withoutBarrier('lease');
    const leased = new Set(groups.filter((group) => store.leads(group) && hasLease(group)));
    const unleased = groups.filter((group) => store.leads(group) && !leased.has(group));
    const unused = groups.filter((group) => store.isBlank(group) && store.log.notLeader(group).leader === undefined);
    const barriers = [...unleased, ...unused.slice(0, STARTS_MAX)].map((group) => this.#barrier(group));
    if (barriers.length > 0) await within(clock, LOCATE_WAIT_MS, Promise.all(barriers));
    const sinceMs = clock.monotonic() - CONFIRMED_MS;
    const isConfirmed = (group: GroupId): boolean => (this.#confirmedMs.get(group) ?? sinceMs) > sinceMs;
    return groups.filter((group) => leased.has(group) || (isConfirmed(group) && store.leads(group)));
  }

  #barrier(group: GroupId): Promise<unknown> {
    const { store, clock } = this.#deps;
    const barrier =
      this.#barriers.get(group) ??
      store.reads
        .barrier(group)
        .then(
          () => this.#confirmedMs.set(group, clock.monotonic()),
          () => this.#confirmedMs.delete(group),
        )
        .finally(() => this.#barriers.delete(group));
    this.#barriers.set(group, barrier);
    return barrier;
  }

  pin({ caller, indexes }: PinRequest): void {
    if (this.#isClosed) return;
    const { history, clock } = this.#deps;
    const pins = [...indexes].flatMap(([group, index]) => history.pin(group, index) ?? []);
    this.#unpin(caller);
    this.#pins.set(caller, { pins, untilMs: clock.monotonic() + PIN_MS });
    this.#scheduleSweep();
  }

  #unpin(caller: string): void {
    for (const pin of this.#pins.get(caller)?.pins ?? []) pin.release();
    this.#pins.delete(caller);
  }

  #scheduleSweep(): void {
    const { clock } = this.#deps;
    this.#timer ??= clock.setTimer(SWEEP_INTERVAL_MS, () => this.#sweep(clock.monotonic()), { unref: true });
  }

  #sweep(nowMs: number): void {
    this.#timer = undefined;
    for (const [caller, { untilMs }] of this.#pins) if (untilMs <= nowMs) this.#unpin(caller);
    if (this.#reader.sweep(nowMs) || this.#pins.size > 0) this.#scheduleSweep();
  }

  /** Call before the store closes. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#sweep(Number.POSITIVE_INFINITY);
  }
}
