import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyFingerprint } from '../../domain/codec/byte-text.js';
import type { Txn } from '../../domain/kv/txn.js';

/** A single overlap happens by chance. */
const OVERLAPS_MIN = 2;
/** A home below another busy counter gains nothing, and its decisions would keep meeting locks. */
const LEAD_MIN = 4;
const HALF_LIFE_MS = 1_000;

interface Use {
  /** The transactions that increment the key now. */
  running: number;
  /** The pairs of transactions that have lately done so at the same time. */
  overlaps: number;
}

/**
 * Finds the counter whose group should be the home of a transaction (docs/rules.md, 18).
 *
 * A participant's keys are locked for two rounds of replication, and the home's not at all. Transactions that share a
 * counter therefore run one at a time, unless its group is their home. But clients send them to the leader of the
 * highest group, so another home costs a hop. Only a counter that this node sees in concurrent transactions is worth it.
 *
 * Safety does not depend on the choice, so keys are fingerprints, and the nodes need not agree.
 */
export class BusyCounters {
  readonly #clock: Clock;
  readonly #groupOf: (key: Uint8Array) => GroupId;
  readonly #uses = new Map<number, Use>();
  #decayedMs: number;

  constructor(clock: Clock, groupOf: (key: Uint8Array) => GroupId) {
    this.#clock = clock;
    this.#groupOf = groupOf;
    this.#decayedMs = clock.monotonic();
  }

  /** @param run gets the group of the transaction's busy counter, if it has one */
  during<T>({ writes }: Txn, run: (group: GroupId | undefined) => Promise<T>): Promise<T> {
    this.#decay();
    const keys = writes.filter(({ kind }) => kind === 'increment').map(({ key }) => key);
    const names = keys.map(keyFingerprint);
    const overlaps = names.map((name) => this.#enter(name));
    const leave = (): void => {
      for (const name of names) this.#leave(name);
    };
    const result = run(this.#busiest(keys, overlaps));
    result.then(leave, leave);
    return result;
  }

  #busiest(keys: readonly Uint8Array[], overlaps: readonly number[]): GroupId | undefined {
    const most = Math.max(...overlaps);
    if (most < OVERLAPS_MIN) return undefined;
    const group = this.#groupOf(keys[overlaps.indexOf(most)]!);
    const hasRival = keys.some((key, at) => LEAD_MIN * overlaps[at]! > most && this.#groupOf(key) !== group);
    return hasRival ? undefined : group;
  }

  #enter(name: number): number {
    const use = this.#uses.getOrInsert(name, { running: 0, overlaps: 0 });
    use.overlaps += use.running++;
    return use.overlaps;
  }

  #leave(name: number): void {
    const use = this.#uses.get(name)!;
    if (--use.running === 0 && use.overlaps === 0) this.#uses.delete(name);
  }

  #decay(): void {
    const halvings = Math.floor((this.#clock.monotonic() - this.#decayedMs) / HALF_LIFE_MS);
    if (halvings === 0) return;
    this.#decayedMs += halvings * HALF_LIFE_MS;
    for (const [name, use] of this.#uses) {
      use.overlaps = Math.floor(use.overlaps / 2 ** halvings);
      if (use.running === 0 && use.overlaps === 0) this.#uses.delete(name);
    }
  }
}
